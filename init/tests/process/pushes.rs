//! One push at a time, one in total, and only a push for this pod.

use hyper::Method;
use tokio::io::AsyncWriteExt as _;

use crate::support::fake_vault::{Answer, FakeVault, good};
use crate::support::harness::{
    CLIENT_TOKEN, Init, WRAPPING_TOKEN, connect, post, push_body, request, sandboxed_test, send,
};

const UID: &str = "0b1c9ee3-7b3c-4c5e-9d0f-1b2a3c4d5e6f";

/// A Vault that holds back its first lookup until the test releases it.
async fn slow_vault() -> FakeVault {
    FakeVault::start(|path, before| match (path, before) {
        ("sys/wrapping/lookup", 0) => Answer::WhenReleased,
        _ => good(path),
    })
    .await
}

sandboxed_test!(answer_and_termination_message_name_the_attempt, async {
    let vault = FakeVault::good().await;
    let init = Init::listening(&[]).await;
    let reply = post(push_body(&vault.address(), r#","attempt":"attempt-7/a""#)).await;
    assert_eq!((reply.status, reply.body.as_str()), (200, "attempt=attempt-7/a"));
    assert_eq!(wire::parse_attempt(&reply.body), Some("attempt-7/a"));
    let end = init.end().await;
    assert_eq!((end.code, end.message.as_str()), (Some(0), "attempt=attempt-7/a"));
});

sandboxed_test!(push_without_attempt_matches_the_go_version, async {
    let vault = FakeVault::good().await;
    let init = Init::listening(&[]).await;
    let reply = post(push_body(&vault.address(), "")).await;
    assert_eq!((reply.status, reply.body.as_str()), (200, ""));
    let end = init.end().await;
    assert_eq!((end.code, end.message.as_str()), (Some(0), ""));
});

sandboxed_test!(keys_ignore_case_and_unknown_keys_are_skipped, async {
    let vault = FakeVault::good().await;
    let init = Init::listening(&[]).await;
    let now = jiff::Timestamp::now();
    let address = vault.address();
    let body = format!(
        r#"{{"TOKEN":"{WRAPPING_TOKEN}","CreationTime":"{now}","TTL":60,"vaultaddr":"{address}","vaultCAs":null,"new":{{"a":[1]}}}}"#
    );
    assert_eq!(post(body).await.status, 200);
    assert!(init.end().await.file("vault-token").contains(CLIENT_TOKEN));
});

sandboxed_test!(second_push_gets_409_during_the_first, async {
    let vault = slow_vault().await;
    let init = Init::listening(&[]).await;
    let first = tokio::spawn(post(push_body(&vault.address(), r#","attempt":"first""#)));
    vault.wait_for_request("sys/wrapping/lookup").await;
    let second = post(push_body(&vault.address(), r#","attempt":"second""#)).await;
    assert_eq!(second.status, 409);
    assert_eq!(post("{}").await.status, 400, "others are served meanwhile");
    vault.release();
    let first = first.await.unwrap();
    assert_eq!((first.status, first.body.as_str()), (200, "attempt=first"));
    let end = init.end().await;
    assert_eq!((end.code, end.message.as_str()), (Some(0), "attempt=first"));
    assert_eq!(vault.paths().len(), 3, "nothing of the second one was used");
});

sandboxed_test!(later_push_gets_410_with_the_accepted_attempt, async {
    let vault = FakeVault::good().await;
    let mut init = Init::listening(&[]).await;
    // The sender neither reads the answer nor disconnects. Only that keeps the process running.
    let body = push_body(&vault.address(), r#","attempt":"first""#);
    let mut first = connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await;
    let head = format!("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    first.write_all(head.as_bytes()).await.unwrap();
    init.wait_for_log("Successfully").await;
    let second = post(push_body(&vault.address(), r#","attempt":"second""#)).await;
    assert_eq!((second.status, second.body.as_str()), (410, "attempt=first"));
    // Both limits for delivering the answer are far below the time limit of a case.
    assert_eq!(init.end().await.code, Some(0));
    drop(first);
});

sandboxed_test!(push_continues_if_the_sender_disconnects, async {
    let vault = slow_vault().await;
    let init = Init::listening(&[]).await;
    let body = push_body(&vault.address(), r#","attempt":"first""#);
    let mut sender = connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await;
    let head = format!("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    sender.write_all(head.as_bytes()).await.unwrap();
    vault.wait_for_request("sys/wrapping/lookup").await;
    drop(sender);
    assert_eq!(post("{}").await.status, 400);
    vault.release();
    let end = init.end().await;
    assert_eq!((end.code, end.message.as_str()), (Some(0), "attempt=first"));
    assert_eq!(end.files(), ["vault-token"]);
});

sandboxed_test!(running_push_may_finish_after_the_timeout, async {
    let vault = slow_vault().await;
    let init = Init::listening(&[("TIMEOUT", "1s")]).await;
    let push = tokio::spawn(post(push_body(&vault.address(), "")));
    vault.wait_for_request("sys/wrapping/lookup").await;
    tokio::time::sleep(std::time::Duration::from_millis(1200)).await;
    vault.release();
    assert_eq!(push.await.unwrap().status, 200);
    assert_eq!(init.end().await.code, Some(0));
});

sandboxed_test!(failed_push_after_the_timeout_exits, async {
    let vault = FakeVault::start(|path, _| match path {
        "sys/wrapping/lookup" => Answer::WhenReleased,
        _ => crate::support::fake_vault::errors(403, "no"),
    })
    .await;
    let init = Init::listening(&[("TIMEOUT", "1s")]).await;
    let push = tokio::spawn(post(push_body(&vault.address(), "")));
    vault.wait_for_request("sys/wrapping/lookup").await;
    tokio::time::sleep(std::time::Duration::from_millis(1200)).await;
    vault.release();
    assert_eq!(push.await.unwrap().status, 422);
    let end = init.end().await;
    assert_eq!(end.code, Some(3), "{}", end.log);
});

sandboxed_test!(push_for_another_pod_is_refused, async {
    let vault = FakeVault::good().await;
    let env = [("POD_NAME", "web-1"), ("POD_NAMESPACE", "shop"), ("POD_UID", UID)];
    let init = Init::listening(&env).await;
    let other = UID.replace("0b1c", "ffff");
    for more in [
        r#","podName":"web-2","podNamespace":"shop""#.to_owned(),
        r#","podName":"web-1","podNamespace":"bank""#.to_owned(),
        format!(r#","podName":"web-1","podNamespace":"shop","podUID":"{other}""#),
        r#","podName":"web-1","podNamespace":"shop""#.to_owned(),
    ] {
        let reply = post(push_body(&vault.address(), &more)).await;
        assert_eq!(reply.status, 421, "{reply:?}");
        assert!(!reply.body.contains(UID), "who may not read pods learns the UID: {reply:?}");
    }
    assert!(vault.seen().is_empty());
    let own_pod = format!(r#","podName":"web-1","podNamespace":"shop","podUID":"{UID}""#);
    assert_eq!(post(push_body(&vault.address(), &own_pod)).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
});

sandboxed_test!(pod_uid_is_read_from_the_mounts, async {
    // Like a volume from the kubelet: a directory of the pod, mounted into the container.
    let root = tempfile::tempdir().unwrap();
    let volume = root.path().join(format!("pods/{UID}/volumes/credentials"));
    std::fs::create_dir_all(&volume).unwrap();
    let point = tempfile::tempdir().unwrap();
    let mounted = std::process::Command::new("mount").arg("--bind").arg(&volume).arg(point.path()).status();
    assert!(mounted.unwrap().success());
    let vault = FakeVault::good().await;
    let init = Init::listening(&[("CREDENTIALS_PATH", point.path().to_str().unwrap())]).await;
    let other = format!(r#","podUID":"{}""#, UID.replace("0b1c", "ffff"));
    assert_eq!(post(push_body(&vault.address(), &other)).await.status, 421);
    let own_pod = format!(r#","podName":"any","podUID":"{UID}""#);
    assert_eq!(post(push_body(&vault.address(), &own_pod)).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
    assert!(volume.join("vault-token").exists());
});

sandboxed_test!(pod_with_unknown_uid_accepts_any_push, async {
    let vault = FakeVault::good().await;
    let init = Init::listening(&[]).await;
    let more = format!(r#","podName":"any","podNamespace":"any","podUID":"{UID}""#);
    assert_eq!(post(push_body(&vault.address(), &more)).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
});

sandboxed_test!(one_connection_takes_one_request, async {
    let init = Init::listening(&[]).await;
    let stream = connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await;
    let reply = send(stream, Method::POST, "/", &[], "{}").await;
    assert_eq!(reply.headers["connection"], "close");
    let reply = request(Method::POST, "/", &[("content-type", "text/plain")], "{}").await;
    assert_eq!(reply.status, 400, "the type is not looked at, as in the Go version");
    assert_eq!(init.stop().await.code, Some(143));
});
