//! Detects a peer that still runs the Go version, which cannot form a cluster with this one. The Go version gossips
//! unencrypted with HashiCorp's memberlist, which answers a ping over TCP.
//!
//! The result is only used in messages, never for decisions about membership: any program can send the same answer.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// For connecting and the answer; memberlist answers at once.
const LIMIT: Duration = Duration::from_secs(1);

/// Message type `ping`, then MessagePack: `{"SeqNo": 1, "Node": ""}`. With an empty node name every node answers.
const PING: &[u8] = b"\x00\x82\xa5SeqNo\x01\xa4Node\xa0";

/// Message type `ackResp`, sent if compression is off.
const ACK: u8 = 2;

/// Message type `compress`, which wraps the answer unless compression was turned off.
const COMPRESSED: u8 = 9;

/// An answer has about 40 bytes.
const ANSWER_BYTES_MAX: u64 = 256;

/// Whether the Go version's gossip answers at `gossip`.
pub async fn speaks_go_version(gossip: SocketAddr) -> bool {
    matches!(timeout(LIMIT, ask(gossip)).await, Ok(Ok(answer)) if is_ack(&answer))
}

async fn ask(gossip: SocketAddr) -> std::io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(gossip).await?;
    stream.write_all(PING).await?;

    let mut answer = Vec::new();
    let mut stream = stream.take(ANSWER_BYTES_MAX);
    // memberlist closes the connection after its answer; `LIMIT` ends connections to others.
    while !is_ack(&answer) && stream.read_buf(&mut answer).await? > 0 {}
    Ok(answer)
}

/// The message type, then a map of two entries with the expected field. The type byte alone would prove too little.
fn is_ack(answer: &[u8]) -> bool {
    let holds = |field: &[u8]| answer.windows(field.len()).any(|window| window == field);
    match answer {
        [ACK, 0x82, ..] => holds(b"\xa5SeqNo\x01"),
        [COMPRESSED, 0x82, ..] => holds(b"\xa4Algo\x00"),
        _ => false,
    }
}
