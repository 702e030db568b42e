use std::cell::Cell;

use tokio::net::{TcpListener, TcpSocket};

use super::*;
use crate::{AnyCertificate, ClientConfigs, HttpClient, provider};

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
async fn server_that_closes_each_connection_gets_each_hello_once() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.readable().await.unwrap();
        }
    });

    assert_eq!(tries_until_failure(port).await, 2);
}
