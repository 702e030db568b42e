use clap::Parser;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use super::*;

const QUOTA: &str = "HTTP/1.0 429 Too Many Requests\r\nretry-after: 600\r\n\r\n";

#[derive(Parser)]
struct CommandLine {
    #[command(flatten)]
    flags: Flags,
}

fn accepted() -> String {
    let auth = json!({
        "client_token": "a", "accessor": "", "policies": [], "token_policies": [], "lease_duration": 3_600,
        "renewable": false, "entity_id": "", "token_type": "service", "orphan": true,
    });
    let body = json!({"request_id": "", "lease_id": "", "lease_duration": 0, "renewable": false, "auth": auth});

    format!("HTTP/1.0 200 OK\r\n\r\n{body}")
}

/// Returns the address of a Vault that gives these responses in turn.
async fn serve(responses: Vec<String>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());

    tokio::spawn(async move {
        for response in responses {
            let (mut stream, _) = listener.accept().await.unwrap();
            BufReader::new(&mut stream).read_until(b'}', &mut Vec::new()).await.unwrap();
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    address
}

/// Logs in once for each response. Returns the minutes until the next read, and until the next login.
async fn waits_after(responses: Vec<String>) -> [u64; 2] {
    let jwt = tempfile::NamedTempFile::new().unwrap();
    let arguments =
        ["watch", "--listen=:0", "--vault-role", "watcher", "--vault-jwt-file", jwt.path().to_str().unwrap()];
    let flags = CommandLine::parse_from(arguments).flags;

    let logins = responses.len();
    let address = serve(responses).await;
    let variable = |name: &str| (name == "VAULT_ADDR").then(|| address.clone());
    let settings = Settings { variable: &variable, home: "/nonexistent".into() };
    let mut session = Session::with_settings(&flags, settings).await.unwrap();

    for _ in 0..logins {
        let result = session.replace_token().await;
        assert_eq!(result.is_ok(), session.token.is_some());
    }

    tokio::time::pause();
    let begin = Instant::now();
    session.rate_limit.wait().await;

    [begin.elapsed(), session.login_at - begin].map(|wait| (wait.as_secs() + 30) / 60)
}

#[tokio::test]
async fn refused_login_lets_the_old_token_read() {
    assert_eq!(waits_after(vec![accepted(), QUOTA.to_owned()]).await, [0, 10]);
}

#[tokio::test]
async fn refused_first_login_pauses_all_requests() {
    assert_eq!(waits_after(vec![QUOTA.to_owned()]).await, [10, 10]);
}
