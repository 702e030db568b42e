//! init-push-cases.txt: valid and invalid pushes, with a real Vault.

use std::os::unix::fs::{PermissionsExt as _, symlink};

use anyhow::{Result, ensure};
use support::process::Process;

use crate::helpers::case::Case;
use crate::helpers::go_controller::{Reply, push};
use crate::helpers::pod::Pod;
use crate::helpers::tls::{BOTH, TLS12, Versions};
use crate::helpers::vectors::{Section, sections};
use crate::helpers::world::{World, Wrapped};

/// The Go version answers 200 before it has processed the push.
const ANSWERS: &str = "200 only after the credentials are written; after another failure it waits for the next push";

/// The expected result of a recorded push.
#[derive(Clone, Copy)]
enum Expected {
    /// Answers 200 and exits with 0 and these files.
    Done(&'static [&'static str]),
    /// Gives this answer (see [`ANSWERS`]), whose body starts with this text, and waits for another push.
    Waits(u16, &'static str),
    /// Exits, because no push can succeed if Vault refuses the role_id. Vault 2.0 does not say whether the role_id or
    /// the secret_id is wrong; then it exits after a second push.
    RefusesRoleId,
    /// Exits before it listens: the exit code, the message, and the reason.
    NeverListens(i32, &'static str, &'static str),
}
use Expected::{Done, NeverListens, RefusesRoleId, Waits};

const TABLE: &[(&str, Expected)] = &[
    ("expired", Waits(422, "expired: ")),
    ("invalid-token", Waits(422, "used: ")),
    ("already-unwrapped", Waits(422, "used: ")),
    ("wrong-role-id", RefusesRoleId),
    ("no-vaultaddr", Waits(400, "Could not decode wrapped secret.")),
    ("no-creationtime", Waits(400, "Could not decode wrapped secret.")),
    ("unknown-field-and-case", Done(&["vault-token"])),
    ("vault-refused", Waits(503, "")),
    ("no-directory", NeverListens(4, "No such file or directory", "a directory not writable ends it at once")),
    ("symlink", Done(&["vault-token"])),
    ("with-ca", Done(&["ca.crt", "vault-token"])),
    ("bad-then-good", Done(&["ca.crt", "vault-token"])),
    ("existing-0444-file", Done(&["ca.crt", "vault-token"])),
];

/// Each recorded push is sent over TLS 1.3 and over TLS 1.2.
pub(crate) fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    for section in sections("init-push-cases.txt") {
        let Some((_, expected)) = TABLE.iter().find(|(title, _)| *title == section.title) else { continue };
        cases.push(Case::of(section, move |world| check(world, section, *expected, BOTH)));
        let older = format!("{}: {}, TLS 1.2", section.file, section.title);
        cases.push(Case::new(older, vec![section], move |world| check(world, section, *expected, TLS12)));
    }

    cases.push(Case::new("init: a push for an https Vault writes ca.crt unchanged", Vec::new(), over_https));
    cases
}

async fn check(world: &World, section: Section, expected: Expected, versions: Versions) -> Result<()> {
    let exit = section.exit_code();
    match expected {
        // A recorded success must stay a success. After a failure the init container may now wait for another push.
        Done(_) => ensure!(exit == Some(0), "recorded as a failure"),
        _ => ensure!(exit == Some(1), "recorded as a success"),
    }

    let pod = Pod::new(world).await?;
    if let NeverListens(code, words, _rule) = expected {
        std::fs::remove_dir(pod.directory.path())?;
        return pod.start(&[], &[])?.wait().await?.expect(code, &[words]);
    }

    let environment: &[_] = if section.title == "wrong-role-id" {
        &[("VAULT_ROLE_ID", "00000000-0000-0000-0000-000000000000")]
    } else {
        &[]
    };

    let init = pod.listening(environment).await?;
    let body = prepare(world, section, &pod).await?;
    if section.title == "bad-then-good" {
        let first = push(pod.address(), versions, "notjson").await?;
        ensure!(first.status() == 400 && first.body == "Could not decode wrapped secret.", "{first:?}");
    }

    let reply = push(pod.address(), versions, &body).await?;
    check_result(world, expected, &pod, init, &reply).await?;

    if section.title == "symlink" {
        // A symbolic link is replaced. The Go version wrote through it.
        ensure!(std::fs::read_to_string(pod.directory.path().with_extension("victim"))? == "untouched");
        std::fs::remove_file(pod.directory.path().with_extension("victim"))?;
    }

    if pod.path("ca.crt").exists() {
        ensure!(pod.file("ca.crt")? == bundle(world), "ca.crt is not the decoded vaultCAs");
    }

    Ok(())
}

async fn check_result(world: &World, expected: Expected, pod: &Pod, init: Process, reply: &Reply) -> Result<()> {
    match expected {
        Done(files) => {
            // The body is empty as in the Go version, because this push names no attempt.
            ensure!(reply.status() == 200 && reply.body.is_empty(), "{reply:?}\n{}", init.output.printed());
            pod.expect_done(&init.wait().await?, files)
        }
        RefusesRoleId => {
            ensure!(reply.body.contains("VAULT_ROLE_ID"), "{reply:?}");
            ensure!(pod.files()?.is_empty(), "a partial file");

            if reply.status() == 422 && reply.body.contains("invalid role or secret ID") {
                let second = world.wrap().await?.body(&world.vault, "null");
                let reply = push(pod.address(), BOTH, &second).await?;
                ensure!(reply.status() == 412, "{reply:?}");
            } else {
                ensure!(reply.status() == 412, "{reply:?}");
            }

            init.wait().await?.expect(6, &["VAULT_ROLE_ID"])
        }
        NeverListens(..) => Ok(()),
        Waits(status, words) => {
            ensure!(reply.status() == status && reply.body.starts_with(words), "{ANSWERS}: {reply:?}");
            ensure!(pod.files()?.is_empty(), "a partial file");

            let good = world.wrap().await?.body(&world.vault, "null");
            let reply = push(pod.address(), BOTH, &good).await?;
            ensure!(reply.status() == 200, "it waits no more: {reply:?}\n{}", init.output.printed());

            let ended = init.wait().await?;
            if words.starts_with("used") {
                // A used wrapping token is a security event.
                ended.expect(0, &["ANOTHER CLIENT MAY HAVE UNWRAPPED"])?;
            }

            pod.expect_done(&ended, &["vault-token"])
        }
    }
}

/// Prepares the recorded situation, and returns the push.
async fn prepare(world: &World, section: Section, pod: &Pod) -> Result<String> {
    let wrapped = world.wrap().await?;
    let good = wrapped.body(&world.vault, "null");
    let cas = format!("\"{}\"", wire::base64_encode(bundle(world).as_bytes()));
    Ok(match section.title {
        // Vault does not know the token, which expired long ago.
        "expired" => {
            world.unwrap(&wrapped).await?;
            Wrapped { creation_time: "2026-01-02T03:04:05.678901234Z".to_owned(), ..wrapped }.body(&world.vault, "null")
        }
        "invalid-token" => Wrapped { token: "hvs.CAESINotAToken".to_owned(), ..wrapped }.body(&world.vault, "null"),
        "already-unwrapped" => {
            world.unwrap(&wrapped).await?;
            good
        }
        "no-vaultaddr" => wrapped.body("", "null"),
        "no-creationtime" => good.replace(&format!(r#""creationTime":"{}","#, wrapped.creation_time), ""),
        "unknown-field-and-case" => {
            good.replace(r#"{"token""#, r#"{"new":{"a":[1]},"TOKEN""#).replace("vaultAddr", "VaultADDR")
        }
        // No server listens there.
        "vault-refused" => wrapped.body("http://127.0.0.1:9", "null"),
        "symlink" => {
            let victim = pod.directory.path().with_extension("victim");
            std::fs::write(&victim, "untouched")?;
            symlink(&victim, pod.path("vault-token"))?;
            good
        }
        "with-ca" | "bad-then-good" => wrapped.body(&world.vault, &cas),
        "existing-0444-file" => {
            for name in ["ca.crt", "vault-token"] {
                std::fs::write(pod.path(name), "of an earlier start")?;
                std::fs::set_permissions(pod.path(name), std::fs::Permissions::from_mode(0o444))?;
            }
            wrapped.body(&world.vault, &cas)
        }
        _ => good,
    })
}

/// A CA bundle with a comment and a CRLF, which PEM allows.
fn bundle(world: &World) -> String {
    format!("# Vault's authority\r\n{}", world.front.ca)
}

async fn over_https(world: &World) -> Result<()> {
    let pod = Pod::new(world).await?;
    let init = pod.listening(&[]).await?;
    let cas = format!("\"{}\"", wire::base64_encode(bundle(world).as_bytes()));
    let reply = push(pod.address(), TLS12, &world.wrap().await?.body(&world.front.address, &cas)).await?;
    ensure!(reply.status() == 200, "{reply:?}\n{}", init.output.printed());

    pod.expect_done(&init.wait().await?, &["ca.crt", "vault-token"])?;
    ensure!(pod.file("ca.crt")? == bundle(world), "ca.crt is not the decoded vaultCAs");
    Ok(())
}
