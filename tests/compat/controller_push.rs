//! push.txt: what the controller sends to an init container of the Go version, and how often.

use std::net::IpAddr;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;

use crate::helpers::case::Case;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::go_init::{GoInit, Received};
use crate::helpers::simulated_pod::{SimulatedPod, deliver};
use crate::helpers::tls::{BOTH, TLS12};
use crate::helpers::vectors::{Section, sections, shape};
use crate::helpers::world::{PKI, ROLE, World};

/// Headers of Go's HTTP client, which no init container reads.
const IGNORED_HEADERS: [&str; 2] = ["User-Agent", "Accept-Encoding"];
/// The newer fields, which follow the recorded ones.
const NEWER_FIELDS: &str = r#","attempt":STRING,"podName":STRING,"podNamespace":STRING,"podUID":STRING}"#;
/// The recording has an http address and a CA, but `vaultCAs` must be null over plain http.
const NULL_OVER_HTTP: &str = "vaultCAs is null over plain http";

pub(crate) fn cases() -> Vec<Case> {
    let one = |section: Section| Case::of(section, move |world| check(world, section));
    let mut cases: Vec<_> = sections("push.txt").into_iter().map(one).collect();
    cases.push(Case::new("push: once for each instance, whatever its exit code", Vec::new(), once_per_instance));
    cases
}

async fn check(world: &World, section: Section) -> Result<()> {
    let namespace = world.namespace().await?;
    let good = Settings::good(world, &namespace);
    let ttl = recorded(section)?["ttl"].as_i64().context("no recorded ttl")?;
    let wrapping_ttl = format!("  wrappingTTL: {ttl}s\n");

    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(file.path(), format!("# a comment\r\n{}", world.front.ca))?;

    let (vault, tls) = match section.title {
        "http Vault" => (&world.vault, String::new()),
        "caCert" => (&world.front.address, format!("  tls: {{caCert: {}}}\n", file.path().display())),
        // A scalar is accepted for a list.
        "vaultCABackends" => (&world.front.address, format!("  tls: {{vaultCABackends: {PKI}}}\n")),
        _ => bail!("no case for this section"),
    };
    let settings = Settings { vault: vault.clone(), vault_more: format!("{wrapping_ttl}{tls}"), ..good };
    let controller = Controller::logged_in(world, &settings).await?;
    let versions = if section.title == "caCert" { TLS12 } else { BOTH };
    let (simulated, received) = deliver(world, &namespace, versions).await?;

    controller.terminate().await?.expect(0, &[])?;
    same_request(&received, section, simulated.ip)?;

    let body = same_fields(&received, section)?;
    ensure!(body["ttl"] == ttl && body["vaultAddr"] == vault.as_str(), "{}", received.body);
    ensure!(body["podName"] == simulated.pod.name && body["podNamespace"] == namespace, "{}", received.body);

    let cas = match section.title {
        "http Vault" => Value::Null,
        "caCert" => wire::base64_encode(&std::fs::read(file.path())?).as_str().into(),
        _ => wire::base64_encode(ca_of_mount(world).await?.as_bytes()).as_str().into(),
    };
    ensure!(body["vaultCAs"] == cas, "vaultCAs: {} instead of {cas}", body["vaultCAs"]);

    if section.title == "caCert" {
        let settings = Settings { vault: world.vault.clone(), ..settings };
        let controller = Controller::logged_in(world, &settings).await?;
        let (_, received) = deliver(world, &namespace, BOTH).await?;
        controller.terminate().await?.expect(0, &[])?;
        ensure!(received.body.contains(r#""vaultCAs":null"#), "{NULL_OVER_HTTP}: {}", received.body);
    }

    Ok(())
}

/// The mount's CA certificate, which Vault serves without a token.
async fn ca_of_mount(world: &World) -> Result<String> {
    let url = format!("{}/v1/{PKI}/ca/pem", world.vault);
    Ok(world.http.get(url).send().await?.error_for_status()?.text().await?)
}

fn recorded(section: Section) -> Result<Value> {
    let (_, body) = section.text.split_once("\r\n\r\n").context("no end of the recorded head")?;
    Ok(serde_json::from_str(body)?)
}

/// Compares the request line and the relevant headers. The TLS handshake has no server name, and settles on HTTP/1.1.
fn same_request(received: &Received, section: Section, ip: IpAddr) -> Result<()> {
    let (head, _) = section.text.split_once("\r\n\r\n").context("no end of the recorded head")?;
    ensure!(received.head.lines().next() == head.lines().next(), "{}", received.head);
    ensure!(received.server_name.is_none() && received.alpn.as_deref() == Some(b"http/1.1"), "{received:?}");

    for line in head.lines().skip(1) {
        let (name, value) = line.split_once(": ").context("a recorded header has no value")?;
        if IGNORED_HEADERS.contains(&name) {
            continue;
        }

        let wanted = match name {
            "Host" => format!("{ip}:50000"),
            "Content-Length" => received.body.len().to_string(),
            _ => value.to_owned(),
        };

        let actual = received.head.lines().filter_map(|line| line.split_once(": "));
        let found = actual.filter(|(actual, _)| actual.eq_ignore_ascii_case(name)).map(|(_, value)| value);
        ensure!(found.eq([wanted.as_str()]), "{name} is not {wanted}: {}", received.head);
    }

    Ok(())
}

/// Expects the recorded fields in their order, then the newer ones, and no line break at the end.
fn same_fields(received: &Received, section: Section) -> Result<Value> {
    let (_, recorded) = section.text.split_once("\r\n\r\n").context("no end of the recorded head")?;
    let wanted = format!("{}{NEWER_FIELDS}", shape(recorded.trim_end()).trim_end_matches('}'));
    ensure!(shape(&received.body) == wanted, "{} instead of {wanted}", shape(&received.body));

    let body: Value = serde_json::from_str(&received.body)?;
    let time = body["creationTime"].as_str().unwrap_or_default();
    let form = r"^20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?Z$";
    ensure!(regex::Regex::new(form)?.is_match(time), "creationTime is {time}");
    Ok(body)
}

/// An init container of the Go version exits after its 200, successfully or not. A new one gets its own push, the old
/// one no second push. (One that still runs after 30 s gets another push; the unit tests of delivery check that.)
async fn once_per_instance(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let controller = Controller::logged_in(world, &Settings::good(world, &namespace)).await?;
    let simulated = SimulatedPod::create(world, &namespace, ROLE).await?;
    let mut init = GoInit::listen(simulated.ip, BOTH).await?;
    simulated.runs(world, "containerd://first", 0).await?;
    let first = init.pushed().await?;

    // The status is late and changes for another reason; then another pod is served.
    simulated.runs(world, "containerd://first", 0).await?;
    deliver(world, &namespace, BOTH).await?;
    ensure!(init.posts() == 1, "{} pushes to one instance", init.posts());

    init.end().await;
    simulated.ended(world, "containerd://first", 1).await?;

    let mut init = GoInit::listen(simulated.ip, BOTH).await?;
    simulated.runs(world, "containerd://second", 1).await?;

    let second = init.pushed().await?;
    simulated.ended(world, "containerd://second", 0).await?;
    deliver(world, &namespace, BOTH).await?;
    ensure!(init.posts() == 1, "{} pushes to the second instance", init.posts());

    let token = |received: &Received| {
        serde_json::from_str::<Value>(&received.body).map(|body| body["token"].as_str().map(str::to_owned))
    };
    ensure!(token(&first)? != token(&second)?, "one wrapping token for two instances");
    controller.terminate().await?.expect(0, &[])
}
