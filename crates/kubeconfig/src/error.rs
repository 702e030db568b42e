//! Errors that are safe to print.
//!
//! kube's errors quote lines of the kubeconfig, the output of a login plugin, and a proxy's URL. Even a path is not
//! safe: after a typo, `client-key` holds the key itself.

use std::io;
use std::path::Path;
use std::process::ExitStatus;

use kube::client::{AuthError, RustlsTlsError};
use kube::config::{KubeconfigError, LoadDataError};
use util::causes::with_causes;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("KUBECONFIG names no file that exists")]
    NoFile,
    #[error("cannot read {0}")]
    Read(String, #[source] io::Error),
    #[error("{0} is invalid")]
    Invalid(String),
    #[error("current-context is not set")]
    NoCurrentContext,
    #[error("there is no context {0:?}")]
    NoContext(String),
    #[error("the cluster of the context {0:?} is not defined")]
    NoCluster(String),
    #[error("the cluster's server must be a URL with https:// or http://")]
    Server,
    #[error("the token has a line break or another control character")]
    Token,
    #[error("client-certificate and client-key must both be set")]
    HalfIdentity,
    #[error("the client certificate has X.509 version 1. Issue one of version 3, which has extensions")]
    CertificateVersion,
    #[error("cannot run the login plugin")]
    PluginStart(#[source] io::Error),
    #[error("the login plugin {program} failed ({status})")]
    PluginFailed { program: String, status: ExitStatus },
    #[error("the login plugin must print a valid ExecCredential, and nothing else")]
    PluginOutput,
    #[error("the user's auth-provider or exec gives no token")]
    Login,
    /// An error of the network or of TLS.
    #[error("{0}")]
    Connection(String),
}

/// Leaves out the arguments or variables that a user has written into the name of a program.
pub fn program_name(command: &str) -> &str {
    if Path::new(command).is_file() {
        return command;
    }
    command.split([' ', '\t', '\n', '=']).next().unwrap_or_default()
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Auth(cause) => cause.into(),
            kube::Error::InferKubeconfig(cause) => cause.into(),
            kube::Error::RustlsTls(cause) => cause.into(),
            kube::Error::Service(cause) => match cause.downcast::<AuthError>() {
                Ok(cause) => (*cause).into(),
                Err(cause) => Self::Connection(with_causes(&*cause)),
            },
            kube::Error::HyperError(cause) => Self::Connection(with_causes(&cause)),
            kube::Error::HttpError(_) => Self::Invalid("the request's path or a name to impersonate".to_owned()),
            _ => Self::Invalid("the kubeconfig".to_owned()),
        }
    }
}

impl From<AuthError> for Error {
    fn from(error: AuthError) -> Self {
        match error {
            AuthError::AuthExecStart(cause) => Self::PluginStart(cause),
            AuthError::AuthExecRun { cmd, out } => {
                Self::PluginFailed { program: program_name(&cmd).to_owned(), status: out.status }
            }
            AuthError::AuthExecParse(_) | AuthError::ExecPluginFailed | AuthError::MalformedTokenExpirationDate(_) => {
                Self::PluginOutput
            }
            AuthError::InvalidBearerToken(_) => Self::Token,
            AuthError::ReadTokenFile(cause, _) => Self::Read("the token file".to_owned(), cause),
            _ => Self::Login,
        }
    }
}

impl From<KubeconfigError> for Error {
    fn from(error: KubeconfigError) -> Self {
        let (field, cause) = match error {
            KubeconfigError::LoadCertificateAuthority(cause) => ("certificate-authority", cause),
            KubeconfigError::LoadClientCertificate(cause) => ("client-certificate", cause),
            KubeconfigError::LoadClientKey(cause) => ("client-key", cause),
            KubeconfigError::KindMismatch | KubeconfigError::ApiVersionMismatch => {
                return Self::Invalid("the kind or apiVersion of one file".to_owned());
            }
            _ => return Self::Invalid("the kubeconfig".to_owned()),
        };

        match cause {
            LoadDataError::ReadFile(cause, _) => Self::Read(format!("the file of {field}"), cause),
            LoadDataError::DecodeBase64(_) => Self::Invalid(format!("{field}-data")),
            LoadDataError::NoBase64DataOrFile => Self::HalfIdentity,
        }
    }
}

impl From<RustlsTlsError> for Error {
    fn from(error: RustlsTlsError) -> Self {
        match error {
            RustlsTlsError::InvalidIdentityPem(_) => Self::Invalid("the client certificate or its key".to_owned()),
            // rustls has no variant for it.
            RustlsTlsError::InvalidPrivateKey(cause) if cause.to_string().contains("UnsupportedCertVersion") => {
                Self::CertificateVersion
            }
            other => Self::Connection(with_causes(&other)),
        }
    }
}
