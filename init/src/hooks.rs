//! The command `ready`, which the kubelet runs in the container of `keep`: as a readiness probe, and as a `preStop` hook.
//!
//! The hook is an option of `ready`, because an older image ignores options. With an unknown command it would log in again.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::ExitCode;

use crate::exit::Cause;
use crate::files::state_files::TERMINATING;
use crate::files::token_file;
use crate::{config, keep, variables};

pub(crate) fn ready(option: Option<&str>) -> ExitCode {
    let directory = config::credentials_path(&variables::get);
    if option == Some("--terminating") {
        return announce_termination(&directory.join(TERMINATING));
    }
    let problem = match token_file::read(&directory) {
        Ok(_) => keep::secret_problem(&directory, option == Some("--variables")),
        Err(e) => {
            Some(format!("Cannot use {}: {e}. The log of `keep` says why.", directory.join(token_file::NAME).display()))
        }
    };
    let Some(problem) = problem else { return ExitCode::SUCCESS };
    println!("{problem}");
    ExitCode::from(Cause::NoToken.code())
}

/// A sidecar gets SIGTERM only after the application has exited, but its hook runs as soon as the pod is deleted.
fn announce_termination(path: &Path) -> ExitCode {
    match File::create_new(path) {
        Err(e) if e.kind() != io::ErrorKind::AlreadyExists => {
            println!("Cannot create {}: {e}. {}", path.display(), Cause::Directory.advice());
            ExitCode::from(Cause::Directory.code())
        }
        _ => ExitCode::SUCCESS,
    }
}
