//! Reads each ServerHello from the packets of the testbed's network.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use rustix::net::sockopt::{Timeout, set_socket_recv_buffer_size, set_socket_timeout};
use rustix::net::{AddressFamily, Protocol, RecvFlags, SocketType, recv, socket};
use rustls::NamedGroup;

use super::server_hello::agreed_group;

/// `ETH_P_ALL`. With any other protocol, the socket misses what the bridge forwards.
const ALL_PROTOCOLS: u16 = 3;

/// The kernel lowers this to its own limit.
const BUFFER_BYTES: usize = 8 << 20;

/// Enough for the headers and a ServerHello.
const PACKET_BYTES: usize = 1_500;

/// The thread ends this long after the capture, at the latest.
const WAIT_MAX: Duration = Duration::from_millis(200);

const TCP: u8 = 6;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Agreement {
    pub(crate) client: Ipv4Addr,
    pub(crate) server: SocketAddrV4,
    pub(crate) group: NamedGroup,
}

pub(crate) struct Capture(Arc<Mutex<Vec<Agreement>>>);

impl Capture {
    pub(crate) fn start() -> Result<Self> {
        let protocol = NonZeroU32::new(ALL_PROTOCOLS.to_be().into()).map(Protocol::from_raw);
        let socket = socket(AddressFamily::PACKET, SocketType::DGRAM, protocol).context("cannot capture packets")?;
        set_socket_recv_buffer_size(&socket, BUFFER_BYTES)?;
        set_socket_timeout(&socket, Timeout::Recv, Some(WAIT_MAX))?;

        let agreements = Arc::new(Mutex::new(Vec::new()));
        let of_thread = Arc::downgrade(&agreements);
        std::thread::spawn(move || {
            let mut packet = [0; PACKET_BYTES];
            while let Some(agreements) = of_thread.upgrade() {
                if let Ok((length, _)) = recv(&socket, &mut packet, RecvFlags::empty()) {
                    agreements.lock().extend(agreement(&packet[..length]));
                }
            }
        });

        Ok(Self(agreements))
    }

    pub(crate) fn agreements(&self) -> Vec<Agreement> {
        self.0.lock().clone()
    }
}

fn agreement(packet: &[u8]) -> Option<Agreement> {
    // IPv4 without options.
    let (ip, segment) = packet.split_first_chunk::<20>()?;
    if ip[0] != 0x45 || ip[9] != TCP {
        return None;
    }

    let source = Ipv4Addr::new(ip[12], ip[13], ip[14], ip[15]);
    let client = Ipv4Addr::new(ip[16], ip[17], ip[18], ip[19]);
    let port = u16::from_be_bytes(*segment.first_chunk()?);

    let header_bytes = usize::from(segment.get(12)? >> 4) * 4;
    let group = agreed_group(segment.get(header_bytes..)?)?;

    Some(Agreement { client, server: SocketAddrV4::new(source, port), group })
}
