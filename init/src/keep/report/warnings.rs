//! The warnings about new values. They need an Event, but must not stop a restart.

use std::time::Duration;

use wire::warning::Warning;

use super::reporter::Warnings;
use crate::clock::Time;
use crate::log;
use crate::secrets::write_files::Volumes;

/// How long a warning is reported. One report may get lost.
const WARN_FOR: Duration = Duration::from_secs(60);

pub(crate) struct ValueWarnings {
    /// The init container or `keep` has already warned of these.
    fragile_places: Vec<String>,
    not_encoded_until: Time,
    rolled_back_until: Time,
}

impl ValueWarnings {
    pub(crate) fn new(volumes: Option<&Volumes>) -> Self {
        Self {
            fragile_places: volumes.map(Volumes::fragile_places).unwrap_or_default(),
            not_encoded_until: Time::ZERO,
            rolled_back_until: Time::ZERO,
        }
    }

    pub(crate) fn check_encodings(&mut self, volumes: &Volumes, now: Time) {
        let places = volumes.fragile_places();
        for place in places.iter().filter(|place| !self.fragile_places.contains(place)) {
            log::warning(&Warning::NotEncoded.text(place));
            self.not_encoded_until = now + WARN_FOR;
        }
        self.fragile_places = places;
    }

    /// Vault has returned an older version of a KV secret than before.
    pub(crate) fn on_rollback(&mut self, now: Time) {
        self.rolled_back_until = now + WARN_FOR;
    }

    pub(crate) fn current(&self, edit_refused: bool, now: Time) -> Warnings {
        Warnings { edit_refused, not_encoded: now < self.not_encoded_until, rolled_back: now < self.rolled_back_until }
    }
}
