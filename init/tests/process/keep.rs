//! `keep` and `ready`, without a controller. tests/e2e/keep.rs replaces tokens.

use tempfile::TempDir;

use crate::fake_vault::{Answer, FakeVault, errors, good};
use crate::harness::{CLIENT_TOKEN, Init, post, push_body, sandboxed_test};

const RENEW: &str = "auth/token/renew-self";
const BARE: (&str, &str) = ("BARE_TOKEN", "true");

fn lease(seconds: u32) -> Answer {
    Answer::Json(200, format!(r#"{{"auth":{{"client_token":"{CLIENT_TOKEN}","lease_duration":{seconds}}}}}"#))
}

/// A Vault that answers the n-th renewal with `renewal(n)`, and the files after a login.
async fn logged_in(renewal: fn(usize) -> Answer) -> (FakeVault, TempDir) {
    let vault = FakeVault::start(move |path, n| if path == RENEW { renewal(n) } else { good(path) }).await;
    let init = Init::listening(&[BARE]).await;
    assert_eq!(post(push_body(&vault.address(), r#","namespace":"team""#)).await.status, 200);
    let end = init.end().await;
    assert_eq!(end.file("token"), CLIENT_TOKEN);
    (vault, end.directory)
}

sandboxed_test!(keep_renews_through_an_outage_and_revokes, async {
    let (vault, files) = logged_in(|n| if n == 0 { errors(503, "Vault is sealed") } else { lease(6) }).await;
    let mut keep = Init::start_in(files, &[BARE], &["keep"]);
    let modified = |keep: &Init| keep.path("vault-token").metadata().unwrap().modified().unwrap();
    let before = modified(&keep);
    for line in ["Vault is sealed", "Renewed the token", "Renewed the token"] {
        keep.wait_for_log(line).await;
    }
    assert_eq!(modified(&keep), before, "applications would reload");
    let end = keep.stop().await;
    assert_eq!((end.code, end.files()), (Some(0), vec![".vault-options".to_owned()]), "{}", end.log);
    assert_eq!(vault.paths().last().unwrap(), "auth/token/revoke-self");
    assert!(vault.seen()[3..].iter().all(|seen| seen.token == CLIENT_TOKEN && seen.namespace == "team"));
});

sandboxed_test!(a_missing_policy_does_not_remove_the_token, async {
    let (vault, files) = logged_in(|_| errors(403, "permission denied")).await;
    let mut keep = Init::start_in(files, &[("REVOKE_TOKEN", "false")], &["keep"]);
    keep.wait_for_log("permission denied").await;
    let end = keep.stop().await;
    assert_eq!((end.code, vault.paths().last().unwrap().as_str()), (Some(0), RENEW));
    assert_eq!(Init::start_in(end.directory, &[], &["ready"]).end().await.code, Some(0));
});

sandboxed_test!(a_token_that_is_gone_is_removed, async {
    let expires_while_vault_hangs = |n| if n == 0 { lease(1) } else { Answer::Hang };
    for renewal in [expires_while_vault_hangs, |_| errors(403, "permission denied; invalid token")] {
        let (_vault, files) = logged_in(renewal).await;
        let end = Init::start_in(files, &[BARE], &["keep"]).end().await;
        assert_eq!((end.code, end.files()), (Some(8), vec![".vault-options".to_owned()]), "{}", end.log);
        assert_eq!(Init::start_in(end.directory, &[], &["ready"]).end().await.code, Some(8));
    }
});

sandboxed_test!(keep_needs_a_token, async {
    let files = tempfile::tempdir().unwrap();
    std::fs::write(files.path().join("vault-token"), format!("\"{CLIENT_TOKEN}\"")).unwrap();
    let end = Init::start_in(files, &[], &["keep"]).end().await;
    assert!(end.code == Some(8) && end.message.contains("the init container did not write it"), "{}", end.log);
    assert_eq!(Init::start_in(end.directory, &[("RETRIEVE_TOKEN", "false")], &["keep"]).end().await.code, Some(2));
});
