//! Runs the Vault adapter as the controller does, with the real Vault or a proxy in front of it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use delivery::ports::{SecretIdRequest, SecretIssuer as _, WrappedSecretId};
use domain::binding::Terms;
use domain::ids::{AttemptId, PodRef, RoleName};
use domain::vault_error::VaultError;
use secrecy::SecretString;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use vault::{self, Ca, FatalError, Handle, Login, Options, Service, State, Tls};

use crate::helpers::suite::{LIMIT, Suite};

#[derive(Default)]
pub(crate) struct Meter {
    pub(crate) grants: AtomicU64,
}

impl vault::Meter for Meter {
    fn renewal(&self, _: bool) {}

    fn token_granted(&self, _: u64, _: u64) {
        self.grants.fetch_add(1, Ordering::Relaxed);
    }

    fn token_gone(&self) {}

    fn vault_state(&self, _: &State) {}

    fn certificate(&self, _: bool) {}

    fn ca_changed(&self) {}

    fn reloaded(&self, _: bool) {}

    fn tls_loaded(&self, _: Option<&str>, _: Option<&str>) {}
}

pub(crate) struct Adapter {
    pub(crate) handle: Handle,
    pub(crate) meter: Arc<Meter>,
    stop: CancellationToken,
    task: JoinHandle<Result<(), FatalError>>,
}

impl Adapter {
    /// Returns before Vault is usable.
    pub(crate) fn start(options: Options) -> Result<Self> {
        let meter = Arc::new(Meter::default());
        let (service, handle) = Service::new(options, meter.clone())?;
        let stop = CancellationToken::new();
        let task = tokio::spawn(service.run(stop.clone()));
        Ok(Self { handle, meter, stop, task })
    }

    /// Returns once Vault is usable.
    pub(crate) async fn ready(options: Options) -> Result<Self> {
        let mut adapter = Self::start(options)?;
        tokio::select! {
            () = adapter.handle.usable() => Ok(adapter),
            ended = &mut adapter.task => bail!("the adapter ended: {ended:?}"),
            () = tokio::time::sleep(LIMIT) => bail!("not usable: {}", adapter.handle.login_problem()),
        }
    }

    /// The message of the fatal error.
    pub(crate) async fn fatal(options: Options) -> Result<String> {
        let adapter = Self::start(options)?;
        match timeout(LIMIT, adapter.task).await.context("the adapter goes on")?? {
            Err(fatal) => Ok(fatal.to_string()),
            Ok(()) => Err(anyhow!("the adapter ended without a word")),
        }
    }

    pub(crate) async fn wrap(&self, role: &str) -> Result<Result<WrappedSecretId, VaultError>> {
        Ok(self.handle.wrap(&request(role)?).await)
    }

    pub(crate) async fn until(&self, what: &str, is: impl Fn(&State) -> bool) -> Result<()> {
        let mut state = self.handle.state();
        let waited = timeout(LIMIT, state.wait_for(|state| is(state))).await;
        waited.with_context(|| format!("never {what}"))?.context("the adapter has ended")?;
        Ok(())
    }

    pub(crate) async fn stop(self) -> Result<()> {
        self.stop.cancel();
        timeout(Duration::from_secs(10), self.task).await.context("it does not stop")???;
        Ok(())
    }
}

pub(crate) fn vault_error(result: Result<WrappedSecretId, VaultError>) -> Result<VaultError> {
    match result {
        Ok(_) => bail!("a secret_id was issued"),
        Err(vault_error) => Ok(vault_error),
    }
}

/// Options for the real Vault with this token.
pub(crate) fn options(suite: &Suite, token: &str) -> Result<Options> {
    let login = Login::Token { token: token.into(), skip_token_role: false };
    Ok(Options {
        tls: Tls { ca: Ca::File(suite.ca_file()), ..Tls::default() },
        ..plain(suite.vault()?.address(), login)
    })
}

/// Options for a Vault at another address.
pub(crate) fn plain(address: &str, login: Login) -> Options {
    Options {
        address: address.to_owned(),
        namespace: None,
        approle_mount: "approle".to_owned(),
        wrapping_ttl: "60s".to_owned(),
        pod_metadata: false,
        login,
        tls: Tls::default(),
    }
}

pub(crate) fn static_token(token: &str) -> Login {
    Login::Token { token: SecretString::from(token), skip_token_role: false }
}

/// A request for `role`, from a pod named after it.
pub(crate) fn request(role: &str) -> Result<SecretIdRequest> {
    Ok(SecretIdRequest {
        terms: Terms::default(),
        role: RoleName::parse(role)?,
        pod: PodRef { namespace: "team".into(), name: "app-0".into(), uid: "11111111-2222".into() },
        service_account: "app".into(),
        node: "node-1".into(),
        attempt: AttemptId::from("00ff"),
    })
}
