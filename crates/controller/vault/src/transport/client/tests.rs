use super::*;
use crate::auth::token::Token;
use crate::test_support::fake_vault::{CANARY, FakeVault, Reply, errors};
use crate::transport::retry::LAG_TRIES;

fn mk_client(url: &str) -> Client {
    Client::new(&Url::parse(url).unwrap(), Some("team/a"), None, &Tls::default(), &Proxies::default()).unwrap()
}

fn mk_lookup() -> Request {
    Request::get(ApiPath::default().then("auth/token/lookup-self")).with_token(&Token::parse(CANARY).unwrap())
}

async fn error_of(reply: Reply) -> VaultError {
    let fake = FakeVault::start(move |_| reply.clone()).await;
    let error = mk_client(&fake.url).send(&mk_lookup()).await.err().unwrap();
    assert!(!error.to_string().contains(CANARY), "{error}");
    error
}

#[tokio::test]
async fn requests_have_the_headers_that_vault_needs() {
    let fake = FakeVault::start(|_| Reply::new(200, "{}")).await;
    mk_client(&format!("{}/behind/", fake.url)).send(&mk_lookup()).await.unwrap();

    let seen = &fake.seen()[0];
    assert_eq!(seen.path, "/behind/v1/auth/token/lookup-self");
    assert_eq!(seen.token(), Some(CANARY));
    assert_eq!(seen.header("user-agent"), Some(concat!("kubernetes-vault/", env!("CARGO_PKG_VERSION"))));
    assert_eq!(seen.header("x-vault-request"), Some("true"));
    assert_eq!(seen.header("x-vault-namespace"), Some("team/a"));
}

// Bad-input row: Vault down, sealed, standby, 429, 5xx, slow, wrong certificate (tls/tests.rs), redirect.
#[tokio::test]
async fn status_codes_map_to_errors() {
    use VaultError as T;

    let after = Some(Duration::from_secs(7));
    let limited = Reply::WithHeaders(429, vec![("retry-after", "7".into())], r#"{"errors":["quota exceeded"]}"#.into());
    let busy = Reply::WithHeaders(502, vec![("Retry-After", "7".into())], "<html>".into());
    let message = |words: &str| Some(words.to_owned());
    let cases = [
        (errors(403, "1 error occurred:\n\t* permission denied\n\n"), T::Forbidden("permission denied".into())),
        (Reply::new(403, "RBAC: access denied"), T::Unavailable { status: 403, retry_after: None, words: None }),
        (errors(503, "Vault is sealed"), T::Sealed),
        (limited, T::RateLimited { retry_after: after, words: message("quota exceeded") }),
        (busy, T::Unavailable { status: 502, retry_after: after, words: None }),
        (Reply::new(429, r#"{"standby":true}"#), T::Standby),
        (Reply::new(472, ""), T::Standby),
        (Reply::new(473, ""), T::Standby),
        (
            errors(500, "internal error"),
            T::Unavailable { status: 500, retry_after: None, words: message("internal error") },
        ),
        (errors(503, "too busy"), T::Unavailable { status: 503, retry_after: None, words: message("too busy") }),
        (Reply::new(404, "<html>nginx"), T::Unavailable { status: 404, retry_after: None, words: None }),
        (errors(400, "bad"), T::Rejected { status: 400, cause: "bad".into() }),
    ];

    for (reply, expected) in cases {
        assert_eq!(error_of(reply).await, expected);
    }
}

/// `check`, Events, `explain` and the log show this text.
#[tokio::test]
async fn vault_message_is_kept_for_every_status() {
    for status in [400, 403, 404, 405, 413, 422, 429, 500, 501, 502, 503, 504] {
        let error = error_of(errors(status, "could not load backend configuration; see above")).await;
        let problem = error.problem();
        assert!(problem.cause().ends_with("could not load backend configuration; see above"), "{status}: {problem}");
        assert!(problem.remedy().is_none_or(|remedy| !remedy.contains("see above")), "{status}: {problem}");
    }

    let page = error_of(Reply::new(503, "<html>no healthy upstream</html>")).await.problem();
    assert!(page.cause().contains("does not come from Vault"), "{page}");
}

#[tokio::test]
async fn status_412_is_retried() {
    let asked = std::sync::atomic::AtomicUsize::new(0);
    let fake = FakeVault::start(move |_| match asked.fetch_add(1, std::sync::atomic::Ordering::Relaxed) {
        0 | 1 => errors(412, "required index state not present"),
        _ => Reply::new(200, "{}"),
    })
    .await;
    mk_client(&fake.url).send(&mk_lookup()).await.unwrap();

    let fake = FakeVault::start(|_| errors(412, "required index state not present")).await;
    let error = mk_client(&fake.url).send(&mk_lookup()).await.err().unwrap();
    assert!(error.to_string().contains("required index state"), "{error}");
    assert_eq!(fake.seen().len(), 1 + LAG_TRIES as usize);
}

#[tokio::test]
async fn lag_of_openbao_is_retried() {
    let asked = std::sync::atomic::AtomicUsize::new(0);
    let fake = FakeVault::start(move |_| match asked.fetch_add(1, std::sync::atomic::Ordering::Relaxed) {
        0 => Reply::new(429, r#"{"errors":[]}"#),
        _ => Reply::new(200, "{}"),
    })
    .await;

    mk_client(&fake.url).send(&mk_lookup()).await.unwrap();
}

#[tokio::test]
async fn http_request_to_a_tls_port_is_explained() {
    let words = "Client sent an HTTP request to an HTTPS server.\n";
    let problem = error_of(Reply::new(400, words)).await.problem();
    assert!(problem.cause().contains("speaks https"), "{problem}");
    assert!(problem.remedy().unwrap().contains("vault.addr"), "{problem}");
    assert!(matches!(error_of(errors(400, "bad")).await, VaultError::Rejected { .. }));
}

#[tokio::test]
async fn broken_connections_report_their_cause() {
    for reply in [Reply::Resets, Reply::Truncated, Reply::Garbage] {
        let error = error_of(reply).await;
        assert!(
            matches!(&error, VaultError::Unreachable(why) if why.cause().contains("http://127.0.0.1:")),
            "{error:?}"
        );
        assert!(error.may_have_issued());
    }

    let closed_port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let error = mk_client(&format!("http://{closed_port}")).send(&mk_lookup()).await.err().unwrap();
    assert!(matches!(&error, VaultError::Unreachable(why) if why.cause().contains("refused")), "{error:?}");
}

#[tokio::test]
async fn size_of_responses_is_limited() {
    let error = error_of(Reply::Endless).await;
    assert!(matches!(error, VaultError::WrongAnswer(_)), "{error:?}");
}

#[tokio::test]
async fn requests_time_out() {
    let begun = std::time::Instant::now();
    let error = error_of(Reply::Hangs).await;
    assert!(matches!(&error, VaultError::TimedOut(at) if at.starts_with("http://127.0.0.1:")), "{error:?}");
    assert!(begun.elapsed() < REQUEST_TIMEOUT * 2);
}

#[tokio::test]
async fn redirect_to_another_host_gets_no_token() {
    let other = FakeVault::start(|_| Reply::new(200, "{}")).await;
    for status in [301, 302, 303, 307, 308] {
        let to = format!("{}/v1/auth/token/lookup-self", other.url);
        let reply = move |seen: &crate::test_support::fake_vault::ReceivedRequest| match seen.path.as_str() {
            "/v1/sys/health" => Reply::new(200, r#"{"standby":false}"#),
            _ => Reply::WithHeaders(status, vec![("location", to.clone())], String::new()),
        };
        let fake = FakeVault::start(reply).await;
        let error = mk_client(&fake.url).send(&mk_lookup()).await.err().unwrap();
        assert_eq!(error, VaultError::Redirected(other.url.clone()));

        let health: Vec<_> = fake.seen().into_iter().filter(|seen| seen.path == "/v1/sys/health").collect();
        assert!(health.iter().all(|seen| seen.token().is_none()), "health needs no token");
    }

    assert!(other.seen().is_empty());
}

#[tokio::test]
async fn redirect_by_a_standby_is_recognised() {
    let fake = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/sys/health" => Reply::new(429, r#"{"standby":true,"sealed":false}"#),
        path => Reply::WithHeaders(307, vec![("location", format!("http://192.0.2.1:8200{path}"))], String::new()),
    })
    .await;
    assert_eq!(mk_client(&fake.url).send(&mk_lookup()).await.err(), Some(VaultError::Standby));
}

#[tokio::test]
async fn redirect_on_the_same_host_is_followed_once() {
    let fake = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/end" => Reply::new(200, "{}"),
        "/v1/loop" => Reply::WithHeaders(307, vec![("location", "/v1/loop".into())], String::new()),
        _ => Reply::WithHeaders(307, vec![("location", "/v1/end".into())], String::new()),
    })
    .await;

    let client = mk_client(&fake.url);
    let post = Request::post(ApiPath::default().then("begin"), &crate::transport::request::Empty {});
    client.send(&post).await.unwrap();
    assert_eq!(fake.paths(), ["/v1/begin", "/v1/end"]);
    assert_eq!(fake.seen()[1].body, "{}");

    let error = client.send(&Request::get(ApiPath::default().then("loop"))).await.err().unwrap();
    assert!(matches!(error, VaultError::Redirected(_)));
    assert_eq!(fake.count("/v1/loop"), 2);
}

#[tokio::test]
async fn proxy_is_used_except_for_no_proxy() {
    let proxy = FakeVault::start(|_| Reply::new(200, "{}")).await;
    let proxies = Proxies::read(|name| match name {
        "HTTP_PROXY" => Some(proxy.url.clone()),
        "NO_PROXY" => Some("inside.test".to_owned()),
        _ => None,
    });
    let ask = async |address: &str| {
        let client = Client::new(&Url::parse(address).unwrap(), None, None, &Tls::default(), &proxies).unwrap();
        client.send(&mk_lookup()).await
    };

    ask("http://vault.test:8200").await.unwrap();
    assert_eq!(proxy.paths(), ["http://vault.test:8200/v1/auth/token/lookup-self"]);
    assert!(ask("http://inside.test:8200").await.is_err());
    assert!(ask("http://127.0.0.1:9").await.is_err(), "Go never proxies loopback");
    assert_eq!(proxy.seen().len(), 1);
}
