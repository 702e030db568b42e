//! `check` and `explain` try what the controller does in Kubernetes, and look at the containers of pods.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::poll_until;

use crate::helpers::accounts::watcher_kubeconfig;
use crate::helpers::api_proxy::ApiProxy;
use crate::helpers::commands::{Checked, explained, found};
use crate::helpers::controller::Controller;
use crate::helpers::pods::{Pod, annotations, custom_pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

pub(super) async fn check_and_explain_show_a_refused_config_map(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "quota").await?;
    let checked = Checked::watching(suite, &namespace).await?;
    found(&checked.run().await?, 0, "ok", &["a dry run writes the ConfigMap", &namespace])?;
    let maps = suite.bed.kubectl(&["get", "configmaps", "-n", &namespace]).await?;
    ensure!(!maps.contains("kubernetes-ca"), "check has written it: {maps}");

    let quota = ["create", "quota", "none", "--hard=configmaps=0", "-n", &namespace];
    suite.bed.kubectl(&quota).await?;
    let refused = || async {
        let printed = checked.run().await?;
        Ok(found(&printed, 0, "warning", &["kubernetes-ca", "quota: none"]).is_ok().then_some(printed))
    };
    let printed = poll_until("a refusal", LIMIT, refused).await?;
    ensure!(!printed.text.contains("a dry run writes"), "{}", printed.text);

    // This pod does not mount the ConfigMap, so the refusal does not stop it.
    Pod::pending(suite, &namespace, "other").await?;
    found(&checked.run().await?, 0, "warning", &["kubernetes-ca", "quota: none"])?;

    let container = |name: &str| json!({"name": name, "image": "simulated"});
    let spec = json!({"/spec": {
        "automountServiceAccountToken": false, "initContainers": [container("init")], "containers": [container("app")],
        "volumes": [{"name": "identity", "projected": {"sources": [{"configMap": {"name": "kubernetes-ca"}}]}}],
    }});

    suite.vault()?.create_approle("approle", "odd", &["default"]).await?;
    custom_pod(suite, &namespace, "mounts", &spec, &json!({"phase": "Pending"})).await?;
    found(&checked.run().await?, 1, "error", &["kubernetes-ca", "quota: none"])?;

    let controller = Controller::start(suite, &namespace).await?;
    explained(&controller, &format!("{namespace}/mounts"), "caConfigMapNotWritten", 1, &["quota: none"]).await?;

    let other = controller.run(&["explain", "pod/other", "-n", &namespace, "-o", "json"]).await?;
    ensure!(other.code == Some(0) && other.json()?["facts"].to_string().contains("quota: none"), "{}", other.text);
    Ok(())
}

pub(super) async fn check_warns_of_a_config_map_without_vault(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "from-git").await?;
    let checked = Checked::watching(suite, &namespace).await?;
    let metadata = json!({"name": "kubernetes-ca", "namespace": namespace});
    let config_map = |data| json!([{"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}]);
    suite.apply(config_map(json!({"ca.crt": "a"}))).await?;
    found(&checked.run().await?, 0, "warning", &["has no key vault.json", &namespace])?;
    suite.apply(config_map(json!({"ca.crt": "a", "vault.json": "{}"}))).await?;

    let printed = checked.run().await?;
    ensure!(!printed.text.contains("vault.json"), "{}", printed.text);
    Ok(())
}

pub(super) async fn check_shows_a_policy_that_refuses_events(suite: &Suite) -> Result<()> {
    // Kubernetes has these policies since 1.30.
    if !suite.bed.kubectl(&["get", "--raw=/apis/admissionregistration.k8s.io/v1"]).await?.contains("AdmissionPolicy") {
        return Ok(());
    }

    let namespace = namespace(suite, "no-events").await?;
    let object = |kind: &str, spec: Value| json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": namespace}, "spec": spec});
    let rule = json!({"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["events"]});
    let only_here = json!({"matchLabels": {"kubernetes.io/metadata.name": namespace}});
    let policy = json!({
        "matchConstraints": {"resourceRules": [rule], "namespaceSelector": only_here},
        "validations": [{"expression": "false", "message": "no Events here"}],
    });

    let binding = json!({"policyName": namespace, "validationActions": ["Deny"]});
    suite
        .apply(json!([
            object("ValidatingAdmissionPolicy", policy),
            object("ValidatingAdmissionPolicyBinding", binding)
        ]))
        .await?;

    let checked = Checked::watching(suite, &namespace).await?;
    let refused =
        || async { Ok(found(&checked.run().await?, 0, "warning", &["get no Events", "no Events here"]).ok()) };
    poll_until("a refusal", LIMIT, refused).await
}

pub(super) async fn check_verifies_a_real_token(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "own-token").await?;
    let mut checked = Checked::watching(suite, &namespace).await?;
    // The testbed's administrator has a certificate.
    found(&checked.run().await?, 0, "warning", &["pod authentication was not tested"])?;
    checked.kubeconfig = watcher_kubeconfig(suite, &namespace).await?;
    // Exit code 1: this account may not find peers.
    found(&checked.run().await?, 1, "ok", &["pods can authenticate", "the published keys verify"])?;

    // The same account, but the published keys have no ids.
    let proxy = ApiProxy::start(suite, Some((r#""kid":"#, r#""kix":"#))).await?;
    let read = |path| anyhow::Ok(serde_json::from_slice::<Value>(&std::fs::read(path)?)?);
    let mut config = read(checked.kubeconfig.clone())?;
    config["clusters"][0]["cluster"] = read(proxy.kubeconfig())?["clusters"][0]["cluster"].take();
    std::fs::write(&checked.kubeconfig, config.to_string())?;
    found(&checked.run().await?, 1, "warning", &["pods cannot authenticate", "rbac.tokenReview"])?;

    let account = format!("--serviceaccount={namespace}:limited");
    let binding = ["create", "clusterrolebinding", &namespace, "--clusterrole=system:auth-delegator", &account];
    suite.bed.kubectl(&binding).await?;

    let reviewed = || async { Ok(found(&checked.run().await?, 1, "ok", &["a TokenReview verifies"]).ok()) };
    poll_until("a TokenReview", LIMIT, reviewed).await
}

pub(super) async fn check_and_explain_name_keep_without_calls(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "no-calls").await?;
    // The service account exists once a first pod could be created.
    Pod::pending(suite, &namespace, "first").await?;

    let env = json!([{"name": "VAULT_ROLE_ID", "value": "x"}]);
    let keep = json!({"name": "keep", "image": "i", "args": ["keep"], "env": env, "restartPolicy": "Always"});
    let containers = json!([{"name": "init", "image": "i"}, keep]);
    let change =
        json!({"/spec/initContainers": containers, "/metadata/annotations": annotations("deleted-role", "init")});
    custom_pod(suite, &namespace, "web", &change, &json!({"phase": "Running"})).await?;

    let name = format!("{namespace}/web");
    explained(&controller, &name, "delivered", 0, &["got its first token", "accepts no calls"]).await?;

    let checked = Checked::watching(suite, &namespace).await?;
    let printed = checked.run_with(&["--all-pods"]).await?;
    found(&printed, 1, "warning", &["keep sidecar cannot replace", &name, "calls.enabled=true"])?;
    found(&printed, 1, "error", &["\"deleted-role\"", &name, "does not exist"])?;
    checked.add_section("calls: {address: ':45680'}\n")?;

    let printed = checked.run_with(&["--all-pods"]).await?;
    ensure!(printed.findings("error")?.len() == 1 && !printed.text.contains("keep sidecar"), "{}", printed.text);
    Ok(())
}
