mod model;

use self::model::{Cluster, GRACE};
use super::*;
use crate::membership::Change::{AddLearner, FinishJoint, RemoveLearner, SetVoters, UpdateMember};

fn set(of: &[u64]) -> BTreeSet<NodeId> {
    of.iter().map(|n| NodeId(*n)).collect()
}

/// Voters 1 to `n`, in pods of the same numbers, all alive; 1 leads.
fn cluster(n: u64) -> Cluster {
    let mut cluster = Cluster::default();
    for at in 1..=n {
        cluster.pod(at, at);
        cluster.member(at, at);
        cluster.configuration.voters.insert(NodeId(at));
    }

    cluster
}

#[test]
fn a_new_node_becomes_a_learner_then_a_voter() {
    let mut c = cluster(2);
    c.pod(3, 3);
    assert!(matches!(c.decide(), Some(AddLearner(NodeId(3), _))));

    c.step();
    assert_eq!(c.decide(), None, "not caught up yet");

    c.catch_up(3);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 3]))));
}

#[test]
fn voters_grow_to_odd_numbers_up_to_five() {
    for (replicas, voters) in [(1, 1), (2, 1), (3, 3), (4, 3), (5, 5), (6, 5), (7, 5), (9, 5)] {
        let mut c = cluster(1);
        (2..=replicas).for_each(|n| c.pod(n, n));
        c.settle();
        assert_eq!(c.configuration.voters.len(), voters, "{replicas} replicas");
        assert_eq!(c.configuration.members.len() as u64, replicas, "further replicas stay learners");
    }
}

#[test]
fn one_joint_change_grows_one_voter_to_three() {
    let mut c = cluster(1);
    c.pod(2, 2);
    c.pod(3, 3);
    c.step();
    c.step();
    c.catch_up(2);
    assert_eq!(c.decide(), None, "two voters would stop whenever one stops");

    c.catch_up(3);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 3]))));
}

#[test]
fn a_new_address_or_pod_of_a_member_is_recorded() {
    let mut c = cluster(3);
    c.running.get_mut(&Cluster::uid(3)).unwrap().address = [10, 9, 9, 9].into();
    let Some(UpdateMember(NodeId(3), member)) = c.decide() else { panic!("{:?}", c.decide()) };
    assert_eq!(member.address, IpAddr::from([10, 9, 9, 9]));

    let mut c = cluster(3);
    c.persistent(3);
    c.delete_pod(3);
    c.pod(4, 3);
    c.running.get_mut(&Cluster::uid(4)).unwrap().bound_to_pod = false;
    let Some(UpdateMember(NodeId(3), member)) = c.decide() else { panic!("{:?}", c.decide()) };
    assert_eq!(member.pod, Cluster::uid(4));
}

#[test]
fn an_id_in_two_pods_stays_with_the_known_pod() {
    let mut c = cluster(3);
    c.pod(4, 3);
    assert_eq!(c.decide(), None);
}

#[test]
fn a_voter_that_lost_its_storage_is_swapped_at_once() {
    let mut c = cluster(3);
    c.lose_storage(3, 33);
    assert!(matches!(c.decide(), Some(AddLearner(NodeId(33), _))));

    c.step();
    assert_eq!(c.decide(), None, "its successor has not caught up");

    c.catch_up(33);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 33]))));

    c.step();
    assert_eq!(c.decide(), Some(RemoveLearner(NodeId(3))));

    c.step();
    assert_eq!(c.decide(), None);
}

#[test]
fn the_node_in_the_same_pod_replaces_a_dead_voter_first() {
    let mut c = cluster(3);
    c.pod(4, 4);
    c.settle();
    assert_eq!(c.configuration.voters, set(&[1, 2, 3]));

    c.lose_storage(3, 33);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 4]))), "a replica in reserve");

    c.member(33, 3);
    c.catch_up(33);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 33]))));
}

#[test]
fn a_swap_keeps_the_number_even_of_two_voters() {
    let mut c = cluster(3);
    c.leave(3);
    c.settle();
    assert_eq!(c.configuration.voters, set(&[1, 2]), "live voters are not demoted to reach an odd number");

    let mut leaving = c.clone();
    leaving.member(4, 4);
    leaving.pod(4, 4);
    leaving.catch_up(4);
    leaving.leave(2);
    assert_eq!(leaving.decide(), Some(SetVoters(set(&[1, 4]))));

    // With two voters, no change can be committed without 2.
    c.lose_storage(2, 22);
    c.member(22, 2);
    c.catch_up(22);
    assert_eq!(c.decide(), None, "the remaining voter is no majority of the old ones");
}

#[test]
fn another_id_in_a_pod_is_not_always_a_proof_of_death() {
    let mut c = cluster(3);
    c.persistent(3);
    c.lose_storage(3, 33);
    c.settle();
    assert_eq!(c.configuration.voters, set(&[1, 2, 3]));
    c.set_silent(3, GRACE);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 33]))), "no listed pod shows its id, so it is absent");

    let mut c = cluster(3);
    c.lose_storage(3, 33);
    c.member(33, 3);
    c.catch_up(33);
    c.set_silent(3, Duration::ZERO);
    assert_eq!(c.decide(), None, "node 3 still acknowledges");
}

#[test]
fn only_absent_and_long_silent_voters_are_removed() {
    let mut c = cluster(3);
    c.delete_pod(3);
    c.set_silent(3, GRACE - Duration::from_secs(1));
    assert_eq!(c.decide(), None, "not for long enough");
    c.set_silent(3, GRACE);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2]))));
    c.set_silent(2, Duration::from_secs(60));
    assert_eq!(c.decide(), None, "the rest is no quorum");

    let mut c = cluster(3);
    c.delete_pod(3);
    c.set_silent(3, Duration::ZERO);
    assert_eq!(c.decide(), None, "it acknowledges, whatever the list says");

    let mut c = cluster(3);
    c.set_silent(3, GRACE * 10);
    assert_eq!(c.decide(), None, "still listed");
}

#[test]
fn a_learner_replaces_a_voter_whose_pod_is_gone_at_once() {
    let mut c = cluster(3);
    c.delete_pod(3);
    c.pod(4, 4);
    c.step();
    assert_eq!(c.decide(), None, "its successor has not caught up");

    c.catch_up(4);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 4]))));

    for still_there in [
        |c: &mut Cluster| c.set_silent(3, Duration::ZERO),
        |c: &mut Cluster| c.listed = None,
        |c: &mut Cluster| c.listed = Some(Vec::new()),
        // Its container may be restarting.
        |c: &mut Cluster| c.list_pod(3),
        // Its storage has moved to another pod.
        |c: &mut Cluster| c.pod(5, 3),
    ] {
        let mut c = c.clone();
        still_there(&mut c);
        assert!(!matches!(c.decide(), Some(SetVoters(_))), "{:?}", c.decide());
    }
}

#[test]
fn an_unlisted_member_stays_for_the_grace_period() {
    let mut c = cluster(3);
    (4..=5).for_each(|n| c.pod(n, n));
    (4..=5).for_each(|n| c.member(n, n));
    c.catch_up(4);
    c.delete_pod(3);
    c.delete_pod(5);
    c.gone.clear();
    assert_eq!(c.decide(), None);

    c.set_silent(3, GRACE);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 4]))));
}

#[test]
fn a_failed_or_empty_read_removes_no_member() {
    for listed in [None, Some(Vec::new())] {
        let mut c = cluster(3);
        c.pod(4, 4);
        c.settle();

        for n in [3, 4] {
            c.delete_pod(n);
        }

        for n in [3, 4] {
            c.set_silent(n, GRACE * 10);
        }

        c.listed = listed;
        assert_eq!(c.decide(), None);
    }
}

#[test]
fn a_lost_storage_is_swapped_without_a_list() {
    let mut c = cluster(3);
    c.listed = None;
    c.lose_storage(3, 33);
    c.settle();
    assert_eq!(c.configuration.voters, set(&[1, 2, 33]));
}

#[test]
fn an_unfinished_joint_configuration_comes_first() {
    let mut c = cluster(3);
    c.configuration.outgoing = Some(set(&[1, 2, 4]));
    c.leave(3);
    assert_eq!(c.decide(), Some(FinishJoint(set(&[1, 2, 3]))));
    c.step();
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2]))));
}

#[test]
fn a_leaving_voter_is_replaced_and_removed() {
    let mut c = cluster(3);
    c.pod(4, 4);
    c.settle();
    c.leave(3);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1, 2, 4]))));

    c.step();
    assert_eq!(c.decide(), Some(RemoveLearner(NodeId(3))), "the next leader would promote it");

    c.step();
    assert_eq!(c.decide(), None, "it does not join again while it stops");
}

#[test]
fn the_last_voter_stays_until_a_learner_caught_up() {
    let mut c = cluster(1);
    c.leave(1);
    assert_eq!(c.decide(), None);
    c.pod(2, 2);
    c.step();
    assert_eq!(c.decide(), None);
    c.catch_up(2);
    assert_eq!(c.decide(), Some(SetVoters(set(&[2]))));

    let mut all = cluster(3);
    for n in [1, 2, 3] {
        all.leave(n);
    }
    all.settle();
    assert_eq!(all.configuration.voters, set(&[1]), "the leader stays");
}

#[test]
fn no_voter_leaves_if_that_costs_the_quorum() {
    let mut c = cluster(3);
    c.set_silent(2, Duration::from_secs(60));
    c.leave(3);
    assert_eq!(c.decide(), None);
}

#[test]
fn a_learner_is_removed_with_its_pod_and_storage() {
    let mut c = cluster(1);
    c.pod(2, 2);
    c.settle();
    c.delete_pod(2);
    assert_eq!(c.decide(), Some(RemoveLearner(NodeId(2))));

    c.persistent(2);
    assert_eq!(c.decide(), None);

    c.set_silent(2, GRACE);
    assert_eq!(c.decide(), Some(RemoveLearner(NodeId(2))));
}

#[test]
fn members_are_limited() {
    let mut c = cluster(1);
    (2..=MAX_MEMBERS as u64 + 1).for_each(|n| c.pod(n, n));
    c.settle();
    assert_eq!(c.configuration.members.len(), MAX_MEMBERS);
}

/// A StatefulSet, which stops each pod before it starts the new one.
#[test]
fn three_replicas_survive_an_update_of_a_stateful_set() {
    let mut c = cluster(3);
    for (old, new) in [(3, 6), (2, 5), (1, 4)] {
        c.hand_over_from(old);
        c.leave(old);
        c.settle();
        assert!(!c.configuration.is_voter(NodeId(old)));

        c.delete_pod(old);
        c.pod(new, new);
        c.settle();
        assert_eq!(c.configuration.voters.len(), 3, "after {old}");
    }

    assert_eq!(c.configuration.voters, set(&[4, 5, 6]));
    assert_eq!(c.configuration.members.len(), 3);
}

/// With maxSurge 1 and maxUnavailable 0, each new pod starts before an old one stops.
#[test]
fn three_replicas_survive_an_update_of_a_deployment() {
    let mut c = cluster(3);
    for (old, new) in [(1, 4), (2, 5), (3, 6)] {
        c.pod(new, new);
        c.settle();
        c.hand_over_from(old);
        c.leave(old);
        assert!(matches!(c.decide(), Some(SetVoters(voters)) if voters.len() == 3), "a swap");

        c.settle();
        c.delete_pod(old);
        c.settle();
    }

    assert_eq!(c.configuration.voters, set(&[4, 5, 6]));
    assert_eq!(c.configuration.members.len(), 3);
}

#[test]
fn one_replica_survives_an_update_with_a_surge() {
    let mut c = cluster(1);
    c.pod(2, 2);
    c.settle();
    c.leave(1);
    c.settle();
    assert_eq!(c.configuration.voters, set(&[2]));
}

#[test]
fn replicas_scale_from_three_to_one_and_back() {
    let mut c = cluster(3);
    // A StatefulSet with podManagementPolicy Parallel stops both at once.
    c.leave(2);
    c.leave(3);
    assert_eq!(c.decide(), Some(SetVoters(set(&[1]))));

    c.settle();
    for n in [2, 3] {
        c.delete_pod(n);
    }

    c.settle();
    assert_eq!((c.configuration.voters.clone(), c.configuration.members.len()), (set(&[1]), 1));

    for n in [4, 5] {
        c.pod(n, n);
    }

    c.settle();
    assert_eq!(c.configuration.voters, set(&[1, 4, 5]));
}

#[test]
fn a_stopping_leader_demotes_itself() {
    let mut c = cluster(3);
    c.me = NodeId(3);
    c.leave(2);
    c.leave(3);
    // No other voter took over.
    assert_eq!(c.decide(), Some(SetVoters(set(&[1]))));
}

#[test]
fn one_lost_heartbeat_does_not_make_a_node_dead() {
    for heartbeat in [5, 60, 1_000, 10_000].map(Duration::from_millis) {
        assert!(alive_within(heartbeat) > heartbeat * 2, "{heartbeat:?}");
    }
    assert_eq!(alive_within(Duration::from_millis(60)), Duration::from_secs(1));
}
