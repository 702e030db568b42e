//! `--refresh`: asks each selected sidecar once, whatever version it has. A lease has none.

use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use verdicts::{Answers, Pod, Selection, State, Times, Verdict};

use super::Command;
use super::pods::Pods;
use crate::error::Error;
use crate::output::Report;
use api_clients::clock::{now_millis, now_seconds};
use api_clients::cluster::{Cluster, PATCHES_AT_ONCE, PatchError, PodReference};
use api_clients::vault::Scope;

/// The report has only notes.
pub(super) async fn ask_sidecars(command: &Command<'_>, cluster: &Cluster) -> Result<Report, Error> {
    let Command { flags, selection, .. } = command;
    let mut pods = Pods::list(cluster, flags, false).await?.ours;
    if !selection.includes_all() {
        cluster.read_logs(&mut pods, selection).await;
    }
    pods.retain(|pod| pod.has_node() && !pod.is_terminating && is_selected(pod, selection));

    let (following, others): (Vec<_>, Vec<_>) = pods.iter().partition(|pod| pod.follows_refresh);
    let value = Timestamp::from_millisecond(now_millis()).unwrap_or_default().to_string();
    let mut results = stream::iter(following)
        .map(async |pod| (pod, cluster.set_refresh(&PodReference::of(pod), &value).await))
        .buffer_unordered(PATCHES_AT_ONCE);

    let mut asked = 0;
    let mut errors = Vec::new();
    while let Some((pod, result)) = results.next().await {
        match result {
            Ok(()) => asked += 1,
            // A rollout has deleted it, and its successor reads the secrets at its start.
            Err(PatchError::Gone) => {}
            Err(error) => errors.push(format!("{}/{}: {error}", pod.name.namespace, pod.name.name)),
        }
    }

    if let Some(first) = errors.first() {
        return Err(Error::Refresh(errors.len(), first.clone()));
    }

    let mut notes = vec![format!("Asked to refresh: the sidecars of the selected pods ({asked}).")];
    if pods.is_empty() {
        notes.push("No pod is selected. Check the namespace, the labels and the path.".to_owned());
    }

    let ignoring = others.iter().filter(|pod| pod.has_sidecar()).count();
    if ignoring > 0 {
        notes.push(format!(
            "Not asked: sidecars that do not get the annotation vault-refresh ({ignoring}). Restart their pods."
        ));
    }

    let times = Times { now_seconds: now_seconds(), changed_seconds: flags.changed_at };
    let plain = Vec::from_iter(others.into_iter().filter(|pod| !pod.has_sidecar()));
    let sources = plain.iter().flat_map(|pod| pod.vault_sources(selection, times)).collect();
    let answers = command.ask_vault(sources, Scope::KvAndStaticRoles).await;

    // Without an answer of Vault, only a command that has asked no sidecar has certainly done nothing.
    let is_old = |verdict: &Verdict| verdict.state > State::Unknown || verdict.state == State::Unknown && asked == 0;
    let old = plain.iter().filter(|pod| pod.verdicts(selection, &answers, times).iter().any(is_old)).count();
    if old > 0 {
        notes.push(format!("Not asked: pods without the sidecar that may have an old secret ({old}). Restart them."));
    }

    Ok(Report {
        notes,
        is_incomplete: pods.is_empty() || ignoring + old > 0,
        proven: false,
        ..Report::new(Vec::new(), false)
    })
}

/// Without a path, a sidecar that keeps only a token counts too.
fn is_selected(pod: &Pod, selection: &Selection) -> bool {
    selection.includes_all() || !pod.verdicts(selection, &Answers::default(), Times::default()).is_empty()
}
