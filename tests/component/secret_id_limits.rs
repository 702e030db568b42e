//! The limits that bindings set on `secret_id`s, with the real Vault.

use anyhow::{Result, ensure};
use serde_json::json;
use support::simulated_init_container::{Reaction, Receiver};

use crate::helpers::bindings::Files;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: secret_id_limits_reach_vault,
    Shared: wrong_cidrs_stop_only_their_approle,
    Shared: a_dual_stack_pod_needs_both_families,
    Shared: limits_are_never_left_out,
}

/// A binding for all pods of `namespace` that ask for `role`.
fn limited(namespace: &str, role: &str, limits: &str) -> String {
    format!("  - {{name: {role}, approles: [{role}], namespaces: [{namespace}], secretID: {limits}}}\n")
}

async fn secret_id_limits_reach_vault(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "limited").await?;
    let pod = Pod::pending(suite, &namespace, "limited").await?;

    // The AppRole allows one use.
    let limits = "{ttl: 5m, numUses: 1, cidrs: [pod, 10.0.0.0/8], tokenCIDRs: [pod]}";
    let files = Files::with(&limited(&namespace, &pod.role, limits))?;
    let _controller = Controller::start_with(suite, &namespace, files.settings()).await?;

    let receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;
    receiver.wait_for(1).await?;

    let secret_id = suite.first_secret_id(&pod.role).await?;
    let address = format!("{}/32", pod.ip);
    for (key, expected) in [
        ("secret_id_ttl", json!(300)),
        ("secret_id_num_uses", json!(1)),
        ("cidr_list", json!([address, "10.0.0.0/8"])),
        ("token_bound_cidrs", json!([address])),
    ] {
        ensure!(secret_id[key] == expected, "{key}: {secret_id}");
    }

    Ok(())
}

async fn wrong_cidrs_stop_only_their_approle(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "subset").await?;
    let (refused, served) =
        (Pod::pending(suite, &namespace, "refused").await?, Pod::pending(suite, &namespace, "served").await?);
    let path = format!("auth/approle/role/{}", refused.role);
    suite.vault()?.write(&path, &json!({"secret_id_bound_cidrs": ["192.168.0.0/16"]})).await?;

    let bindings =
        limited(&namespace, &refused.role, "{cidrs: [pod]}") + &limited(&namespace, &served.role, "{ttl: 5m}");
    let files = Files::with(&bindings)?;
    let controller = Controller::start_with(suite, &namespace, files.settings()).await?;
    let receivers = [
        Receiver::start(refused.ip, &[Reaction::Accepts]).await?,
        Receiver::start(served.ip, &[Reaction::Accepts]).await?,
    ];

    refused.run(suite).await?;
    let note = refused.event(suite, "AppRoleRefused").await?;
    ensure!(note.contains("subset") && note.contains("widen the AppRole's"), "{note}");

    served.run(suite).await?;
    receivers[1].wait_for(1).await?;
    ensure!(receivers[0].pushes().is_empty() && suite.secret_ids(&refused.role).await?.is_empty());

    let status = controller.status().await?;
    ensure!(status.contains("vault    usable") && !controller.log().contains("Vault is unavailable"), "{status}");
    Ok(())
}

async fn a_dual_stack_pod_needs_both_families(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "dual").await?;
    let pod = Pod::pending(suite, &namespace, "dual").await?;
    let path = format!("auth/approle/role/{}", pod.role);
    let ipv4 = format!("{}/32", pod.ip);
    suite.vault()?.write(&path, &json!({"secret_id_bound_cidrs": [ipv4]})).await?;

    let receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;
    let status = json!({"status": {"podIPs": [{"ip": pod.ip}, {"ip": "fd00::7"}]}}).to_string();
    let patch = ["patch", "pod", "dual", "-n", &namespace, "--subresource=status", "--type=merge", "-p", &status];
    suite.bed.kubectl(&patch).await?;

    let files = Files::with(&limited(&namespace, &pod.role, "{cidrs: [pod]}"))?;
    let _controller = Controller::start_with(suite, &namespace, files.settings()).await?;

    let note = pod.event(suite, "AppRoleRefused").await?;
    ensure!(note.contains("add a block of each family"), "{note}");

    suite.vault()?.write(&path, &json!({"secret_id_bound_cidrs": [ipv4, "fd00::/64"]})).await?;
    receiver.wait_for(1).await.map(drop)
}

async fn limits_are_never_left_out(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "kept").await?;
    let pod = Pod::pending(suite, &namespace, "kept").await?;
    let rules = r#"path "auth/approle/role/+/secret-id" { capabilities = ["update"] allowed_parameters = { "metadata" = [] } }"#;
    let token = Some(suite.token_with_rules(rules).await?);
    let files = Files::with(&limited(&namespace, &pod.role, "{ttl: 5m}"))?;
    let _controller = Controller::start_with(suite, &namespace, Settings { token, ..files.settings() }).await?;
    let receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;

    let note = pod.event(suite, "AppRoleRefused").await?;
    ensure!(note.contains("allowed_parameters"), "{note}");
    ensure!(receiver.pushes().is_empty() && suite.secret_ids(&pod.role).await?.is_empty());
    Ok(())
}
