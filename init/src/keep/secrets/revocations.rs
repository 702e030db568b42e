//! Decides when to ask whether the certificates in the files are revoked. It has no I/O and no clock.

use std::collections::BTreeMap;
use std::time::Duration;

use super::schedule::{CHECK_AGAIN_AFTER, SourceId};
use crate::clock::Time;
use crate::keep::token::Answer;

/// Each check has its own connection, and none is urgent.
const CHECKS_MAX: usize = 4;

pub(crate) struct Revocations {
    interval: Duration,
    certificates: BTreeMap<SourceId, Certificate>,
}

struct Certificate {
    status_path: String,
    due: Time,
    is_checking: bool,
    /// The last check has failed, so the certificate may be revoked.
    is_unchecked: bool,
    /// The annotation vault-refresh has asked for a check that starts at this time or later.
    wanted: Option<Time>,
}

/// One request to Vault.
pub(crate) struct Check {
    pub(super) source: SourceId,
    pub(super) status_path: String,
    started: Time,
}

impl Revocations {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, certificates: BTreeMap::new() }
    }

    /// The files now have this certificate.
    pub(super) fn watch(&mut self, source: SourceId, status_path: String, now: Time) {
        let due = now + self.interval;
        let certificate = Certificate { status_path, due, is_checking: false, is_unchecked: false, wanted: None };
        self.certificates.insert(source, certificate);
    }

    pub(super) fn status_paths(&self) -> impl Iterator<Item = (SourceId, &String)> {
        self.certificates.iter().map(|(source, certificate)| (*source, &certificate.status_path))
    }

    pub(crate) fn refresh(&mut self, now: Time) {
        for certificate in self.certificates.values_mut() {
            certificate.due = now;
            certificate.wanted = Some(now);
        }
    }

    pub(crate) fn awaits_check(&self) -> bool {
        self.certificates.values().any(|certificate| certificate.wanted.is_some())
    }

    pub(crate) fn is_unchecked(&self, source: SourceId) -> bool {
        self.certificates.get(&source).is_some_and(|certificate| certificate.is_unchecked)
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        self.next().map(|(due, _)| due)
    }

    fn next(&self) -> Option<(Time, SourceId)> {
        let running = self.certificates.values().filter(|certificate| certificate.is_checking).count();
        let waiting = self.certificates.iter().filter(|(_, certificate)| !certificate.is_checking);
        waiting.map(|(source, certificate)| (certificate.due, *source)).min().filter(|_| running < CHECKS_MAX)
    }

    pub(crate) fn start_next(&mut self, now: Time) -> Option<Check> {
        let (_, source) = self.next().filter(|(due, _)| *due <= now)?;
        let certificate = self.certificates.get_mut(&source)?;
        certificate.is_checking = true;
        certificate.due = now + self.interval;
        Some(Check { source, status_path: certificate.status_path.clone(), started: now })
    }

    /// Returns whether the files have a revoked certificate. They may have got a new one during the request.
    pub(super) fn on_answer(&mut self, check: &Check, is_revoked: Result<bool, Answer>, now: Time) -> bool {
        let checked = self.certificates.get_mut(&check.source).filter(|one| one.status_path == check.status_path);
        let Some(certificate) = checked else { return false };
        certificate.is_checking = false;
        certificate.is_unchecked = is_revoked.is_err();

        match is_revoked {
            Ok(true) => _ = self.certificates.remove(&check.source),
            Ok(false) => _ = certificate.wanted.take_if(|wanted| *wanted <= check.started),
            Err(answer) => {
                if let Some(wait) = answer.retry_after().filter(|_| certificate.wanted.is_some()) {
                    certificate.due = now + wait.max(CHECK_AGAIN_AFTER);
                }
            }
        }

        is_revoked == Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_secs(300);
    const OUTAGE: Result<bool, Answer> = Err(Answer::Failed { retry_after: Duration::ZERO });

    fn watching(count: usize) -> Revocations {
        let mut revocations = Revocations::new(INTERVAL);
        (0..count).for_each(|source| revocations.watch(source, "first".to_owned(), Time::ZERO));
        revocations
    }

    #[test]
    fn only_a_wanted_check_is_repeated_early() {
        let mut revocations = watching(1);
        let check = revocations.start_next(INTERVAL).unwrap();
        assert!(!revocations.on_answer(&check, OUTAGE, INTERVAL));
        assert_eq!(revocations.wake_at(), Some(2 * INTERVAL));

        revocations.refresh(INTERVAL);
        let check = revocations.start_next(INTERVAL).unwrap();
        revocations.on_answer(&check, OUTAGE, INTERVAL);
        assert_eq!((revocations.wake_at(), revocations.awaits_check()), (Some(INTERVAL + CHECK_AGAIN_AFTER), true));
    }

    #[test]
    fn late_answer_counts_for_no_refresh_and_no_new_certificate() {
        let mut revocations = watching(1);
        let later = INTERVAL + Duration::from_secs(1);
        let check = revocations.start_next(INTERVAL).unwrap();
        revocations.refresh(later);
        revocations.on_answer(&check, Ok(false), later);
        assert!(revocations.awaits_check());

        let check = revocations.start_next(later).unwrap();
        revocations.watch(0, "second".to_owned(), later);
        assert!(!revocations.on_answer(&check, Ok(true), later));
    }

    #[test]
    fn few_checks_run_at_once() {
        let mut revocations = watching(10);
        assert_eq!(std::iter::from_fn(|| revocations.start_next(INTERVAL)).count(), CHECKS_MAX);
        assert_eq!(revocations.wake_at(), None);
    }
}
