use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use super::*;

fn variables<'a>(all: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<String> + 'a {
    |name| all.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned())
}

/// Returns the answers for these sources, and the paths that Vault has seen. `script` returns a status and a body.
async fn ask(sources: &[&str], script: fn(&str) -> (&str, &str)) -> (Vec<Content>, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let seen = Arc::new(Mutex::new(Vec::new()));
    let paths = Arc::clone(&seen);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let line = BufReader::new(&mut stream).lines().next_line().await.unwrap().unwrap();
            let path = line.split(' ').nth(1).unwrap();
            paths.lock().unwrap().push(path.replace("/v1/", "").replace("sys/internal/ui/", ""));
            let (status, body) = script(path);
            stream.write_all(format!("HTTP/1.0 {status}\r\n\r\n{body}").as_bytes()).await.unwrap();
        }
    });
    let all = [("VAULT_ADDR", address.as_str()), ("VAULT_TOKEN", "a")];
    let vault =
        Vault::find(&Settings { variable: &variables(&all), home: "/nonexistent".into() }).await.unwrap().unwrap();
    let answers = vault.ask(sources.iter().map(|text| references::parse(text).unwrap().source)).await;
    let mut seen = seen.lock().unwrap().clone();
    seen.sort();
    (answers.by_source.into_values().map(|answer| answer.content).collect(), seen)
}

#[tokio::test]
async fn each_mount_and_path_costs_one_request() {
    let sources = ["kv/a", "kv/data/a", "kv/a?version=2", "kv/b%3Fc%23%252e", "old/a", "old/b", "db/creds/a"];
    let (_, seen) = ask(&sources, |path| match path.split('/').nth(6) {
        Some("kv") => ("200 OK", r#"{"data": {"path": "kv/", "type": "kv", "options": {"version": "2"}}}"#),
        Some("old") => ("200 OK", r#"{"data": {"path": "old/", "type": "kv"}}"#),
        Some("db") => ("200 OK", r#"{"data": {"path": "db/", "type": "database"}}"#),
        _ => ("404 Not Found", r#"{"errors": []}"#),
    })
    .await;
    let subkeys = ["kv/subkeys/a?depth=16", "kv/subkeys/a?depth=16&version=2", "kv/subkeys/b%3Fc%23%252e?depth=16"];
    assert_eq!(seen, [subkeys, ["mounts/db/creds/a", "mounts/kv/a", "mounts/old/a"]].concat());
}

#[tokio::test]
async fn redirect_gets_no_token_and_ends_the_round() {
    let (contents, seen) = ask(&["kv/a", "kv/b"], |_| ("307 Temporary Redirect\r\nlocation: /elsewhere", "")).await;
    assert!(seen.len() == 1 && contents.iter().all(|content| matches!(content, Content::Unavailable(_))), "{seen:?}");
}

#[test]
fn only_vaults_own_404_means_missing() {
    assert!(matches!(content(&serde_json::json!({"errors": []})), Content::Gone(_)));
    for body in [Value::Null, serde_json::json!({"errors": ["no handler for route"]})] {
        assert!(matches!(content(&body), Content::Unavailable(_)));
    }
}
