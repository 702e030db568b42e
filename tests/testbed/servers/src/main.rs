//! The command `get-servers`: gets the servers and Helm, and prints the directories of Kubernetes, etcd and Helm.

use std::process::ExitCode;

use anyhow::Result;

fn main() -> ExitCode {
    match get_all() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("testbed: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn get_all() -> Result<()> {
    for server in [servers::KUBERNETES, servers::ETCD, servers::HELM] {
        println!("{}", server.directory()?.display());
    }
    servers::vault().map(drop)
}
