//! The set-up: commands that make Vault and a cluster match one file. Each proves its servers, decides, and then applies.
//!
//! | module | job |
//! |---|---|
//! | `flags.rs`, `help.rs`, `report.rs`, `progress.rs` | the command line, and what is printed |
//! | `file/`, `names.rs` | reads and writes the file |
//! | `servers.rs`, `observed.rs`, `objects.rs`, `release.rs` | reads Vault and the cluster |
//! | `proofs.rs`, `keys.rs` | proves that both are those of the file |
//! | `wanted/`, `policy.rs`, `plan.rs` | decides what makes them match the file, without a request |
//! | `commands/` | what each command adds to that |
//! | `session.rs`, `run/` | checks the permissions for a plan, and applies it |
//!
//! Must never happen: a target that the shell has chosen, or a change before all permissions for the plan are checked.

mod commands;
mod failure;
mod file;
mod flags;
pub mod help;
mod keys;
mod names;
mod objects;
mod observed;
mod plan;
mod policy;
mod progress;
mod proofs;
mod release;
mod report;
mod run;
mod servers;
mod session;
mod wanted;

use self::commands::{apply, init, let_in, lock_out, print_keys, remove, trust};
use self::failure::{Failure, Result};
pub use self::flags::Command;
use self::flags::Common;
use self::report::Report;

/// Returns the exit code.
pub fn run(command: &Command, namespace: Option<&str>) -> u8 {
    match (command, namespace) {
        (Command::Init(flags), _) if flags.print_policy => init::print_policy(flags),
        (Command::Init(flags), _) => reported(&flags.common, async |report| init::run(flags, namespace, report).await),
        (Command::Apply(flags), _) => {
            reported(&flags.common, async |report| apply::run(flags, namespace, report).await)
        }
        (_, Some(_)) => util::output::fail("This command takes no --namespace.", util::output::EXIT_USAGE),
        (Command::Trust(flags), None) => reported(&flags.common, async |report| trust::run(flags, report).await),
        (Command::LockOut(flags), None) => reported(&flags.common, async |report| lock_out::run(flags, report).await),
        (Command::LetIn(flags), None) => reported(&flags.common, async |report| let_in::run(flags, report).await),
        (Command::Remove(flags), None) => reported(&flags.common, async |report| remove::run(flags, report).await),
        (Command::Keys(flags), None) => print_keys::run(flags),
    }
}

fn reported(common: &Common, command: impl AsyncFnOnce(&mut Report) -> Result<()>) -> u8 {
    let mut report = Report::new(common);
    let result = block_on(command(&mut report));

    report.finish(result)
}

fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    util::runtime::block_on(work).unwrap_or_else(|error| Err(Failure::unknown(format!("cannot start: {error}."))))
}
