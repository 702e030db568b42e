//! The two ways to get a Vault token.

pub(crate) mod approle;
pub(crate) mod service_account;

use std::sync::Arc;

use tokio::signal::unix::Signal;
use tokio::time::Instant;

use self::approle::push_handler::PushHandler;
use self::approle::{cert, listener, server};
use self::service_account::ServiceAccountLogin;
use crate::config::LoginMethod;
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::log;
use crate::secrets::deliver::Session;

pub(crate) enum Login {
    AppRole(Arc<PushHandler>),
    ServiceAccount(Arc<ServiceAccountLogin>),
}

impl Login {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        match context.config.login.clone() {
            LoginMethod::AppRole(role) => Self::AppRole(Arc::new(PushHandler::new(context, role))),
            LoginMethod::ServiceAccount(account) => {
                Self::ServiceAccount(Arc::new(ServiceAccountLogin { context, account }))
            }
        }
    }

    /// Whether `keep` can get another token.
    pub(crate) fn can_repeat(&self) -> bool {
        match self {
            Self::AppRole(handler) => handler.context.identity_volume.is_some(),
            Self::ServiceAccount(_) => true,
        }
    }

    /// The login of the init container. SIGTERM may come just after a push, so an error can have a session, too.
    pub(crate) async fn first(
        &self,
        sigterm: &mut Signal,
        deadline: Option<Instant>,
    ) -> (Result<(), ExitError>, Option<Session>) {
        match self {
            Self::AppRole(handler) => {
                let result = wait_for_push(Arc::clone(handler), sigterm, deadline).await;
                (result, handler.take_session())
            }
            Self::ServiceAccount(login) => {
                let session = tokio::select! {
                    session = Box::pin(login.with_retries(deadline)) => session,
                    _ = sigterm.recv() => Err(ExitError::new(Cause::Terminated, "Terminated while logging in.")),
                };
                match session {
                    Ok(session) => (Ok(()), Some(session)),
                    Err(error) => (Err(error), None),
                }
            }
        }
    }
}

async fn wait_for_push(
    handler: Arc<PushHandler>,
    sigterm: &mut Signal,
    deadline: Option<Instant>,
) -> Result<(), ExitError> {
    let config = &handler.context.config;
    let timeout = config.timeout;

    let listener = match listener::listen() {
        Err(failure) if handler.role.call_after.is_some() => {
            log::debug(&format!("{} Calling the controller instead.", failure.what));
            None
        }
        listener => Some(listener?),
    };
    let certificate = cert::create(timeout)?;

    for line in config.overrides() {
        log::debug(&line);
    }

    if listener.is_some() {
        log::debug(&format!(
            "Listening on port {}, waiting {} for the secret_id.",
            wire::limits::PORT,
            wire::duration::format(timeout)
        ));
    }

    tokio::select! {
        result = server::serve(listener, certificate, handler, deadline) => result,
        _ = sigterm.recv() => Err(ExitError::new(Cause::Terminated, "Terminated while waiting for the secret_id.")),
    }
}
