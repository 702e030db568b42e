//! A socket that translates the API version in requests to a container engine.
//!
//! testcontainers uses the newest version that it knows, and an engine refuses versions newer than its own (Debian's
//! has 1.41). Only the version in the path of a request changes.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};

/// The prefix that bollard, which testcontainers uses, puts before each path.
const ASKED: &str = "/v1.53/";
/// Request headers are far smaller and arrive in one piece.
const CHUNK: usize = 64 * 1024;

/// Relays `socket` to `engine`, whose API has this version, until the runtime ends.
pub(crate) fn start(socket: &Path, engine: &Path, version: &str) -> Result<()> {
    let spoken = format!("/v{version}/");
    // The same length, so that content stays in place.
    ensure!(spoken.len() == ASKED.len(), "an engine with the API version {version:?} is not known here");

    let listener = UnixListener::bind(socket).with_context(|| format!("cannot listen on {}", socket.display()))?;
    let engine = engine.to_owned();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let Ok(server) = UnixStream::connect(&engine).await else { continue };
            let (from_client, mut to_client) = client.into_split();
            let (mut from_server, to_server) = server.into_split();
            tokio::spawn(rewrite(from_client, to_server, spoken.clone()));
            tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
        }
    });

    Ok(())
}

async fn rewrite(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    spoken: String,
) -> std::io::Result<()> {
    let mut chunk = vec![0; CHUNK];
    loop {
        let read = from.read(&mut chunk).await?;
        if read == 0 {
            return to.shutdown().await;
        }

        let bytes = &mut chunk[..read];
        // The path is the second word of the first line.
        if let Some(at) = bytes.iter().position(|byte| *byte == b' ').map(|space| space + 1)
            && bytes[at..].starts_with(ASKED.as_bytes())
        {
            bytes[at..at + ASKED.len()].copy_from_slice(spoken.as_bytes());
        }

        to.write_all(bytes).await?;
    }
}
