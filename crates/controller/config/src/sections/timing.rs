//! The timing keys of `raft`, their limits, and the conditions between them.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::yaml::section::{Context, Located, Location, Section};

/// With less, one slow disk sync counts as a lost leader. With more, pods would wait too long for a new leader.
const HEARTBEAT: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_secs(10);

/// Wider than the limits of the heartbeat, because several heartbeats must fit into an election timeout.
const ELECTION: RangeInclusive<Duration> = Duration::from_millis(15)..=Duration::from_mins(1);

/// With less, a pod that moves to another node loses its membership. With more, a dead voter counts in every quorum for
/// too long.
const DEAD_SERVER_GRACE: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(30 * 24);

/// Heartbeats that must fit into the shortest election timeout, because one may be lost.
const HEARTBEATS_PER_ELECTION: u32 = 2;

/// A voter must be able to miss this many elections before it counts as dead.
const ELECTIONS_PER_GRACE: u32 = 3;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing {
    /// `raft.heartbeat`: the interval of the leader's heartbeats. Default `60ms`.
    pub heartbeat: Duration,
    /// `raft.electionMin`: the shortest election timeout. Default `150ms`.
    pub election_min: Duration,
    /// `raft.electionMax`: the longest election timeout. Default `300ms`.
    pub election_max: Duration,
    /// `raft.deadServerGrace`: how long a voter that stopped without leaving stays a voter. Default `10m`.
    pub dead_server_grace: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(60),
            election_min: Duration::from_millis(150),
            election_max: Duration::from_millis(300),
            dead_server_grace: Duration::from_mins(10),
        }
    }
}

/// `None` only if a problem was reported.
pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Option<Timing> {
    let defaults = Timing::default();
    let heartbeat = time(section, "heartbeat", defaults.heartbeat, &HEARTBEAT, cx);
    let election_min = time(section, "electionMin", defaults.election_min, &ELECTION, cx);

    let election_max = time(section, "electionMax", defaults.election_max, &ELECTION, cx);
    let dead_server_grace = time(section, "deadServerGrace", defaults.dead_server_grace, &DEAD_SERVER_GRACE, cx);
    let timing = Timing {
        heartbeat: heartbeat?,
        election_min: election_min?,
        election_max: election_max?,
        dead_server_grace: dead_server_grace?,
    };

    check(section, &timing, cx);
    Some(timing)
}

/// A duration within `bounds`; `None` only if a problem was reported.
pub(crate) fn time(
    section: &Section<'_>,
    name: &str,
    default: Duration,
    bounds: &RangeInclusive<Duration>,
    cx: &mut Context<'_>,
) -> Option<Duration> {
    let Some(setting) = section.text(name, cx) else {
        return Some(default);
    };

    parse_time(&setting, bounds, cx)
}

pub(crate) fn parse_time(
    setting: &Located<String>,
    bounds: &RangeInclusive<Duration>,
    cx: &mut Context<'_>,
) -> Option<Duration> {
    let read = wire::duration::parse(&setting.value).ok().and_then(|duration| Duration::try_from(duration).ok());

    // Raft uses whole milliseconds.
    let whole = |duration: &Duration| duration.subsec_nanos().is_multiple_of(1_000_000);
    let time = read.filter(whole).filter(|duration| bounds.contains(duration));
    if time.is_none() {
        cx.problem(
            &setting.location,
            format!(
                "must be a duration such as 60ms, 1.5s or 10m, in whole milliseconds, from {:?} to {:?}",
                bounds.start(),
                bounds.end()
            ),
        );
    }

    time
}

/// Messages show parsed durations or defaults, never the text of the file.
fn check(section: &Section<'_>, timing: &Timing, cx: &mut Context<'_>) {
    let Timing { heartbeat, election_min, election_max, dead_server_grace, .. } = *timing;
    if heartbeat * HEARTBEATS_PER_ELECTION >= election_min {
        cx.problem(
            &configured_location(section, ["heartbeat", "electionMin"]),
            format!(
                "makes raft.electionMin ({election_min:?}) no more than {HEARTBEATS_PER_ELECTION} times raft.heartbeat \
                 ({heartbeat:?}): one late heartbeat would end a leader's term"
            ),
        );
    }

    if election_min >= election_max {
        cx.problem(
            &configured_location(section, ["electionMin", "electionMax"]),
            format!(
                "makes raft.electionMin ({election_min:?}) not less than raft.electionMax ({election_max:?}): replicas \
                 with the same election timeout would repeatedly split the vote"
            ),
        );
    }

    if dead_server_grace < election_max * ELECTIONS_PER_GRACE {
        cx.problem(
            &configured_location(section, ["deadServerGrace", "electionMax"]),
            format!(
                "makes raft.deadServerGrace ({dead_server_grace:?}) less than {ELECTIONS_PER_GRACE} times \
                 raft.electionMax ({election_max:?}): one election would cost a voter its membership"
            ),
        );
    }
}

/// The first of two keys that is in the file: the other one has its default.
fn configured_location(section: &Section<'_>, names: [&str; 2]) -> Location {
    let [first, second] = names.map(|name| section.location(name));
    if first.at.is_none() && second.at.is_some() { second } else { first }
}
