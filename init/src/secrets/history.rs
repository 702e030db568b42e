//! Remembers when each variable and file has changed, so that the command `secrets` can tell what a container has.
//!
//! A digest recognises a value that comes back after a rollback. Only our user can read the state file that has it.
//!
//! Must never happen: a digest in a [`Secret`], which leaves the pod.

use std::collections::{BTreeMap, BTreeSet};

use references::line::Target;
use references::summary::{Change, Kind, Origin, Period, Place, Secret, Version};
use serde::{Deserialize, Serialize};

use super::plan::Plan;
use super::read_vault::lifetime::Lifetime;
use super::read_vault::values::Values;
use super::stored_certificates::stored_certificates;

/// A place keeps its first period and the latest ones. A container that has started in between is `unknown`.
const PERIODS_MAX: usize = 8;

/// A place that does not exist has this digest.
const ABSENT: u64 = 0;

/// Each place of one source has a digest of the values that it takes from that source.
pub(crate) type Digests = BTreeMap<Place, u64>;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct History {
    origin: Origin,
    places: Vec<(Place, Vec<Value>)>,
    #[serde(skip)]
    pub(crate) is_held_back: bool,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Value {
    /// It is `None` if the value is unknown.
    digest: Option<u64>,
    period: Period,
}

pub(crate) fn origin(plan: &Plan, source: usize, values: &Values, lifetime: &Lifetime) -> Origin {
    let kind = match lifetime {
        _ if values.is_absent => Kind::Absent,
        _ if values.version.is_some() => Kind::Versioned,
        Lifetime::Pinned | Lifetime::Static => Kind::Unversioned,
        Lifetime::Rotates(_) | Lifetime::Scheduled(_) => Kind::StaticRole,
        Lifetime::Certificate(_) if values.status_path.is_some() => Kind::Certificate,
        Lifetime::Token(_) | Lifetime::Certificate(_) => Kind::Expiring,
        Lifetime::Lease { .. } => Kind::Lease,
    };

    // The other kinds have an expiry of their own.
    let mut certificate_expires_seconds = None;
    if matches!(kind, Kind::Versioned | Kind::Unversioned) {
        certificate_expires_seconds = stored_certificates(plan, source, values).into_values().min();
    }

    Origin {
        kind,
        version: values.version,
        mount: values.mount.clone().filter(|_| matches!(kind, Kind::Versioned | Kind::StaticRole | Kind::Absent)),
        rotated_micros: values.rotated_micros,
        read_seconds: values.read_seconds.filter(|_| kind != Kind::Versioned),
        certificate_expires_seconds,
    }
}

/// Describes a source that has not changed since the pod's start.
pub(crate) fn describe(plan: &Plan, source: usize, origin: Origin) -> Secret {
    let keys = |is_optional: bool| {
        let parts =
            plan.entries.iter().filter(|entry| entry.source == source && matches!(entry.target, Target::Part { .. }));
        let keys = parts.filter(|entry| entry.options.is_optional == is_optional).filter_map(|entry| entry.key.clone());
        Vec::from_iter(BTreeSet::from_iter(keys))
    };

    Secret {
        source: plan.sources[source].to_string(),
        origin,
        keys: keys(false),
        optional_keys: keys(true),
        ..Secret::default()
    }
}

impl History {
    pub(crate) fn new(origin: Origin, digests: Digests) -> Self {
        let period = Period { version: origin.version.map(|version| version.number), ..Period::default() };
        let places = digests.into_iter().map(|(place, digest)| (place, vec![Value { digest: Some(digest), period }]));
        Self { origin, places: places.collect(), is_held_back: false }
    }

    /// The saved history may lack a write: `keep` may have been killed in between.
    pub(crate) fn resume(saved: Option<Self>, digests: Digests, now_millis: i64) -> Self {
        let unknown = || {
            let places = digests.keys().map(|place| (place.clone(), vec![Value::default()])).collect();
            Self { places, ..Self::default() }
        };
        let mut history = saved.unwrap_or_else(unknown);
        let mut is_complete = true;
        for (place, values) in &mut history.places {
            let digest = digests.get(place).copied().unwrap_or(ABSENT);
            if let Some(last) = values.last_mut().filter(|last| last.digest != Some(digest)) {
                last.digest = None;
                is_complete = false;
            }
        }

        let mut origin = history.origin.clone();
        if !is_complete {
            origin = Origin { kind: origin.kind, mount: origin.mount, ..Origin::default() };
        }

        history.record(origin, digests, now_millis);
        history
    }

    pub(crate) fn version(&self) -> Option<Version> {
        self.origin.version
    }

    /// Returns whether the time is a new one.
    pub(crate) fn set_read_time(&mut self, seconds: Option<i64>) -> bool {
        std::mem::replace(&mut self.origin.read_seconds, seconds) != seconds
    }

    /// The volumes now have the values of `origin`.
    pub(crate) fn record(&mut self, origin: Origin, digests: Digests, now_millis: i64) {
        let mut places: BTreeMap<Place, Vec<Value>> = self.places.drain(..).collect();
        // The keys of a directory may come and go without end. A container may still have an optional variable that is gone.
        places.retain(|place, values| {
            let was_there = values.first().is_some_and(|first| first.digest != Some(ABSENT));
            was_there || digests.contains_key(place) || matches!(place, Place::Variable { .. })
        });

        let mut all: Digests = places.keys().map(|place| (place.clone(), ABSENT)).collect();
        all.extend(digests);

        let version = origin.version.map(|version| version.number);
        for (place, digest) in all {
            let mut values =
                places.remove(&place).unwrap_or_else(|| vec![Value { digest: Some(ABSENT), ..Value::default() }]);
            match values.last_mut() {
                Some(last) if last.digest == Some(digest) => last.period.version = version,
                _ => {
                    let period = Period { since_millis: now_millis, version, ..Period::default() };
                    values.push(Value { digest: Some(digest), period });
                }
            }

            if values.len() > PERIODS_MAX {
                values[1].period.was_read |= values.remove(2).period.was_read;
                values[1].digest = None;
            }

            self.places.push((place, values));
        }

        self.origin = origin;
        self.is_held_back = false;
    }

    /// All containers have restarted with the current values.
    pub(crate) fn forget_earlier_values(&mut self) {
        for (_, values) in &mut self.places {
            *values = Vec::from_iter(values.pop());
            values.iter_mut().for_each(|value| value.period.since_millis = 0);
        }
    }

    /// `was_read` says whether the kubelet has read a container's variables. Returns whether a changed one is still unread.
    pub(crate) fn note_reads(&mut self, mut was_read: impl FnMut(&str) -> bool) -> bool {
        let mut has_unread = false;
        for (place, values) in &mut self.places {
            if let (Place::Variable { container, .. }, [earlier @ .., last]) = (place, values.as_mut_slice()) {
                last.period.was_read = last.period.was_read || was_read(container);
                has_unread |= !earlier.is_empty() && !last.period.was_read;
            }
        }

        has_unread
    }

    pub(crate) fn describe(&self, plan: &Plan, source: usize) -> Secret {
        Secret {
            is_held_back: self.is_held_back,
            // No application reads the files of a pod that writes Secrets.
            changes: if plan.writes_secrets { Vec::new() } else { self.changes() },
            ..describe(plan, source, self.origin.clone())
        }
    }

    fn changes(&self) -> Vec<Change> {
        let change = |(place, values): &(Place, Vec<Value>)| {
            let latest = values.last().filter(|_| values.len() > 1)?.digest?;
            let period =
                |value: &Value| Period { is_latest: value.digest.map(|digest| digest == latest), ..value.period };
            Some(Change { place: place.clone(), periods: values.iter().map(period).collect() })
        };
        self.places.iter().filter_map(change).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &str, digest: u64) -> Digests {
        Digests::from([(Place::File { directory: String::new(), path: path.to_owned() }, digest)])
    }

    fn after(digests: impl IntoIterator<Item = u64>) -> History {
        let mut history = History::new(Origin::default(), file("a", 1));
        for (digest, now) in digests.into_iter().zip(1..) {
            history.record(Origin::default(), file("a", digest), now);
        }
        history
    }

    fn periods(history: &History) -> Vec<(i64, Option<bool>)> {
        let all = history.changes().into_iter().flat_map(|change| change.periods);
        all.map(|period| (period.since_millis, period.is_latest)).collect()
    }

    #[test]
    fn value_that_comes_back_is_the_latest_again() {
        assert_eq!(periods(&after([1, 1])), []);
        assert_eq!(periods(&after([2, 2, 1])), [(0, Some(true)), (1, Some(false)), (3, Some(true))]);
    }

    #[test]
    fn long_history_forgets_its_middle() {
        let periods = periods(&after(2..102));
        assert_eq!(
            (periods.len(), &periods[..3]),
            (PERIODS_MAX, &[(0, Some(false)), (1, None), (95, Some(false))][..])
        );
    }

    #[test]
    fn write_that_was_not_saved_has_an_unknown_time() {
        assert_eq!(periods(&History::resume(Some(after([])), file("a", 1), 9)), []);
        for saved in [Some(after([])), None] {
            assert_eq!(periods(&History::resume(saved, file("a", 2), 9)), [(0, None), (9, Some(true))]);
        }
    }

    #[test]
    fn keys_that_come_and_go_are_forgotten() {
        let mut history = after([]);
        (0..100).for_each(|number| history.record(Origin::default(), file(&number.to_string(), 1), number));
        assert_eq!(history.places.len(), 2);
    }
}
