//! The controller's CA, and a volume for IDENTITY_PATH that trusts it.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use rustls::crypto::aws_lc_rs::sign;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::CertifiedKey;
use tempfile::TempDir;

pub(crate) const AUDIENCE: &str = "kubernetes-vault://system/kv";
pub(crate) const URI: &str = "kubernetes-vault://system/kv/peer";

pub(crate) struct Ca(pub(crate) CertifiedIssuer<'static, KeyPair>);

impl Ca {
    pub(crate) fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    /// A certificate for the DNS name of the controller's service, and for `uri`.
    pub(crate) fn issue(&self, uri: Option<&str>) -> CertifiedKey {
        let mut params = CertificateParams::new(["kv.system.svc".to_owned()]).unwrap();
        params.subject_alt_names.extend(uri.map(|uri| SanType::URI(uri.try_into().unwrap())));
        let key = KeyPair::generate().unwrap();
        let chain = vec![params.signed_by(&key, &self.0).unwrap().der().clone()];
        CertifiedKey::new(chain, sign::any_ecdsa_type(&PrivateKeyDer::try_from(key.serialize_der()).unwrap()).unwrap())
    }

    /// Of another CA, of another controller, of the metrics endpoint, and a relay's copy of the right one without its key.
    pub(crate) fn false_certificates(&self) -> [CertifiedKey; 4] {
        let copy = CertifiedKey::new(self.issue(Some(URI)).cert, self.issue(None).key);
        [Self::new().issue(Some(URI)), self.issue(Some("kubernetes-vault://team/kv/peer")), self.issue(None), copy]
    }
}

pub(crate) fn token(audience: &str) -> String {
    let claims = format!(r#"{{"aud":["{audience}"],"kubernetes.io":{{"pod":{{"uid":"uid-1"}}}}}}"#);
    format!("header.{}.CANARY", wire::base64_encode(claims.as_bytes()).replace('=', ""))
}

pub(crate) fn volume(ca: &Ca) -> TempDir {
    let volume = tempfile::tempdir().unwrap();
    std::fs::write(volume.path().join("token"), token(AUDIENCE)).unwrap();
    std::fs::write(volume.path().join("ca.crt"), ca.0.pem()).unwrap();
    volume
}

pub(crate) fn variable(volume: &TempDir) -> (&'static str, &str) {
    ("IDENTITY_PATH", volume.path().to_str().unwrap())
}
