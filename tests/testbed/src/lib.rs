//! A real Kubernetes control plane and a real Vault on a private network, without root and without Docker.
//!
//! etcd, the Kubernetes servers and Vault run in their own namespaces. A node agent does the work of a kubelet and
//! runs containers as local processes. Tests and benchmarks use the library; `scripts/demo` and users run the command
//! `testbed`.
//!
//! ```no_run
//! fn main() -> anyhow::Result<()> {
//!     testbed::enter(); // first, before a thread starts
//!     testbed::block_on(async {
//!         let bed = testbed::Testbed::builder().start().await?;
//!         println!("{}", bed.kubectl(&["get", "nodes"]).await?);
//!         bed.stop().await;
//!         Ok(())
//!     })
//! }
//! ```
//!
//! The testbed leaves no processes, mounts or files behind.

mod agent;
mod control_plane;
mod disk;
pub mod fake_node;
pub mod fake_pods;
mod known_secrets;
pub mod log_server;
pub mod network;
mod pki;
mod process;
pub mod runner;
mod sandbox;
mod servers;
mod testbed;
mod vault;

pub use agent::{Image, Images, KUBELET_RESTART_BASE, NodeAgent};
pub use control_plane::{ControlPlane, ControlPlaneOptions, Request};
pub use disk::Disk;
pub use known_secrets::KnownSecrets;
pub use network::{Direction, PodNetwork};
pub use pki::{new_key, tls_provider};
pub use process::poll_until;
pub use rustix::process::Signal;
pub use sandbox::{ROOT, enter, find_running, host_pid, is_inside, join_command};
pub use servers::{Servers, cache_directory, helm, locate, previous_vault};
pub use testbed::{Builder, Testbed};
pub use vault::{
    ControllerPolicy, KV_MOUNT, ROOT_TOKEN, StatusError, TokenRole, Vault, VaultApi, VaultCluster, VaultNode,
    VaultOptions, controller_rules,
};

/// Runs a future on a multi-threaded runtime, in a `main` that has called [`enter`].
pub fn block_on<T>(future: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build()?.block_on(future)
}
