//! Simulates controllers, the API server, Vault and init containers in one thread, with simulated time and network.
//!
//! A run has three phases: start, faults while pods are created, and recovery, after which everything has to become
//! quiet. All of it follows from the seed.

mod api;
mod cluster;
mod environment;
mod faults;
mod misdirected;
pub(crate) mod nemesis;
mod net;
mod node;
mod pods;
mod ports;
mod raft_network;
mod restarts;
pub(crate) mod rng;
mod storage;
mod vault;
mod verdict;

use std::collections::BTreeMap;

use crate::helpers::history::{EventKind, Millis};
use crate::helpers::receivers::Kind;
use environment::Shared;
use nemesis::Fault;
use node::Process;
use ports::Controller;
use rng::Rng;
use vault::RevokeMode;

/// The wall clock at the start of a run.
pub(crate) const EPOCH: u64 = 1_700_000_000_000;

/// The start and the end of the faults.
const CHAOS: (Millis, Millis) = (1_200, 6_000);

/// Everything has to be quiet this long after the last fault. An attempt backs off for up to 30 s, a push may hang
/// before and after that, and an init container that is done but reported as running is served again after 30 s.
const QUIET_WITHIN: Millis = 100_000;

/// Between two checks of all controllers.
const LOOK_EVERY: Millis = 100;

/// The result of a seed.
pub(crate) struct Report {
    pub(crate) seed: u64,
    pub(crate) hash: u64,
    pub(crate) coverage: BTreeMap<String, u64>,
    pub(crate) simulated: Millis,
    pub(crate) problems: Vec<String>,
    pub(crate) tail: String,
}

/// A replica's storage, and its process while it runs.
pub(crate) struct Replica {
    pub(crate) uid: domain::ids::PodUid,
    pub(crate) ip: std::net::IpAddr,
    pub(crate) moves: u8,
    pub(crate) storage: u64,
    pub(crate) engine: raft_ledger::store::test_support::MemEngine,
    pub(crate) process: Option<Process>,
}

type Action = Box<dyn FnOnce(&mut Sim)>;

pub(crate) struct Sim {
    pub(crate) env: Shared,
    pub(crate) rng: Rng,
    pub(crate) replicas: BTreeMap<u8, Replica>,
    pub(crate) storages: u64,
    pub(crate) uids: u64,
    actions: BTreeMap<(Millis, u64), Action>,
    sequence: u64,
    pub(crate) problems: Vec<String>,
    /// All faults are over.
    pub(crate) healed: bool,
    /// The rolling restart, if there is one.
    pub(crate) rolling: Option<faults::Rolling>,
    seen: verdict::Seen,
}

pub(crate) fn run(seed: u64) -> Report {
    let env = Shared::new(seed);
    let rng = env.lock().rng.fork();
    let mut sim = Sim {
        env,
        rng,
        replicas: BTreeMap::new(),
        storages: 0,
        uids: 0,
        actions: BTreeMap::new(),
        sequence: 0,
        problems: Vec::new(),
        healed: false,
        rolling: None,
        seen: verdict::Seen::default(),
    };
    sim.prepare(seed);

    let quiet = sim.play();
    sim.finish(seed, quiet)
}

impl Sim {
    pub(crate) fn now(&self) -> Millis {
        self.env.lock().now
    }

    /// Runs `what` after `delay`.
    pub(crate) fn after(&mut self, delay: Millis, what: impl FnOnce(&mut Self) + 'static) {
        self.sequence += 1;
        self.actions.insert((self.now() + delay, self.sequence), Box::new(what));
    }

    fn prepare(&mut self, seed: u64) {
        {
            let mut env = self.env.lock();
            env.net.delay = self.rng.between(0, 10);
            env.net.loss = if self.rng.chance(30) { self.rng.between(1, 4) } else { 0 };
            env.pods.report_lag = self.rng.between(10, 400);
            env.api.lag = self.rng.between(0, 300);
            env.api.stale = self.rng.between(0, 1_500);
        }

        for n in 1..=3 {
            self.add(n);
        }

        for _ in 0..self.rng.between(8, 14) {
            let at = self.rng.between(600, CHAOS.1);
            let kind = self.rng.pick(&[Kind::Rust, Kind::Rust, Kind::Rust, Kind::Go, Kind::Promiscuous]);
            let reuse = self.rng.chance(40);
            self.after(at, move |sim| sim.env.lock().start_pod(kind, reuse));
        }

        let all = nemesis::all();
        let first = all[usize::try_from(seed).unwrap_or_default() % all.len()];
        let mut plan = vec![first];
        while plan.len() < 8 {
            let fault = self.rng.pick(&all);
            if !nemesis::changes_membership(fault) || !plan.iter().any(|known| nemesis::changes_membership(*known)) {
                plan.push(fault);
            }
        }

        for fault in plan {
            let at = match nemesis::changes_membership(fault) {
                true => self.rng.between(1_500, 3_000),
                false => self.rng.between(CHAOS.0, CHAOS.1),
            };
            self.after(at, move |sim| sim.inject(fault));
        }

        // In every run, a stopped process proposes an old command much later, through the leader of that time.
        for at in [CHAOS.1 - 1_000, CHAOS.1 + 1_500] {
            self.after(at, |sim| sim.inject(Fault::LateCommand));
        }

        self.after(CHAOS.1 + 500, Self::heal);
    }

    /// Ends all faults.
    fn heal(&mut self) {
        self.healed = true;
        {
            let mut env = self.env.lock();
            env.record(EventKind::Fault("everything heals".to_owned()));
            env.armed.disarm();
            env.net.restore_all();
            env.net.loss = 0;
            env.api.unlisted.clear();
            env.api.relisted();

            env.vault.sealed = false;
            env.vault.loses_answers = 0;
            env.vault.no_logins = false;
            env.vault.steals_tokens = false;
            env.remove_binding(None);
            env.pods.loses_answers = 0;
            env.pods.impostor = false;
            env.vault.revoke_mode = RevokeMode::Works;
            env.vault.slow = 10;
        }

        for n in self.replicas.keys().copied().collect::<Vec<_>>() {
            if self.replicas[&n].process.is_none() {
                self.start(n);
            }
        }
    }

    /// Runs to the end. Returns whether everything became quiet.
    fn play(&mut self) -> bool {
        loop {
            self.env.lock().advance();
            let now = self.now();
            while let Some(entry) = self.actions.first_entry().filter(|entry| entry.key().0 <= now) {
                let action = entry.remove();
                action(self);
            }

            self.step_all(now);
            if now.is_multiple_of(LOOK_EVERY) {
                self.look();
                self.roll_on();

                if !self.problems.is_empty() {
                    return true;
                }
                if self.healed && self.is_quiet() {
                    return true;
                }
                if now > CHAOS.1 + QUIET_WITHIN {
                    return false;
                }
            }
        }
    }

    fn step_all(&mut self, now: Millis) {
        for n in self.replicas.keys().copied().collect::<Vec<_>>() {
            let Some(process) = self.replicas.get_mut(&n).and_then(|replica| replica.process.as_mut()) else {
                continue;
            };
            match process.paused_until {
                Some(until) if until > now => continue,
                Some(_) => process.resume(),
                None => {}
            }

            process.step(now);
            let triggered = std::mem::take(&mut self.env.lock().armed.triggered);
            for (n, interruption) in triggered {
                self.triggered(n, interruption);
            }
        }
    }

    fn finish(mut self, seed: u64, quiet: bool) -> Report {
        self.judge(quiet);
        // Processes have to end before the rest of the simulation.
        self.replicas.clear();

        let mut env = self.env.lock();
        let (lost, reordered) = (env.net.lost, env.net.reordered);
        if lost > 0 {
            env.cover("loss");
        }
        if reordered > 0 {
            env.cover("reordering");
        }

        Report {
            seed,
            hash: env.history.hash(),
            coverage: env.coverage.clone(),
            simulated: env.now,
            problems: self.problems,
            tail: env.history.tail(std::env::var("KV_TAIL").ok().and_then(|n| n.parse().ok()).unwrap_or(60)),
        }
    }
}

/// The seeds whose first fault is `fault`.
pub(crate) fn seeds_that_begin_with(fault: nemesis::Fault) -> impl Iterator<Item = u64> {
    let all = nemesis::all();
    let at = all.iter().position(|known| *known == fault).unwrap_or(0);
    (at as u64..).step_by(all.len())
}

pub(crate) fn classes() -> Vec<String> {
    let faults = nemesis::all().into_iter().map(nemesis::class);
    faults.chain(nemesis::REQUIRED.map(str::to_owned)).collect()
}
