use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use tokio::net::TcpListener;

use super::*;

/// The answers by name and record type: the last byte of the flags, and the last byte of the address 10.0.0.x.
type Zone = HashMap<(&'static str, u8), (u8, Option<u8>)>;

const A: u8 = Kind::A as u8;
const AAAA: u8 = Kind::Aaaa as u8;
const DENIED: u8 = 0x83;
const FAILED: u8 = 0x82;
const FINE: u8 = 0x80;

/// A name server that denies names which are not in its zone.
struct Server {
    address: SocketAddr,
    asked: Arc<Mutex<Vec<String>>>,
}

impl Server {
    async fn start(zone: &[(&'static str, u8, u8, Option<u8>)], truncates: bool) -> Self {
        let zone: Zone = zone.iter().map(|(name, kind, code, last)| ((*name, *kind), (*code, *last))).collect();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let socket = UdpSocket::bind(address).await.unwrap();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let (log, tcp_zone) = (Arc::clone(&asked), zone.clone());
        tokio::spawn(async move {
            let mut query = [0; 512];
            loop {
                let (length, client) = socket.recv_from(&mut query).await.unwrap();
                let (name, mut answer) = answer(&zone, &query[..length]);
                log.lock().unwrap().push(name);
                if truncates {
                    answer[2] |= 2;
                    answer.truncate(length);
                    answer[7] = 0;
                }
                socket.send_to(&answer, client).await.unwrap();
            }
        });
        tokio::spawn(async move {
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut query = vec![0; usize::from(stream.read_u16().await.unwrap())];
                stream.read_exact(&mut query).await.unwrap();
                let (_, answer) = answer(&tcp_zone, &query);
                stream.write_u16(u16::try_from(answer.len()).unwrap()).await.unwrap();
                stream.write_all(&answer).await.unwrap();
            }
        });
        Self { address, asked }
    }
}

fn answer(zone: &Zone, query: &[u8]) -> (String, Vec<u8>) {
    let (mut labels, mut at) = (Vec::new(), 12);
    while query[at] != 0 {
        let end = at + 1 + usize::from(query[at]);
        labels.push(String::from_utf8(query[at + 1..end].to_vec()).unwrap());
        at = end;
    }
    let (name, kind) = (labels.join("."), query[at + 2]);
    let known = zone.iter().find(|((known, of), _)| *known == name && *of == kind);
    let (code, last) = known.map_or((DENIED, None), |(_, answer)| *answer);
    let mut answer = query.to_vec();
    (answer[2], answer[3]) = (0x81, code);
    if let Some(last) = last {
        answer[7] = 1;
        answer.extend_from_slice(&[0xc0, 12, 0, A, 0, 1, 0, 0, 0, 5, 0, 4, 10, 0, 0, last]);
    }
    (name, answer)
}

fn resolver(search: &str, servers: &[SocketAddr]) -> Resolver {
    let mut settings = Settings::parse(&format!("search {search}\noptions ndots:5\n"), "");
    settings.servers = servers.to_vec();
    settings.timeout = Duration::from_millis(200);
    Resolver::new(settings)
}

fn is(found: Result<Vec<IpAddr>, LookupError>, last: u8) -> bool {
    found.unwrap() == [IpAddr::from([10, 0, 0, last])]
}

#[tokio::test]
async fn search_goes_on_until_there_is_an_address() {
    // A domain that answers without records, and one whose server fails.
    let zone = [
        ("vault.example.empty", A, FINE, None),
        ("vault.example.empty", AAAA, FINE, None),
        ("vault.example.broken", A, FAILED, None),
        ("vault.example.broken", AAAA, FAILED, None),
        ("vault.example", A, FINE, Some(1)),
    ];
    let server = Server::start(&zone, false).await;
    let resolver = resolver("missing empty broken", &[server.address]);
    assert!(is(resolver.search("vault.example").await, 1));
    let missing = resolver.search("other").await.unwrap_err().why;
    assert!(missing.contains("knows an address"), "{missing}");
    assert!(resolver.search("vault.example.broken.").await.unwrap_err().why.contains("127.0.0.1 has no answer"));
}

#[tokio::test]
async fn denied_ipv6_does_not_hide_an_ipv4_address() {
    let zone = [("vault", A, FINE, Some(1)), ("vault", AAAA, DENIED, None), ("odd", A, FINE, Some(2))];
    let zone = [&zone[..], &[("odd", AAAA, FAILED, None)]].concat();
    let server = Server::start(&zone, false).await;
    assert!(is(resolver("", &[server.address]).search("vault").await, 1));
    assert!(is(resolver("", &[server.address]).search("odd").await, 2));
}

#[tokio::test]
async fn long_answer_comes_over_tcp() {
    let server = Server::start(&[("vault", A, FINE, Some(1))], true).await;
    assert!(is(resolver("", &[server.address]).search("vault").await, 1));
    let mut over_tcp = resolver("", &[server.address]);
    over_tcp.settings.tcp_only = true;
    server.asked.lock().unwrap().clear();
    assert!(is(over_tcp.search("vault").await, 1));
    assert!(server.asked.lock().unwrap().is_empty(), "asked over UDP");
}

#[tokio::test]
async fn dead_server_delays_only_once() {
    let silent = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let server = Server::start(&[("vault", A, FINE, Some(1))], false).await;
    let servers = [silent.local_addr().unwrap(), server.address];
    let started = Instant::now();
    assert!(is(resolver("a b c d e f g h i j", &servers).search("vault").await, 1));
    assert!(started.elapsed() < Duration::from_millis(1200), "{:?}", started.elapsed());
    // As in glibc: if no server answers, the other domains are not tried.
    let none = resolver("a b c d e f g h i j", &servers[..1]).search("vault").await.unwrap_err().why;
    assert!(none.contains("name server 127.0.0.1 does not answer"), "{none}");
    assert!(started.elapsed() < Duration::from_secs(3), "{:?}", started.elapsed());
}

#[tokio::test]
async fn next_server_is_asked_after_a_failure() {
    let broken = Server::start(&[("vault", A, FAILED, None), ("vault", AAAA, FAILED, None)], false).await;
    let server = Server::start(&[("vault", A, FINE, Some(1))], false).await;
    assert!(is(resolver("", &[broken.address, server.address]).search("vault").await, 1));
    // As in glibc: if the first server denies a name, the next one is not asked.
    let denying = Server::start(&[], false).await;
    assert!(resolver("", &[denying.address, server.address]).search("vault").await.is_err());
}
