//! Secrets that cannot be delivered: the message, what is revoked, and that no file stays.

use std::process::Command;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::support::fake_vault::{Answer, FakeVault, REVOKE, denied, errors};
use crate::support::harness::{CLIENT_TOKEN, Init, connect, push_body, sandboxed_test};
use crate::support::secrets::{CREDS, LEASE_ID, MOUNTS, SecretVolumes, engines, kv};

sandboxed_test!(refusal_names_the_reference_and_the_remedy, async {
    let vault = FakeVault::start(|path, _| {
        let version =
            |destroyed| format!(r#"{{"data":{{"data":null,"metadata":{{"destroyed":{destroyed},"version":3}}}}}}"#);
        match path {
            "kv/data/denied" | "pki/issue/denied" | "team/old/denied" => denied(),
            "kv/data/missing" => Answer::Json(404, r#"{"errors":[]}"#.into()),
            "kv/data/deleted" => Answer::Json(404, version(false)),
            "kv/data/destroyed" => Answer::Json(404, version(true)),
            "kv/data/html" => Answer::Json(200, "<html>CANARY".into()),
            "kv/data/huge" => kv(&"x".repeat(2 << 20)),
            "db/creds/typo" => errors(400, "unknown role: typo"),
            "db/creds/other" => errors(500, r#"1 error occurred:\n\t* \"other\" is not an allowed role"#),
            "db/rotate-role/app" => errors(405, "unsupported operation"),
            "pki/issue/expired" => Answer::Json(200, r#"{"data":{"certificate":"CANARY","expiration":1}}"#.into()),
            "pki/issue/typo" => {
                let warning = "Endpoint ignored these unrecognized parameters: [alt_name]";
                Answer::Json(200, format!(r#"{{"data":{{"expiration":9000000000}},"warnings":["{warning}"]}}"#))
            }
            _ => engines(path),
        }
    })
    .await;
    let cases = [
        ("kv/denied", r#"role: path "kv/data/denied" { capabilities = ["read"] }"#),
        ("pki/issue/denied", r#"role: path "pki/issue/denied" { capabilities = ["update"] }"#),
        ("old/denied?namespace=team", r#"path "team/old/denied""#),
        ("other/a", r#"path "other/data/a" { capabilities = ["read"] } for KV version 2, otherwise path "other/a""#),
        ("kv/missing", "no such secret or version at kv/data/missing"),
        ("kv/deleted", "`vault kv undelete -versions=3`"),
        ("kv/destroyed", "version 3 is destroyed"),
        ("kv/html", "contains no secret"),
        ("kv/huge", "longer than 2 MiB"),
        ("old/a?version=2", "has no versions"),
        ("db/creds/typo", "unknown role: typo. Correct the reference"),
        ("db/creds/other", "is not an allowed role. Correct the reference"),
        ("db/rotate-role/app", "must support `vault read`"),
        ("pki/sign/app", "needs a POST"),
        ("pki/issue/expired", "the new certificate has already expired"),
        ("pki/issue/typo?alt_name=a", "[alt_name]). Correct it"),
        ("teams/shop/kv/db", "or teams/shop/kv/data/db. For an AppRole, add the path to its key `read`"),
        ("v1/kv/a", "Remove v1/"),
    ];
    for (count, (source, message)) in cases.into_iter().enumerate() {
        let volumes = SecretVolumes::new();
        let end = volumes.deliver(&vault, &format!("good=kv/a#k\nbad={source}#k")).await;
        volumes.assert_failed(&end, 10, message);
        assert!(end.message.contains(&format!("\nsecret: Cannot read {source}: ")), "{}", end.message);
        assert!(!end.log.contains("Trying again"), "{}", end.log);
        assert_eq!(vault.tokens_at(REVOKE), vec![CLIENT_TOKEN; count + 1]);
    }
});

sandboxed_test!(upgraded_mount_is_not_blamed_on_a_proxy, async {
    const WARNING: &str = r#"{"data":null,"warnings":["Invalid path for a versioned K/V secrets engine."]}"#;
    let vault = FakeVault::start(|path, n| match (path, n) {
        ("old/a", 0) => Answer::Json(404, WARNING.into()),
        _ => engines(path),
    })
    .await;
    let end = SecretVolumes::new().deliver(&vault, "a=old/a#k").await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!(end.log.contains("the mount now has KV version 2") && !end.log.contains("proxy"), "{}", end.log);
});

sandboxed_test!(first_error_and_warnings_are_logged_at_every_level, async {
    let vault = FakeVault::start(|path, n| match (path, n) {
        ("old/a", 0) => errors(500, "connection refused"),
        ("old/a", _) => Answer::Json(200, r#"{"data":{"k":"CANARY"},"warnings":["TTL is capped"]}"#.into()),
        _ => engines(path),
    })
    .await;
    let end = SecretVolumes::new().deliver(&vault, "a=old/a#k").await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    for line in [r#"level=error msg="Cannot read old/a"#, r#"level=warning msg="Vault warns about old/a: TTL is"#] {
        assert!(end.log.contains(line), "{}", end.log);
    }
});

sandboxed_test!(read_outlasts_an_election, async {
    let vault = FakeVault::start(|path, n| match (path, n) {
        ("kv/data/a", 0) => Answer::Redirect(307, "https://vault-0.invalid:8200/v1/kv/data/a".to_owned()),
        _ => engines(path),
    })
    .await;
    let end = SecretVolumes::new().deliver(&vault, "a=kv/a#k").await;
    assert!(end.code == Some(0) && end.log.contains("elects a new active node"), "{}", end.log);
});

sandboxed_test!(refused_variable_leaves_no_file, async {
    let vault = FakeVault::start(|path, _| if path == "kv/data/b" { kv("CANARY'") } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let env = [("SECRET_FILES", "a=kv/a#k"), ("SECRET_ENV", "app/B=kv/b#k"), ("BARE_TOKEN", "true")];
    volumes.assert_failed(&volumes.pushed(&vault, &env).await.end().await, 10, "the variable app/B from kv/b#k");
});

sandboxed_test!(vault_that_stays_sealed_fails_at_the_timeout, async {
    let sealed = |path: &str| path == "kv/data/a" || path == REVOKE || path == "sys/leases/revoke";
    let vault =
        FakeVault::start(move |path, _| if sealed(path) { errors(503, "Vault is sealed") } else { engines(path) })
            .await;
    let volumes = SecretVolumes::new();
    let env = [("SECRET_FILES", "db/=db/creds/app\ntls/=pki/issue/app\na=kv/a#k"), ("TIMEOUT", "5s")];
    let end = volumes.pushed(&vault, &env).await.end().await;
    volumes.assert_failed(&end, 10, "Cannot read kv/a: Vault answered 503: Vault is sealed. Check Vault.");
    for line in
        ["Cannot revoke the token", &format!("Cannot revoke the lease {LEASE_ID}"), "pki/issue/app has no lease"]
    {
        assert!(end.log.contains(line), "{}", end.log);
    }
});

sandboxed_test!(
    /// The lease is issued after the failure. It is revoked on its own, as for a batch token.
    running_request_finishes_before_the_revocation,
    async {
        let vault = FakeVault::start(|path, _| match path {
            CREDS => Answer::Held(Box::new(engines(CREDS))),
            REVOKE => errors(400, "batch tokens cannot be revoked"),
            "sys/leases/revoke" => Answer::Json(204, String::new()),
            _ => engines(path),
        })
        .await;
        let volumes = SecretVolumes::new();
        let mut init = volumes.pushed(&vault, &[("SECRET_FILES", "db/=db/creds/app\na=other/a#k")]).await;
        init.wait_for_log("Removed the files").await;
        vault.release();
        let end = init.end().await;
        volumes.assert_failed(&end, 10, "other/a");
        assert_eq!(vault.seen().last().unwrap().body, format!(r#"{{"lease_id":"{LEASE_ID}"}}"#));
        assert!(end.log.contains("batch tokens cannot be revoked") && end.log.contains("Revoked the lease"));
    }
);

sandboxed_test!(sigterm_revokes_the_token, async {
    let vault =
        FakeVault::start(|path, _| if path == "kv/data/a" { errors(503, "sealed") } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let mut init = volumes.pushed(&vault, &[("SECRET_FILES", "a=kv/a#k")]).await;
    init.wait_for_log("Trying again").await;
    volumes.assert_failed(&init.stop().await, 143, "\nterminated: ");
    assert_eq!(vault.tokens_at(REVOKE), [CLIENT_TOKEN]);
});

sandboxed_test!(sigterm_before_the_first_read_revokes_the_token, async {
    // If this machine is so slow that the reads start, they hang, and the result is the same.
    let vault = FakeVault::start(|path, _| if path.starts_with(MOUNTS) { Answer::Hang } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let init = Init::listening(&volumes.variables(&[("SECRET_FILES", "a=kv/a#k")])).await;
    // The init container reads nothing while it waits for the sender to close this connection.
    let mut stream = connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await;
    let body = push_body(&vault.address(), r#","attempt":"a1""#);
    let push = format!("POST / HTTP/1.1\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(push.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    volumes.assert_failed(&init.stop().await, 143, "\nterminated: ");
    assert_eq!(vault.tokens_at(REVOKE), [CLIENT_TOKEN]);
});

sandboxed_test!(full_volume_is_named, async {
    let (vault, volumes) = (FakeVault::start(|path, _| engines(path)).await, SecretVolumes::new());
    let mount = Command::new("mount").args(["-t", "tmpfs", "-o", "size=1", "tmpfs"]).arg(volumes.env.path()).status();
    assert!(mount.unwrap().success());
    let env = [("SECRET_FILES", "a=kv/a#k"), ("SECRET_ENV", "app/A=kv/a#k\nweb/A=kv/a#k")];
    let end = volumes.pushed(&vault, &env).await.end().await;
    volumes.assert_failed(&end, 4, "the volume is full");
    assert!(end.message.contains("SECRET_ENV_PATH") && vault.tokens_at(REVOKE).len() == 1);
    assert!(Command::new("umount").arg(volumes.env.path()).status().unwrap().success());
});

sandboxed_test!(total_size_of_the_answers_is_limited, async {
    let large = "x".repeat((2 << 20) - 100);
    let vault = FakeVault::start(move |path, _| if path.starts_with("kv/") { kv(&large) } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let files: String = (0..50).map(|n| format!("{n}=kv/{n}#k\n")).collect();
    volumes.assert_failed(&volumes.deliver(&vault, &files).await, 10, "the secrets have more than 8 MiB");
    // Four answers fit, and twelve requests are in progress.
    assert!(vault.paths().iter().filter(|path| path.starts_with("kv/")).count() <= 4 + 12);
});

sandboxed_test!(lease_is_refused_with_discard_token, async {
    let (vault, volumes) = (FakeVault::start(|path, _| engines(path)).await, SecretVolumes::new());
    let end =
        volumes.pushed(&vault, &[("SECRET_FILES", "db/=db/creds/app"), ("DISCARD_TOKEN", "true")]).await.end().await;
    volumes.assert_failed(&end, 10, "db/creds/app: it has a lease");
    assert_eq!(vault.tokens_at(REVOKE), [CLIENT_TOKEN]);
});

sandboxed_test!(token_needs_more_uses_than_there_are_paths, async {
    let login = format!(r#"{{"auth":{{"client_token":"{CLIENT_TOKEN}","lease_duration":60,"num_uses":2}}}}"#);
    let script =
        move |path: &str, _| if path.ends_with("/login") { Answer::Json(200, login.clone()) } else { engines(path) };
    let (vault, volumes) = (FakeVault::start(script).await, SecretVolumes::new());
    volumes.assert_failed(&volumes.deliver(&vault, "a=kv/a#k\nb=kv/b#k").await, 10, "token_num_uses");
    assert!(!vault.paths().iter().any(|path| path.contains(MOUNTS)));
    assert_eq!(volumes.deliver(&vault, "a=kv/a#k\nb/=kv/a").await.code, Some(0));
});

sandboxed_test!(one_message_names_all_wrong_references, async {
    let vault =
        FakeVault::start(|path, _| if path.starts_with("kv/data/denied") { denied() } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let end = volumes.deliver(&vault, "a=kv/denied#k\nb=kv/a#typo\nc=kv/a#k\nd=other/a#k\ne=old/a#typo").await;
    for reference in ["read kv/denied", "from kv/a#typo", "read other/a", "from old/a#typo"] {
        volumes.assert_failed(&end, 10, reference);
    }

    let many: String = (0..40).map(|n| format!("{n}=kv/denied-{n}#k\n")).collect();
    let end = volumes.deliver(&vault, &many).await;
    let named = end.message.matches("Cannot read").count();
    volumes.assert_failed(&end, 10, &format!("The log has {} more.", 40 - named));
    assert!(named > 10 && end.message.ends_with(" more."), "{}", end.message);
    assert!((0..40).all(|n| end.log.contains(&format!("kv/denied-{n}:"))), "{}", end.log);

    let end = Init::start(&volumes.variables(&[("SECRET_FILES", "a\nb=kv/a#k\nc")])).end().await;
    assert!(end.message.contains("line 1 (a)") && end.message.contains("line 3 (c)"), "{}", end.message);
});
