use rustls::NamedGroup;
use rustls::crypto::SupportedKxGroup;
use rustls::crypto::aws_lc_rs::kx_group::{SECP256R1, SECP384R1, X25519, X25519MLKEM768};
use rustls::pki_types::PrivateKeyDer;
use rustls::version::{TLS12, TLS13};

use super::*;
use crate::{AnyCertificate, ClientConfigs, Handshake, Hello, KeyExchange, provider};

/// The payload of a packet in a usual overlay network.
const PACKET_BYTES: usize = 1_400;

fn with_only(group: &'static dyn SupportedKxGroup) -> CryptoProvider {
    CryptoProvider { kx_groups: vec![group], ..provider() }
}

fn key() -> CertifiedKey {
    let made = rcgen::generate_simple_self_signed(["vault".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());

    CertifiedKey::from_der(vec![made.cert.der().clone()], key, &provider()).unwrap()
}

/// Returns the key exchange, and the length of the hello.
async fn agree(client: &CryptoProvider, hello: Hello, server: ServerConfig) -> (KeyExchange, usize) {
    let configs = ClientConfigs::new(client, Arc::new(AnyCertificate::default()), None).unwrap();
    let handshake = Handshake::default();
    assert!(!handshake.has_sent_hello());

    let hello_bytes = handshake.record(async { connect(configs.get(hello), server) }).await.unwrap();
    (handshake.key_exchange().unwrap(), hello_bytes)
}

#[tokio::test]
async fn only_the_hybrid_hello_is_post_quantum_and_needs_two_packets() {
    let (agreed, bytes) = agree(&provider(), Hello::Hybrid, server(provider(), &TLS13, key())).await;
    assert_eq!(agreed, KeyExchange::Tls13(NamedGroup::X25519MLKEM768));
    assert!(bytes > PACKET_BYTES, "{bytes}");

    let (agreed, bytes) = agree(&provider(), Hello::Classical, server(provider(), &TLS13, key())).await;
    assert_eq!(agreed, KeyExchange::Tls13(NamedGroup::secp384r1));
    assert!(bytes < PACKET_BYTES / 4, "{bytes}");
}

#[tokio::test]
async fn both_hellos_reach_a_server_with_one_curve() {
    for hello in [Hello::Hybrid, Hello::Classical] {
        for curve in [SECP256R1, SECP384R1, X25519] {
            let (agreed, _) = agree(&provider(), hello, server(with_only(curve), &TLS13, key())).await;
            assert_eq!(agreed, KeyExchange::Tls13(curve.name()));

            let (agreed, _) = agree(&provider(), hello, server(with_only(curve), &TLS12, key())).await;
            assert_eq!(agreed, KeyExchange::Tls12);
        }
    }
}

#[test]
fn hello_with_one_key_share_is_shorter_and_reaches_each_server() {
    let new_configs = || ClientConfigs::new(&provider(), Arc::new(AnyCertificate::default()), None).unwrap();

    for group in [X25519MLKEM768, SECP256R1, SECP384R1, X25519] {
        let hello_bytes = |configs: ClientConfigs| {
            connect(configs.get(Hello::Hybrid), server(with_only(group), &TLS13, key())).unwrap()
        };
        assert!(hello_bytes(new_configs().with_one_key_share()) < hello_bytes(new_configs()));
    }
}
