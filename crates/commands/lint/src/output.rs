//! What the command prints, and its exit code.

use serde_json::json;
use util::output::{EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN};
use util::print::printable;
use zeroize::Zeroizing;

use crate::check::Report;
use crate::finding::Findings;
use crate::flags::{Flags, Format};
use crate::listing;
use crate::vault_policy::{self, PolicyError};

pub(crate) struct Output {
    pub(crate) out: Zeroizing<String>,
    pub(crate) err: String,
    pub(crate) code: u8,
}

impl Output {
    pub(crate) fn of_error(flags: &Flags, error: &str, code: u8) -> Self {
        let code = if flags.strict && code == EXIT_UNKNOWN { EXIT_FAILURE } else { code };
        if flags.output == Format::Text {
            return Self { out: Zeroizing::default(), err: format!("{error}\n"), code };
        }

        let text = format!("{:#}\n", json!({"error": error}));
        if flags.references {
            return Self { out: text.into(), err: format!("{error}\n"), code };
        }
        Self::new((flags.fix || flags.policy.is_some()).then(Zeroizing::default), text, code)
    }

    /// `manifests` is what `--fix` prints.
    pub(crate) fn of_report(flags: &Flags, report: &Report, manifests: Zeroizing<String>) -> Self {
        let findings = &report.findings;
        let code = exit_code(flags, findings);
        if let Some(role) = &flags.policy {
            return of_policy(flags, role, report, code);
        }

        let result = match &report.references {
            Some(listing) => (flags.output == Format::Text).then(|| listing::table(listing).into()),
            None => flags.fix.then(|| if code == EXIT_OK { manifests } else { Zeroizing::default() }),
        };

        let text = match flags.output {
            Format::Json => format!("{:#}\n", json!(report)),
            Format::Text if result.is_some() && findings.list.is_empty() => String::new(),
            Format::Text => findings.text(),
        };
        let mut output = Self::new(result, text, code);

        // A pipeline saves the list in a file, and its log must still say what is wrong.
        if flags.references && flags.output == Format::Json && !findings.list.is_empty() {
            output.err = findings.text();
        }

        output
    }

    /// The report goes to standard output, unless another result needs that.
    fn new(result: Option<Zeroizing<String>>, report: String, code: u8) -> Self {
        match result {
            Some(out) => Self { out, err: report, code },
            None => Self { out: report.into(), err: String::new(), code },
        }
    }
}

fn exit_code(flags: &Flags, findings: &Findings) -> u8 {
    if findings.errors > 0 || flags.strict && findings.advice + findings.unchecked > 0 {
        return EXIT_FAILURE;
    }

    // Most charts read an object that is not theirs. That must not stop each release.
    let writes_result = flags.policy.is_some() || flags.fix && !flags.references;
    let unchecked = if writes_result { findings.unchecked_references } else { findings.unchecked };
    if unchecked > 0 { EXIT_UNKNOWN } else { EXIT_OK }
}

fn of_policy(flags: &Flags, role: &str, report: &Report, code: u8) -> Output {
    let policy = vault_policy::write(report, role, &flags.mounts, &flags.no_references_in);
    let error = policy.as_ref().err().map(|error| printable(&format!("No policy is printed: {error}.")));
    let code = match &policy {
        Err(PolicyError::Unseen(_)) if code != EXIT_FAILURE && !flags.strict => EXIT_UNKNOWN,
        Err(_) => EXIT_FAILURE,
        Ok(_) => code,
    };
    let policy = policy.ok().filter(|_| code == EXIT_OK);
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

    Output { out: policy.map_or_default(|policy| policy.hcl()).into(), err, code }
}
