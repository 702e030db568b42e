//! Replacing an identity while it is in use.

use tokio_rustls::{client, server};

use super::from_files::{DNS_NAME, Pki, load};
use super::*;

/// A connection that has carried a message.
async fn connected(
    client: &ClusterIdentity,
    server: &ClusterIdentity,
) -> (PeerStream<client::TlsStream<DuplexStream>>, PeerStream<server::TlsStream<DuplexStream>>) {
    let (near, far) = duplex(PIPE_BYTES);
    let (near, far) =
        tokio::join!(client.connect(Channel::Raft, near), async { server.accept(Channel::Raft, far).await });
    let (mut near, mut far) = (near.unwrap(), far.unwrap());
    near.write_all(b"ping").await.unwrap();
    near.flush().await.unwrap();

    let mut received = [0; 4];
    far.read_exact(&mut received).await.unwrap();
    (near, far)
}

#[tokio::test]
async fn renewal_keeps_connections_open() {
    let pki = Pki::new();
    let (local, remote) = (load(&pki.issue(&[DNS_NAME], |_| {})), load(&pki.issue(&[DNS_NAME], |_| {})));
    let (mut near, mut far) = connected(&remote, &local).await;
    let clone = local.clone();
    assert_eq!(local.replace(&load(&pki.issue(&[DNS_NAME], |_| {}))), 0);

    far.write_all(b"pong").await.unwrap();
    far.flush().await.unwrap();

    let mut received = [0; 4];
    near.read_exact(&mut received).await.unwrap();
    // A clone has the new certificate, too.
    assert_connect(&clone, &remote).await;
}

#[tokio::test]
async fn removing_a_ca_disconnects_its_peers() {
    let (staying, leaving) = (Pki::new(), Pki::new());
    let both = staying.write("both.pem", &(staying.ca.pem() + &leaving.ca.pem()));
    let paths = staying.issue(&[DNS_NAME], |_| {});
    let local = load(&PeerFiles { ca: both.clone(), ..paths.clone() });
    let staying_peer = load(&staying.issue(&[DNS_NAME], |_| {}));

    let other = load(&PeerFiles { ca: both, ..leaving.issue(&[DNS_NAME], |_| {}) });
    let (mut near, mut far) = connected(&staying_peer, &local).await;
    let (_out, mut out_far) = connected(&other, &local).await;
    // A pending read, as in a server.
    let waiting = tokio::spawn(async move { out_far.read_u8().await });
    tokio::task::yield_now().await;
    assert_eq!(local.replace(&load(&paths)), 1);

    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::ConnectionAborted, "{error}");

    far.write_all(b"pong").await.unwrap();
    far.flush().await.unwrap();

    let mut received = [0; 4];
    near.read_exact(&mut received).await.unwrap();

    let (_, served) = connect_both(&other, &local).await;
    assert_eq!(served, Err(PeerTlsError::AnotherCa));
}

// The handshake begins before the CA is removed, and ends after.
#[tokio::test]
async fn removing_a_ca_stops_handshakes_in_progress() {
    let (staying, leaving) = (Pki::new(), Pki::new());
    let both = staying.write("both.pem", &(staying.ca.pem() + &leaving.ca.pem()));
    let paths = staying.issue(&[DNS_NAME], |_| {});
    let local = load(&PeerFiles { ca: both.clone(), ..paths.clone() });
    let other = load(&PeerFiles { ca: both, ..leaving.issue(&[DNS_NAME], |_| {}) });

    // Too small for a whole handshake message, so the ends take turns.
    let (near, far) = duplex(64);
    let accepting = tokio::spawn({
        let local = local.clone();
        async move { local.accept(Channel::Raft, far).await.map(drop) }
    });

    // The server waits for the client's first message.
    tokio::task::yield_now().await;
    local.replace(&load(&paths));

    let connecting = tokio::spawn(async move { other.connect(Channel::Raft, near).await.map(drop) });
    let error = accepting.await.unwrap().unwrap_err();
    assert_eq!(explain(&error), PeerTlsError::AnotherCa);

    let _ = connecting.await.unwrap();
}
