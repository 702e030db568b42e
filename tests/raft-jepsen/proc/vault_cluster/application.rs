//! The application in a pod, and what it sees in its own file system.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use testbed::poll_until;

use super::LIMIT;
use super::installation::{Installation, NAMESPACE};

pub(super) struct Application {
    pub(super) pod: String,
    /// The value of its environment variable.
    pub(super) password: String,
    pub(super) first_token: String,
    pub(super) first_user: String,
    root: PathBuf,
}

impl Application {
    /// Waits for its start. Fails if a container of the pod fails.
    pub(super) async fn started(installation: &Installation, pod: &str) -> Result<Self> {
        let bed = &installation.bed;
        let password = poll_until("started application", LIMIT, || async {
            let init_log = bed.logs(NAMESPACE, pod, "vault-init").unwrap_or_default();
            ensure!(!init_log.contains("level=fatal"), "the init container has failed");
            Ok(bed.logs(NAMESPACE, pod, "app").unwrap_or_default().strip_suffix('\n').map(str::to_owned))
        });
        let password = password.await?;

        let root = PathBuf::from(format!("/proc/{}/root", bed.node_of(NAMESPACE, pod)?.pid(NAMESPACE, pod, "app")?));
        let mut application =
            Self { pod: pod.to_owned(), password, first_token: String::new(), first_user: String::new(), root };
        application.first_token = application.read("var/run/secrets/boostport.com/token")?;
        application.first_user = application.log_in_to_database(installation).await?;
        ensure!(application.secret("tls.crt")?.starts_with("-----BEGIN CERTIFICATE"), "the certificate is damaged");
        Ok(application)
    }

    pub(super) fn secret(&self, name: &str) -> Result<String> {
        self.read(&format!("vault/secrets/{name}"))
    }

    pub(super) fn cas(&self) -> Result<String> {
        self.read("var/run/secrets/boostport.com/ca.crt")
    }

    /// Returns the user that the server sees.
    pub(super) async fn log_in_to_database(&self, installation: &Installation) -> Result<String> {
        installation.postgres.log_in_with(&self.root.join("vault/secrets/database.json")).await
    }

    fn read(&self, path: &str) -> Result<String> {
        std::fs::read_to_string(self.root.join(path))
            .with_context(|| format!("the application has exited, or lacks /{path}"))
    }
}
