//! Whether the application has the latest values.
//!
//! [`KNOWN_VERSION`] has the version of the volumes with those values, so a change is not lost if `keep` is killed. The
//! init container removes that file. Digests of values are only in memory.

use std::sync::Arc;

use crate::config::OnChange;
use crate::context::Context;
use crate::exit::ExitError;
use crate::files::KNOWN_VERSION;
use crate::files::directory::read_file;
use crate::log;
use crate::secrets::write_files::{Comparison, Digest, Volumes};

/// 29 bytes for each volume, with a wide margin.
const VERSION_BYTES_MAX: usize = 64 << 10;

/// No volume has these versions.
const OUTDATED: &str = "outdated";
const RESTARTING: &str = "restarting";

/// A read of a source whose change needs a restart.
pub(crate) struct Observation {
    pub(crate) source: usize,
    pub(crate) comparison: Comparison,
    /// The files still have the earlier values.
    pub(crate) is_held_back: bool,
}

#[derive(Clone, Default)]
struct Source {
    /// Of the values that the files had when `keep` started.
    first: Option<Digest>,
    has_changed: bool,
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

/// Whether the init container has run since the last start of `keep` with ON_CHANGE.
pub(crate) fn has_just_started(context: &Context) -> bool {
    !context.config.credentials_path.join(KNOWN_VERSION).exists()
}

impl Application {
    /// Before the first read.
    pub(crate) fn open(context: Arc<Context>, volumes: Option<&Volumes>) -> Result<Self, ExitError> {
        let version = read_version(&context, volumes)?;
        let known_version = match read_file(&context.config.credentials_path.join(KNOWN_VERSION), VERSION_BYTES_MAX) {
            _ if context.config.on_change.is_none() => String::new(),
            Ok(known) => String::from_utf8_lossy(&known).into_owned(),
            Err(_) => {
                context.directory.write_private(KNOWN_VERSION, version.as_bytes())?;
                version.clone()
            }
        };
        let sources = vec![Source::default(); context.plan.as_ref().map_or(0, |plan| plan.sources.len())];
        Ok(Self { context, was_outdated: version != known_version, version, known_version, sources })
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

    /// The last start of `keep` has asked for a restart, but the init container has not run.
    pub(crate) fn has_missed_restart(&self) -> bool {
        self.known_version == RESTARTING
    }

    /// After each read, which may have changed the files.
    pub(crate) fn on_read(&mut self, observation: Option<Observation>, volumes: Option<&Volumes>) {
        if let Some(Observation { source, comparison, is_held_back }) = observation {
            let source = &mut self.sources[source];
            source.has_changed = *source.first.get_or_insert(comparison.current) != comparison.new;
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

    pub(crate) fn announce_restart(&self) -> Result<(), ExitError> {
        self.context.directory.write_private(KNOWN_VERSION, RESTARTING.as_bytes())
    }
}

fn read_version(context: &Context, volumes: Option<&Volumes>) -> Result<String, ExitError> {
    match (&context.config.on_change, volumes) {
        (Some(on_change), Some(volumes)) => volumes.version(!matches!(on_change, OnChange::Reload(_))),
        _ => Ok(String::new()),
    }
}
