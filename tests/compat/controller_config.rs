//! Configuration files of the Go version work without changes.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use support::process::{LIMIT, Process};
use testbed::poll_until;

use crate::helpers::case::Case;
use crate::helpers::controller::{Controller, GO_RISKS, Settings, program, run_with_file};
use crate::helpers::simulated_pod::deliver;
use crate::helpers::tls::BOTH;
use crate::helpers::world::{PKI, World};

pub(crate) fn cases() -> Vec<Case> {
    vec![
        Case::new("configuration: the documented example with every key", Vec::new(), full),
        Case::new("permissions: those of an unchanged installation suffice", Vec::new(), old_permissions),
        Case::new("configuration: all mistakes in one message", Vec::new(), mistakes),
        Case::new("configuration: lenient types, letter case, a regular expression, unknown keys", Vec::new(), lenient),
        Case::new("configuration: a leak is refused unless its risk is stated", Vec::new(), risks),
    ]
}

/// The documented example, with every key of the Go version.
fn full_example(world: &World, namespace: &str) -> String {
    format!(
        "raftDir: /var/lib/kubernetes-vault/\n\n\
         vault:\n  addr: {}\n  token: ${{VAULT_TOKEN}}\n  skipTokenRoleNameValidation: false\n\n  tls:\n    \
         vaultCABackends:\n      - {PKI}\n\n  wrappingTTL: 120s\n\n\
         kubernetes:\n  watchNamespace: ${{KUBERNETES_NAMESPACE}}\n  serviceNamespace: {namespace}\n  \
         service: kubernetes-vault\n\n\
         prometheus:\n  tls:\n    vaultCertBackend: intermediate-ca\n    vaultCertRole: kubernetes-vault\n    \
         vaultCABackends:\n      - intermediate-ca\n      - root-ca\n",
        world.front.address
    )
}

async fn full(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let mut controller = start(world, &full_example(world, &namespace), &namespace, &["-config=given.yml"])?;
    controller.wait_for_log("logged in to Vault").await?;

    let (_, received) = deliver(world, &namespace, BOTH).await?;
    ensure!(received.body.contains(r#""ttl":120,"#), "{}", received.body);

    // With a certificate configured, metrics are never served over plain http.
    controller.wait_for_log("no certificate from Vault").await?;

    let ended = controller.terminate().await?;
    ended.expect(0, &[])?;
    ensure!(!ended.err.contains("is an unknown key"), "{}", ended.err);
    Ok(())
}

async fn lenient(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    // A scalar for a list, a number for a string, a string for a boolean, an unknown key, and keys in any letter
    // case.
    let yaml = format!(
        "RAFTDIR: /var/lib/kubernetes-vault/\n\
         Vault:\n  Addr: {}\n  TOKEN: $VAULT_TOKEN\n  skiptokenrolenamevalidation: \"true\"\n  wrappingTtl: 90\n  \
         tls:\n    VaultCABackends: {PKI}\n  legacy: ignored\n\
         kubernetes:\n  watchNamespace: ~^{}$\n  servicenamespace: default\n  Service: kubernetes\n",
        world.front.address,
        namespace.to_uppercase()
    );
    let mut controller = start(world, &yaml, &namespace, &["--config", "given.yml", "--log-level", "debug"])?;
    controller.wait_for_log("logged in to Vault").await?;

    let (_, received) = deliver(world, &namespace, BOTH).await?;
    ensure!(received.body.contains(r#""ttl":90,"#), "{}", received.body);

    // Without a configured certificate, metrics are served over http on port 80.
    poll_until("the push among the metrics", LIMIT, || async {
        let page = world.http.get("http://127.0.0.1/metrics").send().await?.error_for_status()?.text().await?;
        // The controller counts the push after it has read the answer.
        Ok(page.contains("kubernetesvault_server_secret_pushes_total{").then_some(()))
    })
    .await?;

    let ended = controller.terminate().await?;
    // An unknown key only causes a warning.
    ended.expect(0, &["Vault.legacy (line 9) is an unknown key"])
}

/// Reports all mistakes in one message, each with its key and line, and prints no secret.
async fn mistakes(_: &World) -> Result<()> {
    let yaml = "vault:\n  addr: CANARY\n  token: [hvs.CANARY]\n  wrappingTTL: 5M\n  tls: {caCert: /nope.pem}\n\
                kubernetes:\n  watchNamespace: \"~(\"\n  serviceNamespace: default\n  service: kubernetes\n  \
                service: kubernetes\n";
    let ended = run_with_file(yaml, &[]).await?;
    ended.expect(
        2,
        &[
            "vault.addr (line 2)",
            "vault.token (line 3)",
            "vault.wrappingTTL (line 4)",
            "vault.tls.caCert (line 5)",
            "kubernetes.watchNamespace (line 7)",
            "kubernetes.service (line 10)",
        ],
    )?;

    ensure!(!ended.printed().contains("hvs.CANARY"), "a secret got out:\n{}", ended.printed());
    Ok(())
}

/// The Go version needs to list and watch pods and to get endpoints. Missing newer permissions cause a single
/// warning.
async fn old_permissions(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let settings = Settings { kubeconfig: old_account(world, &namespace).await?, ..Settings::good(world, &namespace) };
    let controller = Controller::logged_in(world, &settings).await?;
    controller.metrics_with("kubernetesvault_kubernetes_discovered_nodes_total 1").await?;

    for _ in 0..3 {
        deliver(world, &namespace, BOTH).await?;
    }

    let ended = controller.terminate().await?;
    ended.expect(0, &["Events cannot be written"])?;

    // Only warnings about permissions contain "grant".
    let warnings = ended.err.lines().filter(|line| line.contains(" WARN ") && line.contains("grant ")).count();
    ensure!(warnings == 1, "{warnings} warnings about permissions:\n{}", ended.err);
    Ok(())
}

/// Creates a service account with the permissions of the Go version, and returns its kubeconfig.
async fn old_account(world: &World, namespace: &str) -> Result<PathBuf> {
    let account = format!("--serviceaccount={namespace}:old");
    let bed = &world.bed;
    bed.kubectl(&["create", "serviceaccount", "old", "-n", namespace]).await?;
    bed.kubectl(&["create", "clusterrole", namespace, "--verb=list,watch", "--resource=pods"]).await?;
    bed.kubectl(&["create", "clusterrolebinding", namespace, &format!("--clusterrole={namespace}"), &account]).await?;

    let role = ["create", "role", namespace, "-n", "default", "--verb=get", "--resource=endpoints"];
    bed.kubectl(&role).await?;

    let role = format!("--role={namespace}");
    bed.kubectl(&["create", "rolebinding", namespace, "-n", "default", &role, &account]).await?;

    let token = bed.kubectl(&["create", "token", "old", "-n", namespace]).await?;
    let path = tempfile::tempdir()?.keep().join("kubeconfig");
    support::kubeconfig::write(&path, bed, &bed.control_plane().url(), &token).map(|()| path)
}

/// Starts the controller with only this file: metrics and health have their default addresses.
/// The Go version's example has a pattern of namespaces without bindings, or a CA without a fingerprint.
async fn risks(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let kubeconfig = world.bed.kubeconfig().display().to_string();
    let pattern = format!("~^{namespace}");

    for (watched, command, words) in [
        (&pattern, &[][..], &["ACCEPT_RISKS=any-pod-gets-any-approle"][..]),
        (&namespace, &[], &["has the SHA-256 ", "ACCEPT_RISKS=any-server-gets-the-token"]),
        (&pattern, &["check"], &["any-pod-gets-any-approle", "any-server-gets-the-token"]),
    ] {
        let directory = tempfile::tempdir()?;
        let yaml = full_example(world, &namespace).replace("/var/lib/kubernetes-vault/", "raft");
        std::fs::write(directory.path().join("kubernetes-vault.yml"), yaml)?;

        let environment =
            [("KUBECONFIG", &*kubeconfig), ("VAULT_TOKEN", &world.token), ("KUBERNETES_NAMESPACE", watched)];
        let exited = program(command, &environment, directory.path())?.wait().await?;
        let printed = exited.printed();
        ensure!(exited.code == Some(2) && words.iter().all(|words| printed.contains(words)), "{watched}: {printed}");
    }
    Ok(())
}

fn start(world: &World, yaml: &str, namespace: &str, arguments: &[&str]) -> Result<Process> {
    // On the tmpfs of the test's namespaces, which is removed with them.
    let directory = tempfile::tempdir()?.keep();
    // Each controller needs its own storage.
    let yaml = yaml.replace("/var/lib/kubernetes-vault/", &format!("{}/", directory.join("raft").display()));
    std::fs::write(directory.join("given.yml"), yaml)?;

    let kubeconfig = world.bed.kubeconfig().display().to_string();
    let environment =
        [("KUBECONFIG", &*kubeconfig), ("VAULT_TOKEN", &world.token), ("KUBERNETES_NAMESPACE", namespace), GO_RISKS];
    program(arguments, &environment, &directory)
}
