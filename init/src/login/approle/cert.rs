//! The self-signed certificate of the listener, created at startup and kept in memory.
//!
//! The controller does not verify it. It only encrypts the connection, so that the wrapping token cannot be read on
//! the network.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use jiff::SignedDuration;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyPair, KeyUsagePurpose, SanType};
use rustls::ServerConfig;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;

use crate::clock;
use crate::controller::identity_volume::IdentityVolume;
use crate::exit::{Cause, ExitError};

/// The clocks of the node and the controller may differ, and a certificate that is not valid yet is rejected.
const BACKDATED_SECS: i64 = 300;

/// Keeps the certificate valid until the answer is sent, even with a TIMEOUT of seconds.
const LIFETIME_MIN: SignedDuration = SignedDuration::from_mins(1);

/// A TIMEOUT of centuries would make a date that X.509 cannot represent.
const LIFETIME_MAX: SignedDuration = SignedDuration::from_hours(10 * 366 * 24);

fn failed(what: &str, e: &dyn std::fmt::Display) -> ExitError {
    ExitError::new(Cause::Internal, format!("Cannot create a certificate ({what}): {e}."))
}

pub(crate) fn create(timeout: SignedDuration) -> Result<Arc<SingleCertAndKey>, ExitError> {
    Ok(Arc::new(certified_key(timeout)?.into()))
}

fn certified_key(timeout: SignedDuration) -> Result<CertifiedKey, ExitError> {
    // Each controller can verify this curve. The default of rcgen has changed between its versions.
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|e| failed("key", &e))?;
    let certificate = params(timeout, own_addresses()).self_signed(&key).map_err(|e| failed("signature", &e))?;

    let der = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
    let signer = crypto::provider().key_provider.load_private_key(der).map_err(|e| failed("key", &e))?;
    Ok(CertifiedKey::new(vec![certificate.der().clone()], signer))
}

/// The TLS configuration for one connection. With `identity`, only the controller can complete a handshake.
pub(crate) fn server(
    certificate: Arc<SingleCertAndKey>,
    identity: Option<&IdentityVolume>,
) -> Result<Arc<ServerConfig>, ExitError> {
    let versions = if identity.is_some() { &[&TLS13] } else { rustls::DEFAULT_VERSIONS };
    let builder = ServerConfig::builder_with_provider(Arc::new(crypto::provider()))
        .with_protocol_versions(versions)
        .map_err(|e| failed("versions", &e))?;
    let builder = match identity {
        Some(identity) => builder.with_client_cert_verifier(identity.verifier()?),
        None => builder.with_no_client_auth(),
    };

    let mut config = builder.with_cert_resolver(certificate);
    config.alpn_protocols.extend(identity.map(|_| wire::proof::PROTOCOL.into()));

    // Each sender connects once or twice, so sessions are not stored.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

fn params(timeout: SignedDuration, addresses: Vec<IpAddr>) -> CertificateParams {
    let now = clock::now().as_second();
    let lifetime = timeout.clamp(LIFETIME_MIN, LIFETIME_MAX).as_secs();
    let date = |secs: i64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(secs.max(0).unsigned_abs());

    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "kubernetes-vault-init");
    params.subject_alt_names = addresses.into_iter().map(SanType::IpAddress).collect();
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.not_before = date(now - BACKDATED_SECS);
    params.not_after = date(now + lifetime);
    params
}

/// The pod's own addresses, or the loopback addresses if it has no network.
///
/// Connecting a UDP socket sends nothing, but selects the source address. The targets are documentation addresses.
fn own_addresses() -> Vec<IpAddr> {
    let probe = |from: IpAddr, to: IpAddr| {
        let socket = UdpSocket::bind(SocketAddr::new(from, 0)).ok()?;
        socket.connect(SocketAddr::new(to, 9)).ok()?;
        Some(socket.local_addr().ok()?.ip())
    };
    let v4 = probe(Ipv4Addr::UNSPECIFIED.into(), Ipv4Addr::new(192, 0, 2, 1).into());
    let v6 = probe(Ipv6Addr::UNSPECIFIED.into(), Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1).into());
    let found: Vec<_> = v4.into_iter().chain(v6).collect();
    if found.is_empty() { vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()] } else { found }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_is_signed_by_its_own_key() {
        use rustls::pki_types::UnixTime;
        let key = certified_key(SignedDuration::from_mins(5)).unwrap();
        let anchors = [webpki::anchor_from_trusted_cert(&key.cert[0]).unwrap()];
        let algorithms = crypto::provider().signature_verification_algorithms.all;
        let (leaf, usage) = (webpki::EndEntityCert::try_from(&key.cert[0]).unwrap(), webpki::KeyUsage::server_auth());
        leaf.verify_for_usage(algorithms, &anchors, &[], UnixTime::now(), usage, None, None).unwrap();
    }

    #[test]
    fn certificate_is_created_for_any_timeout() {
        for timeout in [SignedDuration::MIN, SignedDuration::ZERO, SignedDuration::from_mins(5), SignedDuration::MAX] {
            assert!(create(timeout).is_ok(), "{timeout}");
        }
    }

    #[test]
    fn certificate_lifetime_is_the_timeout() {
        let params = params(SignedDuration::from_mins(7), vec![Ipv4Addr::LOCALHOST.into()]);
        let lifetime = params.not_after - params.not_before;
        assert_eq!(lifetime.whole_seconds(), 7 * 60 + BACKDATED_SECS);
    }
}
