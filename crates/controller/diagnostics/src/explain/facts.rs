//! The texts of the facts behind a conclusion, one per line. Programs read their names, so these never change.

use domain::binding::{Judgement, Rules};
use domain::ids::{InstanceKey, RoleName, Timestamp};
use domain::ledger::{Attempt, AttemptState, Entry, Verdict};
use domain::pod::{ContainerState, Phase, Pod, RoleRequest, Target, Termination};
use domain::work::{AddressTaken, Fact, Stage, Work};

use super::{Facts, Found, Label, Replica, status};
use crate::check::requested_roles::named;

/// Attempts per start; the last ones suffice.
const MAX_ATTEMPTS: usize = 5;

/// Starts per pod: a crash loop has many, and the last ones suffice.
const MAX_STARTS: usize = 5;

pub fn facts(known: &Facts<'_>, now: Timestamp) -> Vec<Fact> {
    let mut all = Vec::new();
    let mut add = |name: &str, text: String| all.push(Fact { name: name.to_owned(), text });

    match &known.found {
        Found::Pod(pod) => {
            add("pod", of_pod(pod));
            if let Some(role_request) = &pod.role_request {
                let shown = |value: &Option<std::sync::Arc<str>>| {
                    value.as_deref().map_or_else(|| "missing".to_owned(), |value| format!("{value:?}"))
                };
                add(
                    "annotations",
                    format!("AppRole {}, init container {}", shown(&role_request.role), shown(&role_request.container)),
                );

                if let Some(text) = of_binding(known.rules, pod, role_request) {
                    add("binding", text);
                }

                add("initContainer", of_container(pod, now));
            } else if pod.login.is_some() {
                add("annotations", "the pod logs in with its service account, and needs no secret_id".to_owned());
            } else {
                add("annotations", "none for kubernetes-vault".to_owned());
            }

            if let Some(label) = &known.spec.label {
                add("label", of_label(label));
            }
            if !known.spec.unreplaced.is_empty() {
                add("references", format!("not replaced in {}", named(&known.spec.unreplaced)));
            }
        }
        Found::Missing => add("pod", "there is no pod with this name".to_owned()),
        Found::Unreadable(cause) => add("pod", format!("not readable: {cause}")),
    }

    add("namespace", if known.watched { "served" } else { "not served (kubernetes.watchNamespace)" }.to_owned());
    if let Some(failure) = &known.ca_failure {
        add("caConfigMap", failure.problem.cause().to_owned());
    }
    if known.ledger.is_empty() {
        add("ledger", "no entry".to_owned());
    }

    let skipped = known.ledger.len().saturating_sub(MAX_STARTS);
    for (key, entry) in &known.ledger[skipped..] {
        add("ledger", of_entry(key, entry, now));
    }

    add("replica", of_replica(&known.replica));
    if let Some(work) = &known.work {
        add("work", of_work(work));
    } else if let Replica::Follows(_) = known.replica {
        add("work", "only the leader knows the pod's turn, its retries and the last error".to_owned());
    }

    add("vault", known.vault.as_ref().map_or_else(|| "usable".to_owned(), |why| format!("not usable: {why}")));
    if let Some(why) = &known.watch {
        add("watch", format!("not up to date: {why}"));
    }

    all
}

fn of_label(label: &Label) -> String {
    let result = match (label.has_init_container, &label.audience) {
        (false, _) => "the pod lacks the init container".to_owned(),
        (true, Some(audience)) => format!("the init container trusts the controller {audience:?}"),
        (true, None) => "the pod has the init container".to_owned(),
    };
    format!("AppRole {:?}; {result}", label.role)
}

/// The binding that decides, or the closest one.
fn of_binding(rules: &Rules, pod: &Pod, role_request: &RoleRequest) -> Option<String> {
    let role = RoleName::parse(role_request.role.as_deref()?).ok()?;
    let text = match rules.judge(&pod.reference.namespace, &pod.service_account, &role) {
        Judgement::Open => return None,
        Judgement::Allowed(binding) => format!("{} ({})", binding.name, binding.file),
        Judgement::Denied(None) => "none for this AppRole".to_owned(),
        Judgement::Denied(Some((binding, field))) => {
            format!("none: {} ({}) matches except for {}", binding.name, binding.file, field.label())
        }
    };
    Some(if rules.is_enforced() { text } else { format!("{text}; bindings are not enforced") })
}

fn of_pod(pod: &Pod) -> String {
    let phase = match pod.phase {
        Phase::Pending => "Pending",
        Phase::Running => "Running",
        Phase::Succeeded => "Succeeded",
        Phase::Failed => "Failed",
        Phase::Unknown => "Unknown",
    };

    let mut text = format!("uid {}, {phase}", pod.reference.uid);
    if pod.deleting {
        text += ", being deleted";
    }
    if !pod.node.is_empty() {
        text += &format!(", node {}", pod.node);
    }

    let ips: Vec<String> = pod.ips.iter().map(ToString::to_string).collect();
    text += &if ips.is_empty() { ", no address".to_owned() } else { format!(", address {}", ips.join(" and ")) };

    if pod.host_network {
        text += " (the node's address: hostNetwork)";
    }

    text
}

fn of_container(pod: &Pod, now: Timestamp) -> String {
    let Some(status) = status(pod) else {
        return match pod.role_request.as_ref().map(|role_request| &role_request.target) {
            Some(Target::Ordinary) => "the annotation names an ordinary container".to_owned(),
            _ => "the pod has no init container with this name".to_owned(),
        };
    };

    let mut text = match &status.state {
        ContainerState::Waiting => "waiting, or no status yet".to_owned(),
        ContainerState::Running { id, since } => {
            let for_how_long = since.map_or_else(String::new, |since| format!(" for {}", ago(now, since)));
            let id = id.as_ref().map_or_else(|| "no id yet".to_owned(), ToString::to_string);
            format!("running{for_how_long}, {id}")
        }
        ContainerState::Terminated(end) => ended(end, now),
    };

    if let Some(last) = &status.last {
        text += &format!("; the previous start {}", ended(last, now));
    }

    text
}

fn ended(end: &Termination, now: Timestamp) -> String {
    let when = end.at.map_or_else(String::new, |at| format!(" {} ago", ago(now, at)));
    let after = if end.failed_after_push() { ", after it had accepted a push" } else { "" };
    format!("exited with code {}{when}{after}", end.exit_code)
}

fn of_entry(key: &InstanceKey, entry: &Entry, now: Timestamp) -> String {
    let again = if key.generation > 0 { format!(", served again ({})", key.generation) } else { String::new() };
    let settled = entry.closed.map_or_else(|| "open".to_owned(), |at| format!("settled {} ago", ago(now, at)));
    let skipped = entry.attempts.len().saturating_sub(MAX_ATTEMPTS);
    let attempts: Vec<String> = entry.attempts[skipped..].iter().map(|attempt| of_attempt(attempt, now)).collect();

    let earlier = if skipped > 0 { format!("{skipped} earlier attempts; ") } else { String::new() };
    let attempts = if attempts.is_empty() { "no attempt".to_owned() } else { attempts.join("; ") };
    let subject = match domain::call::is_call(key) {
        true => "a call from the pod".to_owned(),
        false => format!("{} {}{again}", key.container, key.container_id),
    };
    format!("{subject}: {settled}; {earlier}{attempts}")
}

fn of_attempt(attempt: &Attempt, now: Timestamp) -> String {
    let state = match attempt.state {
        AttemptState::Claimed => "claimed",
        AttemptState::Issued => "issued",
        AttemptState::Unknown => "sent, no complete answer",
        AttemptState::Over(Verdict::Accepted) => "accepted",
        AttemptState::Over(Verdict::Refused | Verdict::RefusedForGood) => "refused",
        AttemptState::Over(Verdict::NeverSent) => "never sent",
        AttemptState::Over(Verdict::Lost | Verdict::Unknown) => "lost",
    };

    let when = attempt.pushed_until.map_or_else(String::new, |at| format!(", its push ended {} ago", ago(now, at)));
    format!("attempt {} {state} in term {}{when}", attempt.id, attempt.by.term.0)
}

fn of_replica(replica: &Replica) -> String {
    match replica {
        Replica::Forming(_) => "in no Raft group yet".to_owned(),
        Replica::Leaderless => "knows no leader".to_owned(),
        Replica::WithoutQuorum => "was elected, but has no quorum".to_owned(),
        Replica::Leads => "is the leader".to_owned(),
        Replica::Follows(leader) => format!("follows the leader, {leader}"),
    }
}

fn of_work(work: &Work) -> String {
    let mut parts = vec![match (work.stage, work.in_progress) {
        (_, true) => "an attempt is in progress".to_owned(),
        (Some(Stage::Waiting), _) => "waits for its next attempt".to_owned(),
        (Some(Stage::Settled), _) => "has its secret_id".to_owned(),
        (Some(Stage::Closed), _) => "gets no further attempt".to_owned(),
        (None, _) => "cannot be served now".to_owned(),
    }];

    if let Some(seen) = work.seen_for {
        parts.push(format!("seen running for {}", span(seen.as_millis())));
    }
    if let Some(next) = work.next {
        parts.push(format!("its turn comes in {}", span(next.as_millis())));
    }

    for (count, what) in [
        (work.dial_failures, "connections in a row failed"),
        (work.attempt_failures, "attempts in a row failed"),
        (work.crashes, "starts in a row failed"),
    ] {
        if count > 0 {
            parts.push(format!("{count} {what}"));
        }
    }

    if let Some((why, until)) = &work.gate {
        parts.push(format!("the controller asks Vault again in {} ({})", span(until.as_millis()), why.reason()));
    }

    match &work.address {
        Some(AddressTaken::Shared(address)) => parts.push(format!("another live pod has the same address, {address}")),
        Some(AddressTaken::Busy) => parts.push("the controller is serving another pod at its address".to_owned()),
        None => {}
    }

    parts.join(", ")
}

fn ago(now: Timestamp, then: Timestamp) -> String {
    span(now.since(then).as_millis())
}

fn span(millis: u128) -> String {
    match millis {
        0..1_000 => format!("{millis} ms"),
        1_000..120_000 => format!("{} s", millis / 1_000),
        120_000..7_200_000 => format!("{} min", millis / 60_000),
        _ => format!("{} h", millis / 3_600_000),
    }
}
