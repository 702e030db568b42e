//! Formats answers as text for a terminal with 80 columns, or as JSON.

mod explain;

use domain::format::Format;

use super::{Answer, LogPosition, Member, MemberKind, Peer, Plan, Recovery, Role, Status, Verdict, Waiting};
use util::print::{Color, Paint, View, pretty, short_time, table, tail, wrap};

/// The length of node ids in tables: enough to distinguish a few random ids.
const SHORT_ID: usize = 8;

/// The Raft port, which tables omit.
const RAFT_PORT: &str = ":45679";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Ends with a newline.
    pub text: String,
    /// Whether no problem was found (exit code 0).
    pub well: bool,
}

pub fn report(answer: &Answer, view: View) -> Report {
    let well = match answer {
        Answer::Status(status) => status.problems().is_empty(),
        Answer::Recovery(recovery) => !matches!(recovery.verdict, Verdict::Refused { .. }),
        Answer::Explanation(explanation) => explanation.is_well(),
        Answer::Ca(_) => true,
        Answer::Error(_) => false,
    };
    let text = match (answer, view) {
        (Answer::Status(of), View::Json) => pretty(of),
        (Answer::Recovery(of), View::Json) => pretty(of),
        (Answer::Explanation(of), View::Json) => pretty(of),
        (Answer::Explanation(of), View::Text(paint)) => explain::explanation(of, paint),
        (Answer::Status(of), View::Text(paint)) => status(of, paint),
        (Answer::Recovery(of), View::Text(paint)) => recovery(of, paint),
        (Answer::Ca(yaml), _) => yaml.clone(),
        (Answer::Error(why), _) => format!("{why}\n"),
    };
    Report { text, well }
}

fn status(of: &Status, paint: Paint) -> String {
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
    let bound = if of.storage.bound_to_pod { "goes with the pod" } else { "outlives the pod" };
    let (log, ledger) = (&of.log, &of.ledger);
    // Without a connection to a majority, it stays Raft's leader until it hears from another one, but it delivers
    // nothing.
    let lease = if of.role == Role::Leader && of.leader.is_none() { " without a lease" } else { "" };
    for (name, value) in [
        ("version", of.version.clone()),
        ("node", format!("{}{pod}", of.node)),
        ("cluster", cluster),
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
        text += "\n? is known to the leader only.\n";
    }
    if let Some((pod, why)) = of.leader_pod().zip(of.leader_error.as_ref()) {
        text += &wrap("", &format!("Run status in the pod {pod}: {why}."));
    }
    text
}

fn cluster_format(format: Format) -> String {
    match format {
        Format(0) => "none".to_owned(),
        Format::NEWEST => format.to_string(),
        _ => format!("{format}; upgrades to {} after raft.rollbackWindow", Format::NEWEST),
    }
}

fn waiting(of: Waiting) -> String {
    let pods = match of.pods {
        0 => "no pod".to_owned(),
        1 => format!("1 pod, for {}", short_time(of.oldest_ms)),
        pods => format!("{pods} pods, the first for {}", short_time(of.oldest_ms)),
    };
    if of.refused == 0 { pods } else { format!("{pods}; rejected until changed: {}", of.refused) }
}

fn member_row(member: &Member) -> Vec<String> {
    let acknowledged =
        member.progress.map(|progress| progress.acknowledged_ms.map_or_else(|| "-".to_owned(), short_time));
    vec![
        short(&member.node),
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

fn recovery(of: &Recovery, paint: Paint) -> String {
    let mut text = table(&["NODE", ">EPOCH", ">LAST LOG", "ADDRESS", "POD"], of.peers.iter().map(peer_row));
    for peer in &of.peers {
        if let Some(error) = &peer.error {
            text += &paint.wrap(Color::Yellow, "! ", &format!("{}: {error}", host(&peer.address)));
        }
    }
    text.push('\n');
    match &of.verdict {
        Verdict::Refused { .. } if of.has_leader => {
            text += "The cluster has a leader, so there is nothing to recover. Nothing was changed.\n";
        }
        Verdict::Refused { reasons } => {
            text += "Nothing was changed: this replica must not form the cluster again now.\n";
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
                    "Node {} has formed the cluster again, under epoch {}. The others join it automatically.",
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
    text += &format!(" forms the cluster again under epoch {}, with its own ledger.", plan.epoch);
    if !plan.unaccounted.is_empty() {
        text += &format!(
            " Nothing is known of the voters {}: entries that only they have stored are lost, and they are rejected \
             if they come back. Make sure that they are permanently lost before you continue.",
            plan.unaccounted.join(", ")
        );
    }
    text
}

fn peer_row(peer: &Peer) -> Vec<String> {
    let nothing = || "-".to_owned();
    vec![
        peer.node.as_deref().map_or_else(nothing, short),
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

fn short(id: &str) -> String {
    id.chars().take(SHORT_ID).collect()
}

fn host(address: &str) -> String {
    let host = address.strip_suffix(RAFT_PORT).unwrap_or(address);
    // An IPv6 address needs brackets only before a port. Long addresses are shortened.
    tail(host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host), 21)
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

fn size(bytes: Option<u64>) -> String {
    match bytes {
        None => "of unknown size".to_owned(),
        Some(bytes) if bytes < 1 << 20 => format!("{} KiB", bytes.div_ceil(1 << 10)),
        Some(bytes) => format!("{}.{} MiB", bytes >> 20, ((bytes % (1 << 20)) * 10) >> 20),
    }
}

#[cfg(test)]
mod tests;
