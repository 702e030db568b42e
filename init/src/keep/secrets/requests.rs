//! The requests of `keep` about secrets. A value exists only until its files are written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, PoisonError};

use references::summary::{Origin, Version};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use wire::refused_value::RefusedValue;

use super::histories::Histories;
use super::revocations::Check;
use super::round::Round;
use super::schedule::{Outcome, SecretEvent, SourceId};
use super::writes::{Change, Writes, Written};
use crate::keep::on_change::application::Observation;
use crate::keep::token::requests::{TokenRequest, classify};
use crate::keep::token::{Answer, TokenId};
use crate::net::budget::{Budget, Reservation};
use crate::secrets::history;
use crate::secrets::plan::{Plan, Usage};
use crate::secrets::read_vault::lifetime::Lifetime;
use crate::secrets::read_vault::values::Values;
use crate::secrets::read_vault::{self, Mounts, ReadError};
use crate::secrets::stored_certificates::expired_certificates;
use crate::secrets::write_files::{Errors, Unchanged, Volumes};
use crate::vault::VaultError;
use crate::{clock, log};

/// Vault's errors for a lease that no longer exists, in new and old versions.
const LEASE_IS_UNKNOWN: [&str; 3] = ["lease not found", "lease expired", "invalid lease"];

/// Reads of values that do not expire, at one time. Each has its own connection. The others never wait for them.
pub(super) const READS_MAX: usize = 4;

pub(crate) struct Read {
    pub(crate) source: SourceId,
    pub(crate) token: TokenId,
    /// The files have credentials from this source that expire.
    pub(crate) expires: bool,
    /// New KV values must stay out of the files.
    pub(crate) holds_back: bool,
}

/// What the tasks share.
pub(super) struct Shared {
    pub(super) plan: Arc<Plan>,
    pub(super) volumes: Volumes,
    pub(super) histories: Histories,
    pub(super) round: Round,
    pub(super) writes: Writes,
    /// It has [`READS_MAX`] permits.
    pub(super) turns: Semaphore,
    pub(super) budget: Budget,
    /// The last response of each source keeps its part of the budget. So `keep` refuses what a new pod would refuse.
    pub(super) responses: Mutex<BTreeMap<SourceId, Reservation>>,
    /// So many reads have written files, and the driver has not got their results yet.
    pub(super) unreported_writes: AtomicUsize,
    /// For each source. Those that expire have their own, so that they never wait for a lookup that hangs.
    pub(super) mounts: Vec<Arc<Mounts>>,
}

/// The result of a task.
pub(super) enum Completed {
    /// The `lease_id` must be registered before the machine learns of it.
    Read {
        source: SourceId,
        accepted_token: Option<TokenId>,
        lifetime: Lifetime,
        version: Option<Version>,
        status_path: Option<String>,
        is_written: bool,
        is_unchanged: bool,
        /// The files had other values, whether or not the new ones are held back.
        has_new_values: bool,
        observation: Option<Observation>,
        expired_certificates: BTreeSet<String>,
        refused_value: Option<Box<RefusedValue>>,
    },
    Certificate(Check, Result<bool, Answer>),
    Other(SecretEvent),
}

impl Shared {
    pub(super) async fn read(&self, read: Read, mut request: TokenRequest) -> Result<Completed, Outcome> {
        let id = read.source;
        let asked_at = Instant::now();
        let turn = if read.expires { None } else { self.turns.acquire().await.ok() };
        request.deadline += asked_at.elapsed();

        let (mut values, lifetime) = Box::pin(self.ask_vault(id, &request)).await?;
        drop(turn);

        let lifetime = request.context.scheduled_lifetime(id, lifetime);
        let expires = matches!(lifetime, Lifetime::Lease { .. } | Lifetime::Certificate(_));
        // An init container may have passed other values on to the application.
        let needs_restart =
            request.context.restarts_on_change() && !(expires && self.plan.usages[id] == Usage::Finished);
        let may_hold_back = read.holds_back && lifetime == Lifetime::Static && self.plan.is_in_file(id);
        let origin = history::origin(&self.plan, id, &values, &lifetime);

        let expired_certificates = expired_certificates(&self.plan, id, &values, clock::now());
        let (version, status_path) = (values.version, values.status_path.take());
        let accepted_token = values.proves_token.then_some(read.token);

        let unchanged = if self.round.add_read(id) { self.volumes.unchanged(id, &values) } else { None };
        let is_unchanged = unchanged.is_some();

        let written = match unchanged {
            Some(unchanged) => {
                let observation = self.record_unchanged(id, unchanged, origin, expires, needs_restart);
                Ok(Written { has_new_values: false, observation })
            }
            None => self.write(Change { source: id, values, origin, expires, needs_restart, may_hold_back }).await,
        };
        if let Err(failure) = &written {
            log::error(&format!("{} The last files stay.", failure.what));
        }

        let refused_key = written.as_ref().err().and_then(|failure| failure.key.as_deref());
        Ok(Completed::Read {
            expired_certificates,
            refused_value: refused_key.map(|key| Box::new(RefusedValue::new(key))),
            source: id,
            accepted_token,
            lifetime,
            version,
            status_path,
            is_written: written.is_ok(),
            is_unchanged,
            has_new_values: written.as_ref().is_ok_and(|written| written.has_new_values),
            observation: written.ok().and_then(|written| written.observation),
        })
    }

    async fn ask_vault(&self, id: SourceId, request: &TokenRequest) -> Result<(Values, Lifetime), Outcome> {
        let source = &self.plan.sources[id];
        let mut vault =
            request.vault().map_err(|error| Outcome::Failed(failed(&format!("read {source}"), &error, "")))?;
        let token = &request.token.0;

        self.set_response(id, Reservation::default());
        let read =
            read_vault::read(&mut vault, token, &self.plan, id, &self.mounts[id], &self.budget, request.deadline).await;
        let (mut values, lifetime, reservation) = read.map_err(|error| {
            log::error(&format!("{} The last files stay.", error.text));
            self.tell_writer(id, &error);
            match error.is_over_budget {
                // Vault is not to blame.
                true => Outcome::Unwritable(Lifetime::Static),
                false => Outcome::Failed(error.vault.as_ref().map_or(Answer::Refused, classify)),
            }
        })?;
        self.set_response(id, reservation);

        if self.may_have_new_mount(id, &values) {
            let found = self.mounts[id].current_accessor(&mut vault, token, source, request.deadline).await;
            values.mount = found.unwrap_or(values.mount);
        }
        Ok((values, lifetime))
    }

    fn set_response(&self, id: SourceId, reservation: Reservation) {
        self.responses.lock().unwrap_or_else(PoisonError::into_inner).insert(id, reservation);
    }

    fn tell_writer(&self, id: SourceId, error: &ReadError) {
        let add = |errors: &mut Errors| errors.add_failed_read(&self.plan, id, &error.text, error.is_outage());

        if self.plan.writes_secrets
            && let Err(failure) = self.volumes.change_errors(add)
        {
            log::error(&failure.what);
        }
    }

    /// A mount that is created again at its path refuses no read. Only its versions show it, because they start again.
    fn may_have_new_mount(&self, id: SourceId, values: &Values) -> bool {
        let Some((last, new)) = self.histories.version(id).zip(values.version) else { return false };

        new.number <= last.number && new.created_micros > last.created_micros
    }

    fn record_unchanged(
        &self,
        id: SourceId,
        unchanged: Unchanged,
        origin: Origin,
        expires: bool,
        needs_restart: bool,
    ) -> Option<Observation> {
        let Unchanged { comparison, digests } = unchanged;
        // A new version may have the same values.
        self.histories.record(id, origin, digests);

        if !needs_restart {
            return None;
        }

        let has_container_started = self.has_container_started(id);
        Some(Observation { source: id, comparison, expires, has_container_started, is_held_back: false })
    }

    pub(super) fn has_container_started(&self, id: SourceId) -> bool {
        self.plan.variable_readers[id].iter().any(|name| self.volumes.has_started_with_current_variables(name))
    }

    pub(super) async fn renew(&self, id: SourceId, lease_id: &str, request: &TokenRequest) -> Answer {
        let source = &self.plan.sources[id];
        let lease = request.about_lease(source.namespace(), lease_id);
        let renewed = async { request.vault()?.renew_lease(&lease).await };
        let error = match renewed.await {
            Ok(granted) => {
                log::debug(&format!("Renewed the lease of {source} for {} s.", granted.as_secs()));
                return Answer::Renewed { granted, is_capped: false };
            }
            Err(error) => error,
        };

        let permission = format!("The token needs the permission `update` on {}sys/leases/renew.", source.namespace());
        let answer = failed(&format!("renew the lease of {source}"), &error, &permission);
        if error.contains(&LEASE_IS_UNKNOWN) { Answer::Unknown } else { answer }
    }

    pub(super) async fn revoke(&self, id: SourceId, lease_id: &str, request: &TokenRequest) {
        let source = &self.plan.sources[id];
        let lease = request.about_lease(source.namespace(), lease_id);
        let revoked = async { request.vault()?.revoke_lease(&lease).await };
        let what = format!("the lease of {source} from before the restart");
        match revoked.await {
            Ok(()) => log::debug(&format!("Revoked {what}.")),
            // Few roles have this permission, so its lack is no error.
            Err(error) if classify(&error) == Answer::Forbidden => log::debug(&format!(
                "No longer renewing {what}. It stays valid until it expires, because the token lacks the permission \
                 `update` on {}sys/leases/revoke.",
                source.namespace()
            )),
            Err(error) => {
                log::error(&format!("Cannot revoke {what}, so it stays valid until it expires: {}.", error.text()));
            }
        }
    }

    pub(super) async fn is_revoked(&self, check: &Check, request: &TokenRequest) -> Result<bool, Answer> {
        let checked = async { request.vault()?.is_revoked(&check.status_path, request.deadline).await };
        let operation = format!("check whether the certificate of {} is revoked", self.plan.sources[check.source]);
        checked.await.map_err(|error| failed(&operation, &error, "Let pods reach cert/ on its mount."))
    }

    pub(super) async fn check(&self, id: SourceId, lease_id: &str, request: &TokenRequest) -> Answer {
        if request.role.has_limited_uses() {
            return Answer::Valid(None);
        }

        let source = &self.plan.sources[id];
        let lease = request.about_lease(source.namespace(), lease_id);
        let checked = async { request.vault()?.check_lease(&lease).await };
        match checked.await {
            Ok(true) => Answer::Valid(None),
            Ok(false) => Answer::Unknown,
            Err(error) if error.contains(&LEASE_IS_UNKNOWN) => Answer::Unknown,
            // A renewal follows, and logs its own error.
            Err(error) if classify(&error) == Answer::Forbidden => Answer::Forbidden,
            Err(error) => failed(&format!("check the lease of {source}"), &error, ""),
        }
    }
}

/// Logs the error. `if_forbidden`: the remedy for a 403.
fn failed(operation: &str, error: &VaultError, if_forbidden: &str) -> Answer {
    let answer = classify(error);
    let remedy = if answer == Answer::Forbidden { if_forbidden } else { error.remedy().unwrap_or_default() };
    log::error(format!("Cannot {operation}: {}. {remedy}", error.text()).trim_end());
    answer
}
