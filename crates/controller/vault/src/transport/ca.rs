//! Loads the CA certificates that verify Vault. Init containers receive the same bundle, byte for byte.
//!
//! The first fetch from a PKI mount is not verified, as in the Go version, and therefore sends no token.

use url::Url;
use wire::limits::CA_BYTES_MAX;

use super::client::Client;
use super::http_status::{is_refusal, message};
use super::request::{ApiPath, Request};
use super::tls::{Trust, certificates, client_config, read_cas};
use crate::error::{FatalError, SetupError};
use crate::options::{Ca, Options};
use tls::pem::{append, certificate_blocks};
use tls::x509::Fingerprint;
use wire::proxies::Proxies;

const CA_BACKENDS: &str = "vault.tls.vaultCABackends";

/// Returns `None` for the public roots and for plain http, as in the Go version.
///
/// `verified` is a client that already verifies Vault. If there is one, unpinned CAs are accepted only over it: trust
/// on first use applies only at startup, so that a later man in the middle cannot replace the CA. Pinned CAs are
/// accepted from any server.
pub(crate) async fn load(
    options: &Options,
    url: &Url,
    proxies: &Proxies,
    verified: Option<&Client>,
) -> Result<Option<String>, SetupError> {
    if url.scheme() != "https" {
        return Ok(None);
    }

    match &options.tls.ca {
        Ca::Public => Ok(None),
        Ca::File(path) => {
            let bundle = read_cas("vault.tls.caCert", path)?;
            fits(&bundle).map_err(|why| FatalError::Certificate {
                key: "vault.tls.caCert",
                why: format!("{}: {why}", path.display()),
            })?;
            Ok(Some(bundle))
        }
        Ca::Pki { mounts, fingerprints } => {
            if let Some(client) = verified {
                match of_mounts(client, CA_BACKENDS, mounts, fingerprints).await {
                    Ok(bundle) => return Ok(Some(bundle)),
                    Err(error) if fingerprints.is_empty() => return Err(error),
                    Err(_) => {}
                }
            }

            let tls = client_config(&Trust::AnyServer, &options.tls)?;
            let client = Client::new(url, options.namespace.as_deref(), Some(tls), &options.tls, proxies)?;
            let bundle = of_mounts(&client, CA_BACKENDS, mounts, fingerprints).await?;

            if fingerprints.is_empty() && options.tls.needs_fingerprint {
                return Err(FatalError::NoFingerprint { found: self::fingerprints(&bundle) }.into());
            }
            Ok(Some(bundle))
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error(
    "it is longer than the {CA_BYTES_MAX} bytes that init containers accept; keep only the CAs of Vault's certificate"
)]
struct TooLong;

/// Each push includes the bundle, and init containers reject larger ones.
fn fits(bundle: &str) -> Result<(), TooLong> {
    if bundle.len() <= CA_BYTES_MAX { Ok(()) } else { Err(TooLong) }
}

/// The CA certificates of `mounts`, which the configuration key `key` names. Unless `allowed` is empty, each one must
/// be in it.
pub(crate) async fn of_mounts(
    client: &Client,
    key: &'static str,
    mounts: &[String],
    allowed: &[Fingerprint],
) -> Result<String, SetupError> {
    let mut bundle = String::new();
    for mount in mounts {
        append(&mut bundle, &fetch(client, key, mount, allowed).await?);
        fits(&bundle).map_err(|why| FatalError::PkiMount { key, mount: mount.clone(), why: why.to_string() })?;
    }
    Ok(bundle)
}

/// All certificates of both bundles, without duplicates.
pub(crate) fn union(one: &str, other: &str) -> Result<String, FatalError> {
    let mut bundle = one.to_owned();
    let known = certificates(CA_BACKENDS, one)?;
    for block in certificate_blocks(other) {
        if !certificates(CA_BACKENDS, block)?.iter().all(|certificate| known.contains(certificate)) {
            append(&mut bundle, block);
        }
    }

    Ok(bundle)
}

/// The SHA-256 of each certificate, for messages.
pub(crate) fn fingerprints(bundle: &str) -> String {
    let found = certificates(CA_BACKENDS, bundle).unwrap_or_default();
    let found: Vec<String> = found.iter().map(|one| Fingerprint::of(one).to_string()).collect();
    found.join(", ")
}

async fn fetch(client: &Client, key: &'static str, mount: &str, allowed: &[Fingerprint]) -> Result<String, SetupError> {
    let path = ApiPath::default().then(mount).then("ca/pem");
    let refused = |why: String| FatalError::PkiMount { key, mount: mount.to_owned(), why };
    let response = client.send(&Request::get(path)).await.map_err(|error| match is_refusal(&error) {
        true => SetupError::Fatal(refused(message(&error))),
        false => SetupError::Retryable(error),
    })?;

    let text =
        std::str::from_utf8(&response.body).map_err(|_| refused("the response is not valid UTF-8".to_owned()))?;
    let mut pem = String::new();
    if allowed.is_empty() {
        pem.push_str(text);
    } else {
        // The response may come from any server, and applications receive the bundle. So keep only the certificates
        // that are compared below.
        certificate_blocks(text).for_each(|block| append(&mut pem, block));
    }

    // Vault answers 204 for a mount without a CA, and for one whose default issuer was imported without its key.
    let found = certificates(key, &pem)
        .map_err(|_| refused("it has no CA certificate, or only one without its key".to_owned()))?;
    for certificate in &found {
        let is = Fingerprint::of(certificate);
        if !allowed.is_empty() && !allowed.contains(&is) {
            return Err(FatalError::Fingerprint { mount: mount.to_owned(), found: is.to_string() }.into());
        }
    }

    Ok(pem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn union_has_no_duplicates() {
        let ca = || rcgen::generate_simple_self_signed(vec!["ca".to_owned()]).unwrap().cert.pem();
        let (old, new) = (ca(), ca());
        let both = union(old.trim_end(), &new).unwrap();
        assert_eq!(certificates(CA_BACKENDS, &both).unwrap().len(), 2);
        assert_eq!(union(&both, &old).unwrap(), both);
        assert_eq!(union(&both, &new).unwrap(), both);
    }
}
