//! The list of faults, and the points of a delivery at which a controller can be stopped.

use std::collections::BTreeSet;

use domain::ledger::Command;

use super::environment::Environment;
use super::rng::Rng;
use crate::helpers::history::{EventKind, Millis};

/// The named points of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Point {
    Claim,
    Dial,
    Wrap,
    Issued,
    Send,
    Answer,
    Outcome,
}

/// What happens to a controller at an armed point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Interruption {
    Crash(Crash),
    Pause(Millis),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Crash {
    /// The whole machine loses power, so peers notice nothing. Otherwise its connections are closed.
    pub(crate) power: bool,
    /// If set, a part of the unsynced data survives, chosen by this number; otherwise none does.
    pub(crate) torn: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    CrashAt(Point),
    PauseAt(Point),
    KillLeader,
    KillFollower,
    QuickRestart,
    TornTail,
    PowerCutAll,
    LoseStorage,
    LoseTwo,
    LoseAll,
    Pause,
    MinorityLeader,
    OneWay,
    Bridge,
    NoApi,
    NoVault,
    Lossy,
    Seal,
    LoseAnswers,
    NoLogins,
    DestroyForbidden,
    DestroyBroken,
    SlowVault,
    LosePushAnswers,
    StolenTokens,
    /// Another pod answers at the addresses of pods that authenticate.
    Impostor,
    Relist,
    KillReceiver,
    LateCommand,
    Rolling,
    Grow,
    HandOver,
    Misdirected,
    FullDisk,
    RemoveBinding,
    /// Two running voters are missing from the endpoints, and cut off from the third.
    Unlisted,
}

pub(crate) const POINTS: [Point; 7] =
    [Point::Claim, Point::Dial, Point::Wrap, Point::Issued, Point::Send, Point::Answer, Point::Outcome];

/// All faults. Each seed starts with one of them in turn, so that few seeds cover all.
pub(crate) fn all() -> Vec<Fault> {
    let mut all: Vec<Fault> = Vec::new();
    all.extend(POINTS.map(Fault::CrashAt));
    all.extend(POINTS.map(Fault::PauseAt));
    all.extend([
        Fault::KillLeader,
        Fault::KillFollower,
        Fault::QuickRestart,
        Fault::TornTail,
        Fault::PowerCutAll,
        Fault::LoseStorage,
        Fault::LoseTwo,
        Fault::LoseAll,
        Fault::Pause,
        Fault::MinorityLeader,
        Fault::OneWay,
        Fault::Bridge,
        Fault::NoApi,
        Fault::NoVault,
        Fault::Lossy,
        Fault::Seal,
        Fault::LoseAnswers,
        Fault::NoLogins,
        Fault::DestroyForbidden,
        Fault::DestroyBroken,
        Fault::SlowVault,
        Fault::LosePushAnswers,
        Fault::StolenTokens,
        Fault::Impostor,
        Fault::Relist,
        Fault::KillReceiver,
        Fault::LateCommand,
        Fault::Rolling,
        Fault::Grow,
        Fault::HandOver,
        Fault::Misdirected,
        Fault::FullDisk,
        Fault::RemoveBinding,
        Fault::Unlisted,
    ]);

    all
}

/// Faults that change the membership, or seem to. A run has at most one, because they take long.
pub(crate) fn changes_membership(fault: Fault) -> bool {
    matches!(fault, Fault::LoseTwo | Fault::LoseAll | Fault::Rolling | Fault::Grow | Fault::Unlisted)
}

/// More classes that a full run has to cover, as consequences of [`all`].
pub(crate) const REQUIRED: [&str; 29] = [
    "loss",
    "reordering",
    "clock skew",
    "a clock an hour ahead",
    "a clock a month ahead",
    "a clock a year ahead",
    "unsynced data lost",
    "stale list",
    "relist after 410",
    "IP reuse",
    "sandbox with a new IP",
    "restart in place, no status in between",
    "Vault sealed",
    "answer lost after creation",
    "login 503 after unwrap",
    "destroy 403",
    "destroy 500",
    "answer 409",
    "answer 410",
    "answer 422",
    "answer 503",
    "Go: exit before the answer",
    "fenced",
    "a pod without a binding is refused",
    "another pod shows its token",
    "a call is served",
    "a workload is restarted",
    "a cluster is formed again",
    "the only listed replica is new",
];

pub(crate) fn class(fault: Fault) -> String {
    match fault {
        Fault::CrashAt(point) => format!("crash at {point:?}"),
        Fault::PauseAt(point) => format!("pause at {point:?}"),
        other => format!("{other:?}"),
    }
}

struct ArmedPoint {
    point: Point,
    before: bool,
    interruption: Interruption,
}

/// The armed points and what has been triggered.
#[derive(Default)]
pub(crate) struct ArmedPoints {
    points: Vec<ArmedPoint>,
    pub(crate) triggered: Vec<(u8, Interruption)>,
    /// Controllers whose next write fails for lack of space.
    pub(crate) full: BTreeSet<u8>,
    /// Commands of earlier leaderships, which a stopped process may propose much later.
    late: Vec<Command>,
}

impl ArmedPoints {
    pub(crate) fn set(&mut self, point: Point, before: bool, interruption: Interruption) {
        self.points.push(ArmedPoint { point, before, interruption });
    }

    pub(crate) fn disarm(&mut self) {
        self.points.clear();
    }

    pub(crate) fn remember(&mut self, command: &Command) {
        self.late.push(command.clone());
    }

    pub(crate) fn late(&self, rng: &mut Rng) -> Option<Command> {
        if self.late.is_empty() { None } else { Some(rng.pick(&self.late)) }
    }
}

impl Environment {
    /// A controller exited by itself, which is only allowed with a full disk.
    pub(crate) fn failed(&mut self, n: u8, why: String) {
        if self.armed.full.remove(&n) {
            self.fault(&class(Fault::FullDisk), &format!("ends controller {n}: {why}"));
            self.armed.triggered.push((n, Interruption::Crash(Crash { power: false, torn: None })));
        } else {
            self.record(EventKind::Failed { n, why });
        }
    }

    /// Whether controller `n` stops at `point`.
    pub(crate) fn trigger(&mut self, n: u8, point: Point, before: bool) -> bool {
        let points = &mut self.armed.points;
        let Some(at) = points.iter().position(|armed_point| armed_point.point == point && armed_point.before == before)
        else {
            return false;
        };

        let armed_point = points.swap_remove(at);
        self.armed.triggered.push((n, armed_point.interruption));

        let (class, how) = match armed_point.interruption {
            Interruption::Crash(crash) => (class(Fault::CrashAt(point)), format!("{crash:?}")),
            Interruption::Pause(millis) => (class(Fault::PauseAt(point)), format!("for {millis} ms")),
        };

        let edge = if before { "before" } else { "after" };
        self.fault(&class, &format!("{edge}, controller {n}, {how}"));
        true
    }
}
