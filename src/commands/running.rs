//! Asks the running controller for `check`: its CAs, whether it can use Vault, and whether it refuses pods.

use std::path::Path;
use std::time::Duration;

use tokio::time::timeout;

use crate::socket::{self, Answer, Request};
use check::Running;
use diagnostics::check::findings::{Finding, Group, Level};

/// A follower waits 3 s for the status of its leader.
const STATUS_LIMIT: Duration = Duration::from_secs(5);

pub async fn ask(raft_dir: &Path) -> Running {
    let Ok(Ok(Answer::Status(status))) = timeout(STATUS_LIMIT, socket::ask(raft_dir, &Request::Status)).await else {
        return Running::default();
    };
    let cas = match socket::ask(raft_dir, &Request::Cas).await {
        Ok(Answer::Ca(cas)) => Some(cas),
        _ => None,
    };

    let expired = |problem| {
        Finding::new(Group::Vault, Level::Error, problem)
            .remedy("the controller's log says why it has no new one; if raft.tls names files, renew them")
    };
    let mut findings: Vec<Finding> = status.certificate_problems().map(expired).collect();

    // No error, because one client with a stolen token could then fail a pipeline.
    let leader = status.leader_status.as_deref().unwrap_or(&status);
    if let Some(text) = &leader.wrong_address {
        findings.push(Finding::new(Group::Kubernetes, Level::Warning, text.clone()));
    }

    let of_leader = status.leader_status.and_then(|leader| leader.vault);
    let finding = |(replica, cause): (&str, Option<String>)| {
        let finding = Finding::new(Group::Vault, Level::Error, format!("{replica} cannot use Vault: {}", cause?));
        Some(
            finding
                .remedy("it tries again every 10 s; if this lasts, check each node of Vault, and the controller's log"),
        )
    };
    let replicas = [("the running controller", status.vault), ("the leader", of_leader)];
    Running { cas, findings, vault_errors: replicas.into_iter().filter_map(finding).collect() }
}
