//! `keep` and `ready`, without a controller. The schedule is tested in src/keep/tests/.

use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{PermissionsExt, chown};
use std::process::Command;

use tempfile::TempDir;
use tokio::time::timeout;

use crate::support::fake_vault::{
    Answer, FakeVault, LOOKUP, PREFLIGHT, RENEW, REVOKE, denied, errors, good, lease, without_default_policy,
};
use crate::support::harness::{
    CASE_TIMEOUT, CLIENT_TOKEN, Init, ROLE_ID, files_with_token, make_first_renewal_due, post, push_body,
    sandboxed_test,
};

const BARE: (&str, &str) = ("BARE_TOKEN", "true");
const CHECK_OFTEN: (&str, &str) = ("TOKEN_CHECK_INTERVAL", "1s");
const SIX_HOURS: u32 = 21_600;

fn start_keep(vault: &FakeVault, env: &[(&str, &str)]) -> Init {
    Init::start_in(files_with_token(CLIENT_TOKEN, &vault.address(), SIX_HOURS, true), env, &["keep"])
}

async fn ready(files: TempDir) -> Option<i32> {
    Init::start_in(files, &[], &["ready"]).end().await.code
}

/// A Vault that answers the n-th renewal with `renewal(n)`, and the files after a login.
async fn logged_in(renewal: fn(usize) -> Answer) -> (FakeVault, TempDir) {
    let vault = FakeVault::start(move |path, n| if path == RENEW { renewal(n) } else { good(path) }).await;
    let init = Init::listening(&[BARE]).await;
    assert_eq!(post(push_body(&vault.address(), r#","namespace":"team""#)).await.status, 200);

    let end = init.end().await;
    assert_eq!(end.file("token"), CLIENT_TOKEN);

    make_first_renewal_due(&end.directory, SIX_HOURS);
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
    assert_eq!(vault.paths().last().unwrap(), REVOKE);
    assert!(vault.seen()[3..].iter().all(|seen| seen.token == CLIENT_TOKEN && seen.namespace == "team"));
});

sandboxed_test!(a_missing_policy_does_not_remove_the_token, async {
    let behind_a_proxy = |path: &str| if path == PREFLIGHT { errors(404, "") } else { without_default_policy(path) };
    for answer in [without_default_policy, behind_a_proxy] {
        let vault = FakeVault::start(move |path, _| answer(path)).await;
        let mut keep = start_keep(&vault, &[("REVOKE_TOKEN", "false")]);
        keep.wait_for_log("the permission `update` on auth/token/renew-self").await;
        let end = keep.stop().await;
        assert_eq!(end.code, Some(0));
        assert_eq!(vault.paths(), [RENEW, LOOKUP, PREFLIGHT]);
        assert_eq!(ready(end.directory).await, Some(0));
    }
});

sandboxed_test!(revocation_is_noticed_between_renewals, async {
    let vault: fn(&str) -> Answer = |_| errors(403, "permission denied; invalid token");
    let openbao = |_: &str| denied();
    let openbao_behind_a_proxy = |path: &str| if path == PREFLIGHT { errors(404, "") } else { denied() };
    for revoked in [vault, openbao, openbao_behind_a_proxy] {
        let vault =
            FakeVault::start(move |path, n| if (path, n) == (RENEW, 0) { lease(SIX_HOURS) } else { revoked(path) });
        let end = start_keep(&vault.await, &[CHECK_OFTEN]).end().await;
        assert!(end.code == Some(8) && end.log.contains("it was revoked"), "{}", end.log);
        assert_eq!(ready(end.directory).await, Some(8));
    }
});

sandboxed_test!(token_that_never_works_is_removed, async {
    let end = start_keep(&FakeVault::start(|_, _| denied()).await, &[]).end().await;
    assert!(end.code == Some(8) && end.log.contains("tokenCIDRs"), "{}", end.log);
    assert!(end.files().is_empty());
});

sandboxed_test!(checks_cost_a_token_none_of_its_uses, async {
    let limited = format!(r#"{{"auth":{{"lease_duration":{SIX_HOURS},"num_uses":5}}}}"#);
    let vault = FakeVault::start(move |_, _| Answer::Json(200, limited.clone())).await;
    let _keep = start_keep(&vault, &[CHECK_OFTEN]);
    vault.wait_for_request(PREFLIGHT).await;
    assert_eq!(vault.paths()[..2], [RENEW, PREFLIGHT]);
});

sandboxed_test!(retry_after_ends_before_the_lease, async {
    let (_vault, files) = logged_in(|n| match n {
        1 => Answer::WithHeaders(429, &[("retry-after", "3600")], r#"{"errors":["rate limit"]}"#.to_owned()),
        _ => lease(8),
    })
    .await;
    let mut keep = Init::start_in(files, &[], &["keep"]);
    keep.wait_for_log("rate limit").await;
    let refused = std::time::Instant::now();
    keep.wait_for_log("Renewed the token").await;
    assert!(refused.elapsed().as_millis() > 1200, "without Retry-After, the wait is 1 s");
});

sandboxed_test!(batch_tokens_are_not_revoked, async {
    for token in ["hvb.CANARY", "b.CANARY"] {
        let vault = FakeVault::start(|_, _| Answer::Json(200, r#"{"data":{"ttl":600}}"#.to_owned())).await;
        let mut keep = Init::start_in(files_with_token(token, &vault.address(), 600, false), &[], &["keep"]);
        keep.wait_for_log("Asking Vault").await;
        let end = keep.stop().await;
        assert!(end.code == Some(0) && !end.log.contains("level=error"), "{}", end.log);
        assert!(vault.tokens_at(REVOKE).is_empty());
    }
});

sandboxed_test!(token_revoked_by_the_application_is_no_error, async {
    let vault = FakeVault::start(|path, _| if path == RENEW { lease(SIX_HOURS) } else { denied() }).await;
    let mut keep = start_keep(&vault, &[]);
    keep.wait_for_log("Renewed the token").await;
    let end = keep.stop().await;
    assert!(end.files().is_empty() && !end.log.contains("level=error"), "{}", end.log);
});

sandboxed_test!(vault_cacert_is_read_again, async {
    let mut vault = FakeVault::start(|path, _| if path == RENEW { lease(SIX_HOURS) } else { errors(404, "") }).await;
    vault.change_ca();
    let mounted = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&mounted, &vault.ca).unwrap();
    vault.change_ca();
    let mut keep = start_keep(&vault, &[("VAULT_CACERT", mounted.path().to_str().unwrap())]);
    keep.wait_for_log("invalid peer certificate").await;
    std::fs::write(&mounted, &vault.ca).unwrap();
    keep.wait_for_log("Copied VAULT_CACERT").await;
    assert_eq!(std::fs::read_to_string(keep.path("ca.crt")).unwrap(), vault.ca);
    // The last valid content still verifies Vault.
    std::fs::write(&mounted, "").unwrap();
    let end = keep.stop().await;
    assert!(end.log.contains("Using its previous content") && vault.tokens_at(REVOKE).len() == 1, "{}", end.log);
});

sandboxed_test!(failed_removal_is_not_reported_as_done, async {
    let vault = FakeVault::start(|_, _| errors(403, "invalid token")).await;
    let files = files_with_token(CLIENT_TOKEN, &vault.address(), SIX_HOURS, true);
    // A mount point cannot be removed.
    let path = files.path().join("vault-token");
    assert!(Command::new("mount").arg("--bind").args([&path, &path]).status().unwrap().success());
    let end = Init::start_in(files, &[], &["keep"]).end().await;
    assert!(Command::new("umount").arg(&path).status().unwrap().success());
    assert!(end.code == Some(4) && !end.log.contains("Removed"), "{}", end.log);
    assert_eq!(vault.paths(), [RENEW]);
});

/// Outside of the sandbox, which has one user id. `keep` exits before it uses the network.
#[tokio::test]
async fn keep_names_both_users_if_it_cannot_replace() {
    if !rustix::process::geteuid().is_root() {
        return eprintln!("not run: only root can act as two users");
    }

    // The other user may be unable to enter the target directory.
    let program = std::fs::File::open(env!("CARGO_BIN_EXE_kubernetes-vault-init")).unwrap();
    // The token has expired. If `keep` can replace files, it removes this one and exits with 8.
    for (mode, user, code) in [(0o1777, 65_532, 4), (0o1777, 1337, 8), (0o777, 65_532, 8)] {
        let files = files_with_token(CLIENT_TOKEN, "http://127.0.0.1:1", 1, false);
        let token = files.path().join("vault-token");
        std::fs::File::open(&token).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        chown(&token, Some(1337), None).unwrap();
        std::fs::set_permissions(&token, PermissionsExt::from_mode(0o444)).unwrap();
        std::fs::set_permissions(&files, PermissionsExt::from_mode(mode)).unwrap();

        let mut keep = tokio::process::Command::new(format!("/proc/self/fd/{}", program.as_raw_fd()));
        keep.arg("keep").uid(user).env_clear().env("VAULT_ROLE_ID", ROLE_ID).env("CREDENTIALS_PATH", files.path());

        let output = timeout(CASE_TIMEOUT, keep.kill_on_drop(true).output()).await.expect("the case hangs").unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert_eq!((output.status.code(), token.exists()), (Some(code), code == 4), "{log}");
        assert_eq!(log.contains("user 1337") && log.contains("user 65532"), code == 4, "{log}");
    }
}

sandboxed_test!(broken_state_costs_only_replaced_tokens, async {
    let vault = FakeVault::start(|_, _| lease(SIX_HOURS)).await;
    let files = files_with_token(CLIENT_TOKEN, &vault.address(), SIX_HOURS, true);
    std::fs::write(files.path().join(".keep-state"), format!("\"{CLIENT_TOKEN}\"")).unwrap();
    let mut keep = Init::start_in(files, &[], &["keep"]);
    keep.wait_for_log("`keep` did not write it").await;
    keep.wait_for_log("Renewed the token").await;
    assert!(keep.stop().await.files().is_empty());
});

sandboxed_test!(a_token_that_is_gone_is_removed, async {
    let expires_while_vault_hangs = |n| if n == 0 { lease(1) } else { Answer::Hang };
    for renewal in [expires_while_vault_hangs, |_| errors(403, "permission denied; invalid token")] {
        let (_vault, files) = logged_in(renewal).await;
        let end = Init::start_in(files, &[BARE], &["keep"]).end().await;
        assert_eq!((end.code, end.files()), (Some(8), vec![".vault-options".to_owned()]), "{}", end.log);
        assert_eq!(ready(end.directory).await, Some(8));
    }
});

sandboxed_test!(keep_needs_a_token, async {
    let files = tempfile::tempdir().unwrap();
    std::fs::write(files.path().join("vault-token"), format!("\"{CLIENT_TOKEN}\"")).unwrap();
    let end = Init::start_in(files, &[], &["keep"]).end().await;
    assert!(end.code == Some(8) && end.message.contains("the init container did not write it"), "{}", end.log);
    let end = Init::start_in(end.directory, &[], &["ready"]).end().await;
    assert_eq!(end.code, Some(8));
    assert_eq!(Init::start_in(end.directory, &[("RETRIEVE_TOKEN", "false")], &["keep"]).end().await.code, Some(2));
});
