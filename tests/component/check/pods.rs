//! `check` and `explain` on pods with wrong annotations, and on an API server that fails.

mod approles;
mod writes;

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::ControllerPolicy;
use testbed::fake_pods::FakePod;

use self::approles::{
    check_finds_a_missing_pki_role, check_finds_the_last_of_many_approles, check_reads_bindings_without_any_server,
    check_tests_an_approle_before_a_pod_exists, check_warns_if_the_policy_changes_approles,
};
use self::writes::{
    check_and_explain_name_keep_without_calls, check_and_explain_show_a_refused_config_map,
    check_shows_a_policy_that_refuses_events, check_verifies_a_real_token, check_warns_of_a_config_map_without_vault,
};
use crate::helpers::accounts::{kubeconfig, watcher_kubeconfig};
use crate::helpers::api_proxy::ApiProxy;
use crate::helpers::commands::{Checked, explained, found};
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::pods::{
    Pod, annotations, create, custom_pod, init_failed, init_running, namespace, undecodable_pod,
};
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: check_and_explain_name_each_wrong_annotation,
    Shared: check_explains_each_api_server_error,
    Shared: check_and_explain_name_an_undecodable_pod,
    Shared: explain_reports_a_revoked_right,
    Shared: check_finds_a_missing_service_and_annotation,
    Shared: check_finds_a_missing_pki_role,
    Shared: check_finds_the_last_of_many_approles,
    Shared: check_reads_bindings_without_any_server,
    Shared: check_tests_an_approle_before_a_pod_exists,
    Shared: check_warns_if_the_policy_changes_approles,
    Shared: check_and_explain_name_keep_without_calls,
    Shared: check_and_explain_show_a_refused_config_map,
    Shared: check_warns_of_a_config_map_without_vault,
    Shared: check_verifies_a_real_token,
    Shared: check_shows_a_policy_that_refuses_events,
}

// A misspelt kubernetes.service, and our init container in a pod without annotations.
async fn check_finds_a_missing_service_and_annotation(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "nowhere").await?;
    let env = json!([{"name": "VAULT_ROLE_ID", "value": "x"}]);
    let change = json!({"/metadata/annotations": {}, "/spec/initContainers/0/env": env});
    custom_pod(suite, &namespace, "bare", &change, &init_running(suite.address(), 0)).await?;

    let checked = Checked::watching(suite, &namespace).await?;
    let config = std::fs::read_to_string(&checked.config)?;
    std::fs::write(&checked.config, config.replace("service: kubernetes", "service: kubernets"))?;

    let printed = checked.run().await?;
    found(&printed, 0, "warning", &["no service default/kubernets", "correct kubernetes.service"])?;
    found(&printed, 0, "warning", &["these pods get no secret_id", &format!("{namespace}/bare"), "annotate"])
}

/// Creates one pod for each mistake. Returns each name with the expected words.
async fn wrong_pods(suite: &Suite, namespace: &str) -> Result<Vec<(String, &'static str)>> {
    let mut wrong = Vec::new();
    let long = "a".repeat(10_000);
    for (name, role, words) in [
        ("parent", "../../sys/seal", "the character '/'"),
        ("slash", "a/b", "the character '/'"),
        ("escaped", "a%2fb", "the character '%'"),
        ("newline", "a\nb", r"the character '\n'"),
        ("long", long.as_str(), "more than 512 bytes"),
        ("foreign", "rôle", "the character 'ô'"),
        ("empty", "", "it is empty"),
        ("dots", "..", "start and end with a letter"),
    ] {
        create(suite, &FakePod::asking_for(namespace, name, role)).await?;
        wrong.push((name.to_owned(), words));
    }

    let names = |container: &str| json!({"/metadata/annotations": annotations("odd", container)});
    let one = |annotation: &str| json!({"/metadata/annotations": {annotation: "init"}});
    let never = json!({"/spec/restartPolicy": "Never"});
    let (pending, ended) = (json!({"phase": "Pending"}), init_failed());
    for (name, change, status, words) in [
        ("nowhere", names("nowhere"), &pending, "no init container of that name"),
        ("ordinary", names("app"), &pending, "which is a regular container"),
        ("roleless", one("pod.boostport.com/vault-init-container"), &pending, "vault-approle is missing"),
        ("half", one("pod.boostport.com/vault-approle"), &pending, "vault-init-container is missing"),
        ("ended", never, &ended, "exit code 7, and its restartPolicy is Never"),
    ] {
        custom_pod(suite, namespace, name, &change, status).await?;
        wrong.push((name.to_owned(), words));
    }

    Ok(wrong)
}

async fn check_and_explain_name_each_wrong_annotation(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "wrong").await?;
    let wrong = wrong_pods(suite, &namespace).await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let printed = Checked::new(suite, &namespace, &token)?.run().await?;
    for (name, words) in &wrong {
        // Exit code 0: the controller serves all other pods.
        found(&printed, 0, "warning", &[&format!("{namespace}/{name} gets no token"), words, "correct the pod"])?;
    }

    for (name, words) in &wrong {
        explained(&controller, &format!("{namespace}/{name}"), "podRefused", 1, &[words]).await?;
    }

    Ok(())
}

async fn check_explains_each_api_server_error(suite: &Suite) -> Result<()> {
    let (token, real) = (suite.token(ControllerPolicy::Full).await?, suite.bed.control_plane().url());
    for (server, words) in [
        ("https://127.0.0.1:1", ["the API server cannot be reached", "check its address"]),
        (real.as_str(), ["does not accept the credentials", "is the service account's token mounted"]),
    ] {
        let mut checked = Checked::new(suite, "default", &token)?;
        checked.kubeconfig = kubeconfig(suite, server, "no-rights")?;

        let printed = checked.run().await?;
        found(&printed, 1, "error", &words)?;
        // The consequence is no second error.
        found(&printed, 1, "unknown", &["the AppRoles that pods request are unknown"])?;
        ensure!(printed.findings("error")?.len() == 1, "{}", printed.text);
    }

    Ok(())
}

async fn check_and_explain_name_an_undecodable_pod(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "garbled").await?;
    let proxy = ApiProxy::start(suite, Some((r#""hostNetwork":true"#, r#""hostNetwork":"no""#))).await?;
    undecodable_pod(suite, &namespace, "garbled").await?;

    let name = format!("{namespace}/garbled");
    let mut checked = Checked::watching(suite, &namespace).await?;
    checked.kubeconfig = proxy.kubeconfig();
    found(&checked.run().await?, 0, "warning", &["cannot be decoded are not served", &name, "explain pod shows why"])?;

    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    explained(&controller, &name, "unreadable", 3, &["cannot be decoded", "boolean"]).await
}

async fn explain_reports_a_revoked_right(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "withdrawn").await?;
    let settings = Settings { kubeconfig: Some(watcher_kubeconfig(suite, &namespace).await?), ..Settings::default() };
    let controller = Controller::start_with(suite, &namespace, settings).await?;
    let pod = Pod::pending(suite, &namespace, "withdrawn").await?;
    let name = format!("{namespace}/{}", pod.fake.name);
    explained(&controller, &name, "initContainerNotStarted", 0, &[]).await?;
    suite.bed.kubectl(&["delete", "rolebinding", "limited", "-n", &namespace]).await?;
    explained(&controller, &name, "unreadable", 3, &["403", "needs list and watch on pods"]).await
}
