//! A name server with scripted answers, over UDP and TCP.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::watch;

pub(crate) const A: u8 = 1;
pub(crate) const AAAA: u8 = 28;

const HEADER_BYTES: usize = 12;

#[derive(Clone, Copy)]
pub(crate) enum Reply {
    /// Those of these addresses that have the type of the query.
    Addresses(&'static [&'static str]),
    /// NXDOMAIN.
    Denied,
    /// SERVFAIL.
    Failed,
    Silent,
    /// Truncated over UDP, and these addresses over TCP.
    Truncated(&'static [&'static str]),
    Slow(Duration, &'static [&'static str]),
}

#[derive(Clone)]
pub(crate) struct Query {
    pub(crate) name: String,
    pub(crate) kind: u8,
    pub(crate) tcp: bool,
}

/// Gets the name and the record type.
type Script = fn(&str, u8) -> Reply;

#[derive(Clone)]
pub(crate) struct FakeDns {
    script: Script,
    queries: watch::Sender<Vec<Query>>,
}

impl FakeDns {
    /// Listens on port 53 of `address`: resolv.conf cannot name another port.
    pub(crate) async fn start(address: &str, script: Script) -> Self {
        let server = Self { script, queries: watch::Sender::default() };
        tokio::spawn(server.clone().serve_udp(UdpSocket::bind((address, 53)).await.unwrap().into()));

        let (listener, tcp) = (TcpListener::bind((address, 53)).await.unwrap(), server.clone());
        tokio::spawn(async move {
            loop {
                tokio::spawn(tcp.clone().serve_tcp(listener.accept().await.unwrap().0));
            }
        });

        server
    }

    /// Returns the queries since the last call.
    pub(crate) fn take_queries(&self) -> Vec<Query> {
        self.queries.send_replace(Vec::new())
    }

    /// The names in the A queries since the last call, in order.
    pub(crate) fn take_names(&self) -> Vec<String> {
        self.take_queries().into_iter().filter(|query| query.kind == A).map(|query| query.name).collect()
    }

    pub(crate) async fn wait_for_query(&self) {
        self.queries.subscribe().wait_for(|queries| !queries.is_empty()).await.unwrap();
    }

    async fn serve_udp(self, socket: Arc<UdpSocket>) {
        loop {
            let mut query = [0; 512];
            let (length, client) = socket.recv_from(&mut query).await.unwrap();
            let (server, socket) = (self.clone(), Arc::clone(&socket));
            tokio::spawn(async move {
                if let Some(answer) = server.answer(&query[..length], false).await {
                    socket.send_to(&answer, client).await.unwrap();
                }
            });
        }
    }

    async fn serve_tcp(self, mut stream: TcpStream) {
        while let Ok(length) = stream.read_u16().await {
            let mut query = vec![0; length.into()];
            stream.read_exact(&mut query).await.unwrap();
            if let Some(answer) = self.answer(&query, true).await {
                stream.write_u16(answer.len().try_into().unwrap()).await.unwrap();
                stream.write_all(&answer).await.unwrap();
            }
        }
    }

    async fn answer(&self, query: &[u8], tcp: bool) -> Option<Vec<u8>> {
        let (mut labels, mut at) = (Vec::new(), HEADER_BYTES);
        while query[at] != 0 {
            let end = at + 1 + usize::from(query[at]);
            labels.push(str::from_utf8(&query[at + 1..end]).unwrap());
            at = end;
        }

        let (name, kind) = (labels.join("."), query[at + 2]);
        let reply = (self.script)(&name, kind);
        self.queries.send_modify(|queries| queries.push(Query { name, kind, tcp }));

        let (flags, addresses): (u16, &[&str]) = match reply {
            Reply::Silent => return None,
            Reply::Failed => (0x8182, &[]),
            Reply::Denied => (0x8183, &[]),
            Reply::Truncated(_) if !tcp => (0x8380, &[]),
            Reply::Addresses(addresses) | Reply::Truncated(addresses) => (0x8180, addresses),
            Reply::Slow(delay, addresses) => {
                tokio::time::sleep(delay).await;
                (0x8180, addresses)
            }
        };

        let records: Vec<_> = addresses.iter().filter_map(|address| record(address, kind)).collect();
        let counts = [0, 1, 0, records.len().try_into().unwrap(), 0, 0, 0, 0];
        Some([&query[..2], &flags.to_be_bytes(), &counts, &query[HEADER_BYTES..at + 5], &records.concat()].concat())
    }
}

fn record(address: &str, kind: u8) -> Option<Vec<u8>> {
    let data = match (address.parse().unwrap(), kind) {
        (IpAddr::V4(address), A) => address.octets().to_vec(),
        (IpAddr::V6(address), AAAA) => address.octets().to_vec(),
        _ => return None,
    };

    // A pointer to the name in the question, the type, the class IN, a TTL of 5 s, and the length.
    Some([vec![0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 5, 0, data.len().try_into().unwrap()], data].concat())
}
