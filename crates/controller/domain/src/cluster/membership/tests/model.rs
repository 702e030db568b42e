//! A simulated cluster that applies the decisions, and the properties that must hold for random clusters.

use crate::membership::*;
use proptest::prelude::*;

pub(super) const GRACE: Duration = Duration::from_secs(600);
const ALIVE_WITHIN: Duration = Duration::from_secs(1);
const LONG_AGO: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub(super) struct Cluster {
    pub(super) me: NodeId,
    pub(super) configuration: Configuration,
    pub(super) listed: Option<Vec<Listed>>,
    pub(super) gone: BTreeSet<PodUid>,
    pub(super) running: BTreeMap<PodUid, RunningNode>,
    pub(super) progress: BTreeMap<NodeId, Progress>,
    pub(super) leaving: BTreeSet<NodeId>,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            me: NodeId(1),
            configuration: Configuration::default(),
            listed: Some(Vec::new()),
            gone: BTreeSet::new(),
            running: BTreeMap::new(),
            progress: BTreeMap::new(),
            leaving: BTreeSet::new(),
        }
    }
}

impl Cluster {
    pub(super) fn uid(pod: u64) -> PodUid {
        PodUid::from(format!("pod-{pod}").as_str())
    }

    fn address(pod: u64) -> IpAddr {
        IpAddr::from([10, 0, 0, pod as u8])
    }

    /// Lists a pod that has not shown its node.
    pub(super) fn list_pod(&mut self, pod: u64) {
        let (uid, address) = (Self::uid(pod), Self::address(pod));
        if let Some(listed) = &mut self.listed {
            listed.push(Listed { uid, name: format!("p-{pod}").into(), address });
        }
    }

    /// Adds a running pod with this node.
    pub(super) fn pod(&mut self, pod: u64, node: u64) {
        let (uid, address) = (Self::uid(pod), Self::address(pod));
        self.list_pod(pod);
        let shown = RunningNode { node: NodeId(node), address, bound_to_pod: true };
        self.running.insert(uid, shown);
    }

    /// Adds a live learner that has not caught up.
    pub(super) fn member(&mut self, node: u64, pod: u64) {
        let member = Member { address: Self::address(pod), pod: Self::uid(pod), bound_to_pod: true };
        self.configuration.members.insert(NodeId(node), member);
        self.progress.insert(NodeId(node), Progress { caught_up: false, silent_for: Duration::ZERO });
    }

    pub(super) fn persistent(&mut self, node: u64) {
        self.configuration.members.get_mut(&NodeId(node)).unwrap().bound_to_pod = false;
        for shown in self.running.values_mut().filter(|shown| shown.node == NodeId(node)) {
            shown.bound_to_pod = false;
        }
    }

    pub(super) fn delete_pod(&mut self, pod: u64) {
        self.running.remove(&Self::uid(pod));
        self.gone.insert(Self::uid(pod));

        if let Some(listed) = &mut self.listed {
            listed.retain(|listed| listed.uid != Self::uid(pod));
        }

        let members = &self.configuration.members;
        for (_, progress) in self
            .progress
            .iter_mut()
            .filter(|(node, _)| members.get(node).is_some_and(|member| member.pod == Self::uid(pod)))
        {
            progress.silent_for = LONG_AGO;
        }
    }

    /// The container restarts without its storage, as another node.
    pub(super) fn lose_storage(&mut self, pod: u64, node: u64) {
        self.running.get_mut(&Self::uid(pod)).unwrap().node = NodeId(node);
        let uid = Self::uid(pod);
        for (node, _) in self.configuration.members.iter().filter(|(_, member)| member.pod == uid) {
            self.progress.insert(*node, Progress { caught_up: true, silent_for: LONG_AGO });
        }
    }

    pub(super) fn set_silent(&mut self, node: u64, silent_for: Duration) {
        self.progress.get_mut(&NodeId(node)).unwrap().silent_for = silent_for;
    }

    pub(super) fn catch_up(&mut self, node: u64) {
        self.progress.get_mut(&NodeId(node)).unwrap().caught_up = true;
    }

    pub(super) fn leave(&mut self, node: u64) {
        self.leaving.insert(NodeId(node));
    }

    /// If `node` leads, it transfers the leadership, as it does before it leaves.
    pub(super) fn hand_over_from(&mut self, node: u64) {
        if self.me == NodeId(node) {
            self.me = *self.configuration.voters.iter().find(|voter| **voter != NodeId(node)).unwrap();
        }
    }

    pub(super) fn decide(&self) -> Option<Change> {
        decide(&Situation {
            me: self.me,
            configuration: &self.configuration,
            listed: self.listed.as_deref(),
            gone: &self.gone,
            running: &self.running,
            progress: &self.progress,
            leaving: &self.leaving,
            alive_within: ALIVE_WITHIN,
            grace: GRACE,
        })
    }

    /// Applies the next change.
    pub(super) fn step(&mut self) -> Option<Change> {
        let change = self.decide()?;
        match change.clone() {
            Change::FinishJoint(voters) => {
                self.configuration.outgoing = None;
                self.configuration.voters = voters;
            }
            Change::SetVoters(voters) => self.configuration.voters = voters,
            Change::AddLearner(node, member) => {
                self.configuration.members.insert(node, member);
                self.progress.insert(node, Progress { caught_up: false, silent_for: Duration::ZERO });
            }
            Change::UpdateMember(node, member) => {
                self.configuration.members.insert(node, member);
            }
            Change::RemoveLearner(node) => {
                self.configuration.members.remove(&node);
                self.progress.remove(&node);
            }
        }

        Some(change)
    }

    /// Lets live learners catch up, and applies changes until there is none. Returns their number.
    pub(super) fn settle(&mut self) -> usize {
        for changes in 0..200 {
            for progress in self.progress.values_mut().filter(|progress| progress.silent_for < ALIVE_WITHIN) {
                progress.caught_up = true;
            }

            if self.step().is_none() {
                return changes;
            }
            if !self.configuration.voters.contains(&self.me) {
                self.me = *self.configuration.voters.first().unwrap();
            }
        }

        panic!("changes never end: {:?}", self.decide());
    }

    fn is_alive(&self, node: NodeId) -> bool {
        node == self.me || self.progress.get(&node).is_some_and(|progress| progress.silent_for < ALIVE_WITHIN)
    }

    fn has_quorum(&self) -> bool {
        self.configuration.is_quorum(|node| self.is_alive(node))
    }
}

/// A random pod, and the member in it.
#[derive(Clone, Debug)]
struct MemberCase {
    voter: bool,
    member: bool,
    listed: bool,
    /// Counts only if it is not listed.
    gone: bool,
    shows: Option<bool>,
    bound: bool,
    caught_up: bool,
    silent_for: Duration,
    leaving: bool,
}

fn case() -> impl Strategy<Value = MemberCase> {
    let silence = prop_oneof![3 => Just(Duration::ZERO), 1 => Just(LONG_AGO), 1 => Just(GRACE)];
    let shows = prop_oneof![4 => Just(Some(true)), 1 => Just(Some(false)), 1 => Just(None)];
    (any::<[bool; 6]>(), 0u8..5, shows, silence).prop_map(|(flags, leaving, shows, silent_for)| {
        let [voter, member, listed, gone, bound, caught_up] = flags;
        MemberCase {
            voter,
            member: member || voter,
            listed,
            gone,
            shows,
            bound,
            caught_up,
            silent_for,
            leaving: leaving == 0,
        }
    })
}

fn clusters() -> impl Strategy<Value = Cluster> {
    let list = prop_oneof![6 => Just(0), 1 => Just(1), 1 => Just(2)];
    (proptest::collection::vec(case(), 1..9), list, any::<bool>()).prop_map(|(cases, list, joint)| {
        let mut c = Cluster::default();
        c.pod(1, 1);
        c.member(1, 1);
        c.configuration.voters.insert(NodeId(1));

        for (at, case) in (2..).zip(cases) {
            add(&mut c, at, &case);
        }

        if joint {
            c.configuration.outgoing = Some(c.configuration.voters.clone());
        }

        match list {
            1 => c.listed = None,
            2 => c.listed = Some(Vec::new()),
            _ => {}
        }

        c
    })
}

fn add(c: &mut Cluster, at: u64, case: &MemberCase) {
    if case.member {
        c.member(at, at);
        let MemberCase { caught_up, silent_for, .. } = *case;
        c.progress.insert(NodeId(at), Progress { caught_up, silent_for });
        if case.voter && c.configuration.voters.len() < MAX_VOTERS {
            c.configuration.voters.insert(NodeId(at));
        }
    }

    if let Some(itself) = case.shows {
        c.pod(at, if itself { at } else { at + 100 });
    }
    if !case.bound {
        c.persistent_if_member(at);
    }

    if !case.listed
        && let Some(listed) = &mut c.listed
    {
        listed.retain(|listed| listed.uid != Cluster::uid(at));
        c.gone.extend(case.gone.then(|| Cluster::uid(at)));
    }

    if case.leaving {
        c.leave(at);
    }
}

impl Cluster {
    fn persistent_if_member(&mut self, node: u64) {
        if self.configuration.members.contains_key(&NodeId(node)) {
            self.persistent(node);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1500, ..ProptestConfig::default() })]

    #[test]
    fn changes_keep_the_quorum_and_remove_only_with_proof(mut c in clusters()) {
        for _ in 0..60 {
            let before = c.clone();
            let Some(change) = c.step() else { break };
            let (old, new) = (&before.configuration, &c.configuration);
            if let Change::SetVoters(voters) = &change {
                prop_assert!(is_majority(voters, |node| before.is_alive(node)), "{change:?}");
                prop_assert!(is_majority(&old.voters, |node| before.is_alive(node)), "{change:?}");
                prop_assert!(voters.len() <= MAX_VOTERS.max(old.voters.len()));
                let grown = voters.len() > old.voters.len();
                prop_assert!(!grown || voters.len() % 2 == 1, "grows to an even number: {change:?}");
                for node in voters.difference(&old.voters) {
                    prop_assert!(before.progress[node].caught_up && !before.leaving.contains(node));
                    prop_assert!(old.members.contains_key(node), "learner first");
                }
            }
            if before.has_quorum() && !matches!(change, Change::FinishJoint(_)) {
                prop_assert!(c.has_quorum() || !c.configuration.voters.contains(&c.me), "{change:?}");
            }
            let blind = before.listed.as_ref().is_none_or(Vec::is_empty);
            let voters_lost = old.voters.difference(&new.voters);
            let members_lost = old.members.keys().filter(|node| !new.members.contains_key(node));
            for node in voters_lost.chain(members_lost) {
                let member = &old.members[node];
                let other_id = before.running.get(&member.pod).is_some_and(|shown| shown.node != *node);
                let proven = before.leaving.contains(node) || (other_id && member.bound_to_pod);
                prop_assert!(proven || !blind, "removed without a list: {change:?}");
                prop_assert!(before.leaving.contains(node) || !before.is_alive(*node), "alive: {change:?}");
                let is_listed = before.listed.iter().flatten().any(|listed| listed.uid == member.pod);
                prop_assert!(before.leaving.contains(node) || other_id || !is_listed, "its pod exists: {change:?}");
                let is_over = before.gone.contains(&member.pod) || before.progress[node].silent_for >= GRACE;
                prop_assert!(proven || is_over, "only unlisted: {change:?}");
            }
        }
    }

    #[test]
    fn changes_end_with_an_odd_number_of_voters(mut c in clusters()) {
        c.settle();
        let leaves = |node: &NodeId| c.leaving.contains(node);
        let voters = &c.configuration.voters;
        prop_assert!(!voters.is_empty());
        let spare = c.configuration.members.iter().any(|(node, member)| {
            let listed = c.listed.as_ref().is_none_or(|listed| {
                listed.is_empty() || listed.iter().any(|listed| listed.uid == member.pod)
            });
            !voters.contains(node) && c.progress[node].caught_up && c.is_alive(*node) && !leaves(node) && listed
        });
        if spare && c.has_quorum() {
            prop_assert!(voters.len() % 2 == 1, "{voters:?} and a learner to spare");
        }
    }

    #[test]
    fn healthy_replicas_replace_all_dead_members(
        replicas in 1u64..10, cases in proptest::collection::vec(any::<(bool, bool)>(), 4),
    ) {
        let mut c = Cluster::default();
        for at in 1..=5 {
            c.pod(at, at);
            c.member(at, at);
            c.configuration.voters.insert(NodeId(at));
        }
        // At most two of five voters die, which the cluster tolerates. Then new replicas start.
        let mut dead = 0;
        for (at, (dies, in_place)) in (2..).zip(cases) {
            if dies && dead < 2 {
                dead += 1;
                if in_place { c.lose_storage(at, at + 50) } else { c.delete_pod(at); c.set_silent(at, GRACE) }
            }
        }
        (10..10 + replicas).for_each(|at| c.pod(at, at));
        c.settle();
        let live = c.running.len();
        prop_assert_eq!(c.configuration.voters.len(), if live >= 5 { 5 } else { 3 });
        prop_assert!(c.configuration.members.keys().all(|node| c.is_alive(*node)));
        prop_assert_eq!(c.configuration.members.len(), live);
    }
}
