//! Vault is sealed, overloaded or unreachable.

use crate::support::fake_vault::{Answer, FakeVault, errors, good};
use crate::support::harness::{Init, post, push_body, sandboxed_test};
use crate::support::refusals::refused;

sandboxed_test!(timeout_does_not_hide_the_earlier_error, async {
    let vault =
        FakeVault::start(|_, before| if before == 0 { errors(503, "Vault is sealed") } else { Answer::Hang }).await;
    let (reply, _) = refused(&vault).await;
    assert!(reply.status == 503 && reply.body.contains("Vault is sealed"), "{reply:?}");
});

sandboxed_test!(connection_errors_have_address_and_advice, async {
    let tls = FakeVault::with_tls().await;
    have_address_and_advice([
        ("http://127.0.0.1:1".to_owned(), "refused", "NetworkPolicy"),
        ("https://vault.invalid:8200".to_owned(), "cannot resolve vault.invalid", "resolve that name"),
        (tls.address(), "UnknownIssuer", "VAULT_CACERT"),
    ])
    .await;
});

sandboxed_test!(wrong_scheme_has_address_and_advice, async {
    let tls = FakeVault::with_tls().await;
    let plain = FakeVault::good().await;
    let wants_tls =
        FakeVault::start(|_, _| Answer::Json(400, "Client sent an HTTP request to an HTTPS server.".into())).await;
    have_address_and_advice([
        (tls.address().replace("https", "http"), "speaks https", "Correct http://"),
        (wants_tls.address(), "speaks https", "Correct http://"),
        (plain.address().replace("http", "https"), "speaks http", "Correct http://"),
    ])
    .await;
});

/// The init container may try each address for ten seconds, so more of them would come close to the limit of a case.
async fn have_address_and_advice(addresses: [(String, &str, &str); 3]) {
    let init = Init::listening(&[]).await;
    for (address, words, advice) in addresses {
        let reply = post(push_body(&address, "")).await;
        let remedy = wire::answer::parse_remedy(&reply.body).unwrap_or_default();
        let cause = reply.body.lines().next().unwrap();
        assert!(reply.status == 503 && cause.contains(&address) && cause.contains(words), "{address} {reply:?}");
        assert!(remedy.contains(advice), "{address} {reply:?}");
    }
    init.stop().await;
}

sandboxed_test!(push_waits_for_vault_to_recover, async {
    let vault = FakeVault::start(|path, before| match (path, before) {
        ("sys/wrapping/lookup", 0) => errors(503, "Vault is sealed"),
        ("sys/wrapping/lookup", 1) => Answer::Disconnect,
        ("sys/wrapping/unwrap", 0) => Answer::WithHeaders(429, &[("retry-after", "1")], String::new()),
        ("auth/approle/login", 0..=2) => errors(503, "Vault is sealed"),
        _ => good(path),
    })
    .await;
    let init = Init::listening(&[]).await;
    assert_eq!(post(push_body(&vault.address(), "")).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
});

sandboxed_test!(sealed_vault_gives_503_within_ten_seconds, async {
    let vault = FakeVault::start(|_, _| errors(503, "Vault is sealed")).await;
    let started = std::time::Instant::now();
    let (reply, end) = refused(&vault).await;
    assert!(started.elapsed().as_secs() < 15);
    assert_eq!(reply.status, 503);
    assert!(reply.body.contains("Vault is sealed") && end.log.contains("Vault is sealed"));
});

sandboxed_test!(hanging_vault_gives_503_within_ten_seconds, async {
    let vault = FakeVault::start(|_, _| Answer::Hang).await;
    let started = std::time::Instant::now();
    let (reply, _) = refused(&vault).await;
    assert!(started.elapsed().as_secs() < 15);
    assert_eq!(reply.status, 503);
    assert_eq!(vault.paths().len(), 2, "a second try has its turn");
});

sandboxed_test!(unreachable_vault_gives_503, async {
    let init = Init::listening(&[]).await;
    for address in ["http://127.0.0.1:1", "nonsense", "http://u:CANARY@v"] {
        let reply = post(push_body(address, "")).await;
        assert_eq!(reply.status, 503, "{address} {reply:?}");
    }
    init.stop().await;
});

sandboxed_test!(unresolvable_vault_gives_503, async {
    let init = Init::listening(&[]).await;
    let reply = post(push_body("https://vault.invalid:8200", "")).await;
    assert_eq!(reply.status, 503);
    assert!(reply.body.contains("vault.invalid"), "{reply:?}");
    init.stop().await;
});

sandboxed_test!(retry_after_is_passed_on, async {
    let vault = FakeVault::start(|_, _| Answer::WithHeaders(429, &[("retry-after", "60")], String::new())).await;
    let (reply, _) = refused(&vault).await;
    assert_eq!((reply.status, reply.headers["retry-after"].to_str().unwrap()), (503, "60"));
});

sandboxed_test!(answer_not_from_vault_gives_503, async {
    for say in [|| Answer::Json(200, "<html>".to_owned()), || Answer::Json(404, "<html>".to_owned())] {
        let vault = FakeVault::start(move |_, _| say()).await;
        assert_eq!(refused(&vault).await.0.status, 503);
    }
    let long = FakeVault::start(|_, _| Answer::Json(200, "x".repeat(8 << 20))).await;
    assert_eq!(refused(&long).await.0.status, 503);
});
