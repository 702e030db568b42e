//! Frames: a length, a format and a body. A body is read as it arrives, so a false length uses no memory.

use std::io;
use std::time::Duration;

use postcard::{DeserializerError, SerializerError, UnexpectedEnd};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::network::Connection;
use domain::format::Format;

/// Largest body. A message with 300 entries of a few hundred bytes has 100 KiB, a piece of a snapshot 1 MiB.
pub const MAX_BODY: usize = 8 << 20;

/// The time for the rest of a frame after its first byte. The largest takes a second on a slow link.
const REST_LIMIT: Duration = Duration::from_secs(10);

/// Why a frame could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    #[error("the connection broke")]
    Io(#[from] io::Error),
    /// The peer closed the connection between two frames.
    #[error("the connection was closed")]
    Closed,
    /// The peer closed the connection in the middle of a frame, or stopped sending.
    #[error("an incomplete frame")]
    Truncated,
    /// Larger than the receiver's limit, which is at most [`MAX_BODY`].
    #[error("a frame of {0} bytes, which is above the limit")]
    Oversized(usize),
    #[error("a frame of format {found} on a connection with format {agreed}")]
    Format { found: Format, agreed: Format },
    /// The body is not valid for its format.
    #[error("a frame that cannot be decoded")]
    Body(#[source] DeserializerError<UnexpectedEnd, !>),
    #[error("a frame that cannot be encoded")]
    Value(#[source] SerializerError<!, !>),
}

impl FrameError {
    /// A metric label, one of a fixed set.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Io(_) => "broken",
            Self::Closed => "closed",
            Self::Truncated => "truncated",
            Self::Oversized(_) => "oversized",
            Self::Format { .. } => "version",
            Self::Body(_) | Self::Value(_) => "undecodable",
        }
    }
}

/// Reads one frame. After an error the connection must not be used again.
pub async fn read<T: DeserializeOwned>(connection: &mut Connection) -> Result<T, FrameError> {
    let body = read_bytes(connection).await?;
    postcard::from_bytes(&body).map_err(FrameError::Body)
}

/// Like [`read`], for a frame of at most `limit` bytes.
pub async fn read_within<T: DeserializeOwned>(connection: &mut Connection, limit: usize) -> Result<T, FrameError> {
    let body = read_bytes_within(connection, limit).await?;
    postcard::from_bytes(&body).map_err(FrameError::Body)
}

/// Reads the body of one frame without decoding it.
pub async fn read_bytes(connection: &mut Connection) -> Result<Vec<u8>, FrameError> {
    read_bytes_within(connection, MAX_BODY).await
}

async fn read_bytes_within(connection: &mut Connection, limit: usize) -> Result<Vec<u8>, FrameError> {
    let mut head = [0; 5];
    let got = connection.stream.read(&mut head[..1]).await?;
    if got == 0 {
        return Err(FrameError::Closed);
    }
    timeout(REST_LIMIT, read_rest(connection, head, limit)).await.unwrap_or(Err(FrameError::Truncated))
}

async fn read_rest(connection: &mut Connection, mut head: [u8; 5], limit: usize) -> Result<Vec<u8>, FrameError> {
    connection.stream.read_exact(&mut head[1..]).await.map_err(cut_off)?;

    let length = u32::from_be_bytes([head[0], head[1], head[2], head[3]]) as usize;
    if length > limit {
        return Err(FrameError::Oversized(length));
    }
    if head[4] != connection.format.0 {
        return Err(FrameError::Format { found: Format(head[4]), agreed: connection.format });
    }

    let mut body = Vec::new();
    let read = (&mut connection.stream).take(length as u64).read_to_end(&mut body).await.map_err(cut_off)?;
    if read < length { Err(FrameError::Truncated) } else { Ok(body) }
}

/// An end in the middle of a frame is an error, even if TLS was closed correctly.
fn cut_off(error: io::Error) -> FrameError {
    if error.kind() == io::ErrorKind::UnexpectedEof { FrameError::Truncated } else { FrameError::Io(error) }
}

/// Writes and flushes one frame. Nothing is written if the body is too large.
pub async fn write(connection: &mut Connection, value: &impl Serialize) -> Result<(), FrameError> {
    let body = postcard::to_vec(value).map_err(FrameError::Value)?;
    write_bytes(connection, &body).await
}

/// Like [`write()`], with an encoded body.
pub async fn write_bytes(connection: &mut Connection, body: &[u8]) -> Result<(), FrameError> {
    let length = u32::try_from(body.len()).ok().filter(|_| body.len() <= MAX_BODY);
    let length = length.ok_or(FrameError::Oversized(body.len()))?;
    let mut frame = Vec::with_capacity(body.len() + 5);
    frame.extend(length.to_be_bytes());
    frame.push(connection.format.0);
    frame.extend(body);

    // One write, so that a small frame goes out in one segment.
    connection.stream.write_all(&frame).await?;
    connection.stream.flush().await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::io::duplex;
    use tokio::time::Instant;

    use super::*;

    async fn read_from(bytes: &[u8]) -> Result<String, FrameError> {
        read(&mut Connection::new(io::Cursor::new(bytes.to_vec()), Format::V1)).await
    }

    async fn written(format: Format, value: &impl Serialize) -> Result<Vec<u8>, FrameError> {
        let ((near, mut far), mut bytes) = (duplex(64), Vec::new());
        write(&mut Connection::new(near, format), value).await?;
        far.read_to_end(&mut bytes).await?;
        Ok(bytes)
    }

    #[tokio::test]
    async fn frame_has_the_agreed_format() {
        assert_eq!(written(Format::V1, &"a").await.unwrap(), b"\0\0\0\x02\x01\x01a");
        assert_eq!(written(Format::V2, &"a").await.unwrap(), b"\0\0\0\x02\x02\x01a");
        assert_eq!(read_from(b"\0\0\0\x02\x01\x01a").await.unwrap(), "a");
    }

    // Invalid frames: oversized, truncated, of an unknown version.
    #[tokio::test]
    async fn each_invalid_frame_has_its_own_error() {
        let mut wire = written(Format::V1, &"claim").await.unwrap();
        assert!(matches!(read_from(&wire[..wire.len() - 1]).await, Err(FrameError::Truncated)));
        assert!(matches!(read_from(&wire[..3]).await, Err(FrameError::Truncated)));
        assert!(matches!(read_from(&[]).await, Err(FrameError::Closed)));
        assert!(matches!(read_from(b"\x7f\xff\xff\xff\x01").await, Err(FrameError::Oversized(0x7fff_ffff))));

        wire[4] = 9;
        assert!(matches!(read_from(&wire).await, Err(FrameError::Format { found: Format(9), .. })));

        wire[4] = 1;
        wire[5] = 0xff;
        assert!(matches!(read_from(&wire).await, Err(FrameError::Body(_))));
        assert!(matches!(written(Format::V1, &vec![0u8; MAX_BODY]).await, Err(FrameError::Oversized(_))));
    }

    #[tokio::test(start_paused = true)]
    async fn frame_may_start_late_but_not_stall() {
        let (mut near, far) = duplex(64);
        let mut far = Connection::new(far, Format::V1);
        let mut reads = pin!(read::<String>(&mut far));
        assert!(timeout(Duration::from_secs(600), &mut reads).await.is_err());

        near.write_all(&[0, 0]).await.unwrap();
        let since = Instant::now();
        assert!(matches!(reads.await, Err(FrameError::Truncated)));
        assert_eq!(since.elapsed().as_secs(), REST_LIMIT.as_secs());
    }
}
