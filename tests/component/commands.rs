//! `check` against the real servers, `explain` and `status` against a running controller: text, JSON and exit codes.

use anyhow::{Result, ensure};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::FakePod;
use testbed::{ControllerPolicy, ROOT_TOKEN};

use crate::helpers::accounts::watcher_kubeconfig;
use crate::helpers::commands::{Checked, DENIED, Printed, SEALED, STANDBY, explained};
use crate::helpers::controller::{Controller, program};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{Pod, create, namespace};
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: check_without_findings_exits_0_and_changes_nothing,
    Shared: check_names_each_missing_right_and_its_consequence,
    Shared: check_explains_an_invalid_token,
    Shared: check_distinguishes_vault_states_and_certificates,
    Shared: check_names_the_roles_that_pods_cannot_get,
    Shared: check_lists_all_configuration_errors_and_exits_2,
    Shared: explain_names_the_cause_for_each_pod,
    Shared: explain_names_missing_objects_in_vault,
    Shared: commands_without_a_controller_exit_3_and_misuse_2,
}

async fn check_without_findings_exits_0_and_changes_nothing(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "checked").await?;
    let pod = Pod::pending(suite, &namespace, "waits").await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let checked = Checked::new(suite, &namespace, &token)?;
    let printed = checked.run().await?;
    ensure!(printed.code == Some(0) && printed.findings("error")?.is_empty(), "{}", printed.text);

    // There are no bindings, and the permissions and the token are not the controller's.
    let mut warnings = printed.findings("warning")?;
    // These are the pods of other cases.
    warnings.retain(|warning| !warning.contains("watchNamespace does not match their namespaces"));
    ensure!(warnings.len() == 3 && warnings[1].contains("kubeconfig's user"), "{warnings:?}");

    let passed = printed.findings("ok")?.join("\n");
    let role = format!("AppRole \"{}\" ({namespace}/waits) exists, and the policy allows it", pod.role);
    for words in [role.as_str(), "unsealed and active", "passes the startup checks", "renew itself", "pending: 1"] {
        ensure!(passed.contains(words), "no {words:?} in {passed}");
    }

    ensure!(suite.secret_ids(&pod.role).await?.is_empty(), "a secret_id was made");
    ensure!(!printed.text.contains(&token), "the token was printed");

    let mut text = program()?;
    text.arg("check").arg(format!("--config={}", checked.config.display())).env("KUBECONFIG", &checked.kubeconfig);
    Printed::of(text.output().await?)?
        .says(0, &["Configuration\n", "\nKubernetes\n", "\nVault\n", "\nAppRoles\n", "\n0 errors, "])
}

async fn check_names_each_missing_right_and_its_consequence(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "rights").await?;
    let token = suite.token(ControllerPolicy::Minimal).await?;
    let mut checked = Checked::new(suite, &namespace, &token)?;
    checked.kubeconfig = watcher_kubeconfig(suite, &namespace).await?;

    let printed = checked.run().await?;
    let (errors, warnings) = (printed.findings("error")?, printed.findings("warning")?.join("\n"));
    ensure!(printed.code == Some(1) && errors.len() == 1, "{}", printed.text);
    ensure!(errors[0].contains("endpointslices") && errors[0].contains("do not find each other"), "{errors:?}");

    for words in ["create events", "get endpoints kubernetes", "list pods in the namespace default"] {
        ensure!(warnings.contains(words), "no {words:?} in {warnings}");
    }

    let mut wide = Checked::new(suite, "~.", &token)?;
    wide.kubeconfig = checked.kubeconfig;

    let printed = wide.run().await?;
    let errors = printed.findings("error")?.join("\n");
    ensure!(errors.contains("list pods in all namespaces") && errors.contains("ClusterRole"), "{errors}");
    ensure!(printed.findings("unknown")?.join("\n").contains("that pods request are unknown"), "{}", printed.text);
    Ok(())
}

async fn check_explains_an_invalid_token(suite: &Suite) -> Result<()> {
    for (token, words) in
        [(ROOT_TOKEN, "root token -> create one from a token role"), ("hvs.never-issued", "Vault refuses vault.token")]
    {
        let printed = Checked::new(suite, "default", token)?.run().await?;
        let errors = printed.findings("error")?.join("\n");
        ensure!(printed.code == Some(1) && errors.contains(words), "{}", printed.text);
        ensure!(!printed.text.contains(token), "the token was printed");
    }

    Ok(())
}

async fn check_distinguishes_vault_states_and_certificates(suite: &Suite) -> Result<()> {
    let token = suite.token(ControllerPolicy::Full).await?;
    let proxy = FaultProxy::start(suite).await?;
    let behind = Checked::with(suite, "default", &token, &proxy.url(), "")?;
    for (status, words) in [(503, "it is sealed -> unseal it"), (501, "not initialised"), (472, "disaster recovery")] {
        proxy.inject("sys/health", Fault::Answer(status, Vec::new(), "{}"), 1);
        let printed = behind.run().await?;
        let errors = printed.findings("error")?;
        ensure!(printed.code == Some(1) && errors.len() == 1 && errors[0].contains(words), "{errors:?}");
    }

    proxy.inject("lookup-self", Fault::Reset, 1);
    behind.run().await?.says(1, &["Vault cannot be reached"])?;

    let elsewhere = Checked::with(suite, "default", &token, "https://127.0.0.1:1", "")?;
    elsewhere.run().await?.says(1, &["check that Vault listens"])?;

    let address = suite.vault()?.address();
    let public = Checked::with(suite, "default", &token, address, "")?;
    public.run().await?.says(1, &["UnknownIssuer", "vault.tls.caCert"])?;

    let ca = suite.ca_file();
    let tls = format!("  tls: {{caCert: {}, serverName: vault.example.com}}\n", ca.display());
    let misnamed = Checked::with(suite, "default", &token, address, &tls)?;
    misnamed.run().await?.says(1, &["not valid for name", "vault.tls.serverName"])
}

async fn check_names_the_roles_that_pods_cannot_get(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "roles").await?;
    let there = Pod::pending(suite, &namespace, "there").await?;

    for (name, role) in [("gone", "no-such-role"), ("bad", "../../token/create")] {
        create(suite, &FakePod::asking_for(&namespace, name, role)).await?;
    }

    let limited = Checked::watching(suite, &namespace).await?.run().await?;
    let (errors, warnings) = (limited.findings("error")?, limited.findings("warning")?.join("\n"));
    ensure!(limited.code == Some(1) && errors.len() == 1, "{}", limited.text);

    let gone = format!("AppRole \"no-such-role\" ({namespace}/gone) does not exist");
    ensure!(errors[0].contains(&gone), "{errors:?}");
    ensure!(warnings.contains(&format!("{namespace}/bad gets no token")), "{warnings}");

    // The Go version's policy allows only the request for a secret_id, whose refusal also shows whether a role exists.
    let minimal = Checked::new(suite, &namespace, &suite.token(ControllerPolicy::Minimal).await?)?.run().await?;
    let warnings = minimal.findings("warning")?.join("\n");
    ensure!(minimal.findings("error")? == errors && warnings.contains("may not be destroyed"), "{}", minimal.text);

    let exists = format!("AppRole \"{}\" ({namespace}/there) exists", there.role);
    ensure!(minimal.findings("ok")?.join("\n").contains(&exists), "{}", minimal.text);
    ensure!(suite.secret_ids(&there.role).await?.is_empty(), "a secret_id was made");
    Ok(())
}

async fn check_lists_all_configuration_errors_and_exits_2(suite: &Suite) -> Result<()> {
    let config =
        suite.file("bad.yml", "vault: {addr: 'ftp://x', tokn: hvs.canary}\nkubernetes: {watchNamespace: '~('}\n")?;
    let checked = Checked { config, kubeconfig: suite.bed.kubeconfig() };
    let printed = checked.run().await?;
    let errors = printed.findings("error")?.join("\n");
    ensure!(printed.code == Some(2), "exit code {:?}", printed.code);

    for key in
        ["vault.addr", "vault.token", "kubernetes.watchNamespace", "kubernetes.service", "kubernetes.serviceNamespace"]
    {
        ensure!(errors.contains(key), "no {key} in {errors}");
    }

    ensure!(printed.findings("warning")?.join("\n").contains("vault.tokn"), "{}", printed.text);
    ensure!(!printed.text.contains("canary"), "a value was printed");

    let nowhere = Checked { config: "/nowhere/kubernetes-vault.yml".into(), ..checked };
    nowhere.run().await?.says(2, &["cannot read the configuration file", "--config"])
}

async fn explain_names_the_cause_for_each_pod(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "explained").await?;
    let name = |pod: &str| format!("{namespace}/{pod}");
    let served = Pod::pending(suite, &namespace, "served").await?;
    let takes = Receiver::start(served.ip, &[Reaction::Accepts]).await?;
    let refuses = Pod::pending(suite, &namespace, "refuses").await?;
    let says = Reaction::Answers(412, "", "Vault does not know VAULT_ROLE_ID");
    let _no = Receiver::start(refuses.ip, &[says]).await?;

    let silent = Pod::pending(suite, &namespace, "silent").await?;
    let unable = Pod::pending(suite, &namespace, "unable").await?;
    let _later = Receiver::start(unable.ip, &[Reaction::Answers(503, "retry-after: 60\r\n", "Vault is down")]).await?;
    let fallen = Pod::pending(suite, &namespace, "fallen").await?;
    let unknown = FakePod::asking_for(&namespace, "unknown", "no-such-role");
    let unknown = Pod::of(suite, unknown, "no-such-role").await?;
    let _waits = Receiver::start(unknown.ip, &[Reaction::Accepts]).await?;

    let stolen = Pod::pending(suite, &namespace, "stolen").await?;
    let used = Reaction::Answers(422, "", "used: Vault does not know the wrapping token");
    let _robbed = Receiver::start(stolen.ip, &[used]).await?;
    let closes = Pod::pending(suite, &namespace, "closes").await?;
    let _hangs_up = Receiver::start(closes.ip, &[Reaction::Closes]).await?;

    for pod in [&served, &refuses, &silent, &unable, &fallen, &unknown, &stolen, &closes] {
        pod.run(suite).await?;
    }

    create(suite, &FakePod::asking_for(&namespace, "parent", "../../token/create")).await?;
    create(suite, &FakePod::plain(&namespace, "plain")).await?;

    let mut half = FakePod::asking_for(&namespace, "half", "web");
    half.annotations.remove("pod.boostport.com/vault-init-container");
    create(suite, &half).await?;

    let idle = Pod::pending(suite, &namespace, "idle").await?;
    takes.wait_for(1).await?;
    explained(&controller, &name("served"), "deliveredStillRuns", 0, &["attempt"]).await?;

    let status = controller.run(&["status", "--output=json"]).await?;
    let json = status.json()?;
    ensure!(status.code == Some(0) && json["role"] == "leader", "{}", status.text);
    ensure!(json["anotherClusterMetMs"].is_null() && json["vault"].is_null(), "{}", status.text);
    ensure!(json["waiting"]["pods"].as_u64() >= Some(1), "{}", status.text);

    let attempt = takes.pushes()[0].attempt().to_owned();
    served.exit(suite, 0, &format!("attempt={attempt}")).await?;
    explained(&controller, &name("served"), "delivered", 0, &["has its token", &attempt]).await?;
    explained(&controller, &name("refuses"), "pushRefused", 1, &["412", "VAULT_ROLE_ID"]).await?;
    explained(&controller, &name("silent"), "unreachable", 1, &["port 50000"]).await?;
    explained(&controller, &name("unable"), "retrying", 1, &["503"]).await?;
    explained(&controller, &name("unknown"), "roleRefused", 1, &["the AppRole does not exist"]).await?;
    explained(&controller, &name("stolen"), "tokenUsedByAnother", 1, &["another client"]).await?;
    explained(&controller, &name("closes"), "retrying", 1, &["no complete answer"]).await?;
    explained(&controller, &name("parent"), "podRefused", 1, &["not a valid AppRole name"]).await?;

    fallen.exit(suite, 5, "").await?;
    explained(&controller, &name("fallen"), "initContainerFailed", 1, &["exit code 5", "port 50000"]).await?;
    explained(&controller, &name("plain"), "notAnnotated", 1, &["no kubernetes-vault annotations"]).await?;
    explained(&controller, &name("half"), "podRefused", 1, &["vault-init-container is missing"]).await?;
    explained(&controller, &name(&idle.fake.name), "initContainerNotStarted", 0, &[]).await?;
    explained(&controller, &name("absent"), "notFound", 1, &["There is no pod"]).await?;

    let outside = FakePod::asking_for("default", &suite.name("outside"), "web");
    create(suite, &outside).await?;

    let outside = format!("default/{}", outside.name);
    explained(&controller, &outside, "namespaceNotWatched", 1, &["kubernetes.watchNamespace"]).await
}

async fn explain_names_missing_objects_in_vault(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "lacking").await?;
    let proxy = FaultProxy::start(suite).await?;
    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    // Before the login, every pod gets the same refusal.
    controller.wait_for_log("logged in to Vault").await?;

    let answers = |status, body| {
        proxy.heal();
        proxy.inject("", Fault::Answer(status, Vec::new(), body), usize::MAX);
    };
    answers(503, SEALED);

    let waiting = async |name: &str| {
        let (_, receiver) = Pod::running(suite, &namespace, name, &[Reaction::Accepts]).await?;
        anyhow::Ok(receiver)
    };
    let receiver = waiting("first").await?;

    let name = format!("{namespace}/first");
    explained(&controller, &name, "vaultUnavailable", 1, &["Vault is sealed"]).await?;

    let status = controller.run(&["status"]).await?;
    status.says(1, &["! this replica cannot use Vault: Vault is sealed", "vault    not usable"])?;
    answers(429, STANDBY);
    explained(&controller, &name, "vaultUnavailable", 1, &["standby"]).await?;
    proxy.heal();
    receiver.wait_for(1).await?;
    explained(&controller, &name, "deliveredStillRuns", 0, &[]).await?;
    answers(403, DENIED);

    let _waits = waiting("second").await?;
    let name = format!("{namespace}/second");
    explained(&controller, &name, "vaultUnavailable", 1, &["token"]).await
}

async fn commands_without_a_controller_exit_3_and_misuse_2(suite: &Suite) -> Result<()> {
    let checked = Checked::new(suite, "default", "hvs.unused")?;
    let config = format!("--config={}", checked.config.display());
    let run = async |arguments: &[&str]| Printed::of(program()?.args(arguments).output().await?);
    for command in [["explain", "pod", "a/b"].as_slice(), &["status"], &["recover"]] {
        let with_config = [command, &[config.as_str()]].concat();
        run(&with_config).await?.says(3, &["is the controller running"])?;

        let for_programs = run(&[&with_config[..], &["--output=json"]].concat()).await?;
        let error = for_programs.json()?["error"].as_str().unwrap_or_default().to_owned();
        ensure!(for_programs.code == Some(3) && error.contains("is the controller running"), "{}", for_programs.text);

        let nowhere = [command, &["--config=/nowhere.yml"]].concat();
        run(&nowhere).await?.says(2, &["cannot read the configuration file"])?;
    }

    let mut homeless = program()?;
    homeless.args(["check", "--output=json", &config]).env("HOME", "/nowhere");

    let homeless = Printed::of(homeless.output().await?)?;
    let errors = homeless.findings("error")?;
    let remedy = " -> set KUBECONFIG, or run this in the controller's pod";
    ensure!(homeless.code == Some(1) && errors.iter().any(|one| one.ends_with(remedy)), "{}", homeless.text);

    run(&["status"]).await?.says(2, &["exec service/kubernetes-vault -- kubernetes-vault status"])?;
    run(&["--version"]).await?.says(0, &["Kubernetes-Vault controller "])?;
    run(&["explain", "pod", "web-0"]).await?.says(2, &["NAMESPACE/NAME"])?;
    run(&["version"]).await?.says(0, &["Kubernetes-Vault controller "])?;

    let version = run(&["version", "--output", "json"]).await?;
    ensure!(version.json()?["version"].is_string() && version.code == Some(0), "{}", version.text);
    run(&["--help"]).await?.says(0, &["explain", "check", "Exit codes:"])
}
