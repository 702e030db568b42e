#[path = "../../../../../../tests/fixtures/vault_responses.rs"]
mod table;

use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::join_all;
use url::Url;

use self::table::{Row, rows};
use super::*;
use crate::options::Tls;
use crate::test_support::fake_vault::{FakeVault, Reply, Rig, errors, mk_request};
use crate::transport::client::Client;
use crate::transport::http_status::is_refusal;
use crate::transport::request::{ApiPath, Empty, Request};
use delivery::ports::SecretIssuer as _;
use wire::proxies::Proxies;

fn reply(row: Row, path: &str) -> Reply {
    match row.status {
        0 => Reply::Resets,
        307 => Reply::WithHeaders(307, vec![("location", format!("{}{path}", row.body))], String::new()),
        status => Reply::new(status, row.body),
    }
}

fn client(fake: &FakeVault) -> Client {
    Client::new(&Url::parse(&fake.url).unwrap(), None, None, &Tls::default(), &Proxies::default()).unwrap()
}

fn get(path: &str) -> Request {
    Request::get(ApiPath::default().then(path))
}

fn each_kind_of_request() -> impl Iterator<Item = Request> {
    let reads = ["auth/token/lookup-self", "auth/token/roles/a", "pki/ca/pem"];
    let writes = [
        "auth/jwt/login",
        "auth/token/renew-self",
        "auth/token/revoke-self",
        "auth/approle/role/a/secret-id",
        "auth/approle/role/a/secret-id-accessor/destroy",
        "pki/issue/a",
        "sys/capabilities-self",
    ];
    reads.map(get).into_iter().chain(writes.map(|path| Request::post(ApiPath::default().then(path), &Empty {})))
}

#[tokio::test]
async fn connection_of_a_failed_node_is_not_used_again() {
    let check = async |row: Row, request: Request| {
        let first_node_fails =
            FakeVault::start(
                move |seen| if seen.connection == 0 { reply(row, &seen.path) } else { Reply::new(200, "{}") },
            );
        let client = client(&first_node_fails.await);

        let case = format!("{}, {}", row.sender, request.path.plain());
        match client.send(&request).await {
            Ok(_) => assert!(row.is_temporary && !row.may_be_executed, "{case}: it was repeated"),
            Err(error) => assert_eq!(is_refusal(&error), !row.is_temporary, "{case}"),
        }

        assert_eq!(client.send(&request).await.is_err(), row.keeps_connection, "{case}");
    };

    for row in rows() {
        join_all(each_kind_of_request().map(|request| check(row, request))).await;
    }
}

#[tokio::test]
async fn temporary_failure_does_not_end_the_start() {
    let check = async |row: Row| {
        let has_failed = AtomicBool::new(false);
        let fails_once =
            Rig::start(move |seen| (!has_failed.swap(true, Ordering::Relaxed)).then(|| reply(row, &seen.path)));
        let rig = fails_once.await.usable().await;
        assert!(!rig.run.is_finished(), "{}", row.sender);
    };
    join_all(rows().filter(|row| row.is_temporary).map(check)).await;
}

#[tokio::test]
async fn temporary_failure_is_not_blamed_on_the_pod() {
    let check = async |row: Row| {
        let rig = Rig::start(move |seen| seen.path.ends_with("secret-id").then(|| reply(row, &seen.path))).await;
        let error = rig.usable().await.handle.wrap(&mk_request("app")).await.err().unwrap();
        assert_eq!(error.concerns_all_requests(), row.is_temporary, "{}", row.sender);
    };
    join_all(rows().map(check)).await;
}

#[tokio::test]
async fn sealed_nodes_are_left_a_limited_number_of_times() {
    let limit = CONNECTIONS_MAX as usize;
    for sealed in [errors(503, "Vault is sealed"), Reply::new(503, r#"{"sealed":true,"standby":true}"#)] {
        let fake =
            FakeVault::start(move |seen| if seen.connection <= limit { sealed.clone() } else { Reply::new(200, "{}") })
                .await;
        let client = client(&fake);
        assert!(client.send(&get("sys/health")).await.is_err());
        assert_eq!(fake.seen().len(), limit);
        assert!(client.send(&get("sys/health")).await.is_ok());
    }
}

#[tokio::test]
async fn idle_connections_end_with_one_that_fails() {
    let fake = FakeVault::start(|seen| match (seen.connection, seen.path.as_str()) {
        (..20, "/v1/later") => errors(503, "Vault is sealed"),
        _ => Reply::new(200, "{}"),
    })
    .await;
    let client = client(&fake);
    join_all((0..20).map(async |_| client.send(&get("burst")).await.unwrap())).await;
    assert!(client.send(&get("later")).await.is_ok());
    assert_eq!(fake.count("/v1/later"), 2);
}
