//! The texts of the facts that a pod's sidecar has reported.

use domain::announcement::{refresh_problem, time_left};
use domain::report::ReportStatus;
use domain::restart::RestartState;
use domain::work::Fact;

pub fn report_facts(status: &ReportStatus) -> Vec<Fact> {
    let restart = match &status.restart {
        None if status.failure.is_some() => "waits until keep works again".to_owned(),
        None | Some(RestartState::Due) => "waits for its turn".to_owned(),
        Some(RestartState::TooSoon) => {
            "waits for the end of a rollout or of its own start, or because its workload was just restarted".to_owned()
        }
        Some(RestartState::Started) => "a rollout is replacing the pod".to_owned(),
        Some(RestartState::InPlace) => "the pod is not ready, so its containers restart in place".to_owned(),
        Some(RestartState::Blocked(obstacle)) => format!("not possible: {}", obstacle.problem()),
    };

    let lines = [
        ("keep", status.failure.map(|failure| format!("fails: {}", refresh_problem(failure)))),
        ("keep", status.expires_in.map(|left| format!("a credential expires {}", time_left(left)))),
        ("keep", status.is_outdated.then(|| "has newer values than the application".to_owned())),
        ("keep", status.replaced_expires_in.map(|left| format!("the first credentials expire {}", time_left(left)))),
        ("keep", status.has_refused_edit.then(|| "cannot apply an edit of a Secret or ConfigMap".to_owned())),
        ("restart", status.is_outdated.then_some(restart)),
    ];
    lines.into_iter().filter_map(|(name, text)| Some(Fact { name: name.to_owned(), text: text? })).collect()
}
