//! A token goes only to a verified Vault: certificates and redirects.

use crate::support::fake_vault::{Answer, FakeVault, good};
use crate::support::harness::{Init, OTHER_ADDRESS, post, push_body, push_body_with_ca, sandboxed_test};
use crate::support::refusals::refused;

sandboxed_test!(token_is_never_sent_to_another_host, async {
    let other = FakeVault::good().await;
    let location = format!("{}/v1/sys/wrapping/lookup", other.address());
    let vault = FakeVault::start(move |_, _| Answer::Redirect(307, location.clone())).await;
    let (reply, end) = refused(&vault).await;
    assert_eq!(reply.status, 503);
    assert!(end.log.contains("another host"), "{}", end.log);
    assert!(other.seen().is_empty());
});

sandboxed_test!(redirects_are_followed_but_not_in_a_loop, async {
    let vault = FakeVault::start(|path, _| match path {
        "sys/wrapping/lookup" => Answer::Redirect(307, "/v1/sys/wrapping/lookup2".to_owned()),
        "sys/wrapping/lookup2" => good("sys/wrapping/lookup"),
        _ => good(path),
    })
    .await;
    let init = Init::listening(&[]).await;
    assert_eq!(post(push_body(&vault.address(), "")).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
    let circle = FakeVault::start(|_, _| Answer::Redirect(307, "/v1/sys/wrapping/lookup".to_owned())).await;
    let (reply, end) = refused(&circle).await;
    assert!(reply.status == 503 && reply.body.contains("redirects in a loop"), "{reply:?}");
    let tries = 1 + end.log.matches("trying again in").count();
    assert!(circle.paths().len() <= 3 * tries, "{}", end.log);
});

sandboxed_test!(vault_outside_the_bundle_gets_no_token, async {
    let (vault, other) = (FakeVault::with_tls().await, FakeVault::with_tls().await);
    let init = Init::listening(&[]).await;
    let wrong = push_body_with_ca(&vault.address(), &other.ca);
    // Another CA, the public roots, and an invalid bundle.
    for body in [wrong, push_body(&vault.address(), ""), push_body(&vault.address(), "").replace("null", "\"AAAA\"")] {
        let reply = post(body).await;
        assert_eq!(reply.status, 503, "{reply:?}");
    }
    assert!(vault.seen().is_empty());
    init.stop().await;
});

sandboxed_test!(vault_is_verified_with_the_pushed_server_name, async {
    let vault = FakeVault::with_tls().await;
    let bundle = wire::base64_encode(vault.ca.as_bytes());
    // The certificate is not valid for this address.
    let address = format!("https://{OTHER_ADDRESS}:{}", vault.port);
    let body = |more: &str| push_body(&address, more).replace("null", &format!("\"{bundle}\""));
    let init = Init::listening(&[]).await;
    for more in ["", r#","vaultServerName":"other.test""#] {
        assert_eq!(post(body(more)).await.status, 503, "{more}");
    }
    assert!(vault.seen().is_empty());
    assert_eq!(post(body(r#","vaultServerName":"vault.test""#)).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
    // VAULT_ADDR names another Vault than the push, so the server name in the push does not apply.
    let init = Init::listening(&[("VAULT_ADDR", &vault.address())]).await;
    assert_eq!(post(body(r#","vaultServerName":"other.test""#)).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
});

sandboxed_test!(ssl_cert_file_replaces_the_public_roots, async {
    let vault = FakeVault::with_tls().await;
    let roots = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(roots.path(), &vault.ca).unwrap();
    let init = Init::listening(&[("SSL_CERT_FILE", roots.path().to_str().unwrap())]).await;
    let reply = post(push_body(&vault.address(), "")).await;
    assert_eq!(reply.status, 200, "{reply:?}");
    assert_eq!(init.end().await.files(), ["vault-token"], "without a pushed bundle none is written");
});
