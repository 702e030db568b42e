//! `kubernetes-vault lint` as a program of its own. It needs neither Linux nor RocksDB, and builds in a minute.

use std::process::ExitCode;

use clap::Parser;
use kubernetes_vault_lint::{AFTER_HELP, Flags, run};

/// Find the references in manifests that would reach an application as text, and the pods that would be refused.
#[derive(Parser)]
#[command(version, after_help = AFTER_HELP.replace("kubernetes-vault lint", "kubernetes-vault-lint"))]
struct Cli {
    /// The namespace of objects that name none.
    #[arg(short, long, value_name = "NAME")]
    namespace: Option<String>,
    #[command(flatten)]
    flags: Flags,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    ExitCode::from(run(&cli.flags, cli.namespace.as_deref()))
}
