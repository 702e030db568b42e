//! Everything outside of the controllers: the network, the API server and its kubelets, Vault, the receivers, and time.
//!
//! One thread, one lock and no tasks: later events are timers. Controllers call in and get their answers through the
//! simulated network, or never.

use std::any::Any;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use domain::binding::{Binding, Bindings, Pattern, RolePattern, Rules};
use domain::ids::{ClusterId, Epoch, RoleName};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{oneshot, watch};

use super::api::Api;
use super::nemesis::ArmedPoints;
use super::net::Net;
use super::pods::{Pods, ROLES};
use super::restarts::Deployment;
use super::rng::Rng;
use super::storage::Log;
use super::vault::Vault;
use crate::helpers::history::{EventKind, History, Millis, PROVEN_ROLE};

/// One step of the simulation, and the shortest delay in the network.
pub(crate) const TICK: Millis = 5;

/// An end of a network path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Endpoint {
    /// A controller, by its address.
    Node(IpAddr),
    Api,
    Vault,
    Apps,
}

type Timer = Box<dyn FnOnce(&mut Environment) + Send>;

pub(crate) struct Environment {
    pub(crate) now: Millis,
    pub(crate) rng: Rng,
    pub(crate) history: History,
    pub(crate) net: Net,
    pub(crate) api: Api,
    pub(crate) vault: Vault,
    pub(crate) pods: Pods,
    pub(crate) deployment: Deployment,
    pub(crate) armed: ArmedPoints,
    /// The bindings of all controllers.
    pub(crate) rules: watch::Sender<Arc<Rules>>,
    /// How often each class of fault happened.
    pub(crate) coverage: BTreeMap<String, u64>,
    pub(crate) ops: u64,
    /// `secret_id`s that are being revoked.
    pub(crate) open_revocations: usize,
    /// The survivor's log at the start of each later epoch. The survivor replaces it with a snapshot.
    pub(crate) logs_before: BTreeMap<(ClusterId, Epoch), Log>,
    timers: BTreeMap<(Millis, u64), Timer>,
    sequence: u64,
    /// Lost answers, kept so that their callers keep waiting.
    lost: Vec<Box<dyn Any + Send>>,
}

#[derive(Clone)]
pub(crate) struct Shared(Arc<Mutex<Environment>>);

impl Shared {
    pub(crate) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        Self(Arc::new(Mutex::new(Environment {
            now: 0,
            net: Net::new(rng.fork()),
            api: Api::default(),
            vault: Vault::new(rng.fork()),
            pods: Pods::default(),
            deployment: Deployment::default(),
            armed: ArmedPoints::default(),
            rules: watch::Sender::new(Arc::new(rules(None))),
            rng,
            history: History::default(),
            coverage: BTreeMap::new(),
            ops: 0,
            open_revocations: 0,
            logs_before: BTreeMap::new(),
            timers: BTreeMap::new(),
            sequence: 0,
            lost: Vec::new(),
        })))
    }

    /// Locks the state. Must not be held across an `await`.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Environment> {
        self.0.lock()
    }
}

/// Returns the answer of a call.
pub(crate) struct Answer<T> {
    from: Endpoint,
    to: Endpoint,
    sender: oneshot::Sender<T>,
}

impl<T: Send + 'static> Answer<T> {
    /// Sends the answer after `delay`, unless the network loses it.
    pub(crate) fn send(self, env: &mut Environment, delay: Millis, value: T) {
        let Self { from, to, sender } = self;
        env.after(delay, move |env| match env.net.message(from, to) {
            Some(travel) => env.after(travel, move |env| {
                if env.net.is_cut(from, to) {
                    env.lost.push(Box::new(sender));
                } else {
                    // The caller may have ended.
                    let _ = sender.send(value);
                }
            }),
            None => env.lost.push(Box::new(sender)),
        });
    }

    /// Loses the answer: the caller keeps waiting.
    pub(crate) fn lose(self, env: &mut Environment) {
        env.lost.push(Box::new(self.sender));
    }
}

/// A binding for each AppRole, except for `removed`.
fn rules(removed: Option<&str>) -> Rules {
    let binding = |role: &&str| Binding {
        name: (*role).into(),
        file: "bindings.yaml".into(),
        roles: RolePattern::parse(role).into_iter().collect(),
        namespaces: vec![Pattern::new("*")],
        authenticated: *role == PROVEN_ROLE,
        ..Binding::default()
    };

    Rules::Enforced(Bindings::new(
        ROLES.iter().chain(&[PROVEN_ROLE]).filter(|role| removed != Some(**role)).map(binding).collect(),
    ))
}

impl Environment {
    /// Removes the binding of an AppRole, or restores all.
    pub(crate) fn remove_binding(&mut self, role: Option<&str>) {
        self.record(EventKind::BindingRemoved { role: role.and_then(|role| RoleName::parse(role).ok()) });
        self.rules.send_replace(Arc::new(rules(role)));
    }

    /// Runs `what` after `delay`.
    pub(crate) fn after(&mut self, delay: Millis, what: impl FnOnce(&mut Self) + Send + 'static) {
        self.sequence += 1;
        self.timers.insert((self.now + delay, self.sequence), Box::new(what));
    }

    pub(crate) fn record(&mut self, what: EventKind) {
        self.history.push(self.now, what);
    }

    /// Counts a class of faults as covered.
    pub(crate) fn cover(&mut self, class: &str) {
        *self.coverage.entry(class.to_owned()).or_default() += 1;
    }

    /// The same, with an event in the trace.
    pub(crate) fn fault(&mut self, class: &str, how: &str) {
        self.cover(class);
        self.record(EventKind::Fault(format!("{class} {how}")));
    }

    /// Sends a request from `from` to `to`, where `serve` handles it. The receiver gets the answer. It closes if the
    /// connection breaks, and stays open for ever if a message is lost.
    pub(crate) fn call<T: Send + 'static>(
        &mut self,
        from: Endpoint,
        to: Endpoint,
        serve: impl FnOnce(&mut Self, Answer<T>) + Send + 'static,
    ) -> oneshot::Receiver<T> {
        let (sender, receiver) = oneshot::channel();
        let answer = Answer { from: to, to: from, sender };
        match self.net.message(from, to) {
            Some(travel) => self.after(travel, move |env| {
                if env.net.is_cut(from, to) {
                    answer.lose(env);
                } else {
                    serve(env, answer);
                }
            }),
            None => answer.lose(self),
        }

        receiver
    }

    pub(crate) fn advance(&mut self) {
        self.now += TICK;
        while let Some(entry) = self.timers.first_entry() {
            if entry.key().0 > self.now {
                break;
            }
            let timer = entry.remove();
            timer(self);
        }

        self.net.pump(self.now);
        self.flush_watches();
    }
}
