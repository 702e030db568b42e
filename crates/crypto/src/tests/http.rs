use std::cell::Cell;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket};

use super::*;
use crate::{AnyCertificate, ClientConfigs, Hello, Hellos, HttpClient, provider};

async fn tries_until_failure(port: u16) -> u32 {
    let address = format!("https://127.0.0.1:{port}");
    let tls = ClientConfigs::new(&provider(), Arc::new(AnyCertificate::default()), None).unwrap();
    let client = HttpClient::new(&address, || reqwest::Client::builder().no_proxy(), &tls).unwrap();

    let tries = Cell::new(0);
    let request = |http: &reqwest::Client| {
        tries.set(tries.get() + 1);
        http.get(&address)
    };
    assert!(client.send(request).await.unwrap_err().is_connect());

    tries.get()
}

#[tokio::test]
async fn closed_port_gets_no_second_try() {
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();

    assert_eq!(tries_until_failure(closed.local_addr().unwrap().port()).await, 1);
}

#[tokio::test]
async fn server_that_closes_each_connection_gets_few_tries() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.readable().await.unwrap();
        }
    });

    // The hybrid hello is repeated if it has failed quickly.
    assert!(matches!(tries_until_failure(port).await, 2 | 3));
}

#[tokio::test]
async fn handshake_that_outlasts_the_request_starts_no_fallback() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("https://{}", listener.local_addr().unwrap());
    let tls = ClientConfigs::new(&provider(), Arc::new(AnyCertificate::default()), None).unwrap();
    let client = HttpClient::new(&address, || reqwest::Client::builder().no_proxy(), &tls).unwrap();

    // It closes the connection of a long hello, and lets the time pass after a short one.
    let server = async {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            if stream.peek(&mut [0; 2_000]).await.unwrap() < 1_000 {
                tokio::time::pause();
                return stream;
            }
        }
    };
    let (result, _open) = tokio::join!(client.send(|http| http.get(&address).timeout(Duration::from_mins(1))), server);

    assert!(result.unwrap_err().is_timeout());
    assert_eq!(Hellos::for_address(&address).next(), Hello::Hybrid);
}
