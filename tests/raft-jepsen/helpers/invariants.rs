//! The rules for Raft and for the ledger, checked on the history of a run.

use std::collections::{BTreeMap, BTreeSet};

use domain::ids::{BootId, ClusterId, Epoch, NodeId, Term};
use domain::ledger::{Command, Reply};

use crate::helpers::history::{Event, EventKind, History, LogEntry};
use crate::helpers::model::Model;

/// Returns a description of each violation.
pub(crate) fn check(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    broken.extend(one_leader_per_term(history));
    broken.extend(no_other_replica_holds_the_lease(history));
    broken.extend(a_node_id_stands_for_one_storage(history));
    broken.extend(no_replica_fails_or_answers_for_another(history));
    broken.extend(acknowledged_proposals_are_applied(history));
    broken.extend(only_a_lost_majority_is_replaced(history));
    broken.extend(no_cluster_starts_beside_a_running_member(history));

    for (cluster, log) in &history.logs {
        broken.extend(acknowledged_proposals_are_in_the_log(history, *cluster, log));
    }

    broken
}

fn only_a_lost_majority_is_replaced(history: &History) -> Vec<String> {
    let (mut lost, mut broken) = (BTreeSet::new(), Vec::new());
    for Event { at, what } in &history.events {
        match what {
            EventKind::MajorityLost { cluster } => _ = lost.insert(cluster),
            EventKind::FormedAgain { n, cluster } if !lost.remove(cluster) => {
                broken.push(format!("at {at} ms {n} formed cluster {cluster} again, but a majority has its storage"));
            }
            _ => {}
        }
    }

    broken
}

/// A second cluster is allowed only if all members of the first had lost their storage, or were down when the founder
/// read their pods.
fn no_cluster_starts_beside_a_running_member(history: &History) -> Vec<String> {
    let (mut known, mut broken) = (BTreeSet::new(), Vec::new());
    // The storage of each running controller, and the cluster of each storage that exists.
    let (mut running, mut members) = (BTreeMap::<u8, u64>::new(), BTreeMap::<u64, ClusterId>::new());
    let mut down_at_last_read = BTreeMap::<u8, BTreeSet<ClusterId>>::new();
    for Event { at, what } in &history.events {
        match *what {
            EventKind::Started { n, storage, .. } => _ = running.insert(n, storage),
            EventKind::Ended { n, .. } => _ = (running.remove(&n), down_at_last_read.remove(&n)),
            EventKind::StorageLost { storage } | EventKind::Marked { storage, cluster: None, .. } => {
                members.remove(&storage);
            }
            EventKind::PodsRead { n } => {
                let up: BTreeSet<ClusterId> = running.values().filter_map(|one| members.get(one).copied()).collect();
                down_at_last_read.insert(n, known.difference(&up).copied().collect());
            }
            EventKind::Marked { n, storage, cluster: Some((cluster, _)) } => {
                let down = down_at_last_read.remove(&n).unwrap_or_default();
                if known.insert(cluster)
                    && let Some(first) = members.values().find(|first| !down.contains(first))
                {
                    broken
                        .push(format!("at {at} ms {n} started a second cluster, but a member of {first} was running"));
                }

                members.insert(storage, cluster);
            }
            _ => {}
        }
    }

    broken
}

/// Terms count within an epoch: the survivor of a lost majority may not know their last term.
fn one_leader_per_term(history: &History) -> Vec<String> {
    let mut leaders: BTreeMap<_, BTreeSet<(u8, BootId)>> = BTreeMap::new();
    for Event { what, .. } in &history.events {
        if let EventKind::Leads { n, by, cluster: Some(cluster) } = what {
            leaders.entry((*cluster, by.term)).or_default().insert((*n, by.boot));
        }
    }

    let several = leaders.into_iter().filter(|(_, leaders)| leaders.len() > 1);
    several.map(|((_, term), leaders)| format!("term {} has several leaders: {leaders:?}", term.0)).collect()
}

/// Once a leader of a later epoch or term holds the lease, no earlier one does.
fn no_other_replica_holds_the_lease(history: &History) -> Vec<String> {
    let mut led: BTreeMap<u8, (ClusterId, Epoch)> = BTreeMap::new();
    let mut latest: BTreeMap<ClusterId, ((Epoch, Term), u8)> = BTreeMap::new();
    let mut broken = Vec::new();
    for Event { at, what } in &history.events {
        if let EventKind::Leads { n, cluster: Some(cluster), .. } = what {
            led.insert(*n, *cluster);
        }

        let EventKind::Lease { n, cluster, term, held: true } = what else { continue };
        let Some((cluster, epoch)) = cluster.or(led.get(n).copied()) else { continue };
        let lease = (epoch, *term);
        let known = latest.entry(cluster).or_insert((lease, *n));
        if lease > known.0 {
            *known = (lease, *n);
        } else if (lease, *n) != *known {
            broken.push(format!("at {at} ms {n} holds the lease of {lease:?}, and {} that of {:?}", known.1, known.0));
        }
    }

    broken
}

fn a_node_id_stands_for_one_storage(history: &History) -> Vec<String> {
    let mut storages: BTreeMap<NodeId, BTreeSet<u64>> = BTreeMap::new();
    for Event { what, .. } in &history.events {
        if let EventKind::Started { node, storage, .. } | EventKind::Belongs { node, storage, .. } = what {
            storages.entry(*node).or_default().insert(*storage);
        }
    }

    let reused = storages.into_iter().filter(|(_, storages)| storages.len() > 1);
    reused.map(|(node, storages)| format!("node id {node} was given to several storages: {storages:?}")).collect()
}

fn no_replica_fails_or_answers_for_another(history: &History) -> Vec<String> {
    let broken = history.events.iter().filter_map(|event| match &event.what {
        EventKind::Failed { n, why } => Some(format!("controller {n} ended by itself: {why}")),
        EventKind::AnsweredForAnother { n, target } => Some(format!("controller {n} answered as Raft node {target}")),
        _ => None,
    });
    broken.collect()
}

fn acknowledged_proposals_are_applied(history: &History) -> Vec<String> {
    let unapplied = history.events.iter().filter_map(|event| match &event.what {
        EventKind::Answered { n, op, reply: Some(Reply::Done), applied: false } => {
            Some(format!("controller {n} called proposal {op} done before it was applied there"))
        }
        _ => None,
    });
    unapplied.collect()
}

struct Proposal<'a> {
    command: &'a Command,
    begun: usize,
    ended: Option<usize>,
    reply: Option<&'a Reply>,
}

fn proposals(history: &History) -> BTreeMap<u64, Proposal<'_>> {
    let mut all = BTreeMap::new();
    for (place, Event { what, .. }) in history.events.iter().enumerate() {
        match what {
            EventKind::Proposed { op, command, .. } => {
                all.insert(*op, Proposal { command, begun: place, ended: None, reply: None });
            }
            EventKind::Answered { op, reply: Some(reply), .. } => {
                if let Some(proposal) = all.get_mut(op) {
                    (proposal.ended, proposal.reply) = (Some(place), Some(reply));
                }
            }
            _ => {}
        }
    }

    all
}

/// Each acknowledged proposal is in the log, where the model gives the same reply. The log's order matches the order
/// that clients saw.
fn acknowledged_proposals_are_in_the_log(history: &History, cluster: ClusterId, log: &[LogEntry]) -> Vec<String> {
    let mut broken = Vec::new();
    let mut model = Model::default();
    let replies: Vec<Reply> = log.iter().map(|logged| model.apply(logged)).collect();
    let all = proposals(history);
    for logged in log.iter().filter(|logged| !matches!(logged.command, Command::Upgrade(_))) {
        if !all.values().any(|proposal| *proposal.command == logged.command) {
            broken.push(format!("entry {} was never proposed: {}", logged.index, logged.command));
        }
    }

    let mut ordered: Vec<(&Proposal<'_>, usize)> = Vec::new();
    for (op, proposal) in &all {
        let (Some(_), Some(reply)) = (proposal.ended, proposal.reply) else { continue };
        if history.cluster_of_proposal(proposal.begun) != Some(cluster) || history.may_be_lost(proposal.begun) {
            continue;
        }

        let places = log.iter().enumerate().filter(|(_, logged)| logged.command == *proposal.command);
        let mut matching = places.filter(|(place, _)| replies[*place] == *reply).map(|(place, _)| place);
        match matching.next() {
            // A command that is in the log twice says nothing about the order.
            Some(place) if matching.next().is_none() => ordered.push((proposal, place)),
            Some(_) => {}
            None => broken.push(format!("proposal {op} was answered {reply:?} and is lost: {}", proposal.command)),
        }
    }

    ordered.sort_by_key(|(_, place)| *place);
    let mut begun = 0;
    for (proposal, place) in ordered {
        if proposal.ended.is_some_and(|ended| ended < begun) {
            broken.push(format!("entry {} came after one that was proposed after its answer", log[place].index));
        }
        begun = begun.max(proposal.begun);
    }

    broken
}
