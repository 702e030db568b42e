//! Stands between Prometheus and the watcher, and lets some scrapes fail. It follows the watcher to a new pod.

use std::sync::Arc;

use anyhow::Result;
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::get;

/// One of this many scrapes fails. That is less than the shortened wait of most alerts.
const PERIOD: u64 = 7;

pub(super) struct Gaps {
    pub(super) address: String,
    _server: JoinSet<()>,
}

impl Gaps {
    pub(super) async fn start(watcher: &Arc<Mutex<String>>) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let watcher = Arc::clone(watcher);

        let mut server = JoinSet::new();
        server.spawn(async move {
            let mut count = 0;
            while let Ok((stream, _)) = listener.accept().await {
                count += 1;
                if count % PERIOD != 0 {
                    let target = watcher.lock().clone();
                    tokio::spawn(forward(stream, target));
                }
            }
        });

        Ok(Self { address, _server: server })
    }
}

async fn forward(mut stream: TcpStream, watcher: String) -> Result<()> {
    let mut request = BufReader::new(&mut stream).lines();
    while request.next_line().await?.is_some_and(|line| !line.is_empty()) {}

    let page = get(&watcher, "/metrics").await?.text().await?;
    let response = format!("HTTP/1.0 200 OK\r\ncontent-type: text/plain; version=0.0.4\r\n\r\n{page}");
    Ok(stream.write_all(response.as_bytes()).await?)
}
