//! Formats the answer to `recover` for a terminal with 80 columns.

use super::answer::{LogPosition, Peer, Plan, Recovery, Verdict};
use crate::commands::output::{host, short_id};
use util::print::{Color, Paint, table, wrap};

pub(super) fn text(of: &Recovery, paint: Paint) -> String {
    let mut text = table(&["NODE", ">EPOCH", ">LAST LOG", "ADDRESS", "POD"], of.peers.iter().map(peer_row));
    for peer in &of.peers {
        if let Some(error) = &peer.error {
            text += &paint.wrap(Color::Yellow, "! ", &format!("{}: {error}", host(&peer.address)));
        }
    }

    text.push('\n');
    match &of.verdict {
        Verdict::Refused { .. } if of.has_leader => {
            text += "The Raft group has a leader, so it needs no recovery. Nothing was changed.\n";
        }
        Verdict::Refused { reasons } => {
            text += "Nothing was changed: this replica must not form the Raft group again now.\n";
            for reason in reasons {
                text += &wrap("- ", reason);
            }
        }
        Verdict::Possible(plan) => {
            text += "Nothing was changed yet.\n";
            text += &wrap("", &describe_plan(of, plan));
        }
        Verdict::Done(plan) => {
            text += &wrap(
                "",
                &format!(
                    "Node {} has formed the Raft group again, with epoch {}. The others join it automatically.",
                    plan.survivor, plan.epoch
                ),
            );
        }
    }

    text
}

fn describe_plan(of: &Recovery, plan: &Plan) -> String {
    let survivor = of.peers.iter().find(|peer| peer.node.as_ref() == Some(&plan.survivor));
    let log = survivor.and_then(|peer| peer.last_log);
    let mut text = format!("The quorum is lost. With --yes, node {}", plan.survivor);
    if let Some(LogPosition { term, index }) = log {
        text += &format!(", which has the newest log (term {term}, index {index}),");
    }

    text += &format!(" forms the Raft group again from its own ledger, with epoch {}.", plan.epoch);
    if !plan.unaccounted.is_empty() {
        text += &format!(
            " The voters {} were not found: entries that only they have stored are lost, and they are rejected \
             if they come back. Make sure that they are permanently lost before you continue.",
            plan.unaccounted.join(", ")
        );
    }

    text
}

fn peer_row(peer: &Peer) -> Vec<String> {
    let nothing = || "-".to_owned();
    vec![
        peer.node.as_deref().map_or_else(nothing, short_id),
        peer.epoch.map_or_else(nothing, |epoch| epoch.to_string()),
        match peer.last_log {
            Some(LogPosition { term, index }) => format!("{term}/{index}"),
            None if peer.error.is_some() => "no answer".to_owned(),
            None => "empty".to_owned(),
        },
        host(&peer.address),
        peer.pod.clone().unwrap_or_else(nothing),
    ]
}
