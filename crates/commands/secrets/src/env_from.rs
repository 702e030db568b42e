//! The command `env-from`: a Secret with a reference for each key of a KV secret, and the lines for the pod.

use api_clients::vault::{Scope, Settings, Vault};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use references::all_keys::{self, AllKeys};
use references::line::REFERENCES_MAX;
use references::pod::PREFIX;
use references::variable::is_valid_name;
use references::{Source, encode};
use util::causes::with_causes;
use util::output::{EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN, EXIT_USAGE, fail, print};
use util::print::printable;
use verdicts::{Answers, State};

pub const AFTER_HELP: &str = "\
The Secret goes to standard output, and the pod's lines go to standard error.
Your token needs the permission read on MOUNT/subkeys/PATH.

Example:
  kubernetes-vault env-from secret/shop/db --name web-vault > secret.yaml

Exit codes:
  0  the Secret was printed
  1  Vault has no such secret, or a key cannot be a variable
  2  the command line or a setting is invalid
  3  Vault does not show the keys";

/// Kubernetes allows no longer name for a Secret, or for one of its keys.
const NAME_BYTES_MAX: usize = 253;

#[derive(clap::Args, Clone, PartialEq, Eq, Debug)]
pub struct Flags {
    /// The secret in a KV store of version 2, as in a reference.
    #[arg(value_name = "PATH", value_parser = source)]
    source: Source,
    /// The name of the Secret.
    #[arg(long, value_parser = secret_name)]
    name: String,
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

    match keys.and_then(|keys| variables(keys, &wanted)) {
        Ok(keys) => {
            eprint!("{}", pod_lines(&flags.name, &wanted, &keys));
            print(&secret(&flags.name, namespace, &wanted, &keys), EXIT_OK)
        }
        Err(Failure { code, message }) => fail(&printable(&format!("{}: {message}", flags.source)), code),
    }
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
fn variables(mut keys: Vec<String>, wanted: &AllKeys) -> Result<Vec<String>, Failure> {
    keys.retain(|key| wanted.wants(key));

    let invalid = Vec::from_iter(keys.iter().filter(|key| !is_valid_name(key) || key.len() > NAME_BYTES_MAX));
    let message = if keys.is_empty() {
        "the secret has no key for a variable. Check the path.".to_owned()
    } else if keys.len() > REFERENCES_MAX {
        format!(
            "the secret has {} keys, and a pod takes {REFERENCES_MAX} references. Use a file with format=env.",
            keys.len()
        )
    } else if !invalid.is_empty() {
        format!(
            "these keys cannot be the names of variables: {invalid:?}. A name starts with a letter or _, and continues \
             with letters, digits, _, . or -. Rename each, or leave it out with --except KEY."
        )
    } else {
        return Ok(keys);
    };

    Err(Failure { code: EXIT_FAILURE, message })
}

/// It has `data`, because `kubectl apply` does not remove a key that `stringData` no longer has.
fn secret(name: &str, namespace: Option<&str>, wanted: &AllKeys, keys: &[String]) -> String {
    let mut text = format!("apiVersion: v1\nkind: Secret\nmetadata:\n  name: \"{name}\"\n");
    if let Some(namespace) = namespace {
        text += &format!("  namespace: \"{namespace}\"\n");
    }
    text += &format!("  annotations:\n    {}\ndata:\n", annotation(wanted));

    for key in keys {
        let reference = format!("vault:{}#{}", wanted.source, encode(key));
        text += &format!("  # {reference}\n  \"{key}\": {}\n", BASE64_STANDARD.encode(&reference));
    }
    text
}

fn pod_lines(name: &str, wanted: &AllKeys, keys: &[String]) -> String {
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
