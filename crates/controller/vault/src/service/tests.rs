//! The start: which tokens are refused, and which errors are retried.

use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::auth::token_checks::TokenError;
use crate::options::{Ca, Login, Tls};
use crate::session::State;
use crate::test_support::fake_vault::{
    CANARY, FakeVault, ReceivedRequest, RecordedMetrics, Reply, Rig, errors, granted, lookup, mk_options,
};
use crate::transport::ca;
use delivery::ports::SecretIssuer;
use tls::x509::Fingerprint;

const LOOKUP: &str = "/v1/auth/token/lookup-self";
const ROLE: &str = "/v1/auth/token/roles/kubernetes-vault";
const LOGIN: &str = "/v1/auth/kubernetes/login";

fn mk_static(url: &str) -> Options {
    Options { login: Login::Token { token: format!(" {CANARY}\n").into(), skip_token_role: false }, ..mk_options(url) }
}

fn mk_kubernetes(token_path: PathBuf) -> impl FnOnce(&str) -> Options {
    move |url| Options {
        login: Login::Kubernetes { mount: "kubernetes".into(), role: "kv".into(), token_path },
        ..mk_options(url)
    }
}

fn mk_file(content: &str) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), content).unwrap();
    file
}

fn about(change: impl FnOnce(&mut serde_json::Value)) -> Reply {
    let mut data = serde_json::json!({"policies": ["default"], "renewable": true, "creation_ttl": 60, "ttl": 30,
        "role": "kubernetes-vault"});
    change(&mut data);
    Reply::Body(200, serde_json::json!({ "data": data }).to_string())
}

#[test]
fn token_file_with_two_tokens_is_rejected() {
    let file = mk_file(&format!("hvs.one{}hvs.two", "\n".repeat(70_000)));
    assert!(login::read_token_file(file.path()).is_err());
}

async fn fatal_of(looked_up: Reply, role: Reply) -> FatalError {
    let rig = Rig::with(mk_static, move |seen| match seen.path.as_str() {
        LOOKUP => Some(looked_up.clone()),
        ROLE => Some(role.clone()),
        _ => None,
    })
    .await;
    let fatal = rig.fatal().await;
    assert!(!format!("{fatal} {fatal:?}").contains(CANARY), "{fatal}");
    fatal
}

fn token_errors(fatal: FatalError) -> Vec<TokenError> {
    match fatal {
        FatalError::Token { errors, .. } => errors,
        other => panic!("{other}"),
    }
}

// Bad-input row: root token, non-renewable token, token without role, token role with explicit max TTL.
#[tokio::test]
async fn tokens_that_fail_the_checks_are_refused() {
    let good = || Reply::new(200, r#"{"data":{"renewable":true,"period":60,"explicit_max_ttl":0}}"#);
    let root = about(|data| data["policies"] = serde_json::json!(["root"]));
    assert_eq!(token_errors(fatal_of(root, good()).await), [TokenError::Root]);

    let no_role = about(|data| data["role"] = serde_json::json!(null));
    assert_eq!(token_errors(fatal_of(no_role, good()).await), [TokenError::NoTokenRole]);

    let stiff = about(|data| data["renewable"] = serde_json::json!(false));
    assert_eq!(token_errors(fatal_of(stiff, good()).await), [TokenError::NotRenewable]);

    let role = Reply::new(200, r#"{"data":{"renewable":true,"period":0,"explicit_max_ttl":60}}"#);
    let name = || "kubernetes-vault".to_owned();
    let both = [TokenError::RoleExplicitMaxTtl(name()), TokenError::RoleNotPeriodic(name())];
    assert_eq!(token_errors(fatal_of(about(|_| ()), role).await), both);

    let denied = token_errors(fatal_of(about(|_| ()), errors(403, "permission denied")).await);
    assert!(matches!(&denied[..], [TokenError::RoleUnreadable { .. }]), "{denied:?}");

    let unknown = fatal_of(errors(403, "bad token"), good()).await;
    assert!(matches!(unknown, FatalError::TokenRefused { .. }), "{unknown}");
}

#[tokio::test]
async fn required_second_factor_ends_the_start() {
    let jwt = mk_file("a.b.c");
    let body = r#"{"auth":{"client_token":"","mfa_requirement":{"mfa_request_id":"x"}}}"#;
    let script = move |seen: &ReceivedRequest| (seen.path == LOGIN).then(|| Reply::new(200, body));
    let fatal = Rig::with(mk_kubernetes(jwt.path().to_owned()), script).await.fatal().await;
    assert!(fatal.to_string().contains("MFA") && fatal.to_string().contains("auth/kubernetes"), "{fatal}");
}

#[tokio::test]
async fn login_with_an_empty_token_is_retried() {
    let (jwt, asked) = (mk_file("a.b.c"), AtomicUsize::new(0));
    let script = move |seen: &ReceivedRequest| match (seen.path.as_str(), asked.load(Ordering::Relaxed)) {
        (LOGIN, count) => {
            asked.store(count + 1, Ordering::Relaxed);
            Some(granted(if count == 0 { "" } else { "hvs.made" }, 60))
        }
        _ => None,
    };
    let rig = Rig::with(mk_kubernetes(jwt.path().to_owned()), script).await.usable().await;
    assert_eq!(rig.fake.count(LOGIN), 2);
}

#[tokio::test]
async fn unconfigured_auth_method_is_explained() {
    let jwt = mk_file("a.b.c");
    let words = "could not load backend configuration";
    let script = move |seen: &ReceivedRequest| (seen.path == LOGIN).then(|| errors(500, words));
    let rig = Rig::with(mk_kubernetes(jwt.path().to_owned()), script).await;
    let why = || rig.handle.login_problem();
    rig.until(|_| why().cause().contains(words)).await;
    assert!(why().remedy().unwrap().contains("vault write auth/kubernetes/config"), "{}", why());
}

// A standby that lags behind does not know the token yet.
#[tokio::test]
async fn lookup_of_a_new_token_is_retried() {
    let (jwt, asked) = (mk_file("a.b.c"), AtomicUsize::new(0));
    let script = move |seen: &ReceivedRequest| match seen.path.as_str() {
        LOGIN => Some(granted("hvs.made", 60)),
        LOOKUP if asked.fetch_add(1, Ordering::Relaxed) == 0 => Some(errors(403, "bad token")),
        _ => None,
    };
    let rig = Rig::with(mk_kubernetes(jwt.path().to_owned()), script).await.usable().await;
    assert_eq!(rig.fake.count(LOGIN), 1);
}

#[tokio::test]
async fn configured_token_is_trimmed() {
    let rig = Rig::with(mk_static, |seen| match seen.path.as_str() {
        ROLE => Some(Reply::new(200, r#"{"data":{"renewable":true,"token_period":60}}"#)),
        _ => None,
    })
    .await
    .usable()
    .await;

    assert!(rig.fake.seen().iter().all(|seen| seen.token() == Some(CANARY)));
    assert_eq!(*rig.handle.state().borrow(), State::Usable);
    assert_eq!(*rig.metrics.ttls.lock(), [Some((3600, 3600))]);

    rig.cancel.cancel();
    rig.run.await.unwrap().unwrap();
    assert_eq!(rig.fake.count("/v1/auth/token/revoke-self"), 0, "the controller did not create it");
}

#[tokio::test]
async fn temporary_errors_delay_the_start() {
    let asked = AtomicUsize::new(0);
    let rig = Rig::start(move |seen| match (seen.path.as_str(), asked.fetch_add(1, Ordering::Relaxed)) {
        (LOOKUP, 0) => Some(errors(503, "Vault is sealed")),
        (LOOKUP, 1) => Some(Reply::Resets),
        (LOOKUP, 2) => Some(Reply::new(472, "")),
        (LOOKUP, 3) => Some(errors(429, "rate limit quota exceeded")),
        (LOOKUP, 4) => Some(errors(500, "internal error")),
        _ => None,
    })
    .await
    .usable()
    .await;
    assert_eq!(rig.fake.count(LOOKUP), 6);

    let states = rig.metrics.states.lock().clone();
    // The client repeats some of the requests at once on another connection, which changes no state.
    let [_, delays @ .., State::Usable] = &states[..] else { panic!("{states:?}") };
    assert!(delays.len() >= 2 && delays.iter().all(|state| matches!(state, State::Starting(_))), "{states:?}");
}

#[tokio::test]
async fn configuration_errors_are_reported_without_vault() {
    let refused = |change: fn(&mut Options)| {
        let mut options = mk_options("https://vault:8200");
        change(&mut options);
        Service::with_proxies(options, Arc::new(RecordedMetrics::default()), Proxies::default())
            .err()
            .map(|e| e.to_string())
    };
    assert_eq!(refused(|_| ()), None);

    for (start, change) in [
        ("vault.addr", (|o| o.address = "vault:8200".into()) as fn(&mut Options)),
        ("vault.addr", |o| o.address = "ftp://vault".into()),
        ("vault.addr", |o| o.address = "http://".into()),
        ("vault.addr", |o| o.address = "http://u:p@vault".into()),
        ("vault.approleMount", |o| o.approle_mount = "a/../sys".into()),
        ("vault.approleMount", |o| o.approle_mount = String::new()),
        ("vault.wrappingTTL", |o| o.wrapping_ttl = "6\n0".into()),
        ("vault.token", |o| o.login = Login::Token { token: "hvs.a\nb".into(), skip_token_role: true }),
        ("vault.token", |o| o.login = Login::Token { token: " ".into(), skip_token_role: true }),
    ] {
        let text = refused(change).unwrap();
        assert!(text.starts_with(start) && !text.contains("hvs."), "{text}");
    }
}

#[tokio::test]
async fn init_containers_receive_the_server_name() {
    let pushed_name = |server_name: Option<&str>| {
        let tls = Tls { server_name: server_name.map(ToOwned::to_owned), ..Tls::default() };
        let options = Options { tls, ..mk_options("https://vault:8200") };
        let (_, handle) =
            Service::with_proxies(options, Arc::new(RecordedMetrics::default()), Proxies::default()).unwrap();
        handle.address().server_name.clone()
    };

    assert_eq!(pushed_name(Some("vault.internal")).as_deref(), Some("vault.internal"));
    assert_eq!(pushed_name(None), None);
}

#[tokio::test]
async fn missing_token_file_is_waited_for() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("token");
    let file = path.clone();
    let rig = Rig::with(|url| Options { login: Login::File(file), ..mk_options(url) }, |_| None).await;
    rig.until(|rig| rig.metrics.states.lock().len() > 1).await;

    let cause = rig.handle.wrap(&crate::test_support::fake_vault::mk_request("web")).await.err().unwrap().to_string();
    assert!(cause.contains("vault.tokenFile"), "{cause}");

    std::fs::write(&path, "hvs.a\nb\n").unwrap();
    rig.until(|rig| format!("{:?}", rig.metrics.states.lock().last()).contains("such as a line break")).await;
    std::fs::write(&path, format!("{CANARY}\n")).unwrap();

    let rig = rig.usable().await;
    assert!(rig.fake.seen().iter().all(|seen| seen.token() == Some(CANARY)));
}

#[tokio::test]
async fn token_of_a_login_is_revoked_at_shutdown() {
    let jwt = mk_file("eyJ.jwt\n");
    let rig = Rig::with(mk_kubernetes(jwt.path().into()), |seen| match seen.path.as_str() {
        LOGIN => Some(granted("hvs.from-login", 3600)),
        _ => None,
    })
    .await
    .usable()
    .await;

    let seen = rig.fake.seen();
    assert_eq!((seen[0].path.as_str(), seen[0].token()), (LOGIN, None));
    assert_eq!(seen[0].body, r#"{"role":"kv","jwt":"eyJ.jwt"}"#);
    assert_eq!(seen[1].token(), Some("hvs.from-login"));

    rig.cancel.cancel();
    rig.run.await.unwrap().unwrap();

    let last = rig.fake.seen().pop().unwrap();
    assert_eq!((last.path.as_str(), last.token()), ("/v1/auth/token/revoke-self", Some("hvs.from-login")));
    assert!(futures::FutureExt::now_or_never(rig.handle.usable()).is_none());
}

#[tokio::test]
async fn refused_login_ends_the_start() {
    let jwt = mk_file("eyJ.jwt");
    let refused = |seen: &crate::test_support::fake_vault::ReceivedRequest| {
        (seen.path == LOGIN).then(|| errors(400, "invalid role name"))
    };
    let fatal = Rig::with(mk_kubernetes(jwt.path().into()), refused).await.fatal().await;
    assert!(matches!(&fatal, FatalError::Login { cause, .. } if cause == "400: invalid role name"), "{fatal}");

    let rig = Rig::with(mk_kubernetes(jwt.path().into()), |seen| match seen.path.as_str() {
        LOGIN => Some(granted("hvs.root", 3600)),
        LOOKUP => Some(about(|data| data["policies"] = serde_json::json!(["root"]))),
        _ => None,
    })
    .await;
    rig.until(|rig| rig.fake.count("/v1/auth/token/revoke-self") == 1).await;
    assert_eq!(token_errors(rig.fatal().await), [TokenError::Root]);
}

// Otherwise the replica would exit, and the others would miss it.
#[tokio::test]
async fn login_refused_without_a_reason_is_retried() {
    let jwt = mk_file("eyJ.jwt");
    let logins = std::sync::atomic::AtomicUsize::new(0);
    let rig = Rig::with(mk_kubernetes(jwt.path().into()), move |seen| match seen.path.as_str() {
        LOGIN if logins.fetch_add(1, std::sync::atomic::Ordering::Relaxed) == 0 => {
            Some(errors(403, "permission denied"))
        }
        LOGIN => Some(granted("hvs.from-login", 3600)),
        LOOKUP => Some(about(|_| {})),
        _ => None,
    })
    .await
    .usable()
    .await;
    assert_eq!(rig.fake.count(LOGIN), 2);
}

// Each push includes the bundle, and every pod would reject it.
#[tokio::test]
async fn ca_bundle_too_large_for_a_push_is_refused() {
    let pem = rcgen::generate_simple_self_signed(vec!["ca".to_owned()]).unwrap().cert.pem();
    for (comment, fits) in [(0, true), (800_000, false)] {
        let file = mk_file(&format!("{}\n{pem}", "#".repeat(comment)));
        let tls = Tls { ca: Ca::File(file.path().to_owned()), ..Tls::default() };
        let options = Options { tls, ..mk_options("https://127.0.0.1:1") };
        let loaded = ca::load(&options, &options.url().unwrap(), &Proxies::default(), None).await;
        assert_eq!(loaded.is_ok(), fits);
        assert!(loaded.err().is_none_or(|refused| refused.to_string().contains("vault.tls.caCert")));
    }
}

#[tokio::test]
async fn ca_of_a_pki_mount_is_fetched_and_pinned() {
    let key = rcgen::KeyPair::generate().unwrap();
    let params = rcgen::CertificateParams::new(vec!["127.0.0.1".into()]).unwrap();
    let certificate = params.self_signed(&key).unwrap();
    let chain = vec![certificate.der().clone()];
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(tls::crypto::provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, rustls::pki_types::PrivateKeyDer::try_from(key.serialize_der()).unwrap())
        .unwrap();

    // Like Vault, without a line break at the end.
    let pem = certificate.pem().trim_end().to_owned();
    let body = pem.clone();
    let fake = FakeVault::serve(Some(Arc::new(config)), move |seen| match seen.path.as_str() {
        "/v1/root-ca/ca/pem" => Reply::new(200, &body),
        "/v1/empty/ca/pem" => Reply::new(204, ""),
        LOOKUP => lookup(3600, true),
        _ => errors(403, "permission denied"),
    })
    .await;

    let start = async |mounts: &[&str], fingerprints: Vec<Fingerprint>| {
        let mounts = mounts.iter().map(ToString::to_string).collect();
        let tls = Tls { ca: Ca::Pki { mounts, fingerprints }, ..Tls::default() };
        let options = Options { tls, ..mk_options(&fake.url) };
        let (service, handle) =
            Service::with_proxies(options, Arc::new(RecordedMetrics::default()), Proxies::default()).unwrap();

        let cancel = CancellationToken::new();
        let run = tokio::spawn(service.run(cancel.clone()));
        tokio::select! {
            () = handle.usable() => { cancel.cancel(); Ok(handle.address()) }
            ended = run => Err(ended.unwrap().unwrap_err().to_string()),
        }
    };

    let address = start(&["root-ca", "root-ca"], Vec::new()).await.unwrap();
    assert_eq!(address.ca_bundle.as_deref(), Some(&*format!("{pem}\n{pem}")));
    assert_eq!(address.address, fake.url);

    let other = Fingerprint::parse(&"00".repeat(32)).unwrap();
    let refused = start(&["root-ca"], vec![other]).await.err().unwrap();
    let found = refused.split("SHA-256 ").nth(1).unwrap().split(',').next().unwrap();
    start(&["root-ca"], vec![Fingerprint::parse(found).unwrap()]).await.unwrap();
    assert!(
        start(&["empty"], Vec::new()).await.err().unwrap().contains("no CA certificate, or only one without its key")
    );
    assert!(start(&["nosuch"], Vec::new()).await.err().unwrap().contains("permission denied"));

    let fetches: Vec<_> = fake.seen().into_iter().filter(|seen| seen.path.ends_with("/ca/pem")).collect();
    assert!(fetches.iter().all(|seen| seen.token().is_none()), "an unverified connection gets no token");
}
