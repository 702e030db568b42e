//! Formats a status for a terminal with 80 columns.

use super::answer::{Member, MemberKind, Role, Status, Waiting};
use crate::commands::output::{host, short_id};
use domain::format::Format;
use util::print::{Color, Paint, short_time, table, wrap};

pub(super) fn text(of: &Status, paint: Paint) -> String {
    let mut text = String::new();
    for problem in of.problems() {
        text += &paint.wrap(Color::Red, "! ", &problem);
    }

    if !text.is_empty() {
        text.push('\n');
    }

    let pod = of.pod.as_deref().map_or_else(String::new, |pod| format!(", pod {pod}"));
    let leader_pod = of.leader_pod().map_or_else(String::new, |pod| format!(", pod {pod}"));
    let cluster = of.cluster.as_ref().map_or_else(|| "none yet".to_owned(), |id| format!("{id}, epoch {}", of.epoch));
    let bound = if of.storage.bound_to_pod { "ephemeral" } else { "persistent" };
    let log = &of.log;
    let ledger = &of.ledger;

    // Without a connection to a majority, it stays Raft's leader until it hears from another one, but it delivers
    // nothing.
    let lease = if of.role == Role::Leader && of.leader.is_none() { " without a lease" } else { "" };
    for (name, value) in [
        ("version", of.version.clone()),
        ("node", format!("{}{pod}", of.node)),
        ("group", cluster),
        ("role", format!("{}{lease}, term {}", role(of.role), of.term)),
        ("leader", format!("{}{leader_pod}", of.leader.as_deref().unwrap_or("unknown"))),
        // The reason is among the problems above.
        ("vault", if of.vault.is_none() { "usable" } else { "not usable" }.to_owned()),
        ("watch", if of.watch.is_none() { "up to date" } else { "not up to date" }.to_owned()),
        ("waiting", waiting(of.waiting)),
        (
            "log",
            format!(
                "committed {}, applied {}, last {}, snapshot {}",
                index(log.committed),
                index(log.applied),
                index(log.last),
                index(log.snapshot)
            ),
        ),
        ("ledger", format!("{} entries: {} open, {} tombstones", ledger.entries, ledger.open, ledger.tombstones)),
        ("format", cluster_format(Format(ledger.format))),
        ("storage", format!("{}, {}, {bound}", of.storage.directory, size(of.storage.bytes))),
        ("identity", of.identity.clone()),
    ] {
        text += &wrap(&format!("{name:<9}"), &value);
    }

    if !of.members.is_empty() {
        text.push('\n');
        text += &table(&["NODE", "KIND", ">LAG", ">ACKED", "UP", "ADDRESS", "POD"], of.members.iter().map(member_row));
    }

    if of.members.iter().any(|member| member.progress.is_none()) {
        text += "\n?: only the leader knows this value.\n";
    }
    if let Some((pod, why)) = of.leader_pod().zip(of.leader_error.as_ref()) {
        text += &wrap("", &format!("Run status in the pod {pod}: {why}."));
    }

    text
}

fn cluster_format(format: Format) -> String {
    match format {
        Format(0) => "none".to_owned(),
        Format::NEWEST => format!("{format}, the latest"),
        _ => format!("{format}, no action needed. The next leader of this version upgrades it"),
    }
}

pub(super) fn waiting(of: Waiting) -> String {
    let pods = match of.pods {
        0 => "no pods".to_owned(),
        1 => format!("1 pod, for {}", short_time(of.oldest_ms)),
        pods => format!("{pods} pods, the oldest for {}", short_time(of.oldest_ms)),
    };
    if of.refused == 0 { pods } else { format!("{pods}; rejected until changed: {}", of.refused) }
}

fn member_row(member: &Member) -> Vec<String> {
    let acknowledged =
        member.progress.map(|progress| progress.acknowledged_ms.map_or_else(|| "-".to_owned(), short_time));
    vec![
        short_id(&member.node),
        match member.kind {
            MemberKind::Voter => "voter".to_owned(),
            MemberKind::Learner => "learner".to_owned(),
        },
        member.progress.map_or_else(|| "?".to_owned(), |progress| progress.lag.to_string()),
        acknowledged.unwrap_or_else(|| "?".to_owned()),
        member.reachable.map_or("?", |reachable| if reachable { "yes" } else { "no" }).to_owned(),
        host(&member.address),
        member.pod.clone().unwrap_or_else(|| "-".to_owned()),
    ]
}

fn role(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Learner => "learner",
        Role::Forming => "forming",
    }
}

fn index(index: Option<u64>) -> String {
    index.map_or_else(|| "none".to_owned(), |index| index.to_string())
}

pub(super) fn size(bytes: Option<u64>) -> String {
    match bytes {
        None => "size unknown".to_owned(),
        Some(bytes) if bytes < 1 << 20 => format!("{} KiB", bytes.div_ceil(1 << 10)),
        Some(bytes) => format!("{}.{} MiB", bytes >> 20, ((bytes % (1 << 20)) * 10) >> 20),
    }
}
