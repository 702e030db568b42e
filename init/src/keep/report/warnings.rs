//! The warnings about new values. They need an Event, but must not stop a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use wire::refused_value::RefusedValue;
use wire::report::Report;
use wire::warning::Warning;

use crate::clock::Time;
use crate::keep::secrets::schedule::SourceId;
use crate::log;

/// How long a warning is reported. One report may get lost.
const WARN_FOR: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct ValueWarnings {
    /// `keep` has already warned of these references.
    expired_certificates: BTreeMap<SourceId, BTreeSet<String>>,
    refused_values: BTreeMap<SourceId, RefusedValue>,
    certificate_expired_until: Time,
    rolled_back_until: Time,
}

impl ValueWarnings {
    /// A certificate expires without a change of its secret, so each read counts.
    pub(crate) fn check_certificates(&mut self, source: SourceId, expired: BTreeSet<String>, now: Time) {
        let earlier = self.expired_certificates.remove(&source).unwrap_or_default();
        for reference in expired.difference(&earlier) {
            log::warning(&Warning::CertificateExpired.text(reference));
            self.certificate_expired_until = now + WARN_FOR;
        }

        if !expired.is_empty() {
            self.expired_certificates.insert(source, expired);
        }
    }

    pub(crate) fn set_refused_value(&mut self, source: SourceId, refused: Option<RefusedValue>) {
        self.refused_values.remove(&source);
        self.refused_values.extend(refused.map(|refused| (source, refused)));
    }

    /// Vault has returned an older version of a KV secret than before.
    pub(crate) fn on_rollback(&mut self, now: Time) {
        self.rolled_back_until = now + WARN_FOR;
    }

    /// Returns a report that has only the warnings.
    pub(crate) fn current(&self, edit_refused: bool, now: Time) -> Report {
        Report {
            edit_refused,
            refused_value: self.refused_values.values().next().copied(),
            rolled_back: now < self.rolled_back_until,
            certificate_expired: now < self.certificate_expired_until,
            ..Report::default()
        }
    }
}
