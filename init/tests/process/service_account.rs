//! The login with the pod's service account. `tests/subjects/service_account/` has the errors of a real Vault.

use tempfile::TempDir;

use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{Answer, FakeVault, RENEW, REVOKE, denied, errors, good, lease};
use crate::support::harness::{CLIENT_TOKEN, Init, make_first_renewal_due, sandboxed_test};
use crate::support::identity::{AUDIENCE, token, variable};
use crate::support::secrets::{SecretVolumes, engines};

pub(crate) const LOGIN: &str = "auth/team/k8s/login";

pub(crate) fn logs_in(path: &str) -> Answer {
    if path == LOGIN { good("auth/approle/login") } else { engines(path) }
}

/// A pod whose token has the audience `vault`.
pub(crate) struct Pod {
    address: String,
    pub(crate) token_path: String,
    _volume: TempDir,
}

impl Pod {
    pub(crate) fn new(vault: &FakeVault) -> Self {
        let volume = tempfile::tempdir().unwrap();
        let token_path = volume.path().join("token").display().to_string();
        std::fs::write(&token_path, token("vault") + "\n").unwrap();
        Self { address: vault.address(), token_path, _volume: volume }
    }

    pub(crate) fn run(&self, credentials: TempDir, more: &[(&str, &str)], args: &[&str]) -> Init {
        let env = [
            ("VAULT_ROLE_ID", ""),
            ("VAULT_AUTH_ROLE", "we\"b"),
            ("VAULT_AUTH_MOUNT", "auth/team/k8s/"),
            ("VAULT_AUTH_TOKEN_PATH", &self.token_path),
            ("VAULT_ADDR", &self.address),
        ];
        Init::start_in(credentials, &[&env, more].concat(), args)
    }

    pub(crate) fn init(&self, more: &[(&str, &str)]) -> Init {
        self.run(tempfile::tempdir().unwrap(), more, &[])
    }
}

sandboxed_test!(login_needs_no_port_and_no_controller, async {
    let _taken = tokio::net::TcpListener::bind("0.0.0.0:50000").await.unwrap();
    let vault =
        FakeVault::start(|path, n| if (path, n) == (LOGIN, 0) { errors(503, "sealed") } else { logs_in(path) }).await;
    let volumes = SecretVolumes::new();
    // The controller has not written its CA yet.
    let identity = tempfile::tempdir().unwrap();
    std::fs::write(identity.path().join("token"), token(AUDIENCE)).unwrap();
    let env = volumes.variables(&[("SECRET_FILES", "a=kv/a#k"), ("CALL_AFTER", "0s"), variable(&identity)]);
    let end = Pod::new(&vault).init(&env).end().await;
    assert_eq!((end.code, volumes.file("a").as_str()), (Some(0), "CANARY-kv/data/a"), "{}", end.log);
    assert!(end.file("vault-token").contains(CLIENT_TOKEN));
    assert_eq!(vault.seen()[1].body, format!(r#"{{"role":"we\"b","jwt":"{}"}}"#, token("vault")));
});

sandboxed_test!(token_for_the_controller_never_logs_in, async {
    let vault = FakeVault::start(|path, _| logs_in(path)).await;
    let pod = Pod::new(&vault);
    for (content, words) in
        [(token(AUDIENCE), "its audience is the controller"), ("CANARY".to_owned(), "it is not a service")]
    {
        std::fs::write(&pod.token_path, content).unwrap();
        let end = pod.init(&[]).end().await;
        assert!(end.code == Some(11) && end.message.contains(words), "{}", end.message);
    }
    assert_eq!(vault.connections(), 0);
});

sandboxed_test!(long_token_of_the_chart_is_only_for_kubernetes_auth, async {
    for (metadata, seconds, method, code) in [
        (r#"{"service_account_secret_name":""}"#, 31_536_000, "kubernetes", 0),
        (r#"{"role":"web"}"#, 31_536_000, "kubernetes", 11),
        (r#"{"role":"web"}"#, 432_000, "kubernetes", 0),
        (r#"{"role":"web"}"#, 31_536_000, "", 0),
    ] {
        let login = format!(r#"{{"auth":{{"client_token":"{CLIENT_TOKEN}","metadata":{metadata}}}}}"#);
        let vault =
            FakeVault::start(move |path, _| if path == LOGIN { Answer::Json(200, login.clone()) } else { good(path) })
                .await;

        let pod = Pod::new(&vault);
        let claims = wire::base64_encode(format!(r#"{{"aud":["vault"],"nbf":1,"exp":{}}}"#, 1 + seconds).as_bytes());
        std::fs::write(&pod.token_path, format!("header.{}.CANARY", claims.replace('=', ""))).unwrap();

        let end = pod.init(&[("VAULT_AUTH_METHOD", method)]).end().await;
        let is_refused = end.message.contains("serviceAccountLogin.method to jwt");
        let is_revoked = vault.paths().iter().any(|path| path.contains(REVOKE));
        assert_eq!((end.code, is_refused, is_revoked), (Some(code), code != 0, code != 0), "{}", end.log);
    }
});

sandboxed_test!(expired_login_is_named_and_blames_no_policy, async {
    let vault = FakeVault::start(|path, n| match path {
        LOGIN => {
            let auth = format!(r#""client_token":"hvs.CANARY-{n}","lease_duration":2,"renewable":true"#);
            Answer::Json(200, format!(r#"{{"auth":{{{auth}}}}}"#))
        }
        // OpenBao 2.7.3 has these words.
        RENEW => errors(403, "failed to renew entry: invalid expiration time (exp) claim: token is expired"),
        _ => Answer::Json(200, r#"{"data":{"ttl":2}}"#.to_owned()),
    })
    .await;

    let pod = Pod::new(&vault);
    let keep = pod.run(pod.init(&[]).end().await.directory, &[], &["keep"]);
    vault.wait_until(|| vault.tokens_at(RENEW).iter().any(|token| token == "hvs.CANARY-1")).await;

    let log = keep.stop().await.log;
    assert!(log.contains("service account token of its login has expired") && !log.contains("policy"), "{log}");
});

sandboxed_test!(failed_token_review_at_a_renewal_is_tried_again, async {
    let vault = FakeVault::start(|path, n| match path {
        RENEW if n == 0 => errors(403, "failed to validate token and secret still exist for web during renewal"),
        RENEW => lease(3600),
        _ => logs_in(path),
    })
    .await;

    let pod = Pod::new(&vault);
    let files = pod.init(&[]).end().await.directory;
    make_first_renewal_due(&files, 21_600);

    let mut keep = pod.run(files, &[], &["keep"]);
    keep.wait_for_log("Renewed the token").await;

    let log = keep.stop().await.log;
    assert!(log.contains("TokenReview for this pod has failed") && !log.contains("policy"), "{log}");
    assert_eq!(vault.paths().iter().filter(|path| path.contains(LOGIN)).count(), 1);
});

sandboxed_test!(error_never_repeats_the_token, async {
    let vault = FakeVault::start(|_, _| errors(403, &format!("permission denied for {}", token("vault")))).await;
    let end = Pod::new(&vault).init(&[("TIMEOUT", "2s")]).end().await;
    assert!(
        end.code == Some(11) && end.message.contains("1: `vault auth list` must show team/k8s/"),
        "{}",
        end.message
    );
});

sandboxed_test!(refusal_without_a_cause_is_tried_again, async {
    let vault = FakeVault::start(|path, n| if n == 0 { denied() } else { logs_in(path) }).await;
    let end = Pod::new(&vault).init(&[("LOG_LEVEL", "error")]).end().await;
    assert!(end.code == Some(0) && end.log.contains("Vault names no cause"), "{}", end.log);
});

sandboxed_test!(mount_with_a_namespace_gets_its_remedy, async {
    let vault = FakeVault::start(|_, _| denied()).await;
    let end = Pod::new(&vault).init(&[("VAULT_AUTH_MOUNT", "team/auth/k8s"), ("TIMEOUT", "2s")]).end().await;
    assert!(end.message.contains("mount to k8s, and VAULT_NAMESPACE to team"), "{}", end.message);
});

sandboxed_test!(unused_token_is_revoked_unless_it_owns_a_lease, async {
    for (files, is_revoked) in [("a=kv/a#k", true), ("a=db/creds/app#password", false)] {
        let vault = FakeVault::start(|path, _| if path == REVOKE { denied() } else { logs_in(path) }).await;
        let volumes = SecretVolumes::new();
        let env = volumes.variables(&[("SECRET_FILES", files), ("REVOKE_UNUSED_TOKEN", "true")]);
        let end = Pod::new(&vault).init(&env).end().await;
        assert!(end.code == Some(0) && volumes.file("a").starts_with("CANARY"), "{}", end.log);
        assert_eq!(vault.paths().iter().any(|path| path.contains(REVOKE)), is_revoked);
        assert_eq!(end.files().is_empty(), is_revoked);
    }
});

sandboxed_test!(keep_logs_in_before_the_last_use, async {
    let vault = FakeVault::start(|path, n| match path {
        LOGIN => {
            let auth =
                format!(r#""client_token":"hvs.CANARY-{n}","lease_duration":3600,"renewable":true,"num_uses":4"#);
            Answer::Json(200, format!(r#"{{"auth":{{{auth}}}}}"#))
        }
        RENEW => lease(3600),
        _ => engines(path),
    })
    .await;
    let (pod, volumes) = (Pod::new(&vault), SecretVolumes::new());
    let env = volumes.variables(&[("SECRET_FILES", "a=kv/a#k"), ("SECRET_REFRESH_INTERVAL", "1s")]);
    let _keep = pod.run(pod.init(&env).end().await.directory, &env, &["keep"]);
    // The login runs beside the last read of the first token, so only the next read shows that it has ended.
    vault.wait_until(|| vault.tokens_at("kv/data/a").iter().any(|token| token == "hvs.CANARY-1")).await;
    let used = [vault.tokens_at("kv/data/a"), vault.tokens_at(RENEW)].concat();
    assert_eq!(used.iter().filter(|token| *token == "hvs.CANARY-0").count(), 3, "{:?}", vault.paths());
});

sandboxed_test!(outage_ends_at_the_timeout_with_its_cause, async {
    let vault = FakeVault::start(|_, n| if n == 0 { errors(503, "Vault is sealed") } else { Answer::Hang }).await;
    let end = Pod::new(&vault).init(&[("TIMEOUT", "3s")]).end().await;
    assert!(end.code == Some(11) && end.message.contains("Vault is sealed"), "{}", end.message);
});

sandboxed_test!(ca_can_be_the_value_of_a_variable, async {
    let vault = FakeVault::with_tls().await;
    let pod = Pod::new(&vault);
    let end = pod.init(&[]).end().await;
    assert!(end.code == Some(11) && end.message.contains("serviceAccountLogin.caConfigMap"), "{}", end.message);
    let end = pod.init(&[("VAULT_CACERT_BYTES", &vault.ca), ("VAULT_AUTH_MOUNT", "approle")]).end().await;
    assert_eq!((end.code, end.file("ca.crt")), (Some(0), vault.ca));
});

sandboxed_test!(keep_logs_in_with_the_current_token_and_reports, async {
    let controller = FakeController::start().await;
    let vault = FakeVault::start(|path, n| match (path, n) {
        (LOGIN, ..=3) => denied(),
        (RENEW, _) => lease(3600),
        _ => logs_in(path),
    })
    .await;
    let pod = Pod::new(&vault);
    let mut keep = pod.run(tempfile::tempdir().unwrap(), &[variable(&controller.identity)], &["keep"]);
    keep.wait_for_log("Cannot log in").await;
    std::fs::write(&pod.token_path, token("replaced")).unwrap();
    assert_eq!(controller.report("204 No Content").await, "failure=no-token");
    keep.wait_for_log("Renewed the token").await;
    assert!(vault.seen()[4].body.contains(&token("replaced")));
});

sandboxed_test!(wrong_namespace_or_mount_has_its_own_remedy, async {
    for (status, error, variable, remedy) in [
        (404, "namespace not found", ("VAULT_NAMESPACE", "taem"), "`vault namespace list`"),
        (403, "permission denied", ("VAULT_AUTH_MOUNT", "/v1/auth/team"), "serviceAccountLogin.mount to team."),
    ] {
        let vault = FakeVault::start(move |_, _| errors(status, error)).await;
        let end = Pod::new(&vault).init(&[variable, ("TIMEOUT", "3s")]).end().await;
        assert!(end.code == Some(11) && end.message.contains(remedy), "{}", end.log);
    }
});
