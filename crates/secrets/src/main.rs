//! `kubernetes-vault secrets` as a plugin for kubectl. It needs neither Linux nor RocksDB.

use std::process::ExitCode;

use clap::Parser;
use kubernetes_vault_secrets::{AFTER_HELP, Flags, run};

const NAME: &str = "kubectl vault-secrets";

/// Show which workloads have an old, expired or missing secret.
#[derive(Parser)]
#[command(version, bin_name = NAME, after_help = AFTER_HELP.replace("kubernetes-vault secrets", NAME))]
struct Cli {
    /// The namespace of the pods [default: that of the context].
    #[arg(short, long, value_name = "NAME")]
    namespace: Option<String>,
    #[command(flatten)]
    flags: Flags,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    ExitCode::from(run(&cli.flags, cli.namespace.as_deref()))
}
