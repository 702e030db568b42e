use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::support::fake_vault::{FakeVault, good};
use crate::support::harness::{Init, OTHER_ADDRESS, post, push_body, push_body_with_ca, sandboxed_test};

sandboxed_test!(http_proxy_gets_the_full_url, async {
    // This proxy is a fake Vault, which looks only at the path.
    let proxy = FakeVault::start(|path, _| good(path)).await;
    let url = format!("http://user:CANARY@{OTHER_ADDRESS}:{}", proxy.port);
    let init = Init::listening(&[("http_proxy", &url)]).await;
    let reply = post(push_body("http://vault.test:8200", "")).await;
    assert_eq!(reply.status, 200, "{reply:?}");
    assert_eq!(init.end().await.code, Some(0));
    let seen = proxy.seen();
    assert_eq!(seen[0].target, "http://vault.test:8200/v1/sys/wrapping/lookup");
    assert!(seen.iter().all(|request| request.user_agent.starts_with("kubernetes-vault-init/0.")));
    assert_eq!(seen[0].proxy_authorization, "Basic dXNlcjpDQU5BUlk=");
});

sandboxed_test!(https_goes_through_a_tunnel, async {
    let vault = FakeVault::with_tls().await;
    let target = format!("127.0.0.1:{}", vault.port);
    let heads = Arc::new(Mutex::new(Vec::new()));
    let listener = TcpListener::bind((OTHER_ADDRESS, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let received = Arc::clone(&heads);
    tokio::spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(client.read_u8().await.unwrap());
            }
            received.lock().unwrap().push(String::from_utf8(head).unwrap());
            client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await.unwrap();
            let mut server = TcpStream::connect(&target).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
    let url = format!("http://{OTHER_ADDRESS}:{port}");
    let init = Init::listening(&[("HTTPS_PROXY", &url), ("HTTP_PROXY", "http://127.0.0.1:1")]).await;
    let body = push_body_with_ca("https://vault.test:8200", &vault.ca);
    let reply = post(body).await;
    assert_eq!(reply.status, 200, "{reply:?}");
    assert_eq!(init.end().await.code, Some(0));
    let heads = heads.lock().unwrap();
    assert_eq!(heads.len(), 1, "one connection serves all requests");
    assert!(heads[0].starts_with("CONNECT vault.test:8200 HTTP/1.1\r\n"), "{}", heads[0]);
    assert!(!heads[0].contains("CANARY"));
});

sandboxed_test!(refusing_proxy_gives_503, async {
    let proxy = FakeVault::start(|_, _| crate::support::fake_vault::errors(407, "who are you")).await;
    let url = format!("http://{OTHER_ADDRESS}:{}", proxy.port);
    let init = Init::listening(&[("HTTPS_PROXY", &url)]).await;
    let reply = post(push_body("https://vault.test:8200", "")).await;
    assert_eq!(reply.status, 503);
    assert!(reply.body.contains("407"), "{reply:?}");
    init.stop().await;
});

sandboxed_test!(no_proxy_hosts_are_reached_directly, async {
    let vault = FakeVault::good().await;
    let init = Init::listening(&[("HTTP_PROXY", "http://127.0.0.1:1"), ("NO_PROXY", "10.0.0.0/8")]).await;
    let address = format!("http://{OTHER_ADDRESS}:{}", vault.port);
    assert_eq!(post(push_body(&address, "")).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
});
