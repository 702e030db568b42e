//! The login with the secret_id, and its errors.

use wire::answer::TokenFault;

use crate::support::fake_vault::{Answer, FakeVault, errors, good};
use crate::support::harness::{Init, post, push_body, sandboxed_test};
use crate::support::refusals::{fault, refused};

sandboxed_test!(mfa_login_writes_no_token, async {
    for (more, expected) in [(r#","mfa_requirement":{"mfa_request_id":"x"}"#, 422), ("", 503)] {
        let body = format!(r#"{{"auth":{{"client_token":"","accessor":""{more}}}}}"#);
        let vault = FakeVault::start(move |path, _| match path {
            "auth/approle/login" => Answer::Json(200, body.clone()),
            _ => good(path),
        })
        .await;
        let (reply, end) = refused(&vault).await;
        assert_eq!((reply.status, end.files()), (expected, vec![]), "{reply:?}");
        assert_eq!(reply.body.contains("MFA"), expected == 422, "{reply:?}");
    }
});

sandboxed_test!(login_uses_the_mount_of_the_creation_path, async {
    let vault = FakeVault::start(|path, _| match path {
        "sys/wrapping/lookup" => {
            Answer::Json(200, r#"{"data":{"creation_path":"ns/auth/team/a b/role/app/secret-id"}}"#.to_owned())
        }
        "auth/team/a%20b/login" => good("auth/approle/login"),
        _ => good(path),
    })
    .await;
    let init = Init::listening(&[]).await;
    assert_eq!(post(push_body(&vault.address(), r#","namespace":"ns""#)).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
    assert!(vault.seen().iter().all(|seen| seen.namespace == "ns"));
});

sandboxed_test!(
    /// No push can fix a role_id that Vault does not know.
    unknown_role_id_exits,
    async {
        for words in ["invalid role ID", "invalid role_id"] {
            let vault = FakeVault::start(move |path, _| match path {
                "auth/approle/login" => errors(400, words),
                _ => good(path),
            })
            .await;
            let init = Init::listening(&[]).await;
            let reply = post(push_body(&vault.address(), "")).await;
            let remedy = wire::answer::parse_remedy(&reply.body).unwrap_or_default();
            assert!(reply.status == 412 && remedy.contains("Compare VAULT_ROLE_ID"), "{reply:?}");
            let end = init.end().await;
            assert_eq!((end.code, end.files()), (Some(6), vec![]));
            assert!(end.last_line().contains("VAULT_ROLE_ID"), "{}", end.log);
            assert!(end.message.starts_with("role-id: "), "{}", end.message);
        }
    }
);

sandboxed_test!(
    /// Vault's error does not say whether the role_id or the secret_id is wrong.
    ambiguous_refusal_waits_for_another_push,
    async {
        for (status, words) in
            [(500, "invalid secret id"), (400, "invalid role or secret ID"), (403, "permission denied")]
        {
            let vault = FakeVault::start(move |path, _| match path {
                "auth/approle/login" => errors(status, words),
                _ => good(path),
            })
            .await;
            let (reply, _) = refused(&vault).await;
            assert_eq!(fault(&reply), Some(TokenFault::Refused));
            assert_eq!(vault.paths().len(), 3, "a refusal is not tried again");
        }
    }
);

sandboxed_test!(failing_login_gives_503_within_twenty_seconds, async {
    let vault = FakeVault::start(|path, _| match path {
        "auth/approle/login" => errors(503, "Vault is sealed"),
        _ => good(path),
    })
    .await;
    let started = std::time::Instant::now();
    let (reply, _) = refused(&vault).await;
    assert!((15..25).contains(&started.elapsed().as_secs()));
    assert_eq!(reply.status, 503);
    assert_eq!(vault.paths().iter().filter(|path| *path == "sys/wrapping/unwrap").count(), 1);
});

sandboxed_test!(lost_login_answer_is_no_refusal, async {
    let vault = FakeVault::start(|path, before| match (path, before) {
        ("auth/approle/login", 0) => Answer::Disconnect,
        ("auth/approle/login", _) => errors(500, "invalid secret id"),
        _ => good(path),
    })
    .await;
    assert_eq!(refused(&vault).await.0.status, 503);
});

sandboxed_test!(locked_approle_is_not_blamed_on_the_role_id, async {
    let vault = FakeVault::start(|path, _| match path {
        "auth/approle/login" => errors(403, "permission denied"),
        _ => good(path),
    })
    .await;
    let (reply, _) = refused(&vault).await;
    assert!(reply.body.contains("sys/locked-users") && !reply.body.contains("VAULT_ROLE_ID"), "{reply:?}");
});
