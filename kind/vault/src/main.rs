//! Runs Vault in a container beside a kind cluster: kind-vault IMAGE NETWORK LABEL ENGINE VERSION
//!
//! Prints its address once it answers, and stops it when standard input ends or a signal arrives. If this process is
//! killed, `kind/down` finds the container by its label. ENGINE is the engine's socket and VERSION its API version;
//! `DOCKER_HOST` names a socket that this program creates for testcontainers.

mod relay;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use testcontainers::core::WaitFor;
use testcontainers::runners::AsyncRunner as _;
use testcontainers::{GenericImage, ImageExt as _};
use tokio::io::AsyncReadExt as _;
use tokio::signal::unix::{SignalKind, signal};

/// The container is for tests only, on a network of this machine.
const ROOT_TOKEN: &str = "root";
const PORT: u16 = 8200;
/// Vault answers after two seconds, but the machine may be busy.
const START_LIMIT: Duration = Duration::from_secs(60);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let usage = "usage: DOCKER_HOST=unix://SOCKET kind-vault IMAGE NETWORK LABEL ENGINE VERSION";
    let mut arguments = std::env::args().skip(1);
    let mut next = || arguments.next().context(usage);
    let (image, network, label) = (next()?, next()?, next()?);
    let (engine, version) = (next()?, next()?);
    let socket = std::env::var("DOCKER_HOST").context(usage)?;
    let socket = socket.strip_prefix("unix://").context(usage)?;
    relay::start(Path::new(socket), Path::new(&engine), &version)?;

    // Also works for a digest: testcontainers joins both parts with a colon again.
    let (name, tag) = image.rsplit_once(':').context("the image has neither tag nor digest")?;
    // No port is published: pods and the suite use the container's address.
    let vault = GenericImage::new(name, tag)
        // Vault and OpenBao log this after their name.
        .with_wait_for(WaitFor::message_on_stdout(" server started!"))
        // The program in HashiCorp's image may need this capability to start.
        .with_cap_add("IPC_LOCK")
        .with_network(network)
        .with_label(label, "vault")
        .with_startup_timeout(START_LIMIT)
        .with_cmd([
            "server".to_owned(),
            "-dev".to_owned(),
            "-dev-no-store-token".to_owned(),
            format!("-dev-root-token-id={ROOT_TOKEN}"),
            format!("-dev-listen-address=0.0.0.0:{PORT}"),
        ]);

    let container = vault.start().await.context("cannot start Vault's container")?;
    let address = container.get_bridge_ip_address().await.context("Vault's container has no address")?;
    println!("http://{address}:{PORT} {ROOT_TOKEN}");
    until_told().await?;
    container.rm().await.context("cannot remove Vault's container")
}

/// Waits for the end of standard input, or for a signal.
async fn until_told() -> Result<()> {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let mut stdin = tokio::io::stdin();
    let mut ignored = [0; 16];
    loop {
        tokio::select! {
            _ = interrupt.recv() => return Ok(()),
            _ = terminate.recv() => return Ok(()),
            read = stdin.read(&mut ignored) => {
                if read? == 0 {
                    return Ok(());
                }
            }
        }
    }
}
