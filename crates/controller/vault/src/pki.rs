//! Certificates from a PKI mount of this Vault, for the metrics page and for peers. They are renewed at half of their
//! lifetime, as in the Go version.
//!
//! A refusal is reported at once and retried after a pause: only an operator can fix it, and needs the time that the
//! old certificate has left. An unavailable Vault may return at any time, so it is retried continuously. A certificate
//! that the caller rejects counts as a refusal.

use std::sync::Arc;
use std::time::Duration;

use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::auth::lease::{RETRY, pause_after_failure, retry_limit};
use super::deadline::Deadline;
use super::error::SetupError;
use super::handle::Handle;
use super::session::Session;
use super::transport::ca;
use super::transport::http_status::is_refusal;
use super::transport::request::{ApiPath, Request};
use super::transport::response::{Data, secret};
use domain::backoff;
use domain::problem::Problem;
use domain::vault_error::VaultError;
use tls::x509::Validity;
use util::causes::with_causes;
use util::log_limit::LogLimit;

/// The shortest time between requests. Each costs Vault a key and an entry in its storage.
const MIN_INTERVAL: Duration = Duration::from_secs(5);

/// The period over which replicas spread their requests when all have to renew. Shorter in tests, which run one
/// replica.
const MAX_JITTER: Duration = if cfg!(test) { Duration::from_millis(10) } else { Duration::from_secs(10) };

/// A replaced root is trusted within a minute.
const CA_POLL_INTERVAL: Duration = Duration::from_secs(60);

/// The time until all replicas trust a new CA. Before that, they reject each other's certificates from it.
pub const CA_PROPAGATION_TIME: Duration = CA_POLL_INTERVAL.saturating_add(Duration::from_secs(10));

/// The request to `<mount>/issue/<role>`. Empty fields are not sent.
#[derive(Clone, Default, Serialize)]
pub struct CertificateRequest {
    #[serde(skip)]
    pub mount: String,
    #[serde(skip)]
    pub role: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub common_name: String,
    /// DNS names, separated by commas.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub alt_names: String,
    /// IP addresses, separated by commas.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ip_sans: String,
    /// URIs, separated by commas.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uri_sans: String,
    /// Empty for the role's default. Vault limits it to the role's maximum.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ttl: String,
}

/// No `Debug`: it holds a key.
#[derive(Deserialize)]
pub struct IssuedCertificate {
    pub certificate: String,
    /// The intermediates, PEM.
    #[serde(default)]
    pub ca_chain: Vec<String>,
    #[serde(deserialize_with = "secret")]
    pub private_key: SecretString,
    /// In Unix seconds.
    #[serde(default)]
    pub expiration: u64,
}

impl Handle {
    /// Requests a certificate, passes it to `accept`, and renews it at half of its lifetime, forever.
    ///
    /// `current` is an earlier certificate that is in use: the first request is then due in the middle of its lifetime,
    /// or when `renew_now` is notified. `now` returns the time in Unix seconds. A series of tries counts once in the
    /// metrics, as in the Go version.
    pub async fn run_certificate_renewal(
        &self,
        request: CertificateRequest,
        current: Option<Validity>,
        renew_now: &Notify,
        now: impl Fn() -> u64 + Send + Sync,
        mut accept: impl FnMut(IssuedCertificate) -> Result<(), tls::Error> + Send,
    ) {
        let session = &self.shared.session;
        let mut due = Deadline::at(current.map_or(0, Validity::middle), now());
        let mut expires = Deadline::at(current.map_or(0, |current| current.not_after), now());
        let log_limit = LogLimit::<String>::default();

        loop {
            tokio::select! {
                () = due.wait(&now) => {}
                // All replicas renew in the same minute; spread the load on Vault.
                () = renew_now.notified() => sleep(MAX_JITTER.mul_f64(rand::random())).await,
            }

            session.usable().await;

            let began = Instant::now();
            let limit = retry_limit(expires.left(now()).max(MIN_INTERVAL));
            let mut failures = 0;
            let (issued, refused) = loop {
                let (cause, is_refusal) = match issue(session, &request).await {
                    Ok(issued) => {
                        let ttl = Duration::from_secs(issued.expiration.saturating_sub(now()));
                        match accept(issued) {
                            Ok(()) => break (Some(ttl), false),
                            Err(error) => (with_causes(&error), true),
                        }
                    }
                    Err(error) => (error.to_string(), is_refusal(&error)),
                };

                failures += 1;
                if let Some(omitted) = log_limit.admit(&request.mount) {
                    tracing::warn!(
                        omitted,
                        pki.mount = request.mount,
                        pki.role = request.role,
                        cause,
                        "no certificate from Vault; the previous one stays in use, if there is one"
                    );
                }

                let again = RETRY.wait(failures, rand::random());
                if is_refusal || began.elapsed() + again > limit {
                    break (None, is_refusal);
                }

                sleep(again).await;
            };
            session.meter.certificate(issued.is_none());

            let wait = match issued {
                Some(ttl) => {
                    expires = Deadline::after(ttl, now());
                    (ttl / 2).max(MIN_INTERVAL)
                }
                // Without a certificate the metrics page is not served, so retry soon.
                None if !refused && expires.left(now()).is_zero() => backoff::VAULT.max,
                None => pause_after_failure(expires.left(now())).max(MIN_INTERVAL),
            };
            due = Deadline::after(wait, now());
        }
    }

    /// Polls the CA certificates of `mounts`, forever, and passes them as PEM to `accept` when they have changed. The
    /// configuration key `key` names the mounts. They are read over the verified connection.
    ///
    /// `on_refusal` is called when Vault begins or ceases to refuse them. Previous CAs stay trusted until the mount
    /// returns others, even if their issuer was deleted.
    pub async fn run_ca_polling(
        &self,
        key: &'static str,
        mounts: &[String],
        mut accept: impl FnMut(&str) -> Result<(), tls::Error> + Send,
        on_refusal: impl Fn(bool) + Send,
    ) {
        let session = &self.shared.session;
        let log_limit = LogLimit::<String>::default();

        let mut known = String::new();
        let mut failures = 0;
        let mut refused = false;
        loop {
            session.usable().await;
            let fetched = fetch_cas(session, key, mounts).await;
            let is_refused = match &fetched {
                Ok(_) => false,
                Err(SetupError::Fatal(_)) => true,
                // An unavailable Vault says nothing about the CAs.
                Err(SetupError::Retryable(_)) => refused,
            };

            if is_refused != refused {
                refused = is_refused;
                on_refusal(refused);
            }

            let cause = match fetched {
                Ok(bundle) if bundle == known => None,
                Ok(bundle) => match accept(&bundle) {
                    Ok(()) => {
                        known = bundle;
                        None
                    }
                    Err(error) => Some(with_causes(&error)),
                },
                Err(error) => Some(error.to_string()),
            };
            failures = if cause.is_some() { failures + 1 } else { 0 };

            if let Some(cause) = cause
                && let Some(omitted) = log_limit.admit("cas")
            {
                tracing::warn!(
                    cause,
                    omitted,
                    "the CA certificates of PKI mounts cannot be fetched; the previous ones stay in use"
                );
            }

            let wait = if failures > 0 && known.is_empty() {
                backoff::VAULT.wait(failures, rand::random())
            } else {
                CA_POLL_INTERVAL
            };
            sleep(wait).await;
        }
    }

    pub async fn issue_certificate(&self, request: &CertificateRequest) -> Result<IssuedCertificate, VaultError> {
        issue(&self.shared.session, request).await
    }

    /// The CA certificates of `mounts` as PEM. The configuration key `key` names the mounts.
    pub async fn ca_certificates(&self, key: &'static str, mounts: &[String]) -> Result<String, SetupError> {
        fetch_cas(&self.shared.session, key, mounts).await
    }
}

async fn issue(session: &Arc<Session>, request: &CertificateRequest) -> Result<IssuedCertificate, VaultError> {
    let (client, token) = session.ready()?;
    let path = ApiPath::default().then(&request.mount).then("issue").name(&request.role);
    let call = Request::post(path, request).with_token(&token);
    match client.send(&call).await {
        // Is the role forbidden, or the token invalid?
        Err(VaultError::Forbidden(_)) if session.is_invalid(&client, &token).await => {
            Err(VaultError::NotLoggedIn("the controller's Vault token is no longer valid".into()))
        }
        Err(VaultError::Forbidden(why)) => {
            let CertificateRequest { mount, role, .. } = request;
            let remedy = format!("the controller's policy needs \"update\" on {mount}/issue/{role}");
            Err(VaultError::Forbidden(Problem::new(why.cause(), remedy)))
        }
        sent => Ok(sent?.read::<Data<IssuedCertificate>>()?.data),
    }
}

async fn fetch_cas(session: &Session, key: &'static str, mounts: &[String]) -> Result<String, SetupError> {
    let none = || SetupError::Retryable(VaultError::NotLoggedIn("there is no connection yet".into()));
    let client = session.client().ok_or_else(none)?;
    ca::of_mounts(&client, key, mounts, &[]).await
}

#[cfg(test)]
mod tests;
