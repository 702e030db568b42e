//! A pod whose application knows nothing of Vault, and gets its secrets as files and variables.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use diagnostics::check::kubelets::VARIABLES_SINCE_MINOR;
use serde_json::{Value, json};
use support::installation::cluster::{LIMIT, eventually};
use support::installation::setup::Setup;
use support::installation::workload::{INIT, KEEP};

pub(crate) const APP: &str = "app";
/// The volumes for the token, the files and the variables.
pub(crate) const VOLUMES: [&str; 3] = ["credentials", "secrets", "env"];

pub(crate) struct SecretPod<'a> {
    setup: &'a Setup,
    pub(crate) name: String,
    pub(crate) object: Value,
    /// The lines of `SECRET_ENV`.
    variables: String,
}

impl<'a> SecretPod<'a> {
    /// A pod with the `identity` volume, and these lines as `SECRET_FILES`.
    pub(crate) fn new(setup: &'a Setup, name: &str, files: &str) -> Result<Self> {
        let mut object = setup.pod(name).authenticating().object()?;
        let spec = &mut object["spec"];
        spec["containers"] = json!([{
            "name": APP, "image": "busybox", "command": ["sleep", "86400"], "env": [],
            "volumeMounts": [{"name": "secrets", "mountPath": "/vault/secrets", "readOnly": true}],
        }]);

        for name in ["secrets", "env"] {
            push(&mut spec["volumes"], json!({"name": name, "emptyDir": {"medium": "Memory"}}));
            let mount = json!({"name": name, "mountPath": format!("/vault/{name}")});
            push(&mut spec["initContainers"][0]["volumeMounts"], mount);
        }

        Ok(Self { setup, name: name.to_owned(), object, variables: String::new() }.env("SECRET_FILES", files))
    }

    /// A variable of the init container.
    pub(crate) fn env(mut self, name: &str, value: &str) -> Self {
        push(&mut self.object["spec"]["initContainers"][0]["env"], json!({"name": name, "value": value}));
        self
    }

    /// A variable of the init container, from the downward API. It replaces one of that name.
    pub(crate) fn field(mut self, name: &str, path: &str) -> Self {
        let env = &mut self.object["spec"]["initContainers"][0]["env"];
        env.as_array_mut().expect("the sample's pod has this list").retain(|variable| variable["name"] != name);
        push(env, json!({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}}));
        self
    }

    /// A variable of the application. Before Kubernetes 1.35 it is only in the file.
    pub(crate) fn variable(mut self, name: &str, reference: &str) -> Self {
        self.variables += &format!("{APP}/{name}={reference}\n");
        if self.has_file_key_ref() {
            let source = json!({"fileKeyRef": {"volumeName": "env", "path": format!("{APP}.env"), "key": name}});
            push(&mut self.object["spec"]["containers"][0]["env"], json!({"name": name, "valueFrom": source}));
        }
        self
    }

    pub(crate) fn has_file_key_ref(&self) -> bool {
        self.setup.cluster.bed().is_ok_and(|bed| bed.kubelet_is_at_least(VARIABLES_SINCE_MINOR))
    }

    /// The application runs this shell script.
    pub(crate) fn script(mut self, script: &str) -> Self {
        // The kubelet turns `$$` into `$`, and would otherwise expand `$(NAME)`.
        self.object["spec"]["containers"][0]["command"] = json!(["sh", "-c", script.replace('$', "$$")]);
        self
    }

    pub(crate) fn without_restarts(mut self) -> Self {
        self.object["spec"]["restartPolicy"] = json!("Never");
        self
    }

    pub(crate) async fn create(self) -> Result<Self> {
        self.with_variables().apply().await
    }

    pub(crate) async fn create_with_keep(self) -> Result<Self> {
        let mut pod = self.with_variables();
        let spec = &mut pod.object["spec"];
        let mut keep = spec["initContainers"][0].clone();
        (keep["name"], keep["args"], keep["restartPolicy"]) = (json!(KEEP), json!(["keep"]), json!("Always"));
        push(&mut spec["initContainers"], keep);
        spec["terminationGracePeriodSeconds"] = json!(10);
        pod.apply().await
    }

    fn with_variables(self) -> Self {
        let lines = self.variables.clone();
        self.env("SECRET_ENV", &lines)
    }

    async fn apply(self) -> Result<Self> {
        self.setup.cluster.apply(&self.object).await.map(|()| self)
    }

    /// Waits until the application runs. Returns the status of the init container.
    pub(crate) async fn running(&self) -> Result<Value> {
        self.init_status_when("application that runs", |status| {
            status["containerStatuses"][0]["state"]["running"].is_object()
        })
        .await
    }

    /// Waits until the condition holds for the pod's status. Returns the status of the init container.
    pub(crate) async fn init_status_when(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Result<Value> {
        let pod = self.setup.cluster.pod_when(self.setup.name, &self.name, what, |pod| holds(&pod["status"])).await;
        Ok(self.setup.with_logs(pod).await?["status"]["initContainerStatuses"][0].take())
    }

    /// Waits until a pod without restarts has failed with this exit code, and checks that it left no file. Returns the
    /// termination message.
    pub(crate) async fn failed(&self, code: i32) -> Result<String> {
        let has_started = |status: &Value| matches!(status["phase"].as_str(), Some("Failed" | "Running"));
        let status = self.init_status_when("exit of the init container", has_started).await?;
        let exit = &status["state"]["terminated"];
        ensure!(
            exit["exitCode"] == code,
            "{}: expected exit code {code}: {exit}\n{}",
            self.name,
            self.log(INIT).await?
        );

        self.has_no_files()?;
        Ok(exit["message"].as_str().unwrap_or_default().to_owned())
    }

    pub(crate) fn has_no_files(&self) -> Result<()> {
        for volume in VOLUMES {
            let mut files = self.files_in(volume)?;
            // The CA bundle is public.
            files.retain(|name| name != "ca.crt");
            ensure!(files.is_empty(), "{}: the volume {volume} has {files:?}", self.name);
        }

        Ok(())
    }

    /// The sorted names in a directory, whose path starts with the name of an emptyDir.
    pub(crate) fn files_in(&self, directory: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(self.path(directory)?).with_context(|| format!("cannot list {directory}"))? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    /// The local path of a file, whose path starts with the name of an emptyDir.
    pub(crate) fn path(&self, file: &str) -> Result<PathBuf> {
        let (volume, rest) = file.split_once('/').unwrap_or((file, ""));
        let node = self.setup.cluster.bed()?.node_of(self.setup.name, &self.name)?;
        Ok(node.empty_dir(self.setup.name, &self.name, volume)?.join(rest))
    }

    /// Runs a command in the application's container. Returns its output.
    pub(crate) async fn exec(&self, command: &[&str]) -> Result<Vec<u8>> {
        let output = self.setup.cluster.exec(self.setup.name, &self.name, APP, command).await?;
        ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
        Ok(output.stdout)
    }

    /// A secret file, as the application reads it.
    pub(crate) async fn file(&self, name: &str) -> Result<Vec<u8>> {
        self.exec(&["cat", &format!("/vault/secrets/{name}")]).await
    }

    /// A variable of the application's process.
    pub(crate) async fn printenv(&self, name: &str) -> Result<String> {
        let line = String::from_utf8(self.exec(&["printenv", name]).await?)?;
        Ok(line.strip_suffix('\n').unwrap_or(&line).to_owned())
    }

    pub(crate) async fn log(&self, container: &str) -> Result<String> {
        self.setup.cluster.logs(self.setup.name, &self.name, container).await
    }

    pub(crate) async fn wait_for_log(&self, container: &str, text: &str) -> Result<()> {
        let what = format!("{text:?} in the log of {container}");
        self.wait_for(&what, async || Ok(self.log(container).await?.contains(text))).await
    }

    /// Waits until `holds` returns true. An error has the pod's logs.
    pub(crate) async fn wait_for(&self, what: &str, holds: impl AsyncFn() -> Result<bool>) -> Result<()> {
        self.with_logs(eventually(what, LIMIT, || async { Ok(holds().await?.then_some(())) }).await).await
    }

    /// Adds the pod's status and logs to an error.
    pub(crate) async fn with_logs<T>(&self, result: Result<T>) -> Result<T> {
        let Err(error) = result else { return result };
        anyhow::bail!("{error:#}\n{}", self.setup.cluster.describe(self.setup.name, &self.name).await)
    }

    pub(crate) async fn delete(&self) -> Result<()> {
        self.setup.cluster.delete_pod_gracefully(self.setup.name, &self.name).await
    }
}

/// Gives the case's AppRole one capability for each path, in addition to its secrets below `secret/`.
pub(crate) async fn allow(setup: &Setup, rules: &[(&str, &str)]) -> Result<()> {
    let own = format!("secret/data/{}/*", setup.name);
    let rule = |(capability, path): &(&str, &str)| format!("path {path:?} {{ capabilities = [{capability:?}] }}\n");
    let policy: String = [("read", own.as_str())].iter().chain(rules).map(rule).collect();
    setup.cluster.vault.write_policy(setup.name, &policy).await
}

fn push(list: &mut Value, item: Value) {
    list.as_array_mut().expect("the sample's pod has this list").push(item);
}
