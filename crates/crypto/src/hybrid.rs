//! X25519MLKEM768 for `ring.rs`, which cannot use that of rustls.
//!
//! Each key share and the secret are the value of ML-KEM, followed by that of X25519.

use aws_lc_rs::agreement::{self, PrivateKey, UnparsedPublicKey, X25519};
use aws_lc_rs::kem::{DecapsulationKey, EncapsulationKey, ML_KEM_768};
use rustls::crypto::{ActiveKeyExchange, CompletedKeyExchange, GetRandomFailed, SharedSecret, SupportedKxGroup};
use rustls::{Error, NamedGroup, PeerMisbehaved, ProtocolVersion};

const X25519_BYTES: usize = 32;

const INVALID_SHARE: PeerMisbehaved = PeerMisbehaved::InvalidKeyShare;

#[derive(Debug)]
pub(crate) struct X25519MlKem768;

impl SupportedKxGroup for X25519MlKem768 {
    /// The client's part.
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let ml_kem = DecapsulationKey::generate(&ML_KEM_768).map_err(|_| GetRandomFailed)?;
        let public = ml_kem.encapsulation_key().and_then(|key| key.key_bytes()).map_err(|_| GetRandomFailed)?;
        let (x25519, share) = append_x25519(public.as_ref())?;

        Ok(Box::new(ClientKeys { ml_kem, x25519, share }))
    }

    /// The server's part.
    fn start_and_complete(&self, client_share: &[u8]) -> Result<CompletedKeyExchange, Error> {
        let (public, peer_x25519) = client_share.split_last_chunk().ok_or(INVALID_SHARE)?;
        let public = EncapsulationKey::new(&ML_KEM_768, public).map_err(|_| INVALID_SHARE)?;
        let (ciphertext, ml_kem_secret) = public.encapsulate().map_err(|_| INVALID_SHARE)?;

        let (x25519, share) = append_x25519(ciphertext.as_ref())?;
        let secret = shared_secret(ml_kem_secret.as_ref(), &x25519, peer_x25519)?;

        Ok(CompletedKeyExchange { group: self.name(), pub_key: share, secret })
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519MLKEM768
    }

    fn usable_for_version(&self, version: ProtocolVersion) -> bool {
        version == ProtocolVersion::TLSv1_3
    }
}

struct ClientKeys {
    ml_kem: DecapsulationKey,
    x25519: PrivateKey,
    share: Vec<u8>,
}

impl ActiveKeyExchange for ClientKeys {
    fn complete(self: Box<Self>, server_share: &[u8]) -> Result<SharedSecret, Error> {
        let (ciphertext, peer_x25519) = server_share.split_last_chunk().ok_or(INVALID_SHARE)?;
        let ml_kem_secret = self.ml_kem.decapsulate(ciphertext.into()).map_err(|_| INVALID_SHARE)?;

        shared_secret(ml_kem_secret.as_ref(), &self.x25519, peer_x25519)
    }

    fn pub_key(&self) -> &[u8] {
        &self.share
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519MLKEM768
    }
}

/// Returns a new key, and the whole key share.
fn append_x25519(ml_kem_share: &[u8]) -> Result<(PrivateKey, Vec<u8>), Error> {
    let key = PrivateKey::generate(&X25519).map_err(|_| GetRandomFailed)?;
    let public = key.compute_public_key().map_err(|_| GetRandomFailed)?;

    Ok((key, [ml_kem_share, public.as_ref()].concat()))
}

fn shared_secret(ml_kem_secret: &[u8], key: &PrivateKey, peer: &[u8; X25519_BYTES]) -> Result<SharedSecret, Error> {
    agreement::agree(key, UnparsedPublicKey::new(&X25519, peer), INVALID_SHARE.into(), |x25519_secret| {
        Ok([ml_kem_secret, x25519_secret].concat().into())
    })
}
