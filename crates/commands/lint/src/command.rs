//! Reads the files, and runs the checks that the flags ask for.

use std::fs::File;
use std::io::{self, IsTerminal as _, Read};
use std::path::{Path, PathBuf};

use util::causes::with_causes;
use util::output::{EXIT_UNKNOWN, EXIT_USAGE, print};
use zeroize::Zeroizing;

use crate::check::{Check, Options, Report};
use crate::cluster;
use crate::error::{INPUT_BYTES_MAX, InputError, Problem};
use crate::finding::Location;
use crate::fix::{Login, fix, patches};
use crate::flags::Flags;
use crate::message::{self, Severity};
use crate::object::Manifests;
use crate::output::Output;
use crate::values::Values;
use crate::yaml::{Budget, Input, dialect};

/// Returns the exit code. `namespace`: that of the objects which name none.
pub fn run(flags: &Flags, namespace: Option<&str>) -> u8 {
    let stdin = io::stdin();
    let output = output(flags, namespace, (!stdin.is_terminal()).then_some(&mut stdin.lock()));

    eprint!("{}", output.err);
    print(&output.out, output.code)
}

/// `stdin`: `None` if it is a terminal.
pub(crate) fn output(flags: &Flags, namespace: Option<&str>, stdin: Option<impl Read>) -> Output {
    if flags.cluster {
        return match util::runtime::block_on(cluster::lint(flags, namespace)) {
            Ok(Ok(report)) => Output::of_report(flags, &with_statements(report, flags), Zeroizing::default()),
            Ok(Err(error)) => Output::of_error(flags, &with_causes(&error), error.exit_code()),
            Err(error) => Output::of_error(flags, &error.to_string(), EXIT_UNKNOWN),
        };
    }

    match read_and_lint(flags, namespace, stdin) {
        Ok((report, manifests)) => Output::of_report(flags, &report, manifests),
        Err(error) => Output::of_error(flags, &error.to_string(), EXIT_USAGE),
    }
}

/// Applies `--allow-unchecked` and `--store`.
fn with_statements(mut report: Report, flags: &Flags) -> Report {
    report.findings.revise(|finding| {
        let object = finding.location.object.as_ref().map(|object| format!("{}/{}", object.kind, object.name));
        let is_allowed =
            object.is_some_and(|object| flags.allow_unchecked.iter().any(|one| one.eq_ignore_ascii_case(&object)));

        let severity = if finding.severity.is_unchecked() && is_allowed { Severity::Advice } else { finding.severity };

        // Such a place suits most values, so it matters only where a value already exists.
        (flags.cluster || finding.code != message::DEPENDS_ON_VALUE).then_some(severity)
    });

    if let Some(store) = &flags.store {
        report.references = report.references.map(|rows| rows.into_iter().map(|row| row.in_store(store)).collect());
    }
    report
}

/// Also returns what `--fix` prints.
pub(crate) fn read_and_lint(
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
        without_references: &flags.no_references_in,
        store: flags.store.as_ref(),
        lists_references: flags.lists_references(),
    };

    let (mut report, printed) = match lint(flags, &inputs, &options) {
        // Few releases need a repair, and the search for one would parse each release twice.
        Err(InputError::At { problem: Problem::Syntax(_), .. }) => lint(flags, &repaired(&inputs), &options),
        result => result,
    }?;

    let start = Location::in_file(&inputs[0].name, 1);
    let is_empty = report.findings.objects == 0;
    // Helm also renders a chart that has no manifests.
    for input in inputs.iter().filter(|input| !flags.is_post_renderer && (is_empty || input.text.trim().is_empty())) {
        report.findings.add(Location::in_file(&input.name, 1), message::empty_input());
    }

    let is_from_chart = report.is_from_chart || flags.is_post_renderer && !is_empty;
    if is_from_chart && flags.values.is_empty() && !flags.no_values && !flags.lists_references() {
        report.findings.add(start, message::no_values());
    }

    Ok((with_statements(report, flags), printed))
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
        let (name, text) = self.read_text(path)?;

        Ok(Input::new(&name, dialect::without_helm_notes(wire::byte_order_mark::strip(&text))))
    }

    /// Also returns the name for messages.
    fn read_text(&mut self, path: &Path) -> Result<(String, Zeroizing<String>), InputError> {
        let is_stdin = path == Path::new("-");
        let name = if is_stdin { "standard input".to_owned() } else { path.display().to_string() };
        let failed = |cause| InputError::Read { file: name.clone(), cause };
        // A buffer that grows needs twice the memory, and leaves copies that are not zeroed.
        let mut expected = 0;
        let source: Box<dyn Read + '_> = if is_stdin {
            Box::new(self.stdin.take().ok_or(InputError::NoInput)?)
        } else {
            let file = File::open(path).map_err(failed)?;
            expected = file.metadata().map_err(failed)?.len().min(INPUT_BYTES_MAX as u64);
            Box::new(file)
        };

        let mut bytes = Zeroizing::new(Vec::with_capacity(expected as usize + 1));
        let limit = INPUT_BYTES_MAX - self.bytes + 1;
        self.bytes += source.take(limit as u64).read_to_end(&mut bytes).map_err(failed)?;

        if self.bytes > INPUT_BYTES_MAX {
            return Err(InputError::TooLarge);
        }

        if str::from_utf8(&bytes).is_ok_and(|text| !text.contains('\0')) {
            let text = String::from_utf8(std::mem::take(&mut bytes)).expect("the bytes are UTF-8");
            return Ok((name, text.into()));
        }

        Err(InputError::NotText(name))
    }
}

/// Returns the text as the file has it.
pub(crate) fn read_file(path: &Path) -> Result<Zeroizing<String>, InputError> {
    Reader { stdin: None::<io::Empty>, bytes: 0 }.read_text(path).map(|(_, text)| text)
}
