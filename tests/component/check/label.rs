//! `check` and `explain` with the real admission policies, and without them.

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Node;
use kube::Api;
use kube::api::PostParams;
use serde::Deserialize as _;
use serde_json::{Value, json};
use support::simulated_init_container::Reaction;
use testbed::fake_pods::{self, FakePod};
use testbed::poll_until;

use crate::helpers::accounts::watcher_kubeconfig;
use crate::helpers::commands::{Checked, Printed, explained, found};
use crate::helpers::controller::{Controller, program};
use crate::helpers::pods::{Pod, create, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: check_tries_both_policies,
    Shared: check_and_explain_name_pods_without_the_policy,
    Shared: the_controller_reports_pods_without_the_policy,
    Shared: each_command_names_the_login_that_is_off,
    Shared: explain_names_what_a_changed_pod_waits_for,
    // `check --injection` of other cases would warn about its node.
    Exclusive: check_names_nodes_too_old_for_variables,
}

const LABEL: &str = "pod.boostport.com/vault-approle";

/// Kubernetes has MutatingAdmissionPolicy in `v1beta1` from 1.34.
fn has_mutating_policies(suite: &Suite) -> bool {
    suite.bed.control_plane().is_at_least(34)
}

/// Installs the policy of this `kind` and its binding, for a controller in `namespace`.
async fn install(suite: &Suite, namespace: &str, kind: &str) -> Result<()> {
    let version = suite.bed.control_plane().mutating_policy_version();
    let mut manifests = program()?;
    manifests.args(["manifests", "quick-start", "-n", namespace, "--watch-namespace", namespace]);

    let output = manifests.args(["--injection", "--injection-api-version", version]).output().await?;
    ensure!(output.status.success(), "manifests: {}", String::from_utf8_lossy(&output.stderr));

    let all = serde_yaml::Deserializer::from_slice(&output.stdout).map(Value::deserialize);
    let mut objects = all.collect::<Result<Vec<_>, _>>()?;
    objects.retain(|object| object["kind"].as_str().is_some_and(|its| its.starts_with(kind)));

    // The other cases share this cluster.
    for binding in objects.iter_mut().filter(|object| object["spec"]["policyName"].is_string()) {
        let selector = json!({"matchLabels": {"kubernetes.io/metadata.name": namespace}});
        binding["spec"]["matchResources"]["namespaceSelector"] = selector;
    }

    suite.apply(objects.into()).await
}

/// Waits until `check --injection` prints `words`: a new policy takes a second to become active.
async fn check_alone(suite: &Suite, namespace: &str, code: i32, words: &[&str]) -> Result<()> {
    let run = async || {
        let mut check = program()?;
        check.args(["check", "--injection", "-o", "json", "-n", namespace]).env("KUBECONFIG", suite.bed.kubeconfig());
        Printed::of(check.output().await?)?.says(code, words)
    };
    match poll_until("the policies", LIMIT, || async { Ok(run().await.ok()) }).await {
        Ok(()) => Ok(()),
        // For its error, which has the output.
        Err(_) => run().await,
    }
}

/// A pod with a `vault:` value. kubectl keeps the `fileKeyRef`, which our types lack.
async fn create_pod(suite: &Suite, namespace: &str, name: &str, mut metadata: Value) -> Result<()> {
    (metadata["namespace"], metadata["name"]) = (namespace.into(), name.into());
    let env = json!([{"name": "PASSWORD", "value": "vault:secret/a#b"}]);
    let spec = json!({"nodeName": fake_pods::NODE, "containers": [{"name": "app", "image": "simulated", "env": env}]});
    suite.apply(json!([{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}])).await
}

async fn check_tries_both_policies(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "policies").await?;
    if !has_mutating_policies(suite) {
        return check_alone(suite, &namespace, 1, &["has no MutatingAdmissionPolicy", "Kustomize component"]).await;
    }
    suite.bed.kubectl(&["label", "namespace", &namespace, "pod-security.kubernetes.io/enforce=restricted"]).await?;
    check_alone(suite, &namespace, 1, &["no mutating policy", "injection.enabled=true", "no validating policy"])
        .await?;
    install(suite, &namespace, "MutatingAdmissionPolicy").await?;
    let audience = format!("kubernetes-vault://{namespace}/kubernetes-vault");
    check_alone(suite, &namespace, 0, &[&audience, "no validating policy", "\"warnings\": 1"]).await?;
    install(suite, &namespace, "ValidatingAdmissionPolicy").await?;
    let validating = format!("{namespace}-kubernetes-vault-validation");
    check_alone(suite, &namespace, 0, &[&audience, &validating, "\"warnings\": 0"]).await?;

    let mut checked = Checked::watching(suite, &namespace).await?;
    found(&checked.run().await?, 0, "warning", &[&audience, "another installation"])?;
    let own = format!("serviceNamespace: {namespace}\n  service: kubernetes-vault");
    let config = std::fs::read_to_string(&checked.config)?;
    std::fs::write(&checked.config, config.replace("serviceNamespace: default\n  service: kubernetes", &own))?;
    found(&checked.run().await?, 0, "ok", &["the mutating policy changes", &audience])?;
    suite
        .bed
        .kubectl(&["delete", "mutatingadmissionpolicy", &format!("{namespace}-kubernetes-vault-injection")])
        .await?;
    check_alone(suite, &namespace, 1, &[&validating, "refuses labelled pods in"]).await?;
    found(&checked.run().await?, 0, "warning", &[&validating, "init container"])?;
    let pods = suite.bed.kubectl(&["get", "pods", "-n", &namespace, "-o", "name"]).await?;
    ensure!(pods.is_empty(), "check has created {pods}");

    checked.kubeconfig = watcher_kubeconfig(suite, &namespace).await?;
    // Exit code 1: this account may not find peers.
    found(&checked.run().await?, 1, "ok", &["may not create pods", &format!("check --injection -n {namespace}")])
}

async fn check_names_nodes_too_old_for_variables(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "kubelets").await?;
    let nodes: Api<Node> = Api::all(suite.bed.client());
    for (name, version) in [("old", "v1.34.3-eks-113cf36"), ("recent", "v1.35.0")] {
        let node = json!({"metadata": {"name": name}, "status": {"nodeInfo": {"kubeletVersion": version}}});
        nodes.create(&PostParams::default(), &serde_json::from_value(node)?).await?;
    }
    // Exit code 1: the namespace has no policy.
    let named = check_alone(suite, &namespace, 1, &["on these nodes: old (v1.34.3-eks-113cf36)\"", "upgrade"]).await;
    suite.bed.kubectl(&["delete", "node", "old", "recent"]).await?;
    named?;

    let mut check = program()?;
    check.args(["check", "--injection", "-o", "json"]).env("KUBECONFIG", watcher_kubeconfig(suite, &namespace).await?);
    Printed::of(check.output().await?)?.says(3, &["the kubelets were not checked", "forbidden"])
}

async fn check_and_explain_name_pods_without_the_policy(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "no-policy").await?;
    // The service account exists once a first pod could be created.
    create(suite, &FakePod::plain(&namespace, "first")).await?;

    let options = json!({"pod.boostport.com/vault-keep": "true", "pod.boostport.com/vault-secret-files": "a=b/c#d"});
    create_pod(suite, &namespace, "old", json!({"labels": {LABEL: "web"}, "annotations": options})).await?;
    create_pod(suite, &namespace, "unlabelled", json!({})).await?;

    // The controller handles pods in order, so after this Event it has seen the others.
    let last = Pod::of(suite, FakePod::asking_for(&namespace, "last", "../x"), "").await?;
    last.event(suite, "SecretIdNotDelivered").await?;

    let old = format!("{namespace}/old");
    let log = controller.log();
    let mut about_old = log.lines().filter(|line| line.contains(&old));
    ensure!(about_old.all(|line| line.contains("has the label")), "the policy's annotations count as misspelt");

    explained(&controller, &old, "notInjected", 1, &["has the label", "no admission policy"]).await?;
    explained(&controller, &format!("{namespace}/unlabelled"), "valueNotReplaced", 1, &["app/PASSWORD"]).await?;
    found(&Checked::watching(suite, &namespace).await?.run().await?, 1, "error", &["these pods have the label", &old])
}

async fn the_controller_reports_pods_without_the_policy(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "synced-first").await?;
    create(suite, &FakePod::plain(&namespace, "unlabelled")).await?;

    let labelled = async |name: &str| {
        create_pod(suite, &namespace, name, json!({"labels": {LABEL: "web"}})).await?;
        let fake = FakePod::plain(&namespace, name);
        anyhow::Ok(Pod { fake, role: String::new(), ip: suite.address(), id: String::new() })
    };
    let older = labelled("older").await?;
    let controller = Controller::start(suite, &namespace).await?;

    let note = older.event(suite, "PodNotInjected").await?;
    ensure!(note.contains("check --injection"), "{note}");

    controller.wait_for_log(&format!("{namespace}/older")).await?;
    let counts = async |expected: f64| {
        let is_right = || async {
            let count = controller.metric("kubernetesvault_not_injected_pods").await?;
            Ok(count.total_cmp(&expected).is_eq().then_some(()))
        };
        poll_until("the number of pods without the init container", LIMIT, is_right).await
    };

    labelled("newer").await?.event(suite, "PodNotInjected").await?;
    counts(2.0).await?;
    suite.bed.kubectl(&["delete", "pods", "--all", "--force", "-n", &namespace]).await?;
    counts(0.0).await
}

async fn each_command_names_the_login_that_is_off(suite: &Suite) -> Result<()> {
    const VALUE: &str = "serviceAccountLogin.enabled";
    let (namespace, controller) = Controller::in_new_namespace(suite, "login-off").await?;
    // The service account exists once a first pod could be created.
    create(suite, &FakePod::plain(&namespace, "first")).await?;
    create_pod(suite, &namespace, "web", json!({"labels": {"pod.boostport.com/vault-role": "web"}})).await?;
    let name = format!("{namespace}/web");

    let fake = FakePod::plain(&namespace, "web");
    let pod = Pod { fake, role: String::new(), ip: suite.address(), id: String::new() };
    let note = pod.event(suite, "PodNotInjected").await?;
    ensure!(note.contains(VALUE), "{note}");

    let checked = Checked::watching(suite, &namespace).await?.run().await?;
    found(&checked, 0, "warning", &["vault-role", &name])?;
    found(&checked, 0, "ok", &["the service account login is off", VALUE])?;

    // Exit code 1: the namespace has no policy for vault-approle either.
    check_alone(suite, &namespace, 1, &[VALUE, &name]).await?;
    controller.run(&["explain", "pod", &name, "--output=json"]).await?.says(1, &["notInjected", VALUE])
}

async fn explain_names_what_a_changed_pod_waits_for(suite: &Suite) -> Result<()> {
    if !has_mutating_policies(suite) {
        return Ok(());
    }

    let (namespace, controller) = Controller::in_new_namespace(suite, "changed").await?;
    install(suite, &namespace, "MutatingAdmissionPolicy").await?;
    check_alone(suite, &namespace, 0, &["the mutating policy changes"]).await?;

    let role = format!("{namespace}.web");
    suite.vault()?.create_approle("approle", &role, &["default"]).await?;
    create_pod(suite, &namespace, "changed", json!({"labels": {LABEL: role}})).await?;

    // The simulated init container presents no token, so its copy of the pod has none for the controller.
    let changed = suite.bed.kubectl(&["get", "pod/changed", "-n", &namespace, "-o=json"]).await?;
    let mut copy: Value = serde_json::from_str(&changed.replace(wire::proof::SCHEME, "other://"))?;
    let (labels, annotations) = (&copy["metadata"]["labels"], &copy["metadata"]["annotations"]);
    copy["metadata"] = json!({"name": "web", "namespace": namespace, "labels": labels, "annotations": annotations});
    suite.apply(json!([copy])).await?;
    let name = format!("{namespace}/web");

    let set_waiting = async |list: &str, container: &str, message: &str| {
        let state = json!({"waiting": {"reason": "CreateContainerConfigError", "message": message}});
        let status =
            json!({"name": container, "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state});
        let patch = json!({"status": {list: [status]}}).to_string();
        suite
            .bed
            .kubectl(&["patch", "pod/web", "-n", &namespace, "--subresource=status", "--type=merge", "-p", &patch])
            .await
    };

    set_waiting("initContainerStatuses", "vault-init", "configmap \"kubernetes-vault-role-ids\" not found").await?;
    explained(&controller, &name, "roleIdMissing", 1, &["kubernetes-vault-role-ids", &role]).await?;

    let remedy = format!("`web: {{}}` below installation.applications.{namespace}");
    controller.run(&["explain", "pod", &name, "--output=json"]).await?.says(1, &[&remedy])?;

    let fake = FakePod { init_container: "vault-init".to_owned(), ..FakePod::plain(&namespace, "web") };
    let pod = Pod { fake, role, ip: suite.address(), id: "containerd://web".to_owned() };
    let _receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;
    explained(&controller, &name, "readingSecrets", 0, &["has its token"]).await?;
    pod.exit(suite, 0, "").await?;
    set_waiting("containerStatuses", "app", "couldn't parse env file").await?;
    explained(&controller, &name, "variableMissing", 1, &["container app", "couldn't parse env file"]).await
}
