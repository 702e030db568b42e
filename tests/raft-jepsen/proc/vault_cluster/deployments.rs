//! One Deployment for each login. Any new value would restart it.

use std::time::Duration;

use anyhow::{Result, ensure};
use http::Method;
use k8s_openapi::api::apps::v1::Deployment;
use kube::api::{ListParams, PostParams};
use kube::{Api, ResourceExt as _};
use serde_json::json;
use testbed::{StatusError, VaultApi, poll_until};
use tokio::time::{sleep, timeout};

use super::LIMIT;
use super::application::Application;
use super::installation::{Installation, LOGINS, NAMESPACE, pod_template};

/// The pause between two checks, and the time that a node has to answer one.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Deployments<'a> {
    installation: &'a Installation,
    pub(super) applications: Vec<Application>,
    generations: Vec<Option<i64>>,
}

impl<'a> Deployments<'a> {
    pub(super) async fn start(installation: &'a Installation) -> Result<Self> {
        for login @ (name, _) in LOGINS {
            let mut template = pod_template(name, login);
            let annotations = &mut template["metadata"]["annotations"];
            annotations["pod.boostport.com/vault-on-change"] = json!("restart");
            annotations["pod.boostport.com/vault-refresh-interval"] = json!("2s");

            let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": template});
            let deployment = serde_json::from_value(json!({"metadata": {"name": name}, "spec": spec}))?;
            api(installation).create(&PostParams::default(), &deployment).await?;
        }

        Self::with_new_pods(installation, &[], "first").await
    }

    /// Waits until each Deployment has one pod, which is not among `old`.
    async fn with_new_pods(installation: &'a Installation, old: &[Application], password: &str) -> Result<Self> {
        let mut applications = Vec::new();
        for (name, _) in LOGINS {
            let what = format!("new pod of the Deployment {name}");
            let pod = poll_until(&what, LIMIT, || async {
                let pods =
                    installation.pods.list_metadata(&ListParams::default().labels(&format!("app={name}"))).await?;
                let [pod] = &pods.items[..] else { return Ok(None) };
                Ok(Some(pod.name_any()).filter(|pod| old.iter().all(|old| old.pod != *pod)))
            });
            let pod = pod.await?;
            let application = installation.explained(&pod, Application::started(installation, &pod)).await?;
            ensure!(application.password == password, "{pod} has started with the password {}", application.password);

            applications.push(application);
        }

        Ok(Self { installation, applications, generations: generations(installation).await? })
    }

    pub(super) async fn change_password(&self, password: &str) -> Result<Self> {
        let vault = self.installation.administrator().await?;
        vault.write("secret/data/shop/web", &json!({"data": {"password": password}})).await?;
        self.restarted_with(password).await
    }

    pub(super) async fn restarted_with(&self, password: &str) -> Result<Self> {
        Self::with_new_pods(self.installation, &self.applications, password).await
    }

    /// Returns at the first violation.
    pub(super) async fn check_forever(&self) -> Result<()> {
        loop {
            for application in &self.applications {
                self.installation.explained(&application.pod, self.check_credentials(application)).await?;
            }
            self.check_no_restart().await?;
            sleep(CHECK_INTERVAL).await;
        }
    }

    pub(super) async fn check_no_restart(&self) -> Result<()> {
        ensure!(generations(self.installation).await? == self.generations, "the controller has restarted a Deployment");
        Ok(())
    }

    /// The sidecars have renewed tokens and leases, and a healthy Vault accepts the tokens.
    pub(super) async fn check_renewals(&self) -> Result<()> {
        for application in &self.applications {
            let renewals = poll_until("renewal of the token and the lease", LIMIT, || async {
                let log = self.installation.bed.logs(NAMESPACE, &application.pod, "vault-keep")?;
                Ok((log.contains("Renewed the token") && log.contains("Renewed the lease")).then_some(()))
            });
            self.installation.explained(&application.pod, renewals).await?;
            self.use_token(application).await?;
        }

        Ok(())
    }

    async fn check_credentials(&self, application: &Application) -> Result<()> {
        ensure!(application.secret("password")? == application.password, "the file has another password");

        let user = application.log_in_to_database(self.installation).await?;
        ensure!(user == application.first_user, "the database user was replaced");

        // The node may be out of service, which is not the pod's fault.
        let Ok(Err(error)) = timeout(CHECK_INTERVAL, self.use_token(application)).await else { return Ok(()) };
        let is_refused = error.downcast_ref::<StatusError>().is_some_and(|error| error.status == 403);
        if is_refused || format!("{error:#}").contains("invalid peer certificate") { Err(error) } else { Ok(()) }
    }

    async fn use_token(&self, application: &Application) -> Result<()> {
        let vault = VaultApi::new(self.installation.vault.address(), "", Some(&application.cas()?))?;
        let vault = vault.in_namespace(self.installation.vault_namespace);
        vault.call(Method::GET, "secret/data/shop/web", Some(&application.first_token), None).await.map(drop)
    }
}

fn api(installation: &Installation) -> Api<Deployment> {
    Api::namespaced(installation.bed.client(), NAMESPACE)
}

async fn generations(installation: &Installation) -> Result<Vec<Option<i64>>> {
    let deployments = api(installation).list_metadata(&ListParams::default()).await?;
    Ok(deployments.into_iter().map(|deployment| deployment.metadata.generation).collect())
}
