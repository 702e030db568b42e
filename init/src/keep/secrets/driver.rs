//! Performs the machine's actions for secrets. A value exists only in the task that reads it and writes its files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use references::summary::{Origin, Version};
use tokio::task::{JoinError, JoinSet};

use super::histories::Histories;
use super::schedule::{CALL_INTERVAL, LeaseId, Outcome, SecretEvent, SecretNotice, SourceId, SourceRecord, TTL_MIN};
use super::state::{LeaseIds, State};
use crate::clock::Clocks;
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::state_files::SECRET_STATE;
use crate::keep::on_change::application::Observation;
use crate::keep::token::Answer;
use crate::keep::token::requests::{TokenRequest, classify};
use crate::keep::token::store::TokenStore;
use crate::log;
use crate::secrets::history;
use crate::secrets::plan::{Plan, Usage};
use crate::secrets::read_vault::lifetime::Lifetime;
use crate::secrets::read_vault::values::Values;
use crate::secrets::read_vault::{self, Mounts, version};
use crate::secrets::write_files::Volumes;
use crate::secrets::wrong_values::null_references;
use crate::vault::VaultError;

/// Vault's errors for a lease that no longer exists, in new and old versions.
const LEASE_IS_UNKNOWN: [&str; 3] = ["lease not found", "lease expired", "invalid lease"];

/// What the tasks share.
struct Shared {
    plan: Arc<Plan>,
    volumes: Volumes,
    histories: Histories,
    /// For each source. Those that expire have their own, so that they never wait for a lookup that hangs.
    mounts: Vec<Arc<Mounts>>,
}

/// The result of a task.
enum Completed {
    /// The `lease_id` must be registered before the machine learns of it.
    Read {
        source: SourceId,
        lifetime: Lifetime,
        version: Option<Version>,
        is_written: bool,
        observation: Option<Observation>,
        null_references: BTreeSet<String>,
    },
    Other(SecretEvent),
}

/// What a request has shown.
pub(crate) struct Finished {
    pub(crate) event: SecretEvent,
    pub(crate) observation: Option<Observation>,
    pub(crate) is_rolled_back: bool,
    /// The secret has changed, and these references are `null`.
    pub(crate) null_references: BTreeSet<String>,
}

pub(crate) struct SecretDriver {
    shared: Arc<Shared>,
    leases: LeaseIds,
    versions: BTreeMap<String, Version>,
    requests: JoinSet<Completed>,
}

impl SecretDriver {
    /// Returns a record for each source too. `tokens` must know the token in the file.
    pub(crate) fn open(
        context: &Context,
        plan: Arc<Plan>,
        tokens: &TokenStore,
        now: Clocks,
    ) -> Result<(Self, Vec<SourceRecord>), ExitError> {
        context.directory.check_replaceable(SECRET_STATE)?;
        let volumes = Volumes::open(Arc::clone(&plan), &context.directory)?;
        if let Some(source) = volumes.missing().first() {
            let what = format!(
                "The init container has not delivered {}. It needs the same SECRET_FILES, SECRET_ENV and mounts as `keep`.",
                plan.sources[*source]
            );
            return Err(ExitError::new(Cause::Configuration, what));
        }
        let state = State::read(&context.config.credentials_path, now).unwrap_or_else(|e| {
            log::error(&format!("Cannot use {SECRET_STATE}: {e}. Reading all secrets again."));
            State::default()
        });
        let records = plan.sources.iter().map(ToString::to_string).map(|name| {
            let saved = state.sources.iter().find(|(other, _)| *other == name);
            let mut record = saved.map_or(SourceRecord::UNKNOWN, |(_, record)| record.clone());
            for lease in record.leases_mut() {
                let token = state.owners.iter().find(|(id, _)| Some(*id) == lease.owner);
                lease.owner = token.and_then(|(_, token)| tokens.id_of(token));
            }
            record
        });
        let records: Vec<_> = records.collect();
        let known_mounts = || Arc::new(Mounts::with(&state.mounts));
        let common = known_mounts();
        let mounts =
            records.iter().map(|record| record.valid_until.map_or_else(|| Arc::clone(&common), |_| known_mounts()));
        let histories = Histories::resume(state.histories, &volumes)?;
        let shared = Arc::new(Shared { mounts: mounts.collect(), plan, volumes, histories });
        Ok((Self { shared, leases: state.leases, versions: state.versions, requests: JoinSet::new() }, records))
    }

    pub(crate) fn volumes(&self) -> &Volumes {
        &self.shared.volumes
    }

    pub(crate) fn histories(&self) -> &Histories {
        &self.shared.histories
    }

    /// `None`: no request is under way.
    pub(crate) async fn next_event(&mut self) -> Option<Result<Finished, JoinError>> {
        Some(self.requests.join_next().await?.map(|completed| match completed {
            Completed::Read { source, lifetime, version, is_written, observation, null_references } => {
                let outcome = if is_written { Outcome::Delivered } else { Outcome::Unwritable };
                let event = SecretEvent::Read(source, outcome(self.leases.register(lifetime)));
                let is_rolled_back = version.is_some_and(|version| self.record_version(source, version));
                Finished { event, observation, is_rolled_back, null_references }
            }
            Completed::Other(event) => {
                Finished { event, observation: None, is_rolled_back: false, null_references: BTreeSet::new() }
            }
        }))
    }

    /// Returns whether the version is older than that of the last read.
    fn record_version(&mut self, source: SourceId, version: Version) -> bool {
        let source = &self.shared.plan.sources[source];
        let last = self.versions.insert(source.to_string(), version);
        let Some(last) = last.filter(|last| version::is_older(version, *last)) else { return false };
        log::warning(&format!(
            "Vault has gone back from version {} of {source} to the older version {}, as after a restored snapshot. The pod \
             follows Vault. If that value is outdated, write the current one again: see docs/recovery.md.",
            last.number, version.number
        ));
        true
    }

    /// `holds_back`: new KV values must stay out of the files.
    pub(crate) fn read(&mut self, source: SourceId, request: TokenRequest, holds_back: bool) {
        let shared = Arc::clone(&self.shared);
        self.requests.spawn(Box::pin(async move {
            let failed = |answer| Completed::Other(SecretEvent::Read(source, Outcome::Failed(answer)));
            shared.read(source, &request, holds_back).await.unwrap_or_else(failed)
        }));
    }

    pub(crate) fn renew(&mut self, source: SourceId, lease: LeaseId, request: TokenRequest) {
        let id = self.lease_id(lease);
        let shared = Arc::clone(&self.shared);
        self.requests.spawn(Box::pin(async move {
            Completed::Other(SecretEvent::Renewed(source, lease, shared.renew(source, &id, &request).await))
        }));
    }

    pub(crate) fn check(&mut self, source: SourceId, lease: LeaseId, request: TokenRequest) {
        let id = self.lease_id(lease);
        let shared = Arc::clone(&self.shared);
        self.requests.spawn(Box::pin(async move {
            Completed::Other(SecretEvent::Checked(source, lease, shared.check(source, &id, &request).await))
        }));
    }

    /// Nothing waits for the answer, because the lease expires anyway.
    pub(crate) fn revoke(&self, source: SourceId, lease: LeaseId, request: TokenRequest) {
        let id = self.lease_id(lease);
        let shared = Arc::clone(&self.shared);
        tokio::spawn(Box::pin(async move { shared.revoke(source, &id, &request).await }));
    }

    fn lease_id(&self, lease: LeaseId) -> String {
        self.leases.get(lease).expect("the machine uses only leases that it has not dropped").to_owned()
    }

    pub(crate) fn save(&mut self, records: Vec<SourceRecord>, context: &Context, tokens: &TokenStore, now: Clocks) {
        self.leases.retain(&records);
        let mut owners: Vec<_> =
            records.iter().flat_map(SourceRecord::leases).filter_map(|lease| lease.owner).collect();
        owners.sort_unstable();
        owners.dedup();
        let Shared { plan, volumes, .. } = &*self.shared;
        let readers = plan.sources.iter().zip(&plan.variable_readers);
        let in_variables = readers.filter(|(_, containers)| !containers.is_empty() && volumes.shows_container_starts());
        let state = State {
            in_variables: in_variables.map(|(source, _)| source.to_string()).collect(),
            owners: owners.into_iter().filter_map(|id| Some((id, tokens.secret(id)?.clone()))).collect(),
            sources: plan.sources.iter().map(ToString::to_string).zip(records).collect(),
            leases: self.leases.clone(),
            mounts: Vec::new(),
            versions: self.versions.clone(),
            histories: plan.sources.iter().map(ToString::to_string).zip(self.histories().all().clone()).collect(),
        };
        if let Err(failure) = state.write(&context.directory, now) {
            log::error(&format!("{} `ready` does not learn of renewals, and may fail.", failure.what));
        }
    }

    pub(crate) fn log(&self, source: SourceId, notice: SecretNotice) {
        let source = &self.shared.plan.sources[source];
        log::error(&match notice {
            SecretNotice::Expired => {
                format!("The secret from {source} has expired or was revoked. `ready` fails until there is a new one.")
            }
            SecretNotice::ShortTtl => format!(
                "The lease of {source} or its token has a TTL below {} s, so a short outage of Vault can interrupt the \
                 application. Raise default_ttl of the secret's role, or token_ttl of the pod's role.",
                TTL_MIN.as_secs()
            ),
            SecretNotice::ShortMaxTtl => format!(
                "{source} needs a new token, but the controller gives a pod only one in {} s. The credentials may expire \
                 first. Raise token_max_ttl of the AppRole to five minutes or more, or set token_period.",
                CALL_INTERVAL.as_secs()
            ),
            SecretNotice::CannotCall => format!(
                "The credentials from {source} will expire with the token, and there is no volume at IDENTITY_PATH to \
                 get a new one. Add the volume, or set token_period on the AppRole."
            ),
        });
    }
}

impl Shared {
    async fn read(&self, id: SourceId, request: &TokenRequest, holds_back: bool) -> Result<Completed, Answer> {
        let source = &self.plan.sources[id];
        let mut vault = request.vault().map_err(|error| failed(&format!("read {source}"), &error, ""))?;
        let read = read_vault::read(&mut vault, &request.token.0, source, &self.mounts[id], request.deadline).await;
        let (values, lifetime) = read.map_err(|error| {
            log::error(&format!("{} The last files stay.", error.text));
            error.vault.as_ref().map_or(Answer::Refused, classify)
        })?;
        let lifetime = request.context.scheduled_lifetime(id, lifetime);
        let expires = matches!(lifetime, Lifetime::Lease { .. } | Lifetime::Certificate(_));
        // An init container may have passed other values on to the application.
        let needs_restart =
            request.context.restarts_on_change() && !(expires && self.plan.usages[id] == Usage::Finished);
        let may_hold_back = holds_back && lifetime == Lifetime::Static && self.plan.is_in_file(id);
        let null_references = self.new_null_references(id, &values);
        let origin = history::origin(&values, &lifetime);
        let written = if needs_restart {
            self.observe_and_write(id, &values, origin, expires, may_hold_back).map(Some)
        } else {
            self.write(id, &values, origin).map(|()| None)
        };
        if let Err(failure) = &written {
            log::error(&format!("{} The last files stay.", failure.what));
        }
        Ok(Completed::Read {
            source: id,
            lifetime,
            version: values.version,
            is_written: written.is_ok(),
            observation: written.ok().flatten(),
            null_references,
        })
    }

    /// A secret that the files already have needs no second warning.
    fn new_null_references(&self, id: SourceId, values: &Values) -> BTreeSet<String> {
        let references = null_references(&self.plan, id, values);
        let is_new = || self.volumes.compare(id, values).is_ok_and(|comparison| comparison.new != comparison.current);
        if !references.is_empty() && is_new() { references } else { BTreeSet::new() }
    }

    fn observe_and_write(
        &self,
        id: SourceId,
        values: &Values,
        origin: Origin,
        expires: bool,
        may_hold_back: bool,
    ) -> Result<Observation, ExitError> {
        let comparison = self.volumes.compare(id, values)?;
        let has_container_started =
            self.plan.variable_readers[id].iter().any(|name| self.volumes.has_started_with_current_variables(name));
        let is_held_back = may_hold_back && comparison.new != comparison.current;
        if is_held_back {
            self.histories.all()[id].is_held_back = true;
            log::debug(&format!("The new values of {} wait for the restart.", self.plan.sources[id]));
        } else {
            self.write(id, values, origin)?;
        }
        Ok(Observation { source: id, comparison, expires, has_container_started, is_held_back })
    }

    fn write(&self, id: SourceId, values: &Values, origin: Origin) -> Result<(), ExitError> {
        self.histories.note_reads(&self.volumes);
        if self.volumes.update(&[(id, values)])? {
            let version = values.version.map(|version| format!(" to version {}", version.number)).unwrap_or_default();
            log::debug(&format!("Updated the files of {}{version}.", self.plan.sources[id]));
        }
        self.histories.on_written(&self.volumes, id, origin)
    }

    async fn renew(&self, id: SourceId, lease_id: &str, request: &TokenRequest) -> Answer {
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

    async fn revoke(&self, id: SourceId, lease_id: &str, request: &TokenRequest) {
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

    async fn check(&self, id: SourceId, lease_id: &str, request: &TokenRequest) -> Answer {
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
