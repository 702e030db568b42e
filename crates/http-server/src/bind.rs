//! Opens a TCP port.

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use tokio::net::TcpListener;

use config::ListenAddr;

/// All addresses of this machine.
pub const ANY: IpAddr = IpAddr::V6(Ipv6Addr::UNSPECIFIED);

pub async fn bind_configured(address: ListenAddr) -> io::Result<TcpListener> {
    bind_any(SocketAddr::new(address.ip.unwrap_or(ANY), address.port)).await
}

/// Binds `address`. For all addresses, falls back to IPv4 if the kernel has no IPv6.
pub async fn bind_any(address: SocketAddr) -> io::Result<TcpListener> {
    match TcpListener::bind(address).await {
        Err(_) if address.ip() == ANY => TcpListener::bind(SocketAddr::from(([0, 0, 0, 0], address.port()))).await,
        bound => bound,
    }
}
