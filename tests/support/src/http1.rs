//! Just enough of an HTTP/1.1 server for simulated servers. A library would not send broken responses.

use anyhow::{Context as _, Result, ensure};
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

pub struct Request {
    pub method: http::Method,
    pub path: String,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

pub async fn read_request(stream: &mut (impl AsyncBufRead + Unpin)) -> Result<Request> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        ensure!(stream.read_line(&mut head).await? > 0, "the client closed the connection");
    }

    let (first, rest) = head.split_once(" HTTP/1.1\r\n").context("not HTTP/1.1")?;
    let (method, path) = first.split_once(' ').context("no path")?;
    let headers = rest.lines().filter_map(|line| line.split_once(':'));
    let headers: Vec<_> = headers.map(|(name, value)| (name.to_lowercase(), value.trim().to_owned())).collect();
    let length = headers.iter().find(|(name, _)| name == "content-length").map_or(Ok(0), |(_, value)| value.parse())?;
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    Ok(Request { method: method.parse()?, path: path.to_owned(), headers, body })
}

/// `headers` are complete lines. A `length` above that of `body` makes a truncated response.
pub async fn respond(
    stream: &mut (impl AsyncWrite + Unpin),
    status: u16,
    headers: &str,
    body: &[u8],
    length: usize,
) -> Result<()> {
    let head = format!("HTTP/1.1 {status} -\r\n{headers}content-length: {length}\r\n\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).await?;
    Ok(stream.flush().await?)
}
