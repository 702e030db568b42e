//! The command `get-servers`: gets the servers and Helm, and prints the directories of Kubernetes, etcd and Helm.
//!
//! With `--programs` it prints the paths of kube-apiserver, etcd, Vault and Helm instead.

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
    let kubernetes = servers::KUBERNETES.directory()?;
    let etcd = servers::ETCD.directory()?;
    let helm = servers::HELM.directory()?;

    let vault = servers::vault()?;
    let paths = if std::env::args().any(|argument| argument == "--programs") {
        vec![kubernetes.join("kube-apiserver"), etcd.join("etcd"), vault, helm.join("helm")]
    } else {
        vec![kubernetes, etcd, helm]
    };
    for path in paths {
        println!("{}", path.display());
    }

    Ok(())
}
