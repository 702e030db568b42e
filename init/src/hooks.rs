//! The command `ready`, which the kubelet runs in the container of `keep`: as a readiness probe, and as a `preStop` hook.
//!
//! | option | expired variables count |
//! |---|---|
//! | none | never |
//! | `--variables` | always |
//! | `--follow-controller` | once it is known that the controller cannot restart the pod |
//!
//! With `--written`, it is the probe of the container `write-secrets`.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::ExitCode;

use wire::report::Restartable;

use crate::exit::Cause;
use crate::files::state_files::TERMINATING;
use crate::files::token_file;
use crate::secrets::plan;
use crate::{config, keep, log, variables, writer};

const ADD_ON_CHANGE: &str = "Restart the pod, and add the annotation pod.boostport.com/vault-on-change.";

const DELETE_POD: &str = "The controller cannot restart this pod, so delete it. A RestartBlocked Event or the log of \
                          `keep` has the cause.";

pub(crate) fn ready(options: &[String]) -> ExitCode {
    let directory = config::credentials_path(&variables::get);
    if has(options, "--terminating") {
        return announce_termination(&directory.join(TERMINATING));
    }

    let problem = match token_file::read(&directory) {
        _ if has(options, "--written") => writer::problem(&plan::files_path(&variables::get)),
        Ok(_) => keep::secret_problem(&directory, variable_remedy(options, &directory)),
        Err(e) => {
            Some(format!("Cannot use {}: {e}. The log of `keep` says why.", directory.join(token_file::NAME).display()))
        }
    };
    let Some(problem) = problem else { return ExitCode::SUCCESS };
    log::print(&problem);
    ExitCode::from(Cause::NoToken.code())
}

fn has(options: &[String], name: &str) -> bool {
    options.iter().any(|option| option == name)
}

/// Returns `None` if an expired variable does not make the pod unready.
fn variable_remedy(options: &[String], directory: &Path) -> Option<&'static str> {
    if has(options, "--follow-controller") {
        return (keep::read_restartable(directory) == Restartable::No).then_some(DELETE_POD);
    }

    has(options, "--variables").then_some(ADD_ON_CHANGE)
}

/// A sidecar gets SIGTERM only after the application has exited, but its hook runs as soon as the pod is deleted.
fn announce_termination(path: &Path) -> ExitCode {
    match File::create_new(path) {
        Err(e) if e.kind() != io::ErrorKind::AlreadyExists => {
            log::print(&format!("Cannot create {}: {e}. {}", path.display(), Cause::Directory.advice()));
            ExitCode::from(Cause::Directory.code())
        }
        _ => ExitCode::SUCCESS,
    }
}
