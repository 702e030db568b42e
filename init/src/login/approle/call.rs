//! Calls the controller for a secret_id.

use std::net::IpAddr;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use wire::proof::CALL_PORT;

use crate::controller::identity_volume::IdentityVolume;
use crate::controller::leader::{self, CALL_REMEDY, LeaderError, Purpose, RETRY_WAIT_MAX};
use crate::net::http_client::{Stream, describe};
use crate::{entropy, log};

/// Returns the connection over which the leader is about to push. Otherwise logs why not, and returns the least wait.
pub(crate) async fn controller(identity: &IdentityVolume) -> Result<(Box<dyn Stream>, IpAddr), Duration> {
    let (causes, remedy) = match leader::send(identity, Purpose::Call).await {
        Ok((response, address)) => match hyper::upgrade::on(response).await {
            Ok(upgraded) => return Ok((Box::new(TokioIo::new(upgraded)), address)),
            Err(e) => (format!("{address}: {}", describe(&e)), CALL_REMEDY),
        },
        Err(LeaderError::Refused { why, wait }) => {
            let host = &identity.controller_host;
            log::error(&format!("The controller at {host} refuses the call: {why}. Trying again."));
            return Err(wait);
        }
        Err(LeaderError::Unreachable { causes, remedy }) => (causes, remedy),
    };

    log_failure(identity, &causes, remedy);
    Err(Duration::ZERO)
}

/// For a caller that gives [`controller`] less time than it may need.
pub(crate) fn log_no_answer(identity: &IdentityVolume, limit: Duration) {
    log_failure(identity, &format!("no answer from DNS or a leader within {} s", limit.as_secs()), CALL_REMEDY);
}

fn log_failure(identity: &IdentityVolume, causes: &str, remedy: &str) {
    let host = &identity.controller_host;
    log::error(&format!("Cannot call the controller at {host}:{CALL_PORT} ({causes}). Trying again. {remedy}"));
}

/// 1 s, 2 s, 4 s and so on.
pub(crate) fn retry_wait(failures: u32) -> Duration {
    entropy::jitter(Duration::from_secs(1 << failures.min(6)).min(RETRY_WAIT_MAX))
}
