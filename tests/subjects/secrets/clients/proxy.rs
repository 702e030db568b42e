//! A proxy for HTTP and SOCKS that records its use, and a port-forward.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use parking_lot::Mutex;
use support::http1::read_request;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::AbortOnDropHandle;

/// Only the proxy can resolve this name, which leads to loopback.
const INSIDE: &str = "inside.test";
const RECORDED_HEADERS: [&str; 3] = ["authorization", "proxy-authorization", "x-gateway"];

const SOCKS_VERSION: u8 = 5;
const SOCKS_PASSWORD: u8 = 2;
const SOCKS_IPV4: u8 = 1;
const SOCKS_NAME: u8 = 3;

type Client = BufReader<TcpStream>;
pub(super) type Seen = Arc<Mutex<BTreeSet<String>>>;

pub(super) struct Listener {
    pub(super) port: u16,
    _task: AbortOnDropHandle<()>,
}

pub(super) async fn port_forward(url: &str) -> Result<Listener> {
    let target = url.split_once("://").context("not a URL")?.1.to_owned();
    listen(move |client| relay(client, target.clone(), String::new())).await
}

pub(super) async fn start(seen: Seen) -> Result<Listener> {
    listen(move |client| serve(client, Arc::clone(&seen))).await
}

async fn listen<F>(handle: impl Fn(Client) -> F + Send + 'static) -> Result<Listener>
where
    F: Future<Output = Result<()>> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();

    let task = tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(handle(BufReader::new(client)));
        }
    });
    Ok(Listener { port, _task: AbortOnDropHandle::new(task) })
}

async fn serve(mut client: Client, seen: Seen) -> Result<()> {
    if client.fill_buf().await?.starts_with(&[SOCKS_VERSION]) {
        return socks(client, seen).await;
    }

    let request = read_request(&mut client).await?;
    let target = request.path.parse::<http::Uri>()?.authority().context("no server")?.clone();
    let target = format!("{}:{}", target.host(), target.port().context("no port")?);
    seen.lock().insert(format!("{} {target}", request.method));

    let mut head = format!("{} {} HTTP/1.1\r\n", request.method, request.path);
    for (name, value) in &request.headers {
        head += &format!("{name}: {value}\r\n");
        if RECORDED_HEADERS.contains(&name.as_str()) {
            seen.lock().insert(format!("{name}: {value}"));
        }
    }

    if request.method == http::Method::CONNECT {
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
        return relay(client, target, String::new()).await;
    }
    relay(client, target, head + "\r\n").await
}

async fn socks(mut client: Client, seen: Seen) -> Result<()> {
    client.read_u8().await?;
    if field(&mut client).await?.as_bytes().contains(&SOCKS_PASSWORD) {
        client.write_all(&[SOCKS_VERSION, SOCKS_PASSWORD]).await?;
        let version = client.read_u8().await?;
        let user = field(&mut client).await?;
        let password = field(&mut client).await?;
        seen.lock().insert(format!("{user}:{password}"));
        client.write_all(&[version, 0]).await?;
    } else {
        client.write_all(&[SOCKS_VERSION, 0]).await?;
    }

    let host = match client.read_u32().await?.to_be_bytes() {
        [.., SOCKS_IPV4] => Ipv4Addr::from(client.read_u32().await?).to_string(),
        [.., SOCKS_NAME] => field(&mut client).await?,
        other => bail!("unexpected request {other:?}"),
    };
    let target = format!("{host}:{}", client.read_u16().await?);
    seen.lock().insert(format!("SOCKS {target}"));

    client.write_all(&[SOCKS_VERSION, 0, 0, SOCKS_IPV4, 0, 0, 0, 0, 0, 0]).await?;
    relay(client, target, String::new()).await
}

/// A field of SOCKS starts with its length.
async fn field(client: &mut Client) -> Result<String> {
    let mut bytes = vec![0; client.read_u8().await?.into()];
    client.read_exact(&mut bytes).await?;
    Ok(String::from_utf8(bytes)?)
}

async fn relay(mut client: Client, target: String, head: String) -> Result<()> {
    let mut server = TcpStream::connect(target.replace(INSIDE, "127.0.0.1")).await?;
    server.write_all(head.as_bytes()).await?;
    copy_bidirectional(&mut client, &mut server).await?;
    Ok(())
}
