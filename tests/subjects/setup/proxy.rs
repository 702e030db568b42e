//! Stands between the client and Vault, and fails or delays the requests that a case chooses.

use std::sync::Arc;

use anyhow::Result;
use testbed::Testbed;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

const REFUSAL: &str =
    "HTTP/1.1 403 Forbidden\r\nContent-Length: 26\r\nConnection: close\r\n\r\n{\"errors\":[\"interrupted\"]}";

pub(super) enum Fault {
    None,
    /// The client does not repeat such a request, so its run ends there.
    Refusal,
    BrokenConnection,
    DelayUntil(CancellationToken),
}

pub(super) struct Proxy {
    /// The variables with which a command uses it.
    pub(super) variables: String,
    _task: AbortOnDropHandle<Result<()>>,
}

impl Proxy {
    /// `choose` gets the first line of each request.
    pub(super) async fn start(bed: &Testbed, choose: impl Fn(&str) -> Fault + Send + Sync + 'static) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let variables = format!("VAULT_ADDR=http://{}", listener.local_addr()?);
        let vault = bed.vault()?.plain_address().replace("http://", "");
        let choose = Arc::new(choose);

        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                let (client, _) = listener.accept().await?;
                connections.spawn(relay(client, TcpStream::connect(&vault).await?, Arc::clone(&choose)));
            }
        });
        Ok(Self { variables, _task: AbortOnDropHandle::new(task) })
    }
}

async fn relay(mut client: TcpStream, mut vault: TcpStream, choose: Arc<impl Fn(&str) -> Fault>) -> Result<()> {
    let (mut request, mut response) = (vec![0; 1 << 16], vec![0; 1 << 16]);

    loop {
        tokio::select! {
            count = client.read(&mut request) => {
                let bytes = &request[..count?];
                let line = String::from_utf8_lossy(bytes).lines().next().map(str::to_owned);
                let Some(line) = line else { return Ok(()) };

                match if line.ends_with(" HTTP/1.1") { choose(&line) } else { Fault::None } {
                    Fault::None => vault.write_all(bytes).await?,
                    Fault::Refusal => return Ok(client.write_all(REFUSAL.as_bytes()).await?),
                    Fault::BrokenConnection => return Ok(()),
                    Fault::DelayUntil(end) => {
                        end.cancelled().await;
                        vault.write_all(bytes).await?;
                    }
                }
            }
            count = vault.read(&mut response) => match count? {
                0 => return Ok(()),
                count => client.write_all(&response[..count]).await?,
            },
        }
    }
}
