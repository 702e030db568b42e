//! What this leader has recently answered to pods with a verified token. It decides which refusals become Events.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::scheduler::queue::Queue;
use domain::announcement::Announcement;
use domain::call::CallError;
use domain::ids::{PodRef, PodUid};
use domain::limits::{Bucket, Rate};
use domain::work::Fact;

/// A refused pod tries again within a minute, and a try takes up to 30 s.
const FORGET_AFTER: Duration = Duration::from_secs(120);

/// A temporary refusal has no Event before this. The pod tries three more times meanwhile.
const TEMPORARY_FOR: Duration = Duration::from_secs(10);

/// The write of an Event can fail. The recorder spaces the repetitions further.
const ANNOUNCE_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// Some 500 bytes each. A further pod gets its entry and its Event once another one is accepted or gone.
const MAX_ENTRIES: usize = 10_000;

/// A quarter of what the controller writes, so that an outage leaves room for the Events of deliveries.
const EVENT_RATE: Rate = Rate::per_second(5);
const EVENT_BURST: u64 = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RequestKind {
    Call,
    Report,
}

/// The refusals for a wrong address have their own series, so that the pod's accepted requests do not hide them.
/// A request that is refused before the check of its address counts as the pod's.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Sender {
    Pod,
    OtherAddress,
}

type Key = (PodUid, RequestKind, Sender);

pub(crate) struct History {
    refusals: HashMap<Key, Refusal>,
    expiries: Queue<Key>,
    admitted_calls: Queue<PodUid>,
    events: Bucket,
    /// The bucket counts milliseconds from here.
    started: Instant,
}

/// The last one of a series.
struct Refusal {
    pod: PodRef,
    error: CallError,
    /// Since when its errors have all been temporary, or all been lasting.
    since: Instant,
    announced: Option<(Announcement, Instant)>,
}

impl History {
    pub(crate) fn new() -> Self {
        Self {
            refusals: HashMap::new(),
            expiries: Queue::default(),
            admitted_calls: Queue::default(),
            events: Bucket::with_burst(EVENT_RATE, EVENT_BURST, 0),
            started: Instant::now(),
        }
    }

    pub(super) fn accepted(&mut self, kind: RequestKind, pod: &PodUid) {
        let now = self.expire();
        let key = (pod.clone(), kind, Sender::Pod);
        self.refusals.remove(&key);
        self.expiries.remove(&key);

        if kind == RequestKind::Call && self.admitted_calls.len() < MAX_ENTRIES {
            self.admitted_calls.put(pod.clone(), now + FORGET_AFTER);
        }
    }

    /// Returns the Event, if one is due. One that exceeds the rate follows a later try of the pod.
    pub(super) fn refused(&mut self, kind: RequestKind, pod: &PodRef, error: &CallError) -> Option<Announcement> {
        let now = self.expire();
        let sender = if matches!(error, CallError::Address(_)) { Sender::OtherAddress } else { Sender::Pod };
        let key = (pod.uid.clone(), kind, sender);
        if self.refusals.len() >= MAX_ENTRIES && !self.refusals.contains_key(&key) {
            return None;
        }

        self.expiries.put(key.clone(), now + FORGET_AFTER);
        let first = Refusal { pod: pod.clone(), error: error.clone(), since: now, announced: None };
        let refusal = self.refusals.entry(key).or_insert(first);
        if refusal.error.is_temporary() != error.is_temporary() {
            refusal.since = now;
        }
        refusal.error = error.clone();

        let what = refusal.due_announcement(kind, now)?;
        self.events.take((now - self.started).as_millis() as u64).ok()?;
        refusal.announced = Some((what.clone(), now));
        Some(what)
    }

    pub(crate) fn has_admitted_call(&mut self, pod: &PodUid) -> bool {
        self.expire();
        self.admitted_calls.due(pod).is_some()
    }

    pub(super) fn facts(&mut self, pod: &PodUid) -> Vec<Fact> {
        self.expire();

        let mut facts = Vec::new();
        for (kind, name) in [(RequestKind::Call, "call"), (RequestKind::Report, "report")] {
            for sender in [Sender::Pod, Sender::OtherAddress] {
                let Some(refusal) = self.refusals.get(&(pod.clone(), kind, sender)) else { continue };
                facts.push(Fact { name: name.to_owned(), text: format!("refused: {}", refusal.error) });
            }
        }
        facts
    }

    /// Describes the pod that has been refused for its address for the longest time.
    pub(super) fn wrong_address(&mut self) -> Option<String> {
        self.expire();

        let refusals = self.refusals.values().filter(|refusal| matches!(refusal.error, CallError::Address(_)));
        let oldest = refusals.min_by_key(|refusal| refusal.since)?;
        Some(format!("the calls or reports of {} are refused: {}", oldest.pod, oldest.error))
    }

    /// Returns the time.
    fn expire(&mut self) -> Instant {
        let now = Instant::now();
        while self.admitted_calls.pop(now).is_some() {}
        while let Some(key) = self.expiries.pop(now) {
            self.refusals.remove(&key);
        }
        now
    }
}

impl Refusal {
    fn due_announcement(&self, kind: RequestKind, now: Instant) -> Option<Announcement> {
        if self.error.is_temporary() && now < self.since + TEMPORARY_FOR {
            return None;
        }

        let what = match kind {
            RequestKind::Call => self.error.announcement(),
            RequestKind::Report => Announcement::ReportRefused(self.error.problem()),
        };

        // Also another cause waits a little, or one pod could take the whole rate.
        if let Some((last, at)) = &self.announced {
            let pause = if *last == what { ANNOUNCE_AGAIN_AFTER } else { TEMPORARY_FOR };
            if now < *at + pause {
                return None;
            }
        }
        Some(what)
    }
}
