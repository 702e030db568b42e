//! Checks that the controller's service selects its replicas, and finds pods that wait although no controller serves
//! them, that no binding matches, or whose sidecar cannot get a new token.

use std::time::Duration;

use tokio::time::timeout;

use config::Config;
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::requested_roles::named;
use diagnostics::check::unbound_pods::{ComparedPods, UnboundPod};
use diagnostics::explain::ENABLE_CALLS;
use domain::binding::Rules;
use domain::pod::Pod;
use kubernetes::client::Client;
use kubernetes::peers::PeerDirectory;
use kubernetes::pod_specs::pods_with_keep;
use kubernetes::unserved::{Unserved, unserved};
use kubernetes::watch::Feed;
use options::accepts_calls;
use util::causes::with_causes;

/// Listing the pods of a large cluster takes seconds.
const LIST_TIMEOUT: Duration = Duration::from_secs(30);

/// The API server forgets the rest of a list after about five minutes.
const LIST_ALL_TIMEOUT: Duration = Duration::from_secs(4 * 60);

fn warning(cause: String, remedy: &str) -> Finding {
    Finding::new(Group::Kubernetes, Level::Warning, cause).remedy(remedy)
}

fn unknown(cause: impl Into<String>) -> Finding {
    Finding::new(Group::Kubernetes, Level::Unknown, cause)
}

/// Whether the controller's service selects its replicas. `None` with `raft.peers`, or if the endpoints cannot be read;
/// the check of the permissions reports that.
pub(crate) async fn service(kube: &Client, config: &Config) -> Option<Finding> {
    if !config.raft.peers.is_empty() {
        return None;
    }

    let namespace = &config.kubernetes.service_namespace;
    let name = &config.kubernetes.service;
    let directory = PeerDirectory::new(kube.clone(), namespace, name);
    let what = match directory.count().await {
        Ok(0) => format!("the selector of the service {namespace}/{name} matches no pod"),
        Ok(count) => {
            return Some(Finding::ok(
                Group::Kubernetes,
                format!("endpoints of the service {namespace}/{name}: {count}"),
            ));
        }
        Err(error) if error.is_missing() => format!("there is no service {namespace}/{name}, or it has no selector"),
        Err(_) => return None,
    };

    Some(warning(
        format!("{what}, so replicas find each other only by their StatefulSet or Deployment"),
        "if a replica is running, correct kubernetes.service, or the service's selector",
    ))
}

/// Pods whose init container waits, but which the controller does not serve.
pub(crate) async fn unserved_pods(kube: &Client, config: &Config) -> Vec<Finding> {
    let watched = &config.kubernetes.watch_namespace;
    let find = async |namespace| unserved(kube, namespace, |namespace| watched.matches(namespace)).await;
    let found = timeout(LIST_TIMEOUT, async {
        match find(None).await {
            // A Role allows listing one namespace only.
            Err(_) if watched.exact().is_some() => find(watched.exact()).await,
            found => found,
        }
    });

    // A failure to list pods is reported with the annotated pods.
    let Ok(Ok(Unserved { not_annotated, not_watched })) = found.await else { return Vec::new() };
    let finding = |pods: &[String], cause: &str, remedy: &str| {
        (!pods.is_empty())
            .then(|| warning(format!("these pods get no secret_id, because {cause}: {}", named(pods)), remedy))
    };

    let not_annotated = finding(
        &not_annotated,
        "they have no kubernetes-vault annotations",
        "annotate the pods (in a Deployment: the pod template), see docs/other-installations.md; or replace their init \
         container with the label, see docs/annotations.md",
    );

    let not_watched = finding(
        &not_watched,
        "kubernetes.watchNamespace does not match their namespaces",
        "watch these namespaces, unless another controller serves them",
    );
    not_annotated.into_iter().chain(not_watched).collect()
}

/// The annotated pods that no binding matches, whatever their phase is. `None` if they cannot be listed.
/// `visit` sees all annotated pods.
pub(crate) async fn unbound(
    feed: &Feed,
    rules: &Rules,
    mut visit: impl FnMut(&Pod) + Send,
    findings: &mut Vec<Finding>,
) -> Option<Vec<UnboundPod>> {
    let mut compared = ComparedPods::default();
    let read = |pod: &Pod| {
        compared.compare(pod, rules);
        visit(pod);
    };

    let listed = timeout(LIST_ALL_TIMEOUT, feed.all(read)).await;
    let failed = match listed {
        Ok(Ok(rest)) => {
            findings.extend(compared.findings());
            if rest.truncated {
                findings.push(unknown("there are too many pods; some were not read").remedy("check one namespace"));
            }
            return Some(compared.into_unbound());
        }
        Ok(Err(error)) => error.0,
        Err(_) => format!("no complete list within {} s", LIST_ALL_TIMEOUT.as_secs()),
    };

    let cause = format!("not all pods can be listed, so those without a binding are unknown: {failed}");
    findings.push(unknown(cause).remedy("run check --all-pods again"));
    None
}

/// The annotated pods that are pending. `None` if they cannot be listed.
pub(crate) async fn pending(feed: &Feed, findings: &mut Vec<Finding>) -> Option<Vec<Pod>> {
    let waiting = match timeout(LIST_TIMEOUT, feed.waiting()).await {
        Ok(Ok(waiting)) => waiting,
        Ok(Err(error)) => {
            findings.push(unknown(format!("pending pods cannot be listed: {}", error.0)));
            return None;
        }
        Err(_) => {
            findings.push(unknown(format!("pending pods were not listed within {} s", LIST_TIMEOUT.as_secs())));
            return None;
        }
    };

    if waiting.rest.truncated {
        findings.push(unknown("there are too many pending pods; the AppRoles of some are not checked"));
    }

    if !waiting.rest.undecodable.is_empty() {
        let pods = named(&waiting.rest.undecodable);
        let text = format!("pods that cannot be decoded are not served: {pods}");
        findings.push(warning(text, "explain pod shows why"));
    }

    findings.push(Finding::ok(Group::Kubernetes, format!("annotated pods that are pending: {}", waiting.pods.len())));
    Some(waiting.pods)
}

/// The pods in `scope` whose sidecar `keep` cannot get a new token, because the controller accepts no calls.
pub(crate) async fn keep_without_calls(kube: &Client, config: &Config, scope: Option<&str>) -> Option<Finding> {
    if accepts_calls(config) {
        return None;
    }

    let watched = |namespace: &str| config.kubernetes.watch_namespace.matches(namespace);
    let failed = match timeout(LIST_ALL_TIMEOUT, pods_with_keep(kube, scope, watched)).await {
        Ok(Ok(pods)) if pods.is_empty() => return None,
        Ok(Ok(pods)) => {
            let cause = format!(
                "the controller accepts no calls, so the keep sidecar cannot replace a token that reaches its maximum \
                 TTL or is revoked: {}",
                named(&pods)
            );
            return Some(warning(cause, ENABLE_CALLS));
        }
        Ok(Err(error)) => with_causes(&error),
        Err(_) => format!("no complete list within {} s", LIST_ALL_TIMEOUT.as_secs()),
    };
    Some(warning(format!("the pods with a keep sidecar are unknown: {failed}"), "run check --all-pods again"))
}
