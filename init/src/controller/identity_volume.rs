//! The volume at IDENTITY_PATH: the pod's token, the CAs of the controller, and how to reach Vault.
//!
//! The kubelet replaces these files, so they are read for each connection. The token is sent only after
//! [`ControllerVerifier`] has accepted the other side.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Deserialize;
use wire::limits::{BODY_BYTES_MAX, CA_BYTES_MAX};
use wire::proof::{self, IDENTITY_PATH, TOKEN_BYTES_MAX, VAULT_FILE};
use zeroize::Zeroizing;

use super::verifier::ControllerVerifier;
use crate::exit::{Cause, ExitError};
use crate::files::directory::read_projected_file;

pub(crate) struct IdentityVolume {
    pub(crate) path: PathBuf,
    pub(crate) pod_uid: String,
    /// The DNS name of the controller's service.
    pub(crate) controller_host: String,
    controller_uri: String,
}

/// The content of [`VAULT_FILE`].
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NamedVault {
    pub(crate) addr: String,
    pub(crate) ca_cert: Option<String>,
    pub(crate) server_name: Option<String>,
    pub(crate) key_exchange: Option<String>,
    pub(crate) namespace: Option<String>,
}

#[derive(Deserialize)]
struct Claims {
    aud: Vec<String>,
    #[serde(rename = "kubernetes.io")]
    kubernetes: Bound,
}

#[derive(Deserialize)]
struct Bound {
    pod: BoundPod,
}

#[derive(Deserialize)]
struct BoundPod {
    uid: String,
}

impl IdentityVolume {
    /// `None` if IDENTITY_PATH is unset and the pod has no such volume.
    pub(crate) fn open(configured: Option<String>, credentials: &Path) -> Result<Option<Self>, ExitError> {
        let path = match configured {
            Some(path) => PathBuf::from(path),
            // A pod spec for the Go version may use the default path for its credentials.
            None if Path::new(IDENTITY_PATH).exists() && !credentials.starts_with(IDENTITY_PATH) => {
                IDENTITY_PATH.into()
            }
            None => return Ok(None),
        };

        let file = path.join("token");
        let token = read(&file, TOKEN_BYTES_MAX)?;
        let claims = str::from_utf8(&token).ok().and_then(proof::unverified_claims);
        let claims: Option<Claims> = claims.and_then(|json| serde_json::from_slice(&json).ok());
        let claims = claims.ok_or_else(|| unusable(&file, "it is not the service account token of a pod"))?;
        let controller = claims.aud.iter().find_map(|audience| proof::parse_audience(audience));
        let (namespace, service) =
            controller.ok_or_else(|| unusable(&file, "its audience is not kubernetes-vault://NAMESPACE/SERVICE"))?;

        Ok(Some(Self {
            path,
            pod_uid: claims.kubernetes.pod.uid,
            controller_host: format!("{service}.{namespace}.svc"),
            controller_uri: proof::controller_uri(namespace, service),
        }))
    }

    pub(crate) fn token(&self) -> Result<Zeroizing<Vec<u8>>, ExitError> {
        read(&self.path.join("token"), TOKEN_BYTES_MAX)
    }

    /// `None` if the ConfigMap lacks that key, as a copy in Git may.
    pub(crate) fn named_vault(&self) -> Result<Option<NamedVault>, ExitError> {
        let file = self.path.join(VAULT_FILE);
        match read_projected_file(&file, BODY_BYTES_MAX) {
            Ok(content) => serde_json::from_slice(&content).map(Some).map_err(|e| unusable(&file, &e.to_string())),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(unusable(&file, &e.to_string())),
        }
    }

    pub(crate) fn verifier(&self) -> Result<Arc<ControllerVerifier>, ExitError> {
        let file = self.path.join("ca.crt");
        let cas = wire::verifier::certificates(&read(&file, CA_BYTES_MAX)?).map_err(|why| unusable(&file, why))?;
        let verifier = ControllerVerifier::new(cas, self.controller_uri.clone());
        verifier.map(Arc::new).map_err(|e| unusable(&file, &e.to_string()))
    }
}

fn read(file: &Path, most: usize) -> Result<Zeroizing<Vec<u8>>, ExitError> {
    read_projected_file(file, most).map_err(|e| unusable(file, &e.to_string()))
}

fn unusable(file: &Path, why: &str) -> ExitError {
    ExitError::new(Cause::Identity, format!("Cannot use {} in IDENTITY_PATH: {why}.", file.display()))
}
