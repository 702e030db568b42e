//! The state of the secrets: the init container writes it, `keep` takes it over, and `ready` checks it.
//!
//! It has leases, their tokens, times and digests, but no values. Times are in Unix time, because they outlive the process.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::time::Duration;

use references::summary::Version;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::schedule::{LeaseId, SourceRecord};
use crate::clock::{Clocks, FOREVER, Time};
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::directory::{Directory, read_file};
use crate::files::state_files::{KNOWN_VERSION, SECRET_STATE};
use crate::files::token_file;
use crate::keep::token::TokenId;
use crate::log;
use crate::secrets::deliver::Read;
use crate::secrets::history::History;
use crate::secrets::read_vault::Mount;
use crate::secrets::read_vault::lifetime::Lifetime;
use crate::secrets::write_files::Volumes;
use crate::vault::Secret;

/// Five leases for each of the most references, with a wide margin.
const BYTES_MAX: usize = 4 << 20;

/// No time that we write is later, and sums of such times do not overflow.
const TIME_MAX: Duration = FOREVER.saturating_mul(8);

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct State {
    /// Each with its path and parameters.
    pub(crate) sources: Vec<(String, SourceRecord)>,
    pub(crate) leases: LeaseIds,
    pub(crate) owners: Vec<(TokenId, Secret)>,
    /// Only the init container writes them, so a `keep` that restarts looks them up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) mounts: Vec<Mount>,
    /// The latest read of each KV source has returned this version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) versions: BTreeMap<String, Version>,
    /// Running containers have these sources in variables, and `keep` can see their restarts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) in_variables: Vec<String>,
    /// Each source has one. The state of 0.6.0 has none.
    #[serde(default)]
    pub(crate) histories: BTreeMap<String, History>,
    /// Vault says at these paths whether a source's certificate is revoked.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) status_paths: BTreeMap<String, String>,
}

/// The `lease_id` for which each [`LeaseId`] stands.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct LeaseIds {
    ids: Vec<(LeaseId, String)>,
    next: u32,
}

impl LeaseIds {
    pub(crate) fn get(&self, id: LeaseId) -> Option<&str> {
        self.ids.iter().find(|(other, _)| *other == id).map(|(_, text)| text.as_str())
    }

    /// Forgets all leases that are not in `records`.
    pub(crate) fn retain(&mut self, records: &[SourceRecord]) {
        let held: BTreeSet<u32> = records.iter().flat_map(SourceRecord::leases).map(|lease| lease.id.0).collect();

        self.ids.retain(|(id, _)| held.contains(&id.0));
    }

    /// Keeps the `lease_id`, and returns what the machine may know.
    pub(crate) fn register(&mut self, lifetime: Lifetime) -> Lifetime<LeaseId> {
        match lifetime {
            Lifetime::Pinned => Lifetime::Pinned,
            Lifetime::Static => Lifetime::Static,
            Lifetime::Rotates(left) => Lifetime::Rotates(left.min(FOREVER)),
            Lifetime::Scheduled(rotation) => Lifetime::Scheduled(rotation),
            Lifetime::Token(life) => Lifetime::Token(life.min(FOREVER)),
            Lifetime::Certificate(life) => Lifetime::Certificate(life.min(FOREVER)),
            Lifetime::Lease { id: text, length, is_renewable } => {
                let id = LeaseId(self.next);
                self.next = self.next.wrapping_add(1);
                self.ids.push((id, text));
                // A lease without a TTL never expires, but still ends with its token.
                let length = if length.is_zero() { FOREVER } else { length.min(FOREVER) };
                Lifetime::Lease { id, length, is_renewable: is_renewable && length != FOREVER }
            }
        }
    }
}

impl State {
    /// The times of the result are on the boot clock.
    pub(crate) fn read(directory: &Path, now: Clocks) -> io::Result<Self> {
        let content = read_file(&directory.join(SECRET_STATE), BYTES_MAX)?;
        // The parser's error may quote the content.
        let invalid = || io::Error::other("the init container did not write it");
        let mut state: Self = serde_json::from_slice(&content).map_err(|_| invalid())?;
        state.convert_times(|time| (time.min(TIME_MAX) + now.boot).saturating_sub(now.wall));

        for lease in state.sources.iter_mut().flat_map(|(_, record)| record.leases_mut()) {
            if lease.length > FOREVER || state.leases.get(lease.id).is_none() {
                return Err(invalid());
            }
            // The wall clock may have been set back since.
            lease.expires = lease.expires.min(now.boot + lease.length);
        }

        Ok(state)
    }

    pub(crate) fn write(mut self, directory: &Directory, now: Clocks) -> Result<(), ExitError> {
        // Zero means "at once" on both clocks.
        self.convert_times(|time| if time.is_zero() { time } else { (time + now.wall).saturating_sub(now.boot) });
        let content = Zeroizing::new(serde_json::to_vec(&self).expect("strings and numbers can be encoded"));
        directory.write_private(SECRET_STATE, &content)
    }

    fn convert_times(&mut self, convert: impl Fn(Time) -> Time) {
        for (_, record) in &mut self.sources {
            for time in [&mut record.read_at, &mut record.valid_until, &mut record.rotation_due] {
                *time = time.map(&convert);
            }

            record.leases_mut().for_each(|lease| lease.expires = convert(lease.expires));
            if let Some((first, _)) = &mut record.first_replaced {
                first.expires = convert(first.expires);
                first.since = convert(first.since);
            }
        }
    }
}

/// Leaves the state for `keep`.
pub(crate) fn hand_over(
    context: &Context,
    volumes: &Volumes,
    reads: Vec<Read>,
    mounts: Vec<Mount>,
) -> Result<(), ExitError> {
    // After a restart of the node, the application starts with the new files.
    context.directory.remove(KNOWN_VERSION)?;

    let now = Clocks::read();
    let owner = TokenId(0);
    let token = token_file::read(&context.config.credentials_path)
        .map_err(|e| ExitError::new(Cause::Directory, format!("Cannot read {}: {e}.", token_file::NAME)))?;
    let (_, token_expires) = crate::keep::token::store::lease_of(&token, now.boot);

    let mut state = State { mounts, ..State::default() };
    let digests = volumes.digests()?;
    for Read { id, source, lifetime, origin, status_path, asked } in reads {
        state.status_paths.extend(status_path.map(|path| (source.to_string(), path)));
        state.versions.extend(origin.version.map(|version| (source.to_string(), version)));
        state.histories.insert(source.to_string(), History::new(origin, digests[id].clone()));

        let lifetime = state.leases.register(context.scheduled_lifetime(id, lifetime));
        let mut record = SourceRecord::new(lifetime, asked.boot, owner, context.refresh_interval());
        if let Some(lease) = record.current {
            record.valid_until = Some(lease.expires.min(token_expires));
        }

        state.sources.push((source.to_string(), record));
    }

    if !state.leases.ids.is_empty() {
        state.owners.push((owner, token.client_token));
    }

    state.write(&context.directory, now)
}

/// The log of the `keep` that has written the files is hard to find after a restart.
pub(crate) fn log_versions(directory: &Path) {
    for (source, version) in State::read(directory, Clocks::read()).unwrap_or_default().versions {
        log::debug(&format!("The files have version {} of {source}.", version.number));
    }
}

/// For `ready`: why the secrets cannot be used. With a `variable_remedy`, those that the containers have started with
/// count too.
pub(crate) fn secret_problem(directory: &Path, variable_remedy: Option<&str>) -> Option<String> {
    const SEE_LOG: &str = "The log of `keep` says why.";
    let now = Clocks::read();
    let state = match State::read(directory, now) {
        Ok(state) => state,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return None,
        Err(e) => return Some(format!("Cannot use {}: {e}. {SEE_LOG}", directory.join(SECRET_STATE).display())),
    };
    state.sources.iter().find_map(|(name, record)| {
        if record.valid_until.is_some_and(|until| until <= now.boot) {
            return Some(format!("The secret from {name} has expired or was revoked. {SEE_LOG}"));
        }

        let remedy = variable_remedy?;
        let (first, _) = record.first_replaced?;
        if first.expires <= now.boot && state.in_variables.contains(name) {
            return Some(format!("A variable has a secret from {name} that has expired or was revoked. {remedy}"));
        }
        None
    })
}
