//! Starts, stops and moves replicas, and deletes their storage.

use domain::ids::PodUid;
use domain::peers::{Listed, PodState};
use raft_ledger::raft::status::{MemberStatus, Role};
use raft_ledger::store::test_support::MemEngine;

use super::nemesis::{Crash, Interruption};
use super::node::{Process, Start, address};
use super::{Replica, Sim};
use crate::helpers::history::{EventKind, Millis};

const HOUR_MS: i64 = 3_600_000;

impl Sim {
    fn new_storage(&mut self) -> (u64, MemEngine) {
        self.storages += 1;
        (self.storages, MemEngine::new())
    }

    fn new_uid(&mut self, n: u8) -> PodUid {
        self.uids += 1;
        PodUid::from(format!("controller-{n}-{}", self.uids).as_str())
    }

    pub(crate) fn add(&mut self, n: u8) {
        let (storage, engine) = self.new_storage();
        let uid = self.new_uid(n);
        let replica = Replica { uid, ip: address(n, 0), moves: 0, storage, engine, process: None };
        self.replicas.insert(n, replica);
        self.list(n);
        self.start(n);
    }

    fn list(&mut self, n: u8) {
        let Replica { uid, ip, .. } = &self.replicas[&n];
        let listed = Listed { uid: uid.clone(), name: format!("controller-{n}").into(), address: *ip };
        let mut env = self.env.lock();
        env.api.replicas.insert(n, listed);
        env.api.relisted();
    }

    /// By how much a replica's clock is ahead, in ms. Most are correct or nearly so.
    fn clock_error(&mut self) -> i64 {
        let slightly = i64::try_from(self.rng.between(0, 4_000)).unwrap_or(0) - 2_000;
        let (error, class) = match self.rng.between(0, 20) {
            0 => (HOUR_MS, "a clock an hour ahead"),
            1 => (30 * 24 * HOUR_MS, "a clock a month ahead"),
            2 => (365 * 24 * HOUR_MS, "a clock a year ahead"),
            3..11 => (slightly, "clock skew"),
            _ => return 0,
        };

        self.env.lock().cover(class);
        error
    }

    /// Starts the process on its existing storage.
    pub(crate) fn start(&mut self, n: u8) {
        if self.replicas.get(&n).is_none_or(|replica| replica.process.is_some()) {
            return;
        }

        let skew = self.clock_error();
        let Some(replica) = self.replicas.get_mut(&n) else { return };
        let engine = replica.engine.reopen();
        replica.engine = engine.clone();

        let (ip, uid, storage) = (replica.ip, replica.uid.clone(), replica.storage);
        {
            let mut env = self.env.lock();
            env.net.power(ip, true);
            env.api.states.insert(uid.clone(), PodState::Running);
            env.api.relisted();
        }

        replica.process = Some(Process::start(&self.env, Start { n, ip, uid, skew, engine, storage }));
    }

    /// Ends the process. Data that was not synced is lost.
    pub(crate) fn crash(&mut self, n: u8, crash: Crash) {
        let Some(replica) = self.replicas.get_mut(&n) else { return };
        let Some(process) = replica.process.take() else { return };
        let (ip, uid) = (replica.ip, replica.uid.clone());
        if crash.power {
            self.env.lock().net.power(ip, false);
        }

        let unsynced = process.engine.unsynced();
        match crash.torn {
            Some(next_u64) => drop(process.engine.crash_torn(next_u64)),
            None => process.engine.crash(),
        }

        let boot = process.boot;
        drop(process);

        let mut env = self.env.lock();
        env.record(EventKind::Ended { n, boot });

        if unsynced > 0 {
            env.cover("unsynced data lost");
        }

        env.api.forget_watches(ip);
        // The kubelet notices a little later, unless the pod is deleted by then.
        env.after(150, move |env| {
            let state = env.api.states.get_mut(&uid).filter(|state| **state != PodState::Gone);
            if let Some(state) = state.filter(|_| !env.net.listens(ip)) {
                *state = PodState::NotRunning;
                env.api.relisted();
            }
        });
    }

    /// Restarts the container with empty storage, at the same address.
    pub(crate) fn wipe(&mut self, n: u8) {
        let (storage, engine) = self.new_storage();
        let Some(replica) = self.replicas.get_mut(&n) else { return };
        self.env.lock().record(EventKind::StorageLost { storage: replica.storage });
        self.seen.lose_storage(n);
        (replica.storage, replica.engine) = (storage, engine);
        self.env.lock().armed.full.remove(&n);
    }

    /// Replaces the pod: empty storage and another address.
    pub(crate) fn replace(&mut self, n: u8) {
        self.wipe(n);
        let uid = self.new_uid(n);

        let Some(replica) = self.replicas.get_mut(&n) else { return };
        self.env.lock().api.states.insert(replica.uid.clone(), PodState::Gone);
        replica.moves += 1;
        (replica.uid, replica.ip) = (uid, address(n, replica.moves));
        self.list(n);
    }

    /// A controller has reached an armed point.
    pub(crate) fn triggered(&mut self, n: u8, interruption: Interruption) {
        match interruption {
            Interruption::Pause(millis) => self.pause(n, millis),
            Interruption::Crash(crash) => {
                self.crash(n, crash);
                let back = self.rng.between(20, 2_000);
                self.after(back, move |sim| sim.start(n));
            }
        }
    }

    pub(crate) fn pause(&mut self, n: u8, millis: Millis) {
        let until = self.now() + millis;
        if let Some(process) = self.replicas.get_mut(&n).and_then(|replica| replica.process.as_mut()) {
            process.paused_until = Some(until);
        }
    }

    /// The replica that considers itself leader in the latest term.
    pub(crate) fn leader(&self) -> Option<u8> {
        let leads = |(n, replica): (&u8, &Replica)| {
            let process = replica.process.as_ref().filter(|process| process.paused_until.is_none())?;
            let seen = process.handle.status()?;
            (seen.role == Role::Leader).then_some((seen.term, *n))
        };
        self.replicas.iter().filter_map(leads).max().map(|(_, n)| n)
    }

    /// Whether all replicas run on their current storage and are voters (an even number has one learner), and the
    /// leader knows all of them.
    pub(crate) fn is_whole(&self) -> bool {
        let Some(seen) = self.leader().and_then(|n| self.replicas[&n].process.as_ref()?.handle.status()) else {
            return false;
        };

        // Every replica has all committed entries, so that losing the next storage loses nothing.
        let spare = seen.last.unwrap_or(0).saturating_sub(seen.committed.unwrap_or(0));
        let runs = |replica: &Replica| {
            let process = replica.process.as_ref().filter(|process| process.paused_until.is_none());
            let own = process.and_then(|process| process.handle.status()).filter(|own| own.cluster == seen.cluster);
            let Some(own) = own else { return false };
            let follows = |member: &MemberStatus| member.node == own.node && member.lag.is_some_and(|lag| lag <= spare);
            own.node == seen.node || seen.members.iter().any(follows)
        };

        let voters = seen.members.iter().filter(|member| member.voter).count();
        let wanted = self.replicas.len() - usize::from(self.replicas.len().is_multiple_of(2));
        voters == wanted && seen.members.len() == self.replicas.len() && self.replicas.values().all(runs)
    }
}
