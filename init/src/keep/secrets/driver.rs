//! Performs the machine's actions for secrets. Each request gets a task.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use references::summary::Version;
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinSet};
use wire::refused_value::RefusedValue;

use super::histories::Histories;
pub(crate) use super::requests::Read;
use super::requests::{Completed, READS_MAX, Shared};
use super::revocations::{Check, Revocations};
use super::round::Round;
use super::schedule::{CALL_INTERVAL, LeaseId, Outcome, SecretEvent, SecretNotice, SourceId, SourceRecord, TTL_MIN};
use super::state::{LeaseIds, State};
use super::writes::Writes;
use crate::clock::Clocks;
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::state_files::SECRET_STATE;
use crate::keep::on_change::application::Observation;
use crate::keep::token::TokenId;
use crate::keep::token::requests::TokenRequest;
use crate::keep::token::store::TokenStore;
use crate::net::budget::Budget;
use crate::secrets::plan::Plan;
use crate::secrets::read_vault::{Mounts, version};
use crate::secrets::tree::TOTAL_BYTES_MAX;
use crate::secrets::write_files::Volumes;
use crate::{log, variables};

/// Compared with the last read of the source. If it has no versions, other values count as newer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum VersionChange {
    None,
    Newer,
    Older,
}

/// What a request has shown.
pub(crate) struct Finished {
    pub(crate) event: SecretEvent,
    pub(crate) accepted_token: Option<TokenId>,
    pub(crate) observation: Option<Observation>,
    pub(crate) version_change: VersionChange,
    pub(crate) expired_certificates: BTreeSet<String>,
    pub(crate) refused_value: Option<RefusedValue>,
}

impl Finished {
    fn with(event: SecretEvent) -> Self {
        Self {
            event,
            accepted_token: None,
            observation: None,
            version_change: VersionChange::None,
            expired_certificates: BTreeSet::new(),
            refused_value: None,
        }
    }
}

pub(crate) struct SecretDriver {
    shared: Arc<Shared>,
    leases: LeaseIds,
    versions: BTreeMap<String, Version>,
    /// The state file has this revision of the histories. It is `None` if the file lacks one of the `versions`.
    saved_revision: Option<u64>,
    pub(crate) revocations: Revocations,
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
        if let Some(source) = volumes.missing().first().filter(|_| !plan.writes_secrets) {
            let remedy = if variables::is_from_label() {
                "An edit of vault-secret-files reaches only new pods, so replace this one."
            } else {
                "It needs the same SECRET_FILES, SECRET_ENV and mounts as `keep`."
            };
            let what = format!("The init container has not delivered {}. {remedy}", plan.sources[*source]);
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
        let mut revocations = Revocations::new(plan.refresh_interval);
        for (id, source) in plan.sources.iter().enumerate() {
            if let Some(path) = state.status_paths.get(&source.to_string()) {
                revocations.watch(id, path.clone(), now.boot);
            }
        }

        let round = Round::new(plan.sources.len());
        let shared = Arc::new(Shared {
            mounts: mounts.collect(),
            plan,
            volumes,
            histories,
            round,
            writes: Writes::default(),
            turns: Semaphore::new(READS_MAX),
            budget: Budget::new(TOTAL_BYTES_MAX),
            responses: Mutex::default(),
            unreported_writes: 0.into(),
        });

        Ok((
            Self {
                shared,
                leases: state.leases,
                versions: state.versions,
                saved_revision: Some(0),
                revocations,
                requests: JoinSet::new(),
            },
            records,
        ))
    }

    pub(crate) fn volumes(&self) -> &Volumes {
        &self.shared.volumes
    }

    pub(crate) fn histories(&self) -> &Histories {
        &self.shared.histories
    }

    /// Whether the histories have a change that [`Self::next_event`] has not returned yet.
    pub(crate) fn has_unreported_write(&self) -> bool {
        self.shared.unreported_writes.load(Ordering::Relaxed) > 0
    }

    /// `None`: no request is under way.
    pub(crate) async fn next_event(&mut self) -> Option<Result<Finished, JoinError>> {
        Some(self.requests.join_next().await?.map(|completed| match completed {
            Completed::Read {
                source,
                accepted_token,
                lifetime,
                version,
                status_path,
                is_written,
                is_unchanged,
                has_new_values,
                observation,
                expired_certificates,
                refused_value,
            } => {
                if !is_unchanged {
                    self.shared.unreported_writes.fetch_sub(1, Ordering::Relaxed);
                }

                if let Some(path) = status_path.filter(|_| is_written) {
                    self.revocations.watch(source, path, Clocks::read().boot);
                }
                let outcome = if is_written { Outcome::Delivered } else { Outcome::Unwritable };
                let event = SecretEvent::Read(source, outcome(self.leases.register(lifetime)));
                let version_change = match version {
                    Some(version) => self.record_version(source, version),
                    None if has_new_values => {
                        // An optional secret may be deleted, and come back with the same version.
                        self.versions.remove(&self.shared.plan.sources[source].to_string());
                        VersionChange::Newer
                    }
                    None => VersionChange::None,
                };
                Finished {
                    event,
                    accepted_token,
                    observation,
                    version_change,
                    expired_certificates,
                    refused_value: refused_value.map(|refused| *refused),
                }
            }
            Completed::Certificate(check, answer) => {
                let is_revoked = self.revocations.on_answer(&check, answer, Clocks::read().boot);
                Finished::with(SecretEvent::CertificateChecked { source: check.source, is_revoked })
            }
            Completed::Other(event) => Finished::with(event),
        }))
    }

    fn record_version(&mut self, source: SourceId, version: Version) -> VersionChange {
        let source = &self.shared.plan.sources[source];
        let last = self.versions.insert(source.to_string(), version);
        if last == Some(version) {
            return VersionChange::None;
        }
        self.saved_revision = None;

        let Some(last) = last.filter(|last| version::is_older(version, *last)) else { return VersionChange::Newer };
        log::warning(&format!(
            "Vault has gone back from version {} of {source} to the older version {}, as after a restored snapshot. The pod \
             follows Vault. If that value is outdated, write the current one again: see docs/recovery.md.",
            last.number, version.number
        ));
        VersionChange::Older
    }

    pub(crate) fn read(&mut self, read: Read, request: TokenRequest) {
        let shared = Arc::clone(&self.shared);
        let source = read.source;
        self.requests.spawn(Box::pin(async move {
            let failed = |outcome| Completed::Other(SecretEvent::Read(source, outcome));
            shared.read(read, request).await.unwrap_or_else(failed)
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

    pub(crate) fn check_certificate(&mut self, check: Check, request: TokenRequest) {
        let shared = Arc::clone(&self.shared);
        self.requests.spawn(Box::pin(async move {
            let answer = shared.is_revoked(&check, &request).await;
            Completed::Certificate(check, answer)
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

    /// Whether a history or a version has changed. The machine does not know those. The results of one write are saved together.
    pub(crate) fn needs_save(&self) -> bool {
        self.saved_revision != Some(self.histories().revision()) && !self.has_unreported_write()
    }

    pub(crate) fn save(&mut self, records: Vec<SourceRecord>, context: &Context, tokens: &TokenStore, now: Clocks) {
        self.saved_revision = Some(self.histories().revision());
        self.leases.retain(&records);

        let mut owners: Vec<_> =
            records.iter().flat_map(SourceRecord::leases).filter_map(|lease| lease.owner).collect();
        owners.sort_unstable();
        owners.dedup();

        let Shared { plan, volumes, .. } = &*self.shared;
        let readers = plan.sources.iter().zip(&plan.variable_readers);
        let in_variables = readers.filter(|(_, containers)| !containers.is_empty() && volumes.shows_container_starts());
        let status_paths = self.revocations.status_paths();
        let state = State {
            status_paths: status_paths.map(|(id, path)| (plan.sources[id].to_string(), path.clone())).collect(),
            in_variables: in_variables.map(|(source, _)| source.to_string()).collect(),
            owners: owners.into_iter().filter_map(|id| Some((id, tokens.secret(id)?.clone()))).collect(),
            sources: plan.sources.iter().map(ToString::to_string).zip(records).collect(),
            leases: self.leases.clone(),
            mounts: Vec::new(),
            versions: self.versions.clone(),
            histories: plan.sources.iter().map(ToString::to_string).zip(self.histories().all()).collect(),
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
