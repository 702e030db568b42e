//! Clients and servers without a valid identity: no application data passes in either direction.

use domain::format::Format;
use rustls::HandshakeKind;
use rustls::version::{TLS12, TLS13};

use super::*;

fn identity() -> ClusterIdentity {
    derived(TOKEN, &scope())
}

#[tokio::test]
async fn client_without_a_certificate_is_rejected() {
    let (called, served) = connect_accepting(accepting_client(None, &[&TLS13]), &identity()).await;
    assert_eq!(served, Err(PeerTlsError::NoCertificate));
    assert!(!PeerTlsError::NoCertificate.is_another_secret(), "a scanner has none");
    assert_eq!(called, Err(PeerTlsError::NotAccepted("it received none".to_owned())));
}

#[tokio::test]
async fn tls_1_2_is_rejected() {
    let (called, served) = connect_accepting(accepting_client(None, &[&TLS12]), &identity()).await;
    assert_eq!(served, Err(PeerTlsError::OldTls));
    assert_eq!(called, Err(PeerTlsError::OldTls));
}

/// A peer that connected to the wrong port, or runs another version.
#[tokio::test]
async fn another_alpn_protocol_is_rejected() {
    let (near, far) = duplex(PIPE_BYTES);
    let (client, server) = (identity(), identity());
    let (called, served) = tokio::join!(call(client.connect(Channel::Gossip, near)), serve(&server, far));
    assert_eq!(explain(&served.unwrap_err()), PeerTlsError::AnotherProtocol);
    assert_eq!(explain(&called.unwrap_err()), PeerTlsError::AnotherProtocol);
}

#[tokio::test]
async fn replicas_agree_only_on_format_2() {
    let own = identity();
    for (known, format) in [(&[1][..], None), (&[2, 1], Some(Format::V2)), (&[99, 2], Some(Format::V2))] {
        let (mut client, mut server) = ((*own.client(Channel::Raft)).clone(), (*own.server(Channel::Raft)).clone());
        client.alpn_protocols = known.iter().map(|number| format!("kv-raft/{number}").into()).collect();
        server.alpn_protocols.clone_from(&client.alpn_protocols);

        let (near, far) = duplex(PIPE_BYTES);
        let peer = TlsConnector::from(Arc::new(client)).connect(ClusterIdentity::server_name(), near);
        assert_eq!(tokio::join!(own.accept(Channel::Raft, far), peer).0.ok().map(|stream| stream.format), format);

        let (near, far) = duplex(PIPE_BYTES);
        let peer = tokio_rustls::TlsAcceptor::from(Arc::new(server)).accept(far);
        assert_eq!(tokio::join!(own.connect(Channel::Raft, near), peer).0.ok().map(|stream| stream.format), format);
    }
}

/// TLS itself accepts a peer that names no protocol.
#[tokio::test]
async fn missing_alpn_protocol_is_rejected() {
    let leaf = crate::derived_ca::DerivedCa::new(&secret(TOKEN), &scope()).unwrap().issue(&scope()).unwrap();
    let mut client = accepting_client(Some((vec![leaf.certificate], leaf.key)), &[&TLS13]);
    client.alpn_protocols.clear();

    let (_, served) = connect_accepting(client, &identity()).await;
    assert_eq!(served, Err(PeerTlsError::AnotherProtocol));

    let mut server = (*identity().server(Channel::Raft)).clone();
    server.alpn_protocols.clear();

    let (near, far) = duplex(PIPE_BYTES);
    let client = identity();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(server));
    let (called, served) = tokio::join!(call(client.connect(Channel::Raft, near)), async {
        let mut received = Vec::new();
        // The client closes the connection without a close_notify.
        let _ = acceptor.accept(far).await?.read_to_end(&mut received).await;
        io::Result::Ok(received)
    });

    assert_eq!(explain(&called.unwrap_err()), PeerTlsError::AnotherProtocol);
    assert_eq!(served.unwrap(), b"");
}

#[tokio::test]
async fn other_protocols_than_tls_are_rejected() {
    let garbage: [&[u8]; 5] = [
        b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
        b"\x00\x82\xa5SeqNo\x01\xa4Node\xa0",
        b"\x00\x00\x00\x00\x00\x00\x00\x00",
        b"SSH-2.0-OpenSSH_9.6\r\n",
        // Application data before any handshake.
        b"\x17\x03\x03\x00\x04ping",
    ];

    for bytes in garbage {
        let (mut near, far) = duplex(PIPE_BYTES);
        near.write_all(bytes).await.unwrap();

        let server = identity();
        let failure = explain(&serve(&server, far).await.unwrap_err());
        assert_eq!(failure, PeerTlsError::NotTls, "{bytes:?}");
        assert!(failure.may_be_go_version() && !failure.concerns_identity());

        // The same bytes from a server.
        let (near, mut far) = duplex(PIPE_BYTES);
        far.write_all(bytes).await.unwrap();

        let client = identity();
        let failure = explain(&call(client.connect(Channel::Raft, near)).await.unwrap_err());
        assert_eq!(failure, PeerTlsError::NotTls, "{bytes:?}");
    }
}

/// The Go version's memberlist closes the connection on messages that it does not understand.
#[tokio::test]
async fn closed_connection_may_be_the_go_version() {
    let (near, far) = duplex(PIPE_BYTES);
    drop(far);

    let client = identity();
    let failure = explain(&call(client.connect(Channel::Raft, near)).await.unwrap_err());
    assert_eq!(failure, PeerTlsError::Closed);
    assert!(failure.may_be_go_version() && !failure.concerns_identity());

    let (near, far) = duplex(PIPE_BYTES);
    drop(near);
    assert_eq!(explain(&serve(&identity(), far).await.unwrap_err()), PeerTlsError::Closed);

    let late = io::Error::new(io::ErrorKind::TimedOut, "deadline has elapsed");
    assert_eq!(explain(&late), PeerTlsError::TimedOut);
}

/// An attacker replays everything that a peer sent, including application data.
#[tokio::test]
async fn replayed_connection_is_rejected() {
    let (client, server) = (identity(), identity());
    let (near, mut left) = duplex(PIPE_BYTES);

    let (mut right, far) = duplex(PIPE_BYTES);
    let mut recorded = Vec::new();
    let (called, served, _) = tokio::join!(call(client.connect(Channel::Raft, near)), serve(&server, far), async {
        let (mut from_client, mut from_server) = (vec![0; PIPE_BYTES], vec![0; PIPE_BYTES]);
        loop {
            tokio::select! {
                n = left.read(&mut from_client) => {
                    let n = n.unwrap();
                    if n == 0 {
                        break;
                    }
                    recorded.extend_from_slice(&from_client[..n]);
                    right.write_all(&from_client[..n]).await.unwrap();
                }
                n = right.read(&mut from_server) => {
                    let n = n.unwrap();
                    if left.write_all(&from_server[..n]).await.is_err() || n == 0 {
                        break;
                    }
                }
            }
        }
    });
    assert_eq!((called.unwrap(), served.unwrap()), (b"pong".to_vec(), b"ping".to_vec()));

    let (mut replayer, far) = duplex(PIPE_BYTES);
    replayer.write_all(&recorded).await.unwrap();

    let replayed = serve(&server, far).await.unwrap_err();
    assert!(matches!(explain(&replayed), PeerTlsError::Other(_)), "{replayed:?}");
}

#[tokio::test]
async fn sessions_are_not_resumed() {
    let (client, server) = (identity(), identity());
    for _ in 0..3 {
        let (near, far) = duplex(PIPE_BYTES);
        let (called, served) = tokio::join!(client.connect(Channel::Raft, near), server.accept(Channel::Raft, far));
        let (called, served) = (called.unwrap(), served.unwrap());
        assert_eq!(called.session().handshake_kind(), Some(HandshakeKind::Full));
        assert_eq!(served.session().handshake_kind(), Some(HandshakeKind::Full));
        assert_eq!(called.session().protocol_version(), Some(rustls::ProtocolVersion::TLSv1_3));
        // The client hello names no server.
        assert_eq!(served.session().server_name(), None);
    }

    let (client, server) = (client.client(Channel::Raft), server.server(Channel::Raft));
    assert_eq!((server.send_tls13_tickets, server.max_early_data_size, client.enable_early_data), (0, 0, false));
}
