//! The command `env-from`: a reference for each key of a KV secret, as lines of a pod template or as a Secret.

use std::path::{Path, PathBuf};

use api_clients::vault::{Scope, Settings, Vault};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use lint::AllKeysError;
use references::all_keys::{self, AllKeys};
use references::pod::PREFIX;
use references::{Source, encode};
use util::causes::with_causes;
use util::output::{EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN, EXIT_USAGE, fail, print};
use util::print::printable;
use verdicts::{Answers, State};

pub const AFTER_HELP: &str = "\
Without --filename or --name, it prints the annotations for a pod template.
Your token needs the permission read on MOUNT/subkeys/PATH.

Examples:
  kubernetes-vault env-from secret/shop/web -f deployment.yaml
  kubernetes-vault env-from secret/shop/db --name web-vault > secret.yaml

Exit codes:
  0  each key has its reference
  1  Vault has no such secret, or a key cannot be a variable
  2  the command line, the file or a setting is invalid
  3  Vault does not show the keys";

/// Kubernetes allows no longer name for a Secret.
const NAME_BYTES_MAX: usize = 253;

#[derive(clap::Args, Clone, PartialEq, Eq, Debug)]
pub struct Flags {
    /// The secret in a KV store of version 2, as in a reference.
    #[arg(value_name = "PATH", value_parser = source)]
    source: Source,
    /// Update this manifest in place: add a line for each new key, and remove the line of each key that is gone.
    #[arg(short, long = "filename", value_name = "FILE")]
    file: Option<PathBuf>,
    /// Print a Secret with this name, as for a chart's existingSecret. The pod's lines go to standard error.
    #[arg(long, value_parser = secret_name, conflicts_with = "file")]
    name: Option<String>,
    /// Leave this key out, such as one that is null or binary. Can be repeated.
    #[arg(long, value_name = "KEY")]
    except: Vec<String>,
    /// The mount that ~ stands for, as in the chart's installation.store. The references keep the ~.
    #[arg(long, value_name = "MOUNT")]
    store: Option<String>,
}

struct Failure {
    code: u8,
    message: String,
}

/// Returns the exit code.
pub fn run(flags: &Flags, namespace: Option<&str>) -> u8 {
    let wanted = AllKeys::new(flags.source.clone(), &flags.except);
    let keys = util::runtime::block_on(keys_in_vault(flags));
    let keys = keys.unwrap_or_else(|error| Err(Failure { code: EXIT_UNKNOWN, message: error.to_string() }));

    let output = keys.and_then(|keys| match (&flags.file, &flags.name) {
        (Some(file), _) => update(file, &wanted, &keys),
        (None, Some(name)) => variables(&keys, &wanted).map(|keys| {
            eprint!("{}", pod_lines(name, &wanted, &keys));
            secret(name, namespace, &wanted, &keys)
        }),
        (None, None) => variables(&keys, &wanted).map(|keys| annotations(&wanted, &keys)),
    });

    match output {
        Ok(text) => print(&text, EXIT_OK),
        Err(Failure { code, message }) => fail(&printable(&format!("{}: {message}", flags.source)), code),
    }
}

/// Returns what has changed.
fn update(file: &Path, wanted: &AllKeys, keys: &[String]) -> Result<String, Failure> {
    let updated = lint::with_all_keys(file, wanted, keys).map_err(|error| {
        let is_about_keys =
            matches!(error, AllKeysError::Keys(_) | AllKeysError::Defined(..) | AllKeysError::StillUsed(..));
        Failure { code: if is_about_keys { EXIT_FAILURE } else { EXIT_USAGE }, message: error.to_string() }
    })?;

    if let Some(text) = &updated.text {
        util::files::replace(file, text).map_err(|error| Failure {
            code: EXIT_USAGE,
            message: format!(
                "cannot write {}: {}. Check the permissions of its directory.",
                file.display(),
                error.kind()
            ),
        })?;
    }

    Ok(updated.report.lines().map(|line| printable(line) + "\n").collect())
}

async fn keys_in_vault(flags: &Flags) -> Result<Vec<String>, Failure> {
    let mut source = flags.source.clone();
    if source.expand_store(flags.store.as_deref()).is_err() {
        let message = "add --store MOUNT, with the value of the chart's installation.store".to_owned();
        return Err(Failure { code: EXIT_USAGE, message });
    }

    let answers = match Vault::find(&Settings::of_process()).await {
        Ok(Some(vault)) => vault.ask([source.clone()].into(), Scope::Kv).await,
        Ok(None) => Answers::default(),
        Err(error) => return Err(Failure { code: error.exit_code(), message: with_causes(&error) }),
    };

    answers.key_names(&source).map_err(|verdict| match verdict.state {
        State::Missing => Failure { code: EXIT_FAILURE, message: format!("{}. Check the path.", verdict.detail) },
        _ => {
            let remedy = verdict.advice.map_or_default(verdicts::Advice::text);
            Failure { code: EXIT_UNKNOWN, message: format!("{}. {remedy}", verdict.detail) }
        }
    })
}

/// Returns the keys that become variables.
fn variables<'a>(keys: &'a [String], wanted: &AllKeys) -> Result<Vec<&'a str>, Failure> {
    let keys = Vec::from_iter(keys.iter().map(String::as_str).filter(|key| wanted.wants(key)));

    all_keys::check_keys(&keys, keys.len())
        .map_err(|error| Failure { code: EXIT_FAILURE, message: error.to_string() })?;
    Ok(keys)
}

fn annotations(wanted: &AllKeys, keys: &[&str]) -> String {
    let lines: String = keys.iter().flat_map(|key| ["  ".to_owned(), wanted.line(key), "\n".to_owned()]).collect();

    format!("{}\n{PREFIX}secret-env: |\n{lines}", annotation(wanted))
}

/// It has `data`, because `kubectl apply` does not remove a key that `stringData` no longer has.
fn secret(name: &str, namespace: Option<&str>, wanted: &AllKeys, keys: &[&str]) -> String {
    let mut text = format!("apiVersion: v1\nkind: Secret\nmetadata:\n  name: \"{name}\"\n");
    if let Some(namespace) = namespace {
        text += &format!("  namespace: \"{namespace}\"\n");
    }
    // By this label, the API server refuses a workload that would read the references as text.
    text += &format!("  labels:\n    {PREFIX}references: allowed\n");
    text += &format!("  annotations:\n    {}\ndata:\n", annotation(wanted));

    for key in keys {
        let reference = format!("vault:{}#{}", wanted.source, encode(key));
        text += &format!("  # {reference}\n  \"{key}\": {}\n", BASE64_STANDARD.encode(&reference));
    }
    text
}

fn pod_lines(name: &str, wanted: &AllKeys, keys: &[&str]) -> String {
    let mut text = format!(
        "\
# Add these lines to the pod template, which also needs our label.
# Or add only envFrom, and let `kubernetes-vault lint --fix` add the rest.
# A key that is null stops the pod, and only its value shows that. Leave it out with --except KEY.
metadata:
  annotations:
    {PREFIX}resolve: secret/{name}
    {}
spec:
  containers:
    - envFrom: [{{secretRef: {{name: \"{name}\"}}}}]
      env:
",
        annotation(wanted)
    );

    for key in keys {
        let source = format!("{{secretKeyRef: {{name: \"{name}\", key: \"{key}\", optional: true}}}}");
        text += &format!("        - {{name: \"{key}\", valueFrom: {source}}}\n");
    }
    text
}

fn annotation(wanted: &AllKeys) -> String {
    format!("{PREFIX}{}: \"{}\"", all_keys::NAME, references::encoding::json(&wanted.to_string()))
}

fn source(text: &str) -> Result<Source, String> {
    let reference =
        references::parse(text.strip_prefix("vault:").unwrap_or(text)).map_err(|error| error.to_string())?;

    if reference.key.is_some() { Err("write the path without a key".to_owned()) } else { Ok(reference.source) }
}

fn secret_name(text: &str) -> Result<String, &'static str> {
    let is_letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_part = |part: &str| {
        part.starts_with(is_letter) && part.ends_with(is_letter) && part.chars().all(|c| is_letter(c) || c == '-')
    };

    if text.len() <= NAME_BYTES_MAX && text.split('.').all(is_part) {
        return Ok(text.to_owned());
    }
    Err("a Secret's name has up to 253 lower-case letters and digits, with - and . inside")
}
