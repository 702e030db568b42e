//! Whether the application has the latest values.
//!
//! [`KNOWN_VERSION`] has the version of the volumes with those values, so a change is not lost if `keep` is killed. The
//! init container removes that file. Digests of values are only in memory.

use std::sync::Arc;

use wire::report::Failure;

use crate::config::OnChange;
use crate::context::Context;
use crate::exit::ExitError;
use crate::files::directory::read_file;
use crate::files::state_files::KNOWN_VERSION;
use crate::log;
use crate::secrets::write_files::{Comparison, Digest, Volumes};

/// 29 bytes for each volume, with a wide margin.
const VERSION_BYTES_MAX: usize = 64 << 10;

/// No volume has this version.
const OUTDATED: &str = "outdated";

/// A read of a source whose change needs a restart.
pub(crate) struct Observation {
    pub(crate) source: usize,
    pub(crate) comparison: Comparison,
    pub(crate) expires: bool,
    /// A container has started with the variables that the files had before this read.
    pub(crate) has_container_started: bool,
    /// The files still have the earlier values.
    pub(crate) is_held_back: bool,
}

#[derive(Clone, Default)]
struct Source {
    /// Of the values that the files had when `keep` started.
    first: Option<Digest>,
    has_changed: bool,
    /// A container has started with a later value, so the return of the first one is a change too.
    has_reached_container: bool,
    expires: bool,
    is_held_back: bool,
}

pub(crate) struct Application {
    context: Arc<Context>,
    /// Of the volumes. Empty without ON_CHANGE.
    version: String,
    known_version: String,
    /// Before this start of `keep`, which therefore does not know the application's values.
    was_outdated: bool,
    sources: Vec<Source>,
}

impl Application {
    /// Before the first read.
    pub(crate) fn open(context: Arc<Context>, volumes: Option<&Volumes>) -> Result<Self, ExitError> {
        let version = read_version(&context, volumes)?;
        let known_version = match read_file(&context.config.credentials_path.join(KNOWN_VERSION), VERSION_BYTES_MAX) {
            _ if context.config.on_change.is_none() => String::new(),
            Ok(known) => String::from_utf8_lossy(&known).into_owned(),
            Err(_) => version.clone(),
        };

        let sources = vec![Source::default(); context.source_count()];
        Ok(Self { context, was_outdated: version != known_version, version, known_version, sources })
    }

    pub(crate) fn save(&self) -> Result<(), ExitError> {
        if self.context.config.on_change.is_none() {
            return Ok(());
        }
        self.context.directory.write_private(KNOWN_VERSION, self.known_version.as_bytes())
    }

    pub(crate) fn version(&self) -> &str {
        &self.version
    }

    pub(crate) fn is_outdated(&self) -> bool {
        self.version != self.known_version
    }

    pub(crate) fn has_held_back_values(&self) -> bool {
        self.sources.iter().any(|source| source.is_held_back)
    }

    /// Whether a change is not the regular replacement of credentials that still work.
    pub(crate) fn has_urgent_change(&self) -> bool {
        self.was_outdated || self.sources.iter().any(|source| source.has_changed && !source.expires)
    }

    /// Whether the files lack a change after this failed read, or have a value that was deleted since.
    pub(crate) fn needs_read(&self, source: usize, failure: Failure) -> bool {
        let is_in_file = self.context.plan.as_ref().is_some_and(|plan| plan.is_in_file(source));
        let source = &self.sources[source];
        match failure {
            Failure::NotWritten => true,
            Failure::Refused => source.has_changed,
            // An earlier start of `keep` may have held a new value back.
            _ => self.was_outdated && source.first.is_none() && is_in_file,
        }
    }

    /// After each read, which may have changed the files.
    pub(crate) fn on_read(&mut self, observation: Option<Observation>, volumes: Option<&Volumes>) {
        if let Some(Observation { source, comparison, expires, has_container_started, is_held_back }) = observation {
            let source = &mut self.sources[source];
            let first = *source.first.get_or_insert(comparison.current);
            source.has_reached_container |= has_container_started && first != comparison.current;
            source.has_changed = first != comparison.new || source.has_reached_container;
            source.expires = expires;
            source.is_held_back = is_held_back;
        }

        match read_version(&self.context, volumes) {
            Ok(version) => self.version = version,
            Err(failure) => log::error(&failure.what),
        }

        if self.context.restarts_on_change() && !self.was_outdated {
            // A value may have been changed back, or may not concern the application.
            let has_changed = self.sources.iter().any(|source| source.has_changed);
            self.set_known_version(if has_changed { OUTDATED.to_owned() } else { self.version.clone() });
        }
    }

    pub(crate) fn set_known_version(&mut self, version: String) {
        if version != self.known_version
            && let Err(failure) = self.context.directory.write_private(KNOWN_VERSION, version.as_bytes())
        {
            log::error(&format!("{} If `keep` restarts, it may repeat or miss a change.", failure.what));
        }
        self.known_version = version;
    }
}

fn read_version(context: &Context, volumes: Option<&Volumes>) -> Result<String, ExitError> {
    match (&context.config.on_change, volumes) {
        (Some(on_change), Some(volumes)) => volumes.version(!matches!(on_change, OnChange::Reload(_))),
        _ => Ok(String::new()),
    }
}
