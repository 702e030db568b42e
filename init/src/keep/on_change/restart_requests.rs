//! The requests and the file of ON_CHANGE=restart-containers.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;
use wire::report::Report;

use crate::clock::{Clocks, Time};
use crate::context::Context;
use crate::controller::leader::{self, LeaderError};
use crate::exit::ExitError;
use crate::files::directory::read_file;
use crate::keep::token::requests::TokenRequest;
use crate::keep::token::store::TokenStore;
use crate::keep::token::{Answer, Record};
use crate::login::service_account::{LoginError, ServiceAccountLogin};

/// In the credentials directory: the Unix time of the last exit for a restart, in seconds.
const LAST_RESTART: &str = ".keep-last-restart";

/// A number.
const LAST_RESTART_BYTES_MAX: usize = 64;

/// The new token is not renewed meanwhile.
const REVOKE_MAX: Duration = Duration::from_secs(3);

pub(crate) fn save_restart_time(context: &Context) -> Result<(), ExitError> {
    context.directory.write_private(LAST_RESTART, Clocks::read().wall.as_secs().to_string().as_bytes())
}

/// When `interval` has passed since the last restart.
pub(crate) fn after_last_restart(context: &Context, interval: Duration, now: Clocks) -> Time {
    let content = read_file(&context.config.credentials_path.join(LAST_RESTART), LAST_RESTART_BYTES_MAX);
    let Some(seconds) = content.ok().and_then(|text| str::from_utf8(&text).ok()?.parse().ok()) else { return now.boot };
    // The wall clock may have been set back since.
    let age = now.wall.saturating_sub(Duration::from_secs(seconds));
    now.boot + interval.saturating_sub(age)
}

/// After the restart, and not before it: the application uses their leases until it has exited.
pub(crate) async fn revoke_earlier_tokens(context: &Arc<Context>, tokens: &TokenStore, earlier: Vec<Record>) {
    let mut revocations = JoinSet::new();
    for record in earlier.into_iter().filter(|record| context.config.revoke_token && !record.is_batch) {
        let Some(token) = tokens.secret(record.id) else { continue };
        let request = TokenRequest {
            context: Arc::clone(context),
            role: Arc::default(),
            vault_addr: tokens.vault_addr().to_owned(),
            token: token.clone(),
            name: "a token from before the restart",
            deadline: Instant::now() + REVOKE_MAX,
        };
        revocations.spawn(Box::pin(request.revoke()));
    }
    while revocations.join_next().await.is_some() {}
}

/// With a real login. The next start revokes its token.
pub(crate) async fn account_can_log_in(login: Arc<ServiceAccountLogin>, limit: Duration) -> Result<(), String> {
    match login.once(Instant::now() + limit).await {
        Ok(_) => Ok(()),
        Err(LoginError::Unavailable(failure, _) | LoginError::Denied(failure) | LoginError::Failed(failure)) => {
            Err(failure.what)
        }
    }
}

/// Without a call, which would use the pod's `secret_id` of this minute. The leader accepts a report only from a pod that it
/// would serve.
pub(crate) async fn controller_would_serve(token: TokenRequest, report: Report) -> Result<(), String> {
    let context = Arc::clone(&token.context);
    // A token may lack the permission for a lookup.
    if !matches!(token.lookup().await, Answer::Valid(_) | Answer::Forbidden | Answer::Refused) {
        return Err("Vault is unavailable.".to_owned());
    }
    let identity = context.identity_volume.as_ref().expect("`Context::open` requires it for this ON_CHANGE");
    leader::report(identity, &report).await.map(drop).map_err(|error| match error {
        LeaderError::ReportsNotSupported => "The controller is too old. Upgrade it.".to_owned(),
        LeaderError::Refused { why, .. } => format!("The controller refuses the pod: {why}."),
        LeaderError::Unreachable { causes, remedy } => format!("Cannot reach the controller: {causes}. {remedy}"),
    })
}
