//! Applies each fault to the simulation.

use std::net::IpAddr;

use domain::ledger::Command;

use super::environment::Endpoint;
use super::nemesis::{Crash, Fault, Interruption, class};
use super::pods::ROLES;
use super::ports::propose;
use super::vault::RevokeMode;
use super::{Sim, misdirected};
use crate::helpers::history::{EventKind, Millis};

pub(crate) struct Rolling {
    /// Replicas that still have to be replaced.
    left: Vec<u8>,
    /// The replica that is stopping, and its deadline.
    leaving: Option<(u8, Millis)>,
}

/// The grace period of a controller that is asked to stop.
const GRACE: Millis = 4_000;

impl Sim {
    /// Applies a fault. Counts it as covered if it was possible.
    pub(crate) fn inject(&mut self, fault: Fault) {
        if self.try_inject(fault) {
            self.env.lock().fault(&class(fault), "");
        }
    }

    fn try_inject(&mut self, fault: Fault) -> bool {
        let dies = Crash { power: self.rng.chance(50), torn: None };
        match fault {
            // Counted when they are triggered.
            Fault::CrashAt(point) => {
                self.arm(point, Interruption::Crash(dies));
                false
            }
            Fault::PauseAt(point) => {
                let millis = self.rng.between(200, 3_000);
                self.arm(point, Interruption::Pause(millis));
                false
            }
            Fault::FullDisk => {
                let n = self.any_replica();
                self.fill_disk(n);
                false
            }
            Fault::KillLeader => self.leader().is_some_and(|n| self.kill(n, dies, 2_000)),
            Fault::KillFollower => self.follower().is_some_and(|n| self.kill(n, dies, 2_000)),
            // Back before an election: it must not lead in its old term.
            Fault::QuickRestart => {
                let dies = Crash { power: true, torn: None };
                self.leader().is_some_and(|n| self.kill(n, dies, 40))
            }
            Fault::TornTail => {
                let dies = Crash { power: true, torn: Some(self.rng.next_u64()) };
                let n = self.any_replica();
                self.kill(n, dies, 1_000)
            }
            Fault::PowerCutAll => {
                let torn = self.rng.chance(50).then(|| self.rng.next_u64());
                for n in self.all_replicas() {
                    self.kill(n, Crash { power: true, torn }, 800);
                }
                true
            }
            Fault::LoseStorage => {
                let n = self.any_replica();
                self.is_whole() && self.lose(n)
            }
            Fault::LoseTwo => {
                let survivor = self.any_replica();
                let whole = self.cluster_of(survivor).filter(|_| self.is_whole() && self.replicas.len() == 3);
                let Some(cluster) = whole else { return false };
                self.env.lock().record(EventKind::MajorityLost { cluster });

                for n in self.all_replicas().into_iter().filter(|n| *n != survivor) {
                    self.lose(n);
                }

                true
            }
            Fault::LoseAll => {
                self.env.lock().record(EventKind::AllStorageLost);
                for n in self.all_replicas() {
                    self.lose(n);
                }
                true
            }
            Fault::Pause => {
                let (n, millis) = (self.leader().unwrap_or(1), self.rng.between(200, 3_000));
                self.pause(n, millis);
                true
            }
            Fault::Unlisted => self.unlist_two(),
            Fault::HandOver => self.hand_over(),
            Fault::LateCommand => self.propose_late(),
            Fault::Misdirected => misdirected::send_misdirected_vote(self),
            Fault::Rolling => {
                let left = self.all_replicas();
                self.rolling = Some(Rolling { left, leaving: None });
                true
            }
            Fault::Grow => {
                [4, 5].into_iter().for_each(|n| self.add(n));
                true
            }
            other => self.start_disturbance(other),
        }
    }

    /// Starts faults of the network, Vault and the API server that last for a while.
    fn start_disturbance(&mut self, fault: Fault) -> bool {
        // An init container retries a login for its whole time limit.
        let lasts = if fault == Fault::NoLogins { 3_500 } else { self.rng.between(500, 3_000) };
        let leader = self.leader();

        let some = self.any_replica();
        let mut env = self.env.lock();
        match fault {
            Fault::Lossy => (env.net.loss, env.net.delay) = (15, 60),
            Fault::Seal => env.vault.sealed = true,
            Fault::LoseAnswers => env.vault.loses_answers = 60,
            Fault::NoLogins => env.vault.no_logins = true,
            Fault::DestroyForbidden => env.vault.revoke_mode = RevokeMode::Forbidden,
            Fault::DestroyBroken => env.vault.revoke_mode = RevokeMode::Broken,
            Fault::SlowVault => env.vault.slow = 1_500,
            // The work takes longer than the pause before the next attempt.
            Fault::LosePushAnswers => (env.pods.loses_answers, env.vault.slow) = (60, 1_500),
            Fault::StolenTokens => env.vault.steals_tokens = true,
            Fault::Impostor => env.pods.impostor = true,
            Fault::RemoveBinding => env.remove_binding(Some(self.rng.pick(&ROLES))),
            Fault::Relist => {
                env.api.forget_places();
                return true;
            }
            Fault::KillReceiver => {
                let waiting = env.pods.waiting();
                if waiting.is_empty() {
                    return false;
                }

                let victim = self.rng.pick(&waiting);
                env.end_instance(victim, 137);
                return true;
            }
            _ => {
                drop(env);
                return self.cut(fault, leader, some, lasts);
            }
        }

        drop(env);
        self.after(lasts, move |sim| sim.end_disturbance(fault));
        true
    }

    fn end_disturbance(&mut self, fault: Fault) {
        let mut env = self.env.lock();
        match fault {
            Fault::Lossy => (env.net.loss, env.net.delay) = (0, 10),
            Fault::Seal => env.vault.sealed = false,
            Fault::LoseAnswers => env.vault.loses_answers = 0,
            Fault::NoLogins => env.vault.no_logins = false,
            Fault::DestroyForbidden | Fault::DestroyBroken => env.vault.revoke_mode = RevokeMode::Works,
            Fault::SlowVault => env.vault.slow = 10,
            Fault::LosePushAnswers => (env.pods.loses_answers, env.vault.slow) = (0, 10),
            Fault::StolenTokens => env.vault.steals_tokens = false,
            Fault::Impostor => env.pods.impostor = false,
            Fault::RemoveBinding => env.remove_binding(None),
            _ => {}
        }

        env.record(EventKind::Fault(format!("{fault:?} is over")));
    }

    fn cut(&mut self, fault: Fault, leader: Option<u8>, some: u8, lasts: Millis) -> bool {
        let at = |n: u8| Endpoint::Node(self.replicas[&n].ip);
        let all: Vec<u8> = self.replicas.keys().copied().collect();
        let both = |a: Endpoint, b: Endpoint| [(a, b), (b, a)];
        let ways: Vec<(Endpoint, Endpoint)> = match fault {
            Fault::MinorityLeader => {
                let Some(leader) = leader else { return false };
                all.iter().filter(|n| **n != leader).flat_map(|n| both(at(leader), at(*n))).collect()
            }
            Fault::OneWay => {
                let hears = self.rng.chance(50);
                let from = leader.unwrap_or(some);
                let others = all.iter().filter(|n| **n != from);
                others.map(|n| if hears { (at(from), at(*n)) } else { (at(*n), at(from)) }).collect()
            }
            Fault::Bridge => {
                let bridge = some;
                let rest: Vec<u8> = all.iter().copied().filter(|n| *n != bridge).collect();
                let pairs = rest.iter().flat_map(|a| rest.iter().filter(move |b| a < *b).map(move |b| (*a, *b)));
                pairs.flat_map(|(a, b)| both(at(a), at(b))).collect()
            }
            Fault::NoApi => both(at(leader.unwrap_or(some)), Endpoint::Api).into(),
            Fault::NoVault => both(at(leader.unwrap_or(some)), Endpoint::Vault).into(),
            _ => return false,
        };

        let mut env = self.env.lock();
        ways.iter().for_each(|(from, to)| env.net.cut(*from, *to, true));
        drop(env);
        self.after(lasts, move |sim| {
            let mut env = sim.env.lock();
            ways.iter().for_each(|(from, to)| env.net.cut(*from, *to, false));
            env.record(EventKind::Fault(format!("{fault:?} is over")));
        });

        true
    }

    fn arm(&mut self, point: super::nemesis::Point, interruption: Interruption) {
        let before = self.rng.chance(50) && point != super::nemesis::Point::Answer;
        self.env.lock().armed.set(point, before, interruption);
    }

    fn all_replicas(&self) -> Vec<u8> {
        self.replicas.keys().copied().collect()
    }

    fn any_replica(&mut self) -> u8 {
        let all = self.all_replicas();
        self.rng.pick(&all)
    }

    fn follower(&mut self) -> Option<u8> {
        let leader = self.leader()?;
        let others: Vec<u8> = self.all_replicas().into_iter().filter(|n| *n != leader).collect();
        Some(self.rng.pick(&others))
    }

    /// Ends a process, and restarts it after at most `most`.
    fn kill(&mut self, n: u8, crash: Crash, most: Millis) -> bool {
        let runs = self.replicas[&n].process.is_some();
        if runs {
            self.env.lock().record(EventKind::Fault(format!("controller {n} ends, {crash:?}")));
            self.crash(n, crash);
            let back = self.rng.between(10, most);
            self.after(back, move |sim| sim.start(n));
        }

        runs
    }

    /// The next write of a process fails for lack of space, which ends it. It restarts soon, with free space.
    fn fill_disk(&mut self, n: u8) {
        if let Some(process) = &self.replicas[&n].process {
            process.engine.fail_next_write();
            self.env.lock().armed.full.insert(n);
        }
    }

    /// Ends a process and deletes its storage. Another one starts at the same address.
    fn lose(&mut self, n: u8) -> bool {
        self.kill(n, Crash { power: false, torn: None }, 1_500);
        self.wipe(n);
        misdirected::request_votes_of_lost_node(self, n);
        true
    }

    /// Lasts until all faults end, because a replica waits for seconds before it forms a cluster again.
    fn unlist_two(&mut self) -> bool {
        if !self.is_whole() {
            return false;
        }

        let alone = self.any_replica();
        let mut env = self.env.lock();
        for n in self.replicas.keys().filter(|n| **n != alone) {
            let (one, other) = (Endpoint::Node(self.ip(alone)), Endpoint::Node(self.ip(*n)));
            env.net.cut(one, other, true);
            env.net.cut(other, one, true);
            env.api.unlisted.insert(*n);
        }

        env.api.relisted();
        drop(env);

        // Without its storage it knows nothing of the others.
        if self.rng.chance(40) {
            self.env.lock().cover("the only listed replica is new");
            self.lose(alone);
        }

        true
    }

    fn hand_over(&mut self) -> bool {
        let Some(process) = self.leader().and_then(|n| self.replicas[&n].process.as_ref()) else { return false };
        let handle = process.handle.clone();
        process.runtime.spawn(async move { handle.hand_over().await });
        true
    }

    /// The current leader gets a command of an earlier leadership.
    fn propose_late(&mut self) -> bool {
        let late = self.env.lock().armed.late(&mut self.rng);
        let (Some(command), Some(n)) = (late, self.leader()) else { return false };
        let Some(process) = self.replicas[&n].process.as_ref() else { return false };
        let term = process.handle.status().map(|seen| seen.term);

        let by = match &command {
            Command::Claim(claim) => Some(claim.by.term),
            Command::Issued(issued) => Some(issued.by.term),
            Command::Outcome(_) | Command::Upgrade(_) => None,
        };
        if by == term || by.is_none() {
            return false;
        }

        let controller = process.controller.clone();
        process.runtime.spawn(async move { drop(propose(&controller, command).await) });
        self.env.lock().cover("fenced");
        true
    }

    /// Continues a rolling restart. The next replica stops only while all others are healthy.
    pub(crate) fn roll_on(&mut self) {
        let Some(Rolling { left, leaving }) = self.rolling.take() else { return };
        let now = self.now();
        if let Some((n, until)) = leaving {
            if now < until {
                self.rolling = Some(Rolling { left, leaving });
                return;
            }

            // The grace period is over, or the process has ended. Its pod and its storage are deleted.
            self.crash(n, Crash { power: false, torn: None });
            self.replace(n);
            self.start(n);
            self.rolling = (!left.is_empty()).then_some(Rolling { left, leaving: None });
            return;
        }

        if !self.is_whole() {
            self.rolling = Some(Rolling { left, leaving: None });
            return;
        }

        let mut left = left;
        let n = left.remove(0);
        self.env.lock().record(EventKind::Fault(format!("controller {n} is asked to end")));

        if let Some(process) = self.replicas[&n].process.as_ref() {
            let (handle, stop) = (process.handle.clone(), process.stop.clone());
            process.runtime.spawn(async move {
                handle.prepare_stop();
                handle.hand_over().await;
                handle.leave().await;
                stop.cancel();
            });
        }

        self.rolling = Some(Rolling { left, leaving: Some((n, now + GRACE)) });
    }

    pub(crate) fn ip(&self, n: u8) -> IpAddr {
        self.replicas[&n].ip
    }
}
