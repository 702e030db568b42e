//! An application's pod, from `deploy/sample-app/token/deployment.yaml`.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::PostParams;
use serde_json::{Value, json};

use super::cluster::image;
use super::controller::documents;
use super::setup::Setup;

const SAMPLE: &str = include_str!("../../../../deploy/sample-app/token/deployment.yaml");
/// The init container's name in that manifest.
pub const INIT: &str = "install";
pub const KEEP: &str = "keep";
pub const APP: &str = "sample-app";
const ROLE: &str = "pod.boostport.com/vault-approle";
const CONTAINER: &str = "pod.boostport.com/vault-init-container";

pub struct Workload<'a> {
    setup: &'a Setup,
    pub namespace: String,
    pub name: String,
    role: String,
    container: String,
    role_id: String,
    init_env: Vec<(String, String)>,
    authenticates: bool,
}

impl<'a> Workload<'a> {
    pub fn new(setup: &'a Setup, name: &str) -> Self {
        Self {
            setup,
            namespace: setup.name.to_owned(),
            name: name.to_owned(),
            role: setup.name.to_owned(),
            container: INIT.to_owned(),
            role_id: setup.role_id.clone(),
            init_env: Vec::new(),
            authenticates: false,
        }
    }

    pub fn namespace(mut self, namespace: &str) -> Self {
        namespace.clone_into(&mut self.namespace);
        self
    }

    /// The annotation that names the AppRole.
    pub fn role(mut self, role: &str) -> Self {
        role.clone_into(&mut self.role);
        self
    }

    /// The annotation that names the init container.
    pub fn container(mut self, container: &str) -> Self {
        container.clone_into(&mut self.container);
        self
    }

    pub fn role_id(mut self, role_id: &str) -> Self {
        role_id.clone_into(&mut self.role_id);
        self
    }

    /// Keeps the sample's volume `identity`. Without it, the pod is like those of older specs.
    pub fn authenticating(mut self) -> Self {
        self.authenticates = true;
        self
    }

    /// An environment variable of the init container.
    pub fn init_env(mut self, name: &str, value: &str) -> Self {
        self.init_env.push((name.to_owned(), value.to_owned()));
        self
    }

    pub async fn create(self) -> Result<Self> {
        let pod: Pod = serde_json::from_value(self.object()?).context("the sample's pod")?;
        let created = self.setup.cluster.pods(&self.namespace).create(&PostParams::default(), &pod).await;
        created.with_context(|| format!("cannot create {}/{}", self.namespace, self.name))?;
        Ok(self)
    }

    /// Waits until the application has read its secret. Returns its log.
    pub async fn served(&self) -> Result<String> {
        let cluster = &self.setup.cluster;
        let running = cluster.pod_when(&self.namespace, &self.name, "application that runs", |pod| {
            matches!(pod["status"]["phase"].as_str(), Some("Running" | "Succeeded"))
        });
        self.setup.with_logs(running.await).await?;

        let secret = format!("Read secret/data/{}/greeting:", self.setup.name);
        let found = super::cluster::eventually("secret in the application's log", super::cluster::LIMIT, || async {
            let log = cluster.logs(&self.namespace, &self.name, APP).await?;
            Ok(log.contains(&secret).then_some(log))
        });
        match found.await {
            Ok(log) => Ok(log),
            Err(error) => anyhow::bail!("{error:#}\n{}", cluster.describe(&self.namespace, &self.name).await),
        }
    }

    /// The same, and checks that the init container started once and accepted one push.
    pub async fn served_once(&self) -> Result<String> {
        let log = self.served().await?;
        self.took_one_push().await.map(|()| log)
    }

    /// Waits until the init container has started.
    pub async fn waiting(&self) -> Result<()> {
        let started = |pod: &Value| pod["status"]["initContainerStatuses"][0]["state"]["running"].is_object();
        self.setup.cluster.pod_when(&self.namespace, &self.name, "init container that runs", started).await.map(drop)
    }

    /// Waits for an Event with this reason. Returns its note.
    pub async fn event(&self, reason: &str) -> Result<String> {
        self.event_saying(reason, "").await
    }

    /// The same with these words in the note.
    pub async fn event_saying(&self, reason: &str, words: &str) -> Result<String> {
        let found = self.setup.cluster.event(&self.namespace, &self.name, reason, words).await;
        self.setup.with_logs(found).await
    }

    pub async fn restarted(&self, times: u64) -> Result<()> {
        let found = self.setup.cluster.pod_when(&self.namespace, &self.name, "restart", |pod| {
            pod["status"]["initContainerStatuses"][0]["restartCount"].as_u64() >= Some(times)
        });
        self.setup.with_logs(found.await).await.map(drop)
    }

    /// Checks that the init container started once and accepted one push.
    pub async fn took_one_push(&self) -> Result<()> {
        let pod = self.setup.cluster.pods(&self.namespace).get(&self.name).await?;
        let pod = serde_json::to_value(pod)?;
        let status = &pod["status"]["initContainerStatuses"][0];
        ensure!(status["restartCount"] == 0, "{} was restarted: {status}", self.name);

        let end = &status["state"]["terminated"];
        ensure!(end["exitCode"] == 0, "{} did not succeed: {status}", self.name);

        let message = end["message"].as_str().unwrap_or_default();
        ensure!(message.starts_with("attempt="), "{} does not name its attempt: {status}", self.name);
        Ok(())
    }

    /// The manifest of the pod, with the sidecar `keep`.
    pub fn with_keep(&self) -> Result<Value> {
        let mut object = self.object()?;
        let mut keep = object["spec"]["initContainers"][0].clone();
        (keep["name"], keep["args"], keep["restartPolicy"]) = (json!(KEEP), json!(["keep"]), json!("Always"));
        object["spec"]["initContainers"].as_array_mut().context("no init containers")?.push(keep);
        object["spec"]["terminationGracePeriodSeconds"] = json!(10);
        Ok(object)
    }

    /// The manifest of the pod.
    pub fn object(&self) -> Result<Value> {
        let sample = documents(SAMPLE)?.into_iter().find(|object| object["kind"] == "Deployment");
        let mut spec = sample.context("no sample")?.pointer("/spec/template/spec").context("no pod")?.clone();
        spec["initContainers"][0]["image"] = json!(image("init"));
        spec["containers"][0]["image"] = json!(image("sample-app"));

        if self.authenticates {
            let audience = wire::proof::audience(&self.setup.controller.namespace, super::controller::NAME);
            spec["volumes"][1]["projected"]["sources"][0]["serviceAccountToken"]["audience"] = json!(audience);
        } else {
            for list in ["/volumes", "/initContainers/0/volumeMounts"] {
                spec.pointer_mut(list)
                    .and_then(Value::as_array_mut)
                    .context(list)?
                    .retain(|one| one["name"] != "identity");
            }
        }

        // The default of 30 s would slow down each case that deletes a pod.
        spec["terminationGracePeriodSeconds"] = json!(1);

        let variables = |list: &[(String, String)]| -> Vec<Value> {
            list.iter().map(|(name, value)| json!({"name": name, "value": value})).collect()
        };

        let env = spec["initContainers"][0]["env"].as_array_mut().context("no environment")?;
        env.retain(|variable| variable["name"] != "VAULT_ROLE_ID");
        env.push(json!({"name": "VAULT_ROLE_ID", "value": self.role_id}));
        env.extend(variables(&self.init_env));
        spec["containers"][0]["env"] = json!([
            {"name": "SECRET_PATH", "value": format!("secret/data/{}/greeting", self.setup.name)},
            {"name": "APPROLE_MOUNT", "value": self.setup.mount},
        ]);

        Ok(json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {
                "name": self.name, "namespace": self.namespace,
                "annotations": {ROLE: self.role, CONTAINER: self.container},
            },
            "spec": spec,
        }))
    }
}

/// The value of a line such as `  accessor:       abc` in the sample application's log.
pub fn field<'a>(log: &'a str, name: &str) -> Result<&'a str> {
    let line = log.lines().filter_map(|line| line.trim().split_once(':')).find(|(key, _)| *key == name);
    Ok(line.with_context(|| format!("the sample application printed no {name}:\n{log}"))?.1.trim())
}
