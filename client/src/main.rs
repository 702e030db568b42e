//! The client. It needs neither Linux nor RocksDB.

use std::process::ExitCode;

use check::Running;
use kubernetes_vault_client::{run, start};

fn main() -> ExitCode {
    ExitCode::from(run(&start(), async |_| Running::default()))
}
