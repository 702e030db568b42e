//! Requests that are not a push: none of them may stop the init container or block the controller.

use std::time::Duration;

use hyper::Method;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::support::fake_vault::FakeVault;
use crate::support::harness::{Init, connect, post, push_body, request, sandboxed_test, send};

/// Checks that a valid push is still accepted.
async fn still_serves(init: Init) {
    let vault = FakeVault::good().await;
    let reply = post(push_body(&vault.address(), "")).await;
    assert_eq!(reply.status, 200, "{reply:?}");
    let end = init.end().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(end.files(), ["vault-token"]);
}

sandboxed_test!(methods_and_paths_match_the_go_version, async {
    let init = Init::listening(&[]).await;
    for method in [Method::GET, Method::PUT, Method::DELETE] {
        let reply = request(method, "/", &[], "").await;
        assert_eq!((reply.status, reply.body.as_str()), (405, "The / endpoint only support POSTs"));
        assert_eq!(reply.headers["content-type"], "text/plain; charset=utf-8");
        assert_eq!(reply.headers["content-length"], "33");
    }
    let head = request(Method::HEAD, "/", &[], "").await;
    assert_eq!((head.status, head.headers["content-length"].to_str().unwrap()), (405, "33"));
    for path in ["/other", "//", "/?x/../y/", "/index.html"] {
        let reply = request(Method::POST, path, &[], "{}").await;
        let expected = if path.starts_with("/?") { 400 } else { 404 };
        assert_eq!(reply.status, expected, "{path}");
    }
    still_serves(init).await;
});

sandboxed_test!(invalid_push_is_refused_and_waiting_continues, async {
    let init = Init::listening(&[]).await;
    let vault = FakeVault::good().await;
    for body in ["", "notjson", "[]", "{}", "null", r#"{"token":"hvs.CANARY"}"#, r#"{"ttl":"hvs.CANARY"}"#] {
        let reply = post(body).await;
        assert_eq!((reply.status, reply.body.as_str()), (400, "Could not decode wrapped secret."), "{body}");
    }
    for without in ["token", "creationTime", "vaultAddr"] {
        let body = push_body(&vault.address(), "").replace(&format!("\"{without}\""), "\"x\"");
        assert_eq!(post(body).await.status, 400, "{without}");
    }
    assert!(vault.seen().is_empty());
    still_serves(init).await;
});

sandboxed_test!(a_body_of_ten_mebibytes_is_refused, async {
    let init = Init::listening(&[]).await;
    let body = "x".repeat(10 << 20);
    assert_eq!(post(body.clone()).await.status, 413);
    assert_eq!(request(Method::POST, "/", &[("expect", "100-continue")], body).await.status, 413);
    still_serves(init).await;
});

sandboxed_test!(long_head_is_refused, async {
    let init = Init::listening(&[]).await;
    let reply = request(Method::POST, "/", &[("x-long", &"x".repeat(20 << 10))], "{}").await;
    assert_eq!(reply.status, 431);
    still_serves(init).await;
});

sandboxed_test!(slow_sender_does_not_block_others, async {
    let init = Init::listening(&[]).await;
    let mut slow = connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await;
    slow.write_all(b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{").await.unwrap();
    assert_eq!(post("{}").await.status, 400, "another one is served meanwhile");
    let mut answer = Vec::new();
    slow.read_to_end(&mut answer).await.unwrap();
    assert!(answer.starts_with(b"HTTP/1.1 408 "), "{}", String::from_utf8_lossy(&answer));
    still_serves(init).await;
});

sandboxed_test!(idle_connections_do_not_block_the_controller, async {
    let init = Init::listening(&[]).await;
    let mut idle = Vec::new();
    for count in 0..100 {
        // Some with a TLS handshake, some without.
        if count % 2 == 0 {
            idle.push((Some(TcpStream::connect("127.0.0.1:50000").await.unwrap()), None));
        } else {
            idle.push((None, Some(connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await)));
        }
    }
    still_serves(init).await;
});

sandboxed_test!(plain_http_is_refused, async {
    let init = Init::listening(&[]).await;
    let mut plain = TcpStream::connect("127.0.0.1:50000").await.unwrap();
    plain.write_all(b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}").await.unwrap();
    let mut answer = Vec::new();
    let _ = plain.read_to_end(&mut answer).await;
    assert!(!answer.starts_with(b"HTTP"));
    still_serves(init).await;
});

sandboxed_test!(ipv4_ipv6_and_both_tls_versions_work, async {
    let init = Init::listening(&[]).await;
    for address in ["127.0.0.1:50000", "[::1]:50000"] {
        for versions in [&[&rustls::version::TLS12], &[&rustls::version::TLS13]] {
            let stream = connect(address, versions).await;
            assert_eq!(send(stream, Method::POST, "/", &[], "{}").await.status, 400);
        }
    }
    still_serves(init).await;
});

sandboxed_test!(request_may_come_long_after_the_handshake, async {
    // The controller connects first, and then requests the secret_id from Vault.
    let init = Init::listening(&[]).await;
    let early = connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let vault = FakeVault::good().await;
    let reply = send(early, Method::POST, "/", &[], push_body(&vault.address(), "")).await;
    assert_eq!(reply.status, 200);
    assert_eq!(init.end().await.code, Some(0));
});
