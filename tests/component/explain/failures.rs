//! `explain` with a failing Vault, and with reused pod names and addresses.

use anyhow::{Result, ensure};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods;

use crate::helpers::commands::{DENIED, explained};
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{Pod, create, namespace};
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: explain_covers_each_vault_error,
    Shared: explain_covers_an_unreachable_vault,
    Shared: explain_distinguishes_pods_with_the_same_name,
}

async fn explain_covers_each_vault_error(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "troubled").await?;
    let (proxy, other) = (FaultProxy::start(suite).await?, FaultProxy::start(suite).await?);
    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    // Before the login, every pod gets the same refusal.
    controller.wait_for_log("logged in to Vault").await?;

    let elsewhere = vec![("Location", format!("{}/v1/x", other.url()))];
    let host = format!("redirects to another host ({})", other.url());
    let own_error = r#"{"errors":["internal error"]}"#;
    let rows = [
        ("down", Fault::Reset, "vaultUnavailable", "Vault cannot be reached"),
        ("standby", Fault::Answer(473, Vec::new(), ""), "vaultUnavailable", "a standby that does not forward"),
        ("limited", Fault::Answer(429, Vec::new(), ""), "vaultUnavailable", "limits the rate of requests"),
        ("broken", Fault::Answer(500, Vec::new(), own_error), "vaultUnavailable", "Vault answers 500"),
        ("moved", Fault::Answer(302, elsewhere, ""), "vaultUnavailable", host.as_str()),
        ("slow", Fault::Hang, "vaultUnavailable", "did not answer in time"),
        // The token is valid, so Vault refuses this role only.
        ("denied", Fault::Answer(403, Vec::new(), DENIED), "roleRefused", "Vault denies permission"),
    ];

    let last = rows.len() - 1;
    let checks = async {
        for (index, (name, fault, kind, words)) in rows.into_iter().enumerate() {
            proxy.inject("/secret-id", fault, usize::MAX);
            let (_, receiver) = Pod::running(suite, &namespace, name, &[Reaction::Accepts]).await?;

            let name = format!("{namespace}/{name}");
            explained(&controller, &name, kind, 1, &[words]).await?;
            proxy.heal();

            // The retry for a refused role takes too long to wait for.
            if index < last {
                receiver.wait_for(1).await?;
                explained(&controller, &name, "deliveredStillRuns", 0, &["has its secret_id"]).await?;
            }
        }

        ensure!(other.seen("").is_empty(), "another host was asked");
        Ok(())
    };

    // Boxed: the future is too large for the stack.
    Box::pin(checks).await
}

async fn explain_covers_an_unreachable_vault(suite: &Suite) -> Result<()> {
    let (real, strict) = (suite.vault()?.address().to_owned(), suite.vault()?.strict_address());
    let trusts = format!("  tls: {{caCert: {}}}\n", suite.ca_file().display());
    for (stem, vault, vault_lines, words) in [
        ("closed", "https://127.0.0.1:1".to_owned(), String::new(), ["Vault cannot be reached", "refused"]),
        ("unproven", real, String::new(), ["invalid peer certificate", "UnknownIssuer"]),
        ("nameless", strict, trusts, ["Vault cannot be reached", "Vault requires a client certificate"]),
    ] {
        let namespace = namespace(suite, stem).await?;
        let settings = Settings { vault: Some(vault), vault_lines, ..Settings::default() };
        let controller = Controller::spawn(suite, &namespace, settings).await?;
        let (_, _receiver) = Pod::running(suite, &namespace, stem, &[Reaction::Accepts]).await?;
        let name = format!("{namespace}/{stem}");
        explained(&controller, &name, "vaultUnavailable", 1, &words).await?;
    }

    Ok(())
}

async fn explain_distinguishes_pods_with_the_same_name(suite: &Suite) -> Result<()> {
    let stem = suite.name("namesakes");
    let (one, two) = (namespace(suite, &stem).await?, namespace(suite, &stem).await?);
    let controller = Controller::start(suite, &format!("~^{stem}-")).await?;
    let (served, receiver) = Pod::running(suite, &one, "twin", &[Reaction::Accepts]).await?;

    let silent = Pod::pending(suite, &two, "twin").await?;
    silent.run(suite).await?;

    let (one, two) = (format!("{one}/twin"), format!("{two}/twin"));
    let attempt = receiver.wait_for(1).await?[0].attempt().to_owned();
    explained(&controller, &one, "deliveredStillRuns", 0, &[&attempt]).await?;
    explained(&controller, &two, "unreachable", 1, &["refused"]).await?;
    fake_pods::delete(&suite.bed.client(), &served.fake).await?;
    explained(&controller, &one, "deleted", 1, &[&attempt, "was accepted"]).await?;

    // Another pod's secret_id does not count for this one, even at the same address.
    create(suite, &served.fake).await?;
    explained(&controller, &one, "initContainerNotStarted", 0, &[]).await?;

    let again = Pod { ip: silent.ip, id: "containerd://again".to_owned(), ..served };
    again.run(suite).await?;

    let address = again.ip.to_string();
    explained(&controller, &one, "addressShared", 1, &[&address]).await?;
    explained(&controller, &two, "addressShared", 1, &[&address]).await?;
    fake_pods::delete(&suite.bed.client(), &silent.fake).await?;

    let _takes = Receiver::start(again.ip, &[Reaction::Accepts]).await?;
    explained(&controller, &one, "deliveredStillRuns", 0, &["has its secret_id"]).await?;
    explained(&controller, &two, "deleted", 1, &["was cancelled before its secret_id was sent"]).await
}
