//! The admission policies for the label, on a real API server: `v1` from Kubernetes 1.36, and `v1beta1` before.
//!
//! No pod runs. A validating policy sees all namespaces, so each case removes its policies, unless it shares the
//! installation with the default values.

mod annotations;
mod charts;
pub(crate) mod component;
mod environment;
mod golden;
mod helm_objects;
mod installations;
mod label_removal;
mod missing_label;
mod no_effect;
mod objects;
mod old_faults;
mod other_policies;
mod outside_text;
mod pods;
mod proxies;
mod random;
mod refusals;
mod rendering;
mod restore;
mod rollouts;
mod secret_readers;
mod security_context;
mod service_account;
mod templates;
mod tokens;
mod tools;
mod upgrade;

use anyhow::{Context as _, Result, bail, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ListParams};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::empty;
use crate::helpers::helm::{BINDING, done, remove_policies};

testbed::cases! {
    #[short] #[newer] ApiServer: injection_gives_the_golden_results = golden::unchanged,
    ApiServer: injection_refuses_with_cause_and_remedy = refusals::refused,
    ApiServer: injection_keeps_settings_as_text = installations::settings,
    ApiServer: injection_works_beside_another_installation = installations::two,
    ApiServer: injection_works_beside_other_policies = other_policies::with_conditions,
    ApiServer: injection_leaves_validation_after_uninstall = installations::reinstalled,
    ApiServer: injection_completes_pods_with_vault_role = service_account::completed,
    ApiServer: injection_guards_the_label_of_a_workload = label_removal::guarded,
    #[pages("docs/annotations.md")]
    #[newer] ApiServer: injection_refuses_settings_without_effect = no_effect::refused,
    ApiServer: injection_refuses_a_login_that_is_off = no_effect::login_is_off,
    #[newer] ApiServer: injection_lets_a_faulty_workload_go_on = old_faults::go_on,
    ApiServer: injection_takes_a_security_context = security_context::from_values,
    #[gate] ApiServer: injection_keeps_the_pods_of_a_rollout_ready = rollouts::stay_ready,
    #[slow] ApiServer: injection_agrees_with_lint_on_random_pods = golden::random_pods,
    #[gate] ApiServer: released_policies_upgrade_and_roll_back = upgrade::policies,
    // These follow each other, so that the chart is installed once for all.
    Installed: injection_completes_labelled_pods = pods::completed,
    Installed: injection_completes_the_pods_of_charts = charts::completed,
    Installed: injection_resolves_secrets_and_configmaps = objects::resolved,
    Installed: injection_refuses_a_missing_label = missing_label::refused,
    #[newer] Installed: injection_refuses_an_unmarked_secret_from_helm = helm_objects::refused,
    Installed: injection_refuses_a_workload_without_pods = templates::refused,
    Installed: injection_refuses_a_reader_without_the_label = secret_readers::refused,
    #[gate] Installed: injection_refuses_each_slip_with_each_tool = tools::refuse_slips,
    Installed: injection_limits_the_lifetime_of_tokens = tokens::limited,
    Installed: injection_warns_of_a_proxy_with_a_secret = proxies::warned,
    Installed: injection_gives_no_root_on_openshift = security_context::on_openshift,
    #[gate] Installed: injection_leaves_outside_text_alone = outside_text::stays_text,
    Installed: injection_repairs_a_pod_that_velero_restores = restore::repaired,
    NoServer: injection_agrees_with_lint = golden::agree_with_lint,
    #[pages("docs/annotations.md")]
    NoServer: injection_annotations_agree_everywhere = annotations::agree,
    NoServer: injection_refuses_values_that_cannot_work = rendering::refused_values,
    NoServer: injection_is_equal_in_chart_and_command = rendering::same_objects,
    NoServer: injection_chooses_the_clusters_api = rendering::versions,
    NoServer: injection_refuses_a_removed_default = rendering::removed_defaults,
    NoServer: one_value_sets_the_key_exchange_everywhere = rendering::key_exchange,
}

pub(crate) const PREFIX: &str = "pod.boostport.com/vault-";

/// The release with the default values, which cases share.
const SHARED: &str = "shared";

/// An installation of the chart in the namespace `name`. It watches the namespaces that start with `name-`.
pub(crate) struct Release<'a> {
    bed: &'a Testbed,
    name: &'a str,
    /// A watched namespace.
    pub(crate) namespace: String,
}

impl<'a> Release<'a> {
    /// Installs or upgrades it, and waits for both policies.
    pub(crate) async fn install(bed: &'a Testbed, name: &'a str, values: &[&str]) -> Result<Self> {
        let release = Self::apply(bed, name, values).await?;
        release.wait_until_injected().await?;
        let misspelt = pod(&[("kep", "true")], json!({}));
        release.wait_for_refusal(&misspelt, "vault-kep is unknown").await?;
        Ok(release)
    }

    /// Returns the installation that cases with `Needs::Installed` share, with a namespace for this case alone.
    async fn shared(bed: &'a Testbed, case: &str) -> Result<Self> {
        let namespace = format!("{SHARED}-{case}");
        create_namespace(bed, &namespace).await?;
        Ok(Self { bed, name: SHARED, namespace })
    }

    async fn apply(bed: &'a Testbed, name: &'a str, values: &[&str]) -> Result<Self> {
        let namespace = format!("{name}-apps");
        create_namespace(bed, &namespace).await?;
        let watched = format!("--set-string=watchNamespace=~^{name}-");
        let install = ["upgrade", "--install", name, ".", "--create-namespace", "--namespace", name, &watched];
        done(bed, &[&install[..], &[BINDING, "--set=priorityClass.create=false"], values].concat()).await?;
        Ok(Self { bed, name, namespace })
    }

    /// The pod as the API server would store it, without the check of the kubelet, which the golden results have. It must also
    /// be valid as the template of a Deployment.
    pub(crate) async fn accepted(&self, pod: &Value) -> Result<Value> {
        let template = json!({"metadata": pod["metadata"], "spec": pod["spec"]});
        let mut deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
            "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": template}});
        deployment["spec"]["template"]["metadata"]["labels"]["app"] = json!("web");
        // The policy for workloads has its own cases.
        deployment["metadata"]["annotations"] = json!({format!("{PREFIX}unresolved-references"): "ignore"});

        let path = format!("/apis/apps/v1/namespaces/{}/deployments?dryRun=All", self.namespace);
        if let Err(message) = post(self.bed, &path, &deployment).await? {
            bail!("{pod} is refused as a Deployment: {message}");
        }

        match dry_run(self.bed, &self.namespace, pod).await? {
            Ok(stored) => Ok(without_kubelet_check(stored)),
            Err(message) => bail!("{pod} is refused: {message}"),
        }
    }

    async fn refuses(&self, pod: &Value, words: &[&str]) -> Result<()> {
        let message =
            dry_run(self.bed, &self.namespace, pod).await?.err().with_context(|| format!("{pod} is accepted"))?;
        ensure!(words.iter().all(|words| message.contains(words)), "{pod}: no {words:?} in: {message}");
        Ok(())
    }

    async fn wait_until_injected(&self) -> Result<()> {
        let is_injected = |stored: &Value| stored["spec"]["initContainers"][0]["name"] == "vault-init";
        poll_until("the mutating policy", LIMIT, || async {
            Ok(dry_run(self.bed, &self.namespace, &pod(&[], json!({}))).await?.ok().filter(is_injected).map(drop))
        })
        .await
    }

    async fn wait_for_refusal(&self, pod: &Value, words: &str) -> Result<()> {
        poll_until(words, LIMIT, || async { Ok(self.refuses(pod, &[words]).await.ok()) }).await
    }

    async fn uninstall(&self) -> Result<()> {
        done(self.bed, &["uninstall", self.name, "--namespace", self.name, "--ignore-not-found"]).await.map(drop)
    }

    /// Uninstalls it, and deletes the validating policy as docs/annotations.md says.
    pub(crate) async fn remove(&self) -> Result<()> {
        self.uninstall().await?;
        remove_policies(self.bed, &format!("--selector=app.kubernetes.io/instance={}", self.name)).await?;

        // The API server notices that within a second.
        poll_until("the removal of the mutating policy", LIMIT, || async {
            let admitted = dry_run(self.bed, &self.namespace, &pod(&[], json!({}))).await?;
            let is_injected = admitted.is_ok_and(|stored| !stored["spec"]["initContainers"].is_null());
            Ok((!is_injected).then_some(()))
        })
        .await
    }
}

fn without_kubelet_check(value: Value) -> Value {
    let is_check = |item: &Value| item["name"] == "VAULT_NEEDS_KUBELET_1_35" || item["name"] == "vault-kubelet";
    let has_only_check =
        |value: &Value| value.as_array().is_some_and(|items| !items.is_empty() && items.iter().all(is_check));

    match value {
        Value::Array(items) => {
            without_fallbacks(items).into_iter().filter(|item| !is_check(item)).map(without_kubelet_check).collect()
        }
        Value::Object(fields) => {
            let others = fields.into_iter().filter(|(_, value)| !has_only_check(value));
            others.map(|(key, value)| (key, without_kubelet_check(value))).collect()
        }
        other => other,
    }
}

/// Keeps the first of the three definitions of each reference. The golden results have all.
fn without_fallbacks(mut items: Vec<Value>) -> Vec<Value> {
    for index in (0..items.len()).rev() {
        let name = items[index]["name"].clone();
        let repeats = |item: &Value| item["name"] == name && item["valueFrom"]["fileKeyRef"]["key"] == name;

        if items[index] == json!({"name": name})
            && let Some(offset) = items[index..].iter().position(repeats)
        {
            items.remove(index + offset);
            items.remove(index);
        }
    }

    items
}

/// Installs or removes the shared release, unless the previous case has left the cluster as the next one needs it.
pub(crate) async fn set_shared_release(bed: &Testbed, is_wanted: bool) -> Result<()> {
    let records = Api::<Secret>::namespaced(bed.client().clone(), SHARED);
    let is_installed = !records.list_metadata(&ListParams::default().labels("owner=helm")).await?.items.is_empty();

    if is_wanted && !is_installed {
        empty(bed).await?;
        Release::install(bed, SHARED, &[]).await?;
    } else if is_installed && !is_wanted {
        Release::shared(bed, "apps").await?.remove().await?;
    }
    Ok(())
}

/// Runs `case` with an installation, which is also removed if the case fails.
async fn with_release(
    bed: &Testbed,
    name: &str,
    values: &[&str],
    case: impl AsyncFnOnce(&Release<'_>) -> Result<()>,
) -> Result<()> {
    let release = Release::install(bed, name, values).await?;
    let result = Box::pin(case(&release)).await;
    result.and(release.remove().await)
}

/// Creates it, unless it exists, with the service account that a pod needs.
async fn create_namespace(bed: &Testbed, name: &str) -> Result<()> {
    for (path, name) in [("namespaces".to_owned(), name), (format!("namespaces/{name}/serviceaccounts"), "default")] {
        if let Err(message) = post(bed, &format!("/api/v1/{path}"), &json!({"metadata": {"name": name}})).await? {
            ensure!(message.contains("already exists"), "{message}");
        }
    }
    Ok(())
}

pub(crate) async fn dry_run(bed: &Testbed, namespace: &str, pod: &Value) -> Result<Result<Value, String>> {
    post(bed, &format!("/api/v1/namespaces/{namespace}/pods?dryRun=All&fieldValidation=Strict"), pod).await
}

/// The stored object, or the API server's message. As JSON, because the type `Pod` has no `fileKeyRef`.
pub(crate) async fn post(bed: &Testbed, path: &str, object: &Value) -> Result<Result<Value, String>> {
    let request = http::Request::post(path).header("content-type", "application/json");
    match bed.client().request(request.body(serde_json::to_vec(object)?)?).await {
        Ok(stored) => Ok(Ok(stored)),
        Err(kube::Error::Api(status)) => Ok(Err(status.message.clone())),
        Err(error) => Err(error.into()),
    }
}

/// A labelled pod with the container `app` and no volume. `options` are annotations without their prefix, and the
/// fields of `spec` replace the pod's.
fn pod(options: &[(&str, &str)], mut spec: Value) -> Value {
    if spec["containers"].is_null() {
        spec["containers"] = json!([container("app", &[])]);
    }
    if spec["automountServiceAccountToken"].is_null() {
        spec["automountServiceAccountToken"] = json!(false);
    }

    let annotations: Value = options.iter().map(|(name, value)| (format!("{PREFIX}{name}"), *value)).collect();
    let metadata =
        json!({"name": "pod", "labels": {format!("{PREFIX}approle"): "shop.db"}, "annotations": annotations});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
}

fn container(name: &str, env: &[(&str, &str)]) -> Value {
    let env: Vec<Value> = env.iter().map(|(name, value)| json!({"name": name, "value": value})).collect();
    json!({"name": name, "image": "app:1", "env": env})
}

/// The `spec` of a pod whose container has these variables.
fn with_env(env: &[(&str, &str)]) -> Value {
    json!({"containers": [container("app", env)]})
}

/// The item of `list` with this name, or null.
fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    list.as_array().into_iter().flatten().find(|item| item["name"] == name).unwrap_or(&Value::Null)
}

fn names(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(|item| item["name"].as_str()).collect()
}

/// A definition that takes the key `k` from a Secret.
fn from_secret(name: &str, secret: &str) -> Value {
    json!({"name": name, "valueFrom": {"secretKeyRef": {"name": secret, "key": "k"}}})
}

/// What the policy makes of a variable with a reference.
fn from_file(container: &str, name: &str) -> Value {
    let file = json!({"volumeName": "vault-env", "path": format!("{container}.env"), "key": name, "optional": true});
    json!({"name": name, "valueFrom": {"fileKeyRef": file}})
}

/// A variable of the added init container.
fn init_variable<'a>(pod: &'a Value, name: &str) -> &'a Value {
    named(&pod["spec"]["initContainers"][0]["env"], name)
}
