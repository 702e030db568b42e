//! The promises of this node: after it has answered a probe with its list, it does not initialise with another list.
//!
//! A promise ends in two cases. Either its receiver, probed after the promise was made, answers as uninitialised with
//! another list or after a restart. Or the receiver is absent: its pod is gone, or it is neither listed nor running.
//!
//! Two events do not end a promise. A message that the receiver sends by itself does not, because it may be a delayed
//! one. The receiver's initialisation does not either: this node would no longer probe the receiver once a list omits
//! it.

use super::round::Round;
use crate::ids::{BootId, PodUid};
use crate::peers::{Listed, NodeState, PodState, ProbeResult};

/// Each promise holds one list. A round ends those that are out of date.
const MAX_PROMISES: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Promise {
    to: Listed,
    boot: BootId,
    list: Vec<PodUid>,
    /// The round in which this node made or repeated it.
    round: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Promises {
    node_state: Vec<Promise>,
    round: u64,
}

impl Promises {
    /// The answers of a round may be older than the promises made during it, so they do not end these.
    pub(super) fn begin_round(&mut self) {
        self.round += 1;
    }

    /// Promises `list`. `false` if there are too many promises: then the answer must not contain `list`.
    pub(super) fn make(&mut self, to: &Listed, boot: BootId, list: &[PodUid]) -> bool {
        let round = self.round;
        let same = |p: &&mut Promise| p.to.uid == to.uid && p.boot == boot && p.list == list;
        if let Some(promise) = self.node_state.iter_mut().find(same) {
            promise.round = round;
            promise.to = to.clone();
            return true;
        }

        if self.node_state.len() >= MAX_PROMISES {
            return false;
        }

        self.node_state.push(Promise { to: to.clone(), boot, list: list.to_vec(), round });
        true
    }

    pub(super) fn receivers(&self) -> impl Iterator<Item = &Listed> {
        self.node_state.iter().map(|promise| &promise.to)
    }

    /// The receivers of promises with another list than `list`.
    pub(super) fn against(&self, list: &[PodUid]) -> impl Iterator<Item = &Listed> {
        self.node_state.iter().filter(move |promise| promise.list != list).map(|promise| &promise.to)
    }

    /// Whether a node outside of `list`, other than `asker`, has a promise with another list.
    pub(super) fn held(&self, list: &[PodUid], asker: &PodUid) -> bool {
        self.against(list).any(|to| to.uid != *asker && !list.contains(&to.uid))
    }

    /// Ends the promises that `round` shows to be over.
    pub(super) fn end(&mut self, round: &Round) {
        let now = self.round;
        self.node_state.retain(|promise| promise.round >= now || !is_over(promise, round));
    }
}

fn is_over(promise: &Promise, round: &Round) -> bool {
    let listed = || round.listed.iter().any(|listed| listed.uid == promise.to.uid);
    match round.heard.get(&promise.to.uid) {
        Some(ProbeResult::Answer(answer)) => {
            let another = answer.boot != promise.boot || answer.list.as_ref() != Some(&promise.list);
            answer.node_state == NodeState::Uninitialised && another
        }
        Some(ProbeResult::NoAnswer(_, PodState::Gone)) => true,
        Some(ProbeResult::NoAnswer(_, PodState::Running)) => false,
        Some(ProbeResult::NoAnswer(_, PodState::NotRunning | PodState::Unknown)) => !listed(),
        None => false,
    }
}
