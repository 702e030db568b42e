//! Translates failed handshakes between replicas into messages that say what to do. Only a hint: any client can send
//! what causes these messages.

use std::io::{self, ErrorKind};

use rustls::{AlertDescription, CertificateError, Error};

/// `Display` has no trailing dot and no secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PeerTlsError {
    #[error(
        "the peer's certificate is from another CA: the replicas differ in raft.secrets, vault.token, \
         raft.tls.caCert, namespace, service or raft.clusterName"
    )]
    AnotherCa,
    #[error(
        "the peer's certificate is from the right CA, but not for this service: it must have the URI \
         kubernetes-vault://NAMESPACE/SERVICE/peer or the DNS name SERVICE.NAMESPACE.svc"
    )]
    AnotherName,
    #[error("the peer's certificate has expired or is not valid yet: renew it, or correct the clocks")]
    OutOfTime,
    #[error("the peer's certificate does not allow both server and client authentication")]
    AnotherPurpose,
    #[error("the peer's certificate cannot be used: {0}")]
    BadCertificate(String),
    #[error("the peer sent no certificate: it is not a replica of kubernetes-vault")]
    NoCertificate,
    #[error(
        "the peer rejected this replica's certificate ({0}): the replicas differ in raft.secrets, vault.token or \
         raft.tls"
    )]
    NotAccepted(String),
    #[error("the peer speaks another protocol: it is not a replica of kubernetes-vault, or runs another version")]
    AnotherProtocol,
    #[error("the peer does not speak TLS 1.3: it is not a replica of kubernetes-vault")]
    OldTls,
    #[error("the peer does not speak TLS: it may be the Go version, or another program")]
    NotTls,
    #[error(
        "the peer closed the connection without an answer: it does not speak TLS (the Go version does not), rejected \
         this replica's certificate, or has stopped"
    )]
    Closed,
    #[error("the peer did not answer in time")]
    TimedOut,
    #[error("{0}")]
    Other(String),
}

impl PeerTlsError {
    /// Whether a certificate was rejected. Retrying does not help then; the configuration has to change.
    pub(super) fn concerns_identity(&self) -> bool {
        match self {
            Self::AnotherCa
            | Self::AnotherName
            | Self::OutOfTime
            | Self::AnotherPurpose
            | Self::BadCertificate(_)
            | Self::NoCertificate
            | Self::NotAccepted(_) => true,
            Self::AnotherProtocol | Self::OldTls | Self::NotTls | Self::Closed | Self::TimedOut | Self::Other(_) => {
                false
            }
        }
    }

    /// Whether the peer looks like a replica with another secret or other certificates. A port scanner has no
    /// certificate.
    pub fn is_another_secret(&self) -> bool {
        self.concerns_identity() && *self != Self::NoCertificate
    }

    /// Whether the peer may run the Go version; [`speaks_go_version`](crate::speaks_go_version) finds out.
    pub fn may_be_go_version(&self) -> bool {
        matches!(self, Self::NotTls | Self::Closed | Self::TimedOut)
    }
}

/// Explains an error of a handshake, or of the first read after it, for client and server.
pub fn explain(error: &io::Error) -> PeerTlsError {
    if let Some(cause) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        return explain_tls(cause);
    }

    match error.kind() {
        ErrorKind::UnexpectedEof
        | ErrorKind::ConnectionReset
        | ErrorKind::ConnectionAborted
        | ErrorKind::BrokenPipe
        | ErrorKind::NotConnected => PeerTlsError::Closed,
        ErrorKind::TimedOut | ErrorKind::WouldBlock => PeerTlsError::TimedOut,
        _ => PeerTlsError::Other(error.to_string()),
    }
}

fn explain_tls(error: &Error) -> PeerTlsError {
    match error {
        Error::InvalidCertificate(cause) => explain_certificate(cause),
        Error::NoCertificatesPresented => PeerTlsError::NoCertificate,
        Error::AlertReceived(alert) => explain_alert(*alert),
        Error::NoApplicationProtocol => PeerTlsError::AnotherProtocol,
        Error::PeerIncompatible(_) => PeerTlsError::OldTls,
        // Not a TLS record, or one that cannot come first.
        Error::InvalidMessage(_)
        | Error::InappropriateMessage { .. }
        | Error::InappropriateHandshakeMessage { .. }
        | Error::PeerSentOversizedRecord => PeerTlsError::NotTls,
        other => PeerTlsError::Other(other.to_string()),
    }
}

fn explain_certificate(cause: &CertificateError) -> PeerTlsError {
    match cause {
        // All derived CAs have the same name, so another secret shows as a bad signature.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => PeerTlsError::AnotherCa,
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            PeerTlsError::AnotherName
        }
        CertificateError::Expired
        | CertificateError::ExpiredContext { .. }
        | CertificateError::NotValidYet
        | CertificateError::NotValidYetContext { .. } => PeerTlsError::OutOfTime,
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            PeerTlsError::AnotherPurpose
        }
        other => PeerTlsError::BadCertificate(other.to_string()),
    }
}

fn explain_alert(alert: AlertDescription) -> PeerTlsError {
    match alert {
        AlertDescription::UnknownCA
        | AlertDescription::DecryptError
        | AlertDescription::BadCertificate
        | AlertDescription::CertificateExpired
        | AlertDescription::CertificateUnknown
        | AlertDescription::CertificateRevoked
        | AlertDescription::CertificateRequired
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::AccessDenied => PeerTlsError::NotAccepted(meaning(alert)),
        AlertDescription::NoApplicationProtocol => PeerTlsError::AnotherProtocol,
        AlertDescription::ProtocolVersion => PeerTlsError::OldTls,
        other => PeerTlsError::Other(format!("the peer ended the handshake ({other:?})")),
    }
}

fn meaning(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::UnknownCA | AlertDescription::DecryptError => "it is from another CA".to_owned(),
        AlertDescription::BadCertificate => "it does not name the peer's service".to_owned(),
        AlertDescription::CertificateExpired => "it has expired or is not valid yet".to_owned(),
        AlertDescription::UnsupportedCertificate => {
            "it does not allow both server and client authentication".to_owned()
        }
        AlertDescription::CertificateRequired => "it received none".to_owned(),
        other => format!("{other:?}"),
    }
}
