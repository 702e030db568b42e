use std::sync::Arc;

use rustls::crypto::aws_lc_rs::kx_group::{
    SECP256R1, SECP256R1MLKEM768, SECP384R1, SECP384R1MLKEM1024, X25519, X25519MLKEM768,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, Connection, NamedGroup, ServerConfig, ServerConnection};

use super::*;

/// The payload of a packet in a usual overlay network.
const PACKET_BYTES: usize = 1_400;

fn client(key_exchange: KeyExchange) -> ClientConfig {
    key_exchange.client_config(Arc::new(AnyCertificate::default()), None).unwrap()
}

fn server(
    groups: &[&'static dyn SupportedKxGroup],
    version: &'static rustls::SupportedProtocolVersion,
) -> ServerConfig {
    let made = rcgen::generate_simple_self_signed(["vault".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());

    let provider = CryptoProvider { kx_groups: groups.to_vec(), ..provider() };
    let builder = ServerConfig::builder_with_provider(Arc::new(provider)).with_protocol_versions(&[version]).unwrap();
    builder.with_no_client_auth().with_single_cert(vec![made.cert.der().clone()], key).unwrap()
}

/// Returns the key exchange, and the length of the client's first hello.
fn connect(client: ClientConfig, server: ServerConfig) -> (NamedGroup, usize) {
    let mut client = ClientConnection::new(Arc::new(client), "vault".try_into().unwrap()).unwrap().into();
    let mut server = ServerConnection::new(Arc::new(server)).unwrap().into();

    let hello_bytes = transfer(&mut client, &mut server);
    while client.is_handshaking() || server.is_handshaking() {
        assert_ne!(transfer(&mut server, &mut client) + transfer(&mut client, &mut server), 0);
    }

    (client.negotiated_key_exchange_group().unwrap().name(), hello_bytes)
}

fn transfer(from: &mut Connection, to: &mut Connection) -> usize {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }

    let mut unread = bytes.as_slice();
    while !unread.is_empty() {
        to.read_tls(&mut unread).unwrap();
        to.process_new_packets().unwrap();
    }

    bytes.len()
}

#[test]
fn only_the_default_is_post_quantum_and_needs_two_packets() {
    let (agreed, bytes) = connect(client(KeyExchange::default()), server(&provider().kx_groups, &TLS13));
    assert_eq!(agreed, NamedGroup::X25519MLKEM768);
    assert!(bytes > PACKET_BYTES, "{bytes}");

    let (agreed, bytes) = connect(client(KeyExchange::Classical), server(&provider().kx_groups, &TLS13));
    assert_eq!(agreed, NamedGroup::secp384r1);
    assert!(bytes < PACKET_BYTES / 4, "{bytes}");
}

#[test]
fn both_settings_reach_a_server_with_one_curve() {
    for key_exchange in [KeyExchange::PostQuantum, KeyExchange::Classical] {
        for curve in [SECP256R1, SECP384R1, X25519] {
            for version in [&TLS12, &TLS13] {
                assert_eq!(connect(client(key_exchange), server(&[curve], version)).0, curve.name());
            }
        }
    }
}

#[test]
fn default_reaches_a_server_with_only_a_hybrid_of_a_nist_curve() {
    for hybrid in [SECP256R1MLKEM768, SECP384R1MLKEM1024] {
        assert_eq!(connect(client(KeyExchange::default()), server(&[hybrid], &TLS13)).0, hybrid.name());
        assert!(is_post_quantum(hybrid.name()));
    }
}

#[test]
fn hello_with_one_key_share_is_shorter_and_reaches_each_server() {
    for group in [X25519MLKEM768, SECP256R1, SECP384R1, X25519] {
        let mut with_one_share = client(KeyExchange::PostQuantum);
        with_one_share.kx_selector = &OneKeyShare;

        let (_, shorter) = connect(with_one_share, server(&[group], &TLS13));
        let (_, usual) = connect(client(KeyExchange::PostQuantum), server(&[group], &TLS13));
        assert!(shorter < usual);
    }
}

#[test]
fn misspelt_setting_is_an_error() {
    assert_eq!("".parse().ok(), Some(KeyExchange::PostQuantum));
    assert_eq!("post-quantum".parse().ok(), Some(KeyExchange::PostQuantum));
    assert_eq!("classical".parse().ok(), Some(KeyExchange::Classical));

    for name in ["classic", "true", "X25519"] {
        assert!(name.parse::<KeyExchange>().is_err(), "{name}");
    }
}

#[test]
fn hint_names_the_setting_only_where_it_can_help() {
    assert!(KeyExchange::PostQuantum.hint(true).contains(&format!("{}=classical", KeyExchange::VARIABLE)));
    assert_eq!(KeyExchange::PostQuantum.hint(false), "");
    assert_eq!(KeyExchange::Classical.hint(true), "");
}
