//! A TCP relay that makes a server seem far away.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

/// Reads that are on their way in one direction. With more, the sender waits.
const CHUNKS: usize = 64;

/// Returns another port at the server's address. It serves until the benchmark ends.
pub(crate) async fn relay(server: SocketAddr, round_trip: Duration) -> Result<SocketAddr> {
    let listener = TcpListener::bind((server.ip(), 0)).await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(serve(client, server, round_trip));
        }
    });

    Ok(address)
}

async fn serve(client: TcpStream, server: SocketAddr, round_trip: Duration) -> Result<()> {
    // The handshake of TCP would take one round trip.
    let established = Instant::now() + round_trip;
    let server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;

    let ((from_client, to_client), (from_server, to_server)) = (client.into_split(), server.into_split());
    let (up, down) = (
        copy(from_client, to_server, established, round_trip / 2),
        copy(from_server, to_client, established, round_trip / 2),
    );
    tokio::try_join!(up, down).map(drop)
}

async fn copy(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, established: Instant, delay: Duration) -> Result<()> {
    let (sender, mut receiver) = mpsc::channel(CHUNKS);
    let read = async move {
        loop {
            let mut chunk = Vec::with_capacity(64 << 10);
            if from.read_buf(&mut chunk).await? == 0 {
                return anyhow::Ok(());
            }
            sender.send((Instant::now().max(established) + delay, chunk)).await?;
        }
    };

    let write = async move {
        while let Some((due, chunk)) = receiver.recv().await {
            sleep_until(due).await;
            to.write_all(&chunk).await?;
        }
        Ok(())
    };
    tokio::try_join!(read, write).map(drop)
}
