mod fallback;
mod http;
mod key_exchange;
mod keys;

use std::sync::Arc;

use rustls::SupportedProtocolVersion;
use rustls::crypto::CryptoProvider;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ClientConnection, Connection, Error, ServerConfig, ServerConnection};

fn server(provider: CryptoProvider, version: &'static SupportedProtocolVersion, key: CertifiedKey) -> ServerConfig {
    let builder = ServerConfig::builder_with_provider(Arc::new(provider)).with_protocol_versions(&[version]).unwrap();

    builder.with_no_client_auth().with_cert_resolver(Arc::new(SingleCertAndKey::from(key)))
}

/// Returns the length of the client's first hello.
fn connect(client: &Arc<ClientConfig>, server: ServerConfig) -> Result<usize, Error> {
    let mut client = ClientConnection::new(Arc::clone(client), "vault".try_into().unwrap())?.into();
    let mut server = ServerConnection::new(Arc::new(server))?.into();

    let hello_bytes = transfer(&mut client, &mut server)?;
    while client.is_handshaking() || server.is_handshaking() {
        assert_ne!(transfer(&mut server, &mut client)? + transfer(&mut client, &mut server)?, 0);
    }

    Ok(hello_bytes)
}

fn transfer(from: &mut Connection, to: &mut Connection) -> Result<usize, Error> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }

    let mut unread = bytes.as_slice();
    while !unread.is_empty() {
        to.read_tls(&mut unread).unwrap();
        to.process_new_packets()?;
    }

    Ok(bytes.len())
}
