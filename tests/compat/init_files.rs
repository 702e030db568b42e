//! vault-token, vault-secret-id, vault-wrapped-secret-id: the credential files are the same except for their values.

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::helpers::case::Case;
use crate::helpers::go_controller::push;
use crate::helpers::pod::Pod;
use crate::helpers::tls::BOTH;
use crate::helpers::vectors::{Section, sections, shape};
use crate::helpers::world::World;

/// The variables that select each file.
const FILES: &[(&str, &[(&str, &str)])] = &[
    ("vault-token", &[]),
    ("vault-secret-id", &[("RETRIEVE_TOKEN", "false")]),
    ("vault-wrapped-secret-id", &[("RETRIEVE_TOKEN", "False"), ("UNWRAP_SECRET", "FALSE")]),
];

pub(crate) fn cases() -> Vec<Case> {
    let one = |&(file, environment): &(&'static str, &'static [(&str, &str)])| {
        let section = sections(file)[0];
        Case::of(section, move |world| check(world, section, environment))
    };
    FILES.iter().map(one).collect()
}

async fn check(world: &World, section: Section, environment: &[(&str, &str)]) -> Result<()> {
    let pod = Pod::new(world).await?;
    let init = pod.listening(environment).await?;
    let wrapped = world.wrap().await?;
    let reply = push(pod.address(), BOTH, &wrapped.body(&world.vault, "null")).await?;
    ensure!(reply.status() == 200, "{reply:?}\n{}", init.output.printed());

    pod.expect_done(&init.wait().await?, &[section.file])?;
    let text = pod.file(section.file)?;
    ensure!(shape(&text) == shape(section.text), "{} instead of {}", shape(&text), shape(section.text));

    let (actual, recorded): (Value, Value) = (serde_json::from_str(&text)?, serde_json::from_str(section.text)?);
    ensure!(actual["vaultAddr"] == world.vault.as_str());

    // The recorded role has the same token period.
    for key in ["leaseDuration", "renewable", "ttl"] {
        ensure!(actual[key] == recorded[key], "{key} is {} instead of {}", actual[key], recorded[key]);
    }

    if section.file == "vault-wrapped-secret-id" {
        ensure!(actual["wrappedSecretId"] == wrapped.token.as_str());
    }
    if section.file != "vault-token" {
        ensure!(actual["roleId"] == world.role_id.as_str());
    }

    Ok(())
}
