//! The flags, the files and the exit code.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, IsTerminal as _, Read, Write as _};
use std::path::{Path, PathBuf};

use clap::{ArgGroup, ValueEnum};
use serde_json::json;
use zeroize::Zeroizing;

use crate::check::{Check, Options, Report};
use crate::error::{INPUT_BYTES_MAX, InputError, Problem};
use crate::finding::{Location, printable};
use crate::fix::{Login, fix, patches};
use crate::listing::{self, Row, Store, Unseen};
use crate::message;
use crate::object::{Manifests, ObjectName};
use crate::values::Values;
use crate::vault_policy::{self, Mount};
use crate::yaml::{Budget, Input, dialect};

pub const AFTER_HELP: &str = "\
Example:
  helm template blog ./chart --values values.yaml |
    kubernetes-vault lint --values values.yaml --fix --approle shop.blog

Exit codes:
  0  there is no error
  1  there is an error, or advice with --strict
  2  the command line is invalid, or the input cannot be read";

const EXIT_OK: u8 = 0;
const EXIT_ERRORS: u8 = 1;
const EXIT_INPUT: u8 = 2;

/// The name of a role is also a key of a ConfigMap.
const ROLE_BYTES_MAX: usize = 253;

#[derive(clap::Args, Clone, PartialEq, Eq, Debug, Default)]
#[command(group(ArgGroup::new("login").args(["approle", "role"]).requires("fix")))]
#[command(group(ArgGroup::new("listing").args(["references", "policy"])))]
pub struct Flags {
    /// Manifests in YAML or JSON [default: standard input, which is also -].
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The values that the chart got. They show which references it has hashed or left out. Can be repeated.
    #[arg(long, value_name = "FILE")]
    values: Vec<PathBuf>,
    /// Secrets and ConfigMaps that the pods read, and that are not in the manifests. They are never printed. Can be
    /// repeated.
    #[arg(long, value_name = "FILE")]
    existing: Vec<PathBuf>,
    /// Nothing reads this secret/NAME or configmap/NAME, so its references may stay text. Can be repeated.
    #[arg(long, value_name = "OBJECT")]
    allow_unread: Vec<String>,
    /// Fail on advice too.
    #[arg(long)]
    strict: bool,
    /// List the workload, service account, role, path and key of each reference. With --fix, list those of its result.
    #[arg(long, conflicts_with = "patches")]
    references: bool,
    /// Print the least Vault policy for the pods with this role. If it could lack a path, print nothing.
    #[arg(long, value_name = "ROLE", value_parser = role, conflicts_with_all = ["patches", "references"])]
    policy: Option<String>,
    /// For --policy and --references: the mount that ~ stands for, as in the chart's installation.store.
    #[arg(long, value_name = "MOUNT", requires = "listing")]
    store: Option<Store>,
    /// For --policy: the engine of a mount, which is kv2, kv1, pki or other [default: secret=kv2]. Can be repeated.
    #[arg(long = "mount", value_name = "MOUNT=ENGINE", value_parser = Mount::parse, requires = "policy")]
    mounts: Vec<Mount>,
    /// For --policy: this secret/NAME or configmap/NAME is not in the input, and has no reference. Can be repeated.
    #[arg(long, value_name = "OBJECT", requires = "policy")]
    no_references_in: Vec<String>,
    /// Print the manifests with the labels and annotations that they lack. If an error remains, print nothing.
    #[arg(long, requires = "login")]
    fix: bool,
    /// For --fix: the AppRole of the pods that have no label.
    #[arg(long, value_name = "NAME", value_parser = role)]
    approle: Option<String>,
    /// For --fix: their role for the service account login.
    #[arg(long, value_name = "NAME", value_parser = role)]
    role: Option<String>,
    /// For --fix: print the changes as Kustomize patches, for Flux and Argo CD.
    #[arg(long, requires = "fix")]
    patches: bool,
    /// The format of the findings and references. Beside manifests or a table, findings go to standard error.
    #[arg(short, long, value_name = "FORMAT", default_value = "text")]
    output: Format,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, ValueEnum)]
enum Format {
    #[default]
    Text,
    Json,
}

/// What the command prints, and its exit code.
pub(crate) struct Output {
    pub(crate) out: Zeroizing<String>,
    pub(crate) err: String,
    pub(crate) code: u8,
}

/// Returns the exit code. `namespace`: that of the objects which name none.
pub fn run(flags: &Flags, namespace: Option<&str>) -> u8 {
    let stdin = io::stdin();
    let output = output(flags, namespace, (!stdin.is_terminal()).then_some(&mut stdin.lock()));
    eprint!("{}", output.err);

    let mut stdout = io::stdout().lock();
    match stdout.write_all(output.out.as_bytes()).and_then(|()| stdout.flush()) {
        // A reader such as `head` has all that it wants.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            eprintln!("cannot write the output: {error}");
            EXIT_INPUT
        }
        _ => output.code,
    }
}

/// `stdin`: `None` if it is a terminal.
pub(crate) fn output(flags: &Flags, namespace: Option<&str>, stdin: Option<impl Read>) -> Output {
    let (report, manifests) = match read_and_lint(flags, namespace, stdin) {
        Ok(result) => result,
        Err(error) if flags.output == Format::Json => {
            let text = format!("{:#}\n", json!({"error": error.to_string()}));
            if flags.references {
                return Output { out: text.into(), err: format!("{error}\n"), code: EXIT_INPUT };
            }
            return Output::new((flags.fix || flags.policy.is_some()).then(Zeroizing::default), text, EXIT_INPUT);
        }
        Err(error) => return Output { out: Zeroizing::default(), err: format!("{error}\n"), code: EXIT_INPUT },
    };

    let findings = &report.findings;
    let has_failed = findings.errors > 0 || flags.strict && findings.advice > 0;
    if let Some(role) = &flags.policy {
        return policy_output(flags, role, &report, has_failed);
    }

    let result = match &report.references {
        Some(listing) => (flags.output == Format::Text).then(|| listing::table(listing).into()),
        None => flags.fix.then(|| if has_failed { Zeroizing::default() } else { manifests }),
    };

    let text = match flags.output {
        Format::Json => format!("{:#}\n", json!(report)),
        Format::Text if result.is_some() && findings.list.is_empty() => String::new(),
        Format::Text => findings.text(),
    };
    let mut output = Output::new(result, text, if has_failed { EXIT_ERRORS } else { EXIT_OK });

    // A pipeline saves the list in a file, and its log must still say what is wrong.
    if flags.references && flags.output == Format::Json && !findings.list.is_empty() {
        output.err = findings.text();
    }

    output
}

fn policy_output(flags: &Flags, role: &str, report: &Report, has_failed: bool) -> Output {
    let policy = vault_policy::write(report, role, &flags.mounts, &flags.no_references_in);
    let error = policy.as_ref().err().map(|error| printable(&format!("No policy is printed: {error}.")));
    let policy = policy.ok().filter(|_| !has_failed);
    let guesses: Vec<&String> = policy.iter().flat_map(|policy| &policy.guesses).collect();

    let err = match flags.output {
        Format::Json => {
            let mut all = json!(report);
            all["error"] = json!(error);
            all["guesses"] = json!(guesses);
            format!("{all:#}\n")
        }
        Format::Text => {
            let mut text = if report.findings.list.is_empty() { String::new() } else { report.findings.text() };
            for line in error.iter().chain(guesses) {
                text += line;
                text.push('\n');
            }
            text
        }
    };

    match policy {
        Some(policy) => Output { out: policy.hcl().into(), err, code: EXIT_OK },
        None => Output { out: Zeroizing::default(), err, code: EXIT_ERRORS },
    }
}

/// The references of a rendered release, for `secrets -f`.
pub struct Release {
    pub references: BTreeSet<Row>,
    pub unseen: BTreeSet<Unseen>,
    /// A reference with an error may be missing from the list. Each error has its object and its cause.
    pub errors: BTreeSet<(ObjectName, String)>,
    /// `lint` would fail, perhaps only for a missing label or annotation.
    pub fails_lint: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum ReleaseError {
    #[error(transparent)]
    Input(Box<dyn std::error::Error + Send + Sync>),
    #[error("the input has no objects. Check the command that has rendered it")]
    Empty,
    #[error("a reference starts with ~/. Add --store MOUNT, with the value of the chart's installation.store")]
    NoStore,
}

impl Release {
    pub fn read(
        files: &[PathBuf],
        existing: &[PathBuf],
        store: Option<Store>,
        namespace: Option<&str>,
    ) -> Result<Self, ReleaseError> {
        let flags =
            Flags { files: files.to_vec(), existing: existing.to_vec(), store, references: true, ..Flags::default() };
        let stdin = Some(io::stdin()).filter(|stdin| !stdin.is_terminal());
        let (report, _) = read_and_lint(&flags, namespace, stdin).map_err(|error| ReleaseError::Input(error.into()))?;
        if report.findings.objects == 0 {
            return Err(ReleaseError::Empty);
        }
        if report.references.iter().flatten().any(|row| row.source.needs_store()) {
            return Err(ReleaseError::NoStore);
        }

        Ok(Self {
            references: report.references.unwrap_or_default(),
            unseen: report.unseen,
            fails_lint: report.findings.errors > 0,
            errors: report.findings.into_errors().collect(),
        })
    }
}

impl Output {
    /// The report goes to standard output, unless another result needs that.
    fn new(result: Option<Zeroizing<String>>, report: String, code: u8) -> Self {
        match result {
            Some(out) => Self { out, err: report, code },
            None => Self { out: report.into(), err: String::new(), code },
        }
    }
}

/// Also returns what `--fix` prints.
fn read_and_lint(
    flags: &Flags,
    namespace: Option<&str>,
    stdin: Option<impl Read>,
) -> Result<(Report, Zeroizing<String>), InputError> {
    let mut reader = Reader { stdin, bytes: 0 };
    let default = [PathBuf::from("-")];
    let inputs = reader.read_all(if flags.files.is_empty() { &default } else { &flags.files })?;
    let mut values = Values::default();
    for path in &flags.values {
        values.add(reader.read(path))?;
    }

    let repaired = |inputs: &[Input]| inputs.iter().map(dialect::repaired).collect::<Vec<_>>();
    let existing = repaired(&reader.read_all(&flags.existing)?);
    let existing = Manifests::parse(&existing, Budget::default())?;
    let used = existing.used;

    let existing = &existing.objects(namespace)?;
    let options = Options {
        namespace,
        values: &values,
        existing,
        used,
        allowed_unread: &flags.allow_unread,
        lists_references: flags.references || flags.policy.is_some(),
    };

    let (mut report, printed) = match lint(flags, &inputs, &options) {
        // Few releases need a repair, and the search for one would parse each release twice.
        Err(InputError::At { problem: Problem::Syntax(_), .. }) => lint(flags, &repaired(&inputs), &options),
        result => result,
    }?;
    if report.findings.objects == 0 {
        report.findings.add(Location::in_file(&inputs[0].name, 1), message::empty_input());
    }

    if let Some(store) = &flags.store {
        report.references = report.references.map(|rows| rows.into_iter().map(|row| row.in_store(store)).collect());
    }

    Ok((report, printed))
}

fn lint(flags: &Flags, inputs: &[Input], options: &Options<'_>) -> Result<(Report, Zeroizing<String>), InputError> {
    let login = match (&flags.approle, &flags.role) {
        (Some(role), _) => Login { label: "approle", role: role.clone() },
        (_, Some(role)) => Login { label: "role", role: role.clone() },
        (None, None) => {
            let report = Check::start(&Manifests::parse(inputs, options.used)?.objects(options.namespace)?, options)?
                .finish()?;
            return Ok((report, Zeroizing::default()));
        }
    };

    let fixed = fix(inputs, options, &login)?;
    let printed = if flags.patches { patches(inputs, options, &login)?.into() } else { fixed.manifests };
    Ok((fixed.report, printed))
}

struct Reader<R> {
    stdin: Option<R>,
    bytes: usize,
}

impl<R: Read> Reader<R> {
    fn read_all(&mut self, paths: &[PathBuf]) -> Result<Vec<Input>, InputError> {
        paths.iter().map(|path| self.read(path)).collect()
    }

    fn read(&mut self, path: &Path) -> Result<Input, InputError> {
        let is_stdin = path == Path::new("-");
        let name = if is_stdin { "standard input".to_owned() } else { path.display().to_string() };
        let failed = |cause| InputError::Read { file: name.clone(), cause };
        let source: Box<dyn Read + '_> = if is_stdin {
            Box::new(self.stdin.take().ok_or(InputError::NoInput)?)
        } else {
            Box::new(File::open(path).map_err(failed)?)
        };

        let mut bytes = Zeroizing::new(Vec::new());
        let limit = INPUT_BYTES_MAX - self.bytes + 1;
        self.bytes += source.take(limit as u64).read_to_end(&mut bytes).map_err(failed)?;

        if self.bytes > INPUT_BYTES_MAX {
            return Err(InputError::TooLarge);
        }

        match str::from_utf8(&bytes).map(|text| text.trim_start_matches('\u{feff}')) {
            Ok(text) if !text.contains('\0') => Ok(Input::new(name, dialect::without_helm_notes(text))),
            _ => Err(InputError::NotText(name)),
        }
    }
}

fn role(text: &str) -> Result<String, &'static str> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let is_valid = text.len() <= ROLE_BYTES_MAX
        && text.starts_with(is_word)
        && text.ends_with(is_word)
        && text.chars().all(|c| is_word(c) || c == '-' || c == '.');
    is_valid.then(|| text.to_owned()).ok_or("a role has up to 253 letters, digits and _, with - and . inside")
}
