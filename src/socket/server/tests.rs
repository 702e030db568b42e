//! Tests with real sockets in a temporary directory.

use std::os::unix::fs::symlink;

use super::*;
use crate::commands::explain::Explanation;
use crate::commands::recover::{Recovery, Verdict, tests::plan};
use crate::commands::status::{Status, tests::healthy};
use crate::socket::{ClientError, FILE, ask};
use diagnostics::explain::DeliveryStatus;
use domain::ids::NodeId;
use domain::pod_name::PodName;

struct Fixed;

#[async_trait::async_trait]
impl Control for Fixed {
    async fn status(&self) -> Status {
        healthy()
    }

    async fn explain(&self, pod: &PodName) -> Explanation {
        Explanation {
            pod: pod.to_string(),
            kind: "notFound".to_owned(),
            outlook: DeliveryStatus::Stuck,
            conclusion: "There is none.".to_owned(),
            facts: vec![],
            events: vec![],
            events_incomplete: None,
            advice: vec![],
            answered_by: String::new(),
        }
    }

    async fn recover(&self, confirm: bool, _lost: &[NodeId]) -> Recovery {
        let verdict = if confirm { Verdict::Done(plan()) } else { Verdict::Possible(plan()) };
        Recovery { peers: vec![], verdict, has_leader: false }
    }
}

async fn serving(directory: &Path) -> CancellationToken {
    let stop = CancellationToken::new();
    let socket = Socket::bind(directory).await.unwrap();
    tokio::spawn(socket.serve(Arc::new(Fixed), stop.clone()));
    stop
}

async fn send(directory: &Path, request: &[u8]) -> String {
    let mut stream = UnixStream::connect(directory.join(FILE)).await.unwrap();
    // The server may close the connection before the request is written completely.
    let _ = stream.write_all(request).await;
    let _ = stream.shutdown().await;
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer).await;
    String::from_utf8(answer).unwrap()
}

#[tokio::test]
async fn requests_are_answered() {
    let directory = tempfile::tempdir().unwrap();
    let _stop = serving(directory.path()).await;

    let answer = ask(directory.path(), &Request::Status).await.unwrap();
    assert_eq!(answer, Answer::Status(Box::new(healthy())));

    let request = Request::Explain { pod: "team-a/web".parse().unwrap() };
    let Answer::Explanation(answer) = ask(directory.path(), &request).await.unwrap() else {
        unreachable!("another answer")
    };
    assert_eq!(answer.pod, "team-a/web");

    for (confirm, done) in [(false, false), (true, true)] {
        let request = Request::Recover { confirm, lost: vec![] };
        let Answer::Recovery(recovery) = ask(directory.path(), &request).await.unwrap() else {
            unreachable!("another answer")
        };
        assert_eq!(matches!(recovery.verdict, Verdict::Done(_)), done);
    }
}

#[tokio::test]
async fn socket_is_private_and_removed_at_the_end() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(FILE);
    let socket = Socket::bind(directory.path()).await.unwrap();

    let made = fs::symlink_metadata(&path).unwrap();
    assert!(made.file_type().is_socket());
    assert_eq!(made.permissions().mode() & 0o777, 0o600);

    drop(socket);
    assert!(fs::symlink_metadata(&path).is_err());
}

#[tokio::test]
async fn only_stale_sockets_are_replaced() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(FILE);
    drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
    assert!(matches!(ask(directory.path(), &Request::Status).await, Err(ClientError::NotListening(_))));

    let first = Socket::bind(directory.path()).await.unwrap();
    assert!(matches!(Socket::bind(directory.path()).await, Err(BindError::Occupied(_))));

    // Closing the first socket does not remove the file of the second.
    fs::remove_file(&path).unwrap();

    let _second = Socket::bind(directory.path()).await.unwrap();
    drop(first);
    assert!(path.exists());
}

#[tokio::test]
async fn other_files_and_links_are_left_alone() {
    let directory = tempfile::tempdir().unwrap();
    let (path, precious) = (directory.path().join(FILE), directory.path().join("precious"));
    fs::write(&path, "data").unwrap();
    assert!(matches!(Socket::bind(directory.path()).await, Err(BindError::NotASocket(_))));
    assert_eq!(fs::read(&path).unwrap(), b"data");

    fs::remove_file(&path).unwrap();
    for target in ["precious", "nowhere"] {
        fs::write(&precious, "data").unwrap();
        symlink(directory.path().join(target), &path).unwrap();
        assert!(matches!(Socket::bind(directory.path()).await, Err(BindError::NotASocket(_))), "{target}");
        assert_eq!(fs::read(&precious).unwrap(), b"data");
        fs::remove_file(&path).unwrap();
    }
}

#[tokio::test]
async fn long_paths_are_reported_by_both_sides() {
    let directory = tempfile::tempdir().unwrap();
    let long = directory.path().join("x".repeat(100));
    let error = Socket::bind(&long).await.err().unwrap();
    assert!(matches!(error, BindError::TooLong(_)) && error.to_string().contains("raftDir"), "{error}");
    let error = ask(&long, &Request::Status).await.unwrap_err();
    assert!(matches!(error, ClientError::TooLong(_)), "{error}");
}

#[tokio::test]
async fn missing_controller_is_explained() {
    let directory = tempfile::tempdir().unwrap();
    let error = ask(directory.path(), &Request::Status).await.unwrap_err();
    assert!(matches!(error, ClientError::NoSocket(_)));
    let text = error.to_string();
    assert!(text.contains("is the controller running") && text.contains("raftDir"), "{text}");
}

#[tokio::test]
async fn invalid_requests_get_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let _stop = serving(directory.path()).await;

    for (request, expected) in [
        (&b"\n"[..], "invalid request"),
        (b"GET / HTTP/1.1\r\n\r\n", "invalid request"),
        (b"\xff\xfe\n", "invalid request"),
        (b"{\"command\":\"explode\"}\n", "invalid request"),
        (b"{\"command\":\"explain\"}\n", "invalid request"),
        (b"{\"command\":\"explain\",\"pod\":\"a/b,c\"}\n", "a pod is named NAMESPACE/NAME"),
        (b"{\"command\":\"recover\"}\n", "invalid request"),
        (b"{\"command\":\"recover\",\"confirm\":\"yes\"}\n", "invalid request"),
        (b"{\"command\":\"status\"}", "does not end"),
        (b"", "does not end"),
        (&[b'x'; MAX_REQUEST_BYTES + 10], "at most 4096 bytes"),
    ] {
        let answer = send(directory.path(), request).await;
        assert!(answer.starts_with("{\"error\":") && answer.contains(expected), "{request:?}: {answer}");
    }

    assert!(send(directory.path(), b"{\"command\":\"status\"}\n").await.starts_with("{\"status\":{"));
}

#[tokio::test]
async fn silent_connections_are_limited() {
    let directory = tempfile::tempdir().unwrap();
    let _stop = serving(directory.path()).await;
    let mut silent = Vec::new();
    for _ in 0..MAX_CONNECTIONS {
        silent.push(UnixStream::connect(directory.path().join(FILE)).await.unwrap());
    }

    let error = ask(directory.path(), &Request::Status).await.unwrap_err();
    assert!(matches!(error, ClientError::ConnectionLost { .. }), "{error}");

    silent.clear();
    let mut answered = false;
    for _ in 0..100 {
        answered = ask(directory.path(), &Request::Status).await.is_ok();
        if answered {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }

    assert!(answered);
}
