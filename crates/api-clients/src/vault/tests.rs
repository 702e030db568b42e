use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use super::*;

fn variables<'a>(all: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<String> + 'a {
    |name| all.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned())
}

/// Returns a client, and the paths that Vault sees. `script` returns a status and a body.
async fn serve(script: fn(&str) -> (&str, &str)) -> (Vault, Arc<Mutex<Vec<String>>>) {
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

    (vault, seen)
}

/// Returns the answers for these sources, and the paths that Vault has seen.
async fn ask(sources: &[&str], script: fn(&str) -> (&str, &str)) -> (Answers, Vec<String>) {
    let (vault, seen) = serve(script).await;
    let answers = vault
        .ask(sources.iter().map(|text| references::parse(text).unwrap().source).collect(), Scope::KvAndStaticRoles)
        .await;

    let mut seen = seen.lock().unwrap().clone();
    seen.sort();
    (answers, seen)
}

#[tokio::test]
async fn only_a_pin_costs_a_second_request() {
    let sources = [
        "kv/a",
        "kv/data/a",
        "kv/c?version=2",
        "kv/b%3Fc%23%252e",
        "old/a",
        "old/b",
        "db/creds/a",
        "db/static-creds/a",
        "old/static-creds/a",
    ];
    let (_, seen) = ask(&sources, |path| match path.split('/').nth(6) {
        Some("kv") => ("200 OK", r#"{"data": {"path": "kv/", "type": "kv", "options": {"version": "2"}}}"#),
        Some("old") => ("200 OK", r#"{"data": {"path": "old/", "type": "kv"}}"#),
        Some("db") => ("200 OK", r#"{"data": {"path": "db/", "type": "database"}}"#),
        _ => ("404 Not Found", r#"{"errors": []}"#),
    })
    .await;

    let expected = [
        "db/static-roles/a",
        "kv/subkeys/a?depth=16",
        "kv/subkeys/b%3Fc%23%252e?depth=16",
        "kv/subkeys/c?depth=16",
        "kv/subkeys/c?depth=16&version=2",
        "mounts/db/creds/a",
        "mounts/kv/a",
        "mounts/old/a",
    ];
    assert_eq!(seen, expected);
}

#[tokio::test]
async fn redirect_gets_no_token_and_ends_the_round() {
    let (answers, seen) = ask(&["kv/a", "kv/b"], |_| ("307 Temporary Redirect\r\nlocation: /elsewhere", "")).await;
    assert!(
        seen.len() == 1 && answers.by_source.values().all(|one| matches!(one.content, Content::Unavailable(_))),
        "{seen:?}"
    );
}

#[test]
fn only_vaults_own_404_means_missing() {
    assert!(matches!(responses::of_subkeys(&serde_json::json!({"errors": []})), Content::Gone(_)));
    for body in [Value::Null, serde_json::json!({"errors": ["no handler for route"]})] {
        assert!(matches!(responses::of_subkeys(&body), Content::Unavailable(_)));
    }
}

#[tokio::test]
async fn metadata_gives_the_versions_without_subkeys() {
    const METADATA: &str = r#"{"data": {"current_version": 4, "versions": {
        "2": {"created_time": "2020-01-01T00:00:00Z", "deletion_time": "", "destroyed": true},
        "3": {"created_time": "2020-01-01T00:00:00Z", "deletion_time": "2020-01-02T00:00:00Z"},
        "4": {"created_time": "2020-01-01T00:00:00Z", "deletion_time": "2999-01-01T00:00:00Z"}}}}"#;

    let sources = ["kv/a", "kv/a?version=1", "kv/a?version=2", "kv/a?version=3"];
    let (answers, seen) = ask(&sources, |path| match path.split('/').nth(3) {
        Some("internal") => ("200 OK", r#"{"data": {"path": "kv/", "type": "kv", "options": {"version": "2"}}}"#),
        Some("metadata") => ("200 OK", METADATA),
        _ => ("403 Forbidden", ""),
    })
    .await;

    assert_eq!(seen.len(), 2 * sources.len() + 1);
    for (source, words) in sources.into_iter().zip(["number: 4", "no such", "2 is destroyed", "3 is deleted"]) {
        let answer = &answers.by_source[source];
        assert!(format!("{:?}", answer.content).contains(words) && answer.newest_version == Some(4), "{answer:?}");
    }
}

#[tokio::test]
async fn refusal_shows_vaults_clock() {
    let (answers, _) = ask(&["db/creds/a"], |_| ("403 Forbidden\r\ndate: Fri, 01 Jan 2100 00:00:00 GMT", "")).await;

    let in_vault = now_millis() / 1_000 + answers.clock_lead_seconds.unwrap();
    assert!((0..60).contains(&(in_vault - 4_102_444_800)), "{in_vault}");
}

#[tokio::test]
async fn only_vaults_own_403_blames_the_token() {
    let (of_vault, _) = ask(&["kv/a"], |_| ("403 Forbidden", r#"{"errors": ["permission denied"]}"#)).await;
    let (of_firewall, _) = ask(&["kv/a"], |_| ("403 Forbidden", r#"{"message": "Forbidden"}"#)).await;

    assert_eq!(of_vault.by_source["kv/a"].content, Content::Denied);
    assert_eq!(of_firewall.by_source["kv/a"].content, Content::Unavailable(FIREWALL.to_owned()));
}

#[tokio::test]
async fn error_page_for_the_token_leads_to_a_new_login() {
    let (vault, _) = serve(|_| ("403 Forbidden", "<html>")).await;
    let error = vault.check_token().await.unwrap_err();

    assert!(error.is_denied() && error.to_string() == FIREWALL);
}

#[tokio::test]
async fn response_with_an_age_is_from_a_cache_and_shows_no_clock() {
    let (fresh, _) = ask(&["kv/a"], |_| ("200 OK\r\nage: 0\r\ndate: Fri, 01 Jan 2100 00:00:00 GMT", "")).await;
    let (stored, _) = ask(&["kv/a"], |_| ("200 OK\r\nage: 10\r\ndate: Fri, 01 Jan 2100 00:00:00 GMT", "")).await;

    assert!(!fresh.is_from_cache && fresh.clock_lead_seconds.is_some());
    assert!(stored.is_from_cache && stored.clock_lead_seconds.is_none());
}

#[tokio::test]
async fn agent_may_listen_on_a_unix_socket() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("socket");
    let listener = tokio::net::UnixListener::bind(&path).unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        BufReader::new(&mut stream).lines().next_line().await.unwrap();
        stream.write_all(b"HTTP/1.0 403 Forbidden\r\n\r\n{\"errors\": []}").await.unwrap();
    });

    let address = format!("unix://{}", path.display());
    let all = [("VAULT_AGENT_ADDR", address.as_str())];
    let vault = Vault::find(&Settings { variable: &variables(&all), home: home.path().into() }).await.unwrap().unwrap();

    let answers = vault.ask([references::parse("kv/a").unwrap().source].into(), Scope::Kv).await;
    assert_eq!(answers.by_source["kv/a"].content, Content::Denied);
}

#[tokio::test]
async fn request_after_a_write_has_its_index() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let all = [("VAULT_ADDR", address.as_str())];
    let vault = Vault::with_token(&Settings { variable: &variables(&all), home: "/nonexistent".into() }, b"a").unwrap();

    for (expected, response) in [(None, "X-Vault-Index: first\r\n"), (Some("first"), ""), (Some("first"), "")] {
        let answer = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut lines = BufReader::new(&mut stream).lines();
            let mut index = None;
            while let Some(line) = lines.next_line().await.unwrap().filter(|line| !line.is_empty()) {
                index = index.or(line.strip_prefix("x-vault-index: ").map(str::to_owned));
            }

            stream.write_all(format!("HTTP/1.0 204 No Content\r\n{response}\r\n").as_bytes()).await.unwrap();
            index
        };

        let (reply, index) = tokio::join!(vault.request(Method::POST, "a", &Value::Null), answer);
        assert_eq!((reply.unwrap().status, index.as_deref()), (204, expected));
    }
}
