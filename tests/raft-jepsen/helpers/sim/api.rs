//! The simulated API server: pods as kubelets report them, late watches, stale lists, and the controllers' own service.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::task::Waker;

use delivery::ports::PodEvent;
use domain::ids::PodUid;
use domain::peers::{Listed, PodState};
use domain::pod::{Phase, Pod};
use tokio::sync::watch;

use super::environment::{Endpoint, Environment};
use crate::helpers::history::Millis;

pub(crate) struct Watch {
    node: IpAddr,
    cursor: usize,
    lag: Millis,
    known: BTreeMap<PodUid, Pod>,
    queue: VecDeque<PodEvent>,
    waker: Option<Waker>,
    /// Its next event is a 410: the revision is too old.
    too_old: bool,
    began: bool,
}

pub(crate) struct Api {
    /// Every version of every pod.
    versions: Vec<(Millis, PodUid, Pod)>,
    pub(crate) pods: BTreeMap<PodUid, Pod>,
    watches: BTreeMap<u64, Watch>,
    next: u64,
    /// The controllers' pods, and their states.
    pub(crate) replicas: BTreeMap<u8, Listed>,
    pub(crate) states: BTreeMap<PodUid, PodState>,
    /// The controllers that the endpoints of their service omit.
    pub(crate) unlisted: BTreeSet<u8>,
    changes: watch::Sender<u64>,
    /// New watches start with a list that is up to this old, and events come up to this late.
    pub(crate) stale: Millis,
    pub(crate) lag: Millis,
}

impl Default for Api {
    fn default() -> Self {
        Self {
            versions: Vec::new(),
            pods: BTreeMap::new(),
            watches: BTreeMap::new(),
            next: 0,
            replicas: BTreeMap::new(),
            states: BTreeMap::new(),
            unlisted: BTreeSet::new(),
            changes: watch::Sender::new(0),
            stale: 0,
            lag: 0,
        }
    }
}

impl Api {
    pub(crate) fn report(&mut self, now: Millis, pod: &Pod) {
        self.pods.insert(pod.reference.uid.clone(), pod.clone());
        self.versions.push((now, pod.reference.uid.clone(), pod.clone()));
    }

    pub(crate) fn endpoints(&self) -> Vec<Listed> {
        self.replicas.iter().filter(|(n, _)| !self.unlisted.contains(n)).map(|(_, listed)| listed.clone()).collect()
    }

    /// The controllers' service has changed.
    pub(crate) fn relisted(&mut self) {
        self.changes.send_modify(|count| *count += 1);
    }

    pub(crate) fn changed(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Ends every watch with a 410.
    pub(crate) fn forget_places(&mut self) {
        self.watches.values_mut().for_each(|watch| watch.too_old = true);
    }

    /// Drops the watches of a controller that has ended.
    pub(crate) fn forget_watches(&mut self, node: IpAddr) {
        self.watches.retain(|_, watch| watch.node != node);
    }

    pub(crate) fn next_event(&mut self, id: u64, waker: &Waker) -> Option<PodEvent> {
        let watch = self.watches.get_mut(&id)?;
        let event = watch.queue.pop_front();
        if event.is_none() {
            watch.waker = Some(waker.clone());
        }
        event
    }
}

impl Watch {
    /// Sends a complete list of the first `upto` versions.
    fn list(&mut self, versions: &[(Millis, PodUid, Pod)], upto: usize) {
        self.known.clear();
        for (_, uid, pod) in &versions[..upto] {
            if pod.phase == Phase::Pending {
                self.known.insert(uid.clone(), pod.clone());
            } else {
                self.known.remove(uid);
            }
        }

        self.cursor = upto;
        self.queue.push_back(PodEvent::Restarted);
        self.queue.extend(self.known.values().cloned().map(|pod| PodEvent::Applied(pod.into())));
        self.queue.push_back(PodEvent::Synced);
    }

    fn resume(&mut self, now: Millis, versions: &[(Millis, PodUid, Pod)]) {
        while let Some((at, uid, pod)) = versions.get(self.cursor) {
            if at + self.lag > now {
                break;
            }

            self.cursor += 1;
            if pod.phase == Phase::Pending {
                self.known.insert(uid.clone(), pod.clone());
                self.queue.push_back(PodEvent::Applied(pod.clone().into()));
            } else if let Some(before) = self.known.remove(uid) {
                self.queue.push_back(PodEvent::Removed(before.into()));
            }
        }
    }
}

impl Environment {
    /// Starts a watch for the controller at `node`.
    pub(crate) fn watch(&mut self, node: IpAddr) -> u64 {
        let stale = self.rng.between(0, self.api.stale);
        let lag = self.rng.between(0, self.api.lag);
        self.api.next += 1;

        let watch = Watch {
            node,
            cursor: self.api.versions.partition_point(|(at, ..)| at + stale <= self.now),
            lag,
            known: BTreeMap::new(),
            queue: VecDeque::new(),
            waker: None,
            too_old: false,
            began: false,
        };
        if watch.cursor < self.api.versions.len() {
            self.cover("stale list");
        }

        self.api.watches.insert(self.api.next, watch);
        self.api.next
    }

    /// Delivers the events that are due to every watch.
    pub(crate) fn flush_watches(&mut self) {
        let mut relisted = 0;
        for watch in self.api.watches.values_mut() {
            if self.net.is_cut(Endpoint::Api, Endpoint::Node(watch.node))
                || self.net.is_cut(Endpoint::Node(watch.node), Endpoint::Api)
            {
                continue;
            }

            if !watch.began {
                watch.began = true;
                watch.list(&self.api.versions, watch.cursor);
            } else if std::mem::take(&mut watch.too_old) {
                relisted += 1;
                watch.list(&self.api.versions, self.api.versions.len());
            } else {
                watch.resume(self.now, &self.api.versions);
            }

            if !watch.queue.is_empty() {
                watch.waker.take().into_iter().for_each(Waker::wake);
            }
        }

        for _ in 0..relisted {
            self.fault("relist after 410", "");
        }
    }
}
