//! Each response of `tests/fixtures/vault-responses.tsv`, for each kind of request.

#[path = "../../../tests/fixtures/vault_responses.rs"]
mod table;

use std::collections::HashSet;

use tokio::task::JoinSet;

use self::table::{Row, rows};
use crate::service_account::{LOGIN, Pod, logs_in};
use crate::support::fake_vault::{Answer, FakeVault, LOOKUP, PREFLIGHT, RENEW, REVOKE, good, lease, unknown_token};
use crate::support::harness::{Init, post, push_body, sandboxed_test};
use crate::support::secrets::{CREDS, SecretVolumes};

const FILES: &str = "a=kv/a#k\ndb/=db/creds/app\ntls/=pki/issue/app";
const UNWRAP: &str = "sys/wrapping/unwrap";
const APPROLE_LOGIN: &str = "auth/approle/login";

fn failure(row: Row) -> Answer {
    match row.status {
        0 => Answer::Disconnect,
        307 => Answer::Redirect(307, row.body.to_owned()),
        status => Answer::Json(status, row.body.to_owned()),
    }
}

/// A Vault that fails the first request for each path.
async fn failing_once(row: Row) -> FakeVault {
    FakeVault::start(move |path, earlier| match path {
        _ if earlier == 0 => failure(row),
        RENEW => lease(21_600),
        "sys/leases/renew" => Answer::Json(200, r#"{"lease_duration":86400}"#.to_owned()),
        LOOKUP | PREFLIGHT | "sys/leases/lookup" => Answer::Json(200, r#"{"data":{"ttl":21600}}"#.to_owned()),
        _ => logs_in(path),
    })
    .await
}

fn reuses_a_failed_connection(vault: &FakeVault) -> bool {
    let mut targets = HashSet::new();
    let mut failed = HashSet::new();
    vault.seen().into_iter().any(|seen| {
        let is_reused = failed.contains(&seen.connection);
        failed.extend(targets.insert(seen.target).then_some(seen.connection));
        is_reused
    })
}

async fn life_of_a_pod(row: Row) {
    let vault = failing_once(row).await;
    let pod = Pod::new(&vault);

    let volumes = SecretVolumes::new();
    let env = volumes.variables(&[
        ("SECRET_FILES", FILES),
        ("TOKEN_CHECK_INTERVAL", "1s"),
        ("SECRET_REFRESH_INTERVAL", "2s"),
    ]);
    let end = pod.init(&env).end().await;
    assert_eq!(end.code, Some(0), "{}: {}", row.sender, end.log);
    assert!(!end.log.contains("Correct the reference"), "{}: {}", row.sender, end.log);

    let keep = pod.run(end.directory, &env, &["keep"]);
    let count = |path| vault.paths().iter().filter(|other| *other == path).count();
    vault
        .wait_until(|| {
            [RENEW, LOOKUP, "sys/leases/renew", "sys/leases/lookup"].into_iter().all(|path| count(path) >= 2)
        })
        .await;

    let end = keep.stop().await;
    assert_eq!([LOGIN, CREDS, REVOKE].map(count), [2, 2, 2], "{}: {}", row.sender, end.log);
    assert_eq!(reuses_a_failed_connection(&vault), row.keeps_connection, "{}", row.sender);
}

sandboxed_test!(pod_outlasts_each_temporary_failure, async {
    rows().filter(|row| row.is_temporary).map(life_of_a_pod).collect::<JoinSet<_>>().join_all().await;
});

sandboxed_test!(permanent_failure_is_not_tried_again, async {
    for row in rows().filter(|row| !row.is_temporary) {
        for refused in [LOGIN, "sys/internal/ui/mounts/kv/a", "kv/data/a", CREDS, "pki/issue/app"] {
            let vault =
                FakeVault::start(move |path, _| if path == refused { failure(row) } else { logs_in(path) }).await;
            let volumes = SecretVolumes::new();
            let end = Pod::new(&vault).init(&volumes.variables(&[("SECRET_FILES", FILES)])).end().await;
            let count = vault.paths().iter().filter(|path| *path == refused).count();
            assert!(matches!(end.code, Some(10 | 11)) && count == 1, "{}, {refused}: {}", row.sender, end.log);
        }
    }
});

sandboxed_test!(secret_id_that_may_be_spent_is_replaced, async {
    for row in rows().filter(|row| row.is_temporary) {
        let vault = failing_once(row).await;
        let init = Init::listening(&[]).await;
        let push = || post(push_body(&vault.address(), r#","verifyToken":true"#));
        if row.may_be_executed {
            assert_eq!(push().await.status, 503, "{}", row.sender);
            assert_eq!(vault.tokens_at(APPROLE_LOGIN).len(), 1, "{}: refused logins lock the role", row.sender);
        }
        assert_eq!(push().await.status, 200, "{}", row.sender);
        assert_eq!(init.end().await.code, Some(0));
        assert_eq!(reuses_a_failed_connection(&vault), row.keeps_connection, "{}", row.sender);
    }
});

sandboxed_test!(token_that_a_failing_node_has_spent_is_not_stolen, async {
    let init = Init::listening(&[]).await;
    for row in rows().filter(|row| row.may_be_executed) {
        let vault = FakeVault::start(move |path, earlier| match (path, earlier) {
            (UNWRAP, 0) => failure(row),
            (UNWRAP, _) => unknown_token(),
            _ => good(path),
        })
        .await;
        let reply = post(push_body(&vault.address(), "")).await;
        assert!(reply.status == 503 && reply.body.contains("which is lost"), "{}: {reply:?}", row.sender);
    }
    assert!(!init.stop().await.log.contains("SECURITY"));
});
