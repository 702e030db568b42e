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

use self::failure::{Failure, Result};
pub use self::flags::Command;
use self::report::Report;

/// Returns the exit code.
pub fn run(command: &Command, namespace: Option<&str>) -> u8 {
    if let Command::Init(flags) = command
        && flags.print_policy
    {
        return commands::init::print_policy(flags);
    }

    let mut report = Report::new(command.common());
    let result = util::runtime::block_on(dispatch(command, namespace, &mut report));
    report.finish(result.unwrap_or_else(|error| Err(Failure::unknown(format!("cannot start: {error}.")))))
}

async fn dispatch(command: &Command, namespace: Option<&str>, report: &mut Report) -> Result<()> {
    match (command, namespace) {
        (Command::Init(flags), _) => commands::init::run(flags, namespace, report).await,
        (Command::Apply(flags), _) => commands::apply::run(flags, namespace, report).await,
        (_, Some(_)) => Err(Failure::invalid("this command takes no --namespace. Only init and apply do.")),
        (Command::Trust(flags), None) => commands::trust::run(flags, report).await,
        (Command::LockOut(flags), None) => commands::lock_out::run(flags, report).await,
        (Command::LetIn(flags), None) => commands::let_in::run(flags, report).await,
        (Command::Remove(flags), None) => commands::remove::run(flags, report).await,
    }
}
