//! Lists pods once, for `check`.

use super::Feed;
use super::session::STARTING;
use super::wire::{DecodedPod, PodApi};
use delivery::ports::ReadError;
use domain::pod::Pod;

/// Up to 10,000 pending pods.
const MAX_PAGES: usize = 50;

/// Up to 200,000 pods. Kubernetes supports clusters of 150,000.
const MAX_PAGES_OF_ALL: usize = 1_000;

/// Of `check --all-pods`: also pods that run or have ended.
const ALL: &str = "";

#[derive(Debug, Default)]
pub struct WaitingPods {
    /// Annotated pods in watched namespaces.
    pub pods: Vec<Pod>,
    pub rest: Rest,
}

/// What a list did not show.
#[derive(Debug, Default)]
pub struct Rest {
    /// There were more pods than are read.
    pub truncated: bool,
    /// Namespace and name.
    pub undecodable: Vec<String>,
}

impl Feed {
    pub async fn waiting(&self) -> Result<WaitingPods, ReadError> {
        let mut pods = Vec::new();
        let rest = self.list(STARTING, MAX_PAGES, |pod| pods.push(pod)).await?;
        Ok(WaitingPods { pods, rest })
    }

    /// Passes each annotated pod of the watched namespaces to `read`, whatever its phase is. Keeps one page in memory.
    pub async fn all(&self, mut read: impl FnMut(&Pod) + Send) -> Result<Rest, ReadError> {
        self.list(ALL, MAX_PAGES_OF_ALL, |pod| read(&pod)).await
    }

    async fn list(
        &self,
        selector: &str,
        max_pages: usize,
        mut read: impl FnMut(Pod) + Send,
    ) -> Result<Rest, ReadError> {
        let pods = PodApi::new(self.client.clone(), self.filter.scope());
        let mut rest = Rest::default();
        let mut more = None;
        for _ in 0..max_pages {
            let page = pods.page(selector, more).await?;
            for decoded in page.decoded {
                match decoded {
                    DecodedPod::Pod(pod)
                        if pod.role_request.is_some() && self.filter.takes(&pod.reference.namespace) =>
                    {
                        read(pod);
                    }
                    DecodedPod::Pod(_) => {}
                    DecodedPod::Undecodable(pod) => rest.undecodable.push(pod.pod),
                }
            }

            more = page.more;
            if more.is_none() {
                return Ok(rest);
            }
        }

        Ok(Rest { truncated: true, ..rest })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, page, pod, status};
    use crate::watch::NamespaceFilter;

    #[tokio::test]
    async fn waiting_pods_are_found_on_every_page() {
        let mut stranger = pod("team-a", "stranger", "1");
        stranger["metadata"]["annotations"] = serde_json::Value::Null;

        let first = page("5", "next", &[pod("team-a", "one", "1"), pod("other", "two", "2"), stranger]);
        let last = page("5", "", &[pod("team-b", "three", "3")]);
        let api = FakeApi::new([Answer::Json(200, first)], Answer::Json(200, last));
        let filter = NamespaceFilter::Matching(Arc::new(|namespace: &str| namespace.starts_with("team-")));
        let waiting = Feed::new(api.client(), filter).waiting().await.unwrap();
        let names: Vec<String> = waiting.pods.iter().map(|pod| pod.reference.to_string()).collect();
        assert_eq!(names, ["team-a/one", "team-b/three"]);
        assert!(!waiting.rest.truncated);

        let asked = api.requests();
        assert!(asked.len() == 2 && asked.iter().all(|asked| asked.query.contains("status.phase%21%3DRunning")));
        assert!(asked[1].query.contains("continue=next"));
    }

    #[tokio::test]
    async fn all_pods_are_read_whatever_their_phase() {
        let mut running = pod("team-a", "running", "1");
        running["status"]["phase"] = "Running".into();

        let pages = [Answer::Json(200, page("5", "next", &[running]))];
        let api = FakeApi::new(pages, Answer::Json(200, page("5", "", &[pod("team-a", "waits", "2")])));
        let mut names = Vec::new();
        let feed = Feed::new(api.client(), NamespaceFilter::One("team-a".into()));
        let rest = feed.all(|pod| names.push(pod.reference.name.to_string())).await.unwrap();
        assert!(names == ["running", "waits"] && !rest.truncated, "{names:?}");
        assert!(api.requests().iter().all(|asked| !asked.query.contains("phase")));
    }

    #[tokio::test]
    async fn an_endless_list_is_truncated() {
        let api = FakeApi::new([], Answer::Json(200, page("5", "more", &[pod("team-a", "one", "1")])));
        let waiting = Feed::new(api.client(), NamespaceFilter::One("team-a".into())).waiting().await.unwrap();
        assert!(waiting.rest.truncated);
        assert_eq!(api.requests().len(), MAX_PAGES);
        assert!(api.requests()[0].path.contains("/namespaces/team-a/"));
    }

    #[tokio::test]
    async fn a_missing_permission_is_named() {
        let api = FakeApi::new([], Answer::Json(403, status(403, "Forbidden", "no")));
        let error = Feed::new(api.client(), NamespaceFilter::One("a".into())).waiting().await.unwrap_err();
        assert!(error.to_string().contains("needs list and watch on pods"), "{error}");
    }
}
