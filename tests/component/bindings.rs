//! Bindings, with the real API server and the real Vault.

use anyhow::{Result, ensure};
use serde_json::json;
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::FakePod;
use testbed::poll_until;

use crate::helpers::bindings::Files;
use crate::helpers::commands::{Checked, explained, found};
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{Pod, annotations, custom_pod, init_running, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: an_unbound_pod_waits_for_a_binding,
    Shared: a_removed_binding_stops_a_waiting_pod,
    Shared: an_emptied_file_keeps_the_old_bindings,
    Shared: a_shared_pattern_ends_the_start,
    Shared: approle_names_ignore_case,
    Shared: a_namespace_grants_and_withdraws_its_approles,
    Shared: a_mirror_pod_gets_no_secret_id,
    Shared: check_reports_a_refused_mirror_pod,
    Shared: check_lists_running_pods_without_a_binding,
}

async fn an_unbound_pod_waits_for_a_binding(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "bound").await?;
    let files = Files::new(&[("*", "elsewhere")])?;
    let controller = Controller::start_with(suite, &namespace, files.settings()).await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "waits", &[Reaction::Accepts]).await?;
    let note = pod.event(suite, "AppRoleNotAllowed").await?;
    ensure!(note.contains(&format!("in the namespace {namespace} to have the AppRole {}", pod.role)), "{note}");

    let name = format!("{namespace}/waits");
    explained(&controller, &name, "notBound", 1, &["no binding allows"]).await?;
    ensure!(receiver.pushes().is_empty() && suite.secret_ids(&pod.role).await?.is_empty());

    files.write(&[("*", &namespace)])?;
    receiver.wait_for(1).await?;
    pod.event(suite, "SecretIdDelivered").await?;

    let metadata = &suite.first_secret_id(&pod.role).await?["metadata"];
    ensure!(metadata["binding"] == "binding-0", "{metadata}");
    Ok(())
}

async fn a_removed_binding_stops_a_waiting_pod(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "unbound").await?;
    let (loses, keeps) =
        (Pod::pending(suite, &namespace, "loses").await?, Pod::pending(suite, &namespace, "keeps").await?);
    let files = Files::new(&[(&loses.role, &namespace), (&keeps.role, &namespace)])?;
    let proxy = FaultProxy::start(suite).await?;
    let settings = Settings { vault: Some(proxy.url()), ..files.settings() };
    let _controller = Controller::start_with(suite, &namespace, settings).await?;
    proxy.inject("/secret-id", Fault::Answer(503, Vec::new(), r#"{"errors":["Vault is sealed"]}"#), usize::MAX);

    let receivers = [
        Receiver::start(loses.ip, &[Reaction::Accepts]).await?,
        Receiver::start(keeps.ip, &[Reaction::Accepts]).await?,
    ];

    loses.run(suite).await?;

    let asked = || async { Ok(Some(()).filter(|()| !proxy.seen("/secret-id").is_empty())) };
    poll_until("a request for a secret_id", LIMIT, asked).await?;
    files.write(&[(&keeps.role, &namespace)])?;
    loses.event(suite, "AppRoleNotAllowed").await?;
    proxy.heal();
    keeps.run(suite).await?;
    receivers[1].wait_for(1).await?;
    ensure!(receivers[0].pushes().is_empty() && suite.secret_ids(&loses.role).await?.is_empty());
    Ok(())
}

// src/app/bindings/tests.rs has the other errors.
async fn an_emptied_file_keeps_the_old_bindings(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "emptied").await?;
    let files = Files::new(&[("*", &namespace)])?;
    let controller = Controller::start_with(suite, &namespace, files.settings()).await?;
    let pod = Pod::pending(suite, &namespace, "served").await?;
    let receiver = Receiver::start(pod.ip, &[Reaction::Accepts]).await?;
    std::fs::write(files.0.path().join("teams.yaml"), "")?;

    let failing = || async {
        let failing = controller.metric("kubernetesvault_bindings_reload_failing ").await?;
        Ok((failing > 0.0).then_some(()))
    };
    poll_until("a failed reload", LIMIT, failing).await?;
    ensure!(controller.log().contains("teams.yaml: has no key"), "no file is named");

    pod.run(suite).await?;
    receiver.wait_for(1).await.map(drop)
}

async fn a_shared_pattern_ends_the_start(suite: &Suite) -> Result<()> {
    let files = Files::new(&[("{namespace}-*", "*")])?;
    let mut controller = Controller::spawn(suite, "default", files.settings()).await?;
    let code = controller.exit_code().await?;
    let log = controller.log();
    ensure!(code == Some(2) && log.contains("teams.yaml:2: {namespace}-* needs"), "{code:?}: {log}");

    let checked = Checked { config: controller.config, kubeconfig: suite.bed.kubeconfig() };
    let checked = checked.run_with(&["--all-pods"]).await?;
    ensure!(checked.code == Some(2) && checked.findings("error")?[0].contains("teams.yaml:2"), "{}", checked.text);
    Ok(())
}

async fn approle_names_ignore_case(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "case").await?;
    let (shop, billing) = (suite.approle("shop").await?, suite.approle("billing").await?);
    let files = Files::new(&[(&shop.to_uppercase(), &namespace), (&billing, "elsewhere")])?;
    let _controller = Controller::start_with(suite, &namespace, files.settings()).await?;

    let asks = |name: &'static str, role: String| {
        let namespace = &namespace;
        async move { Pod::of(suite, FakePod::asking_for(namespace, name, &role), &role).await }
    };
    let (allowed, refused) = (asks("shop", shop).await?, asks("billing", billing.to_uppercase()).await?);
    let receiver = Receiver::start(allowed.ip, &[Reaction::Accepts]).await?;

    refused.run(suite).await?;
    allowed.run(suite).await?;
    receiver.wait_for(1).await?;
    refused.event(suite, "AppRoleNotAllowed").await?;
    ensure!(suite.secret_ids(&billing).await?.is_empty());
    Ok(())
}

async fn a_namespace_grants_and_withdraws_its_approles(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "tenant").await?;
    let files = Files::with(
        "  - {name: tenants, approles: ['{annotation}'], namespaces: ['*'], namespaceLabels: {tenant: shop}}",
    )?;
    let controller = Controller::start_with(suite, &namespace, files.settings()).await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "web", &[Reaction::Accepts]).await?;
    let change = async |verb, what: &str| suite.bed.kubectl(&[verb, "namespace", &namespace, what]).await;

    let lacks = async |what| {
        let explains = || async {
            let printed = controller.run(&["explain", "pod", &format!("{namespace}/web"), "--output=json"]).await?;
            Ok(printed.text.contains(&format!("except for the {what} of the Namespace")).then_some(()))
        };
        poll_until(what, LIMIT, explains).await
    };

    lacks("labels").await?;
    change("label", "tenant=shop").await?;
    lacks("annotation").await?;
    ensure!(suite.secret_ids(&pod.role).await?.is_empty());

    change("annotate", &format!("namespace.boostport.com/vault-approles=other, {}", pod.role)).await?;
    receiver.wait_for(1).await?;
    change("label", "tenant-").await?;
    lacks("labels").await
}

// A node can create a mirror pod in every namespace.
async fn a_mirror_pod_gets_no_secret_id(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "mirror").await?;
    let role = suite.approle("mirror").await?;
    let files = Files::new(&[("*", "*")])?;
    let _controller = Controller::start_with(suite, &namespace, files.settings()).await?;

    let mut annotations = annotations(&role, "init");
    annotations["kubernetes.io/config.mirror"] = json!("0123456789abcdef0123456789abcdef");

    let address = suite.address();
    let receiver = Receiver::start(address, &[Reaction::Accepts]).await?;
    let status = init_running(address, 0);
    let pod = custom_pod(suite, &namespace, "mirror", &json!({"/metadata/annotations": annotations}), &status).await?;
    let note = pod.event(suite, "AppRoleNotAllowed").await?;
    ensure!(note.contains(&format!("a mirror pod in the namespace {namespace}")), "{note}");
    ensure!(receiver.pushes().is_empty() && suite.secret_ids(&role).await?.is_empty());
    Ok(())
}

async fn check_reports_a_refused_mirror_pod(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "mirror-checked").await?;
    let mut annotations = annotations(&suite.approle("mirror-checked").await?, "init");
    annotations["kubernetes.io/config.mirror"] = json!("0123456789abcdef0123456789abcdef");
    let change = json!({"/metadata/annotations": annotations});
    custom_pod(suite, &namespace, "mirror", &change, &init_running(suite.address(), 0)).await?;

    let checked = Checked::watching(suite, &namespace).await?;
    let accepted = checked.run().await?;
    ensure!(accepted.code == Some(0) && !accepted.text.contains("gets no token"), "{}", accepted.text);

    let config = std::fs::read_to_string(&checked.config)?;
    std::fs::write(&checked.config, config.replace("acceptRisks: any-pod-gets-any-approle\n", ""))?;
    found(&checked.run().await?, 0, "warning", &[&format!("{namespace}/mirror"), "which any node can create"])
}

async fn check_lists_running_pods_without_a_binding(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "compared").await?;
    let (bound, runs) =
        (Pod::pending(suite, &namespace, "bound").await?, Pod::pending(suite, &namespace, "runs").await?);
    runs.run_application(suite).await?;

    let files = Files::new(&[(&bound.role, &namespace)])?;
    let checked = Checked::watching(suite, &namespace).await?;
    checked.add_section(&files.section(false))?;

    let printed = checked.run_with(&["--all-pods"]).await?;
    let unbound = &printed.json()?["unboundPods"];
    let expected = json!([{"namespace": namespace, "name": "runs", "serviceAccount": "default", "appRole": runs.role}]);
    ensure!(printed.code == Some(0) && *unbound == expected, "{}", printed.text);

    let warnings = printed.findings("warning")?.join("\n");
    ensure!(warnings.contains(&format!("{}: {namespace}/runs -> add a binding", runs.role)), "{warnings}");

    let without = checked.run().await?.json()?;
    ensure!(without.get("unboundPods").is_none(), "{without}");
    Ok(())
}
