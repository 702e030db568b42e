//! Lists the versions of the kubelets, for `check --injection`. The controller has no permission for this.

use kube::api::ListParams;
use kube::core::Request;
use serde::Deserialize;

use super::access::AccessError;
use super::pages;
use diagnostics::check::kubelets::Kubelet;

/// Only what is needed: the whole type would add its parser to the image.
#[derive(Clone, Deserialize)]
struct Node {
    metadata: Metadata,
    #[serde(default)]
    status: Status,
}

#[derive(Clone, Deserialize)]
struct Metadata {
    name: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    node_info: NodeInfo,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct NodeInfo {
    kubelet_version: String,
}

pub async fn list(client: &kube::Client) -> Result<Vec<Kubelet>, AccessError> {
    let mut kubelets = Vec::new();
    let request = |params| {
        client.request(Request::new("/api/v1/nodes").list(&params).expect("a limit and a token are valid parameters"))
    };

    let add = |node: Node| {
        kubelets.push(Kubelet { node: node.metadata.name, version: node.status.node_info.kubelet_version });
    };
    pages::list(ListParams::default(), pages::MAX_ITEMS, request, add).await?;
    Ok(kubelets)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, page};

    #[tokio::test]
    async fn all_pages_are_read() {
        let old = json!({"metadata": {"name": "old"}, "status": {"nodeInfo": {"kubeletVersion": "v1.34.3"}}});
        let joining = json!({"metadata": {"name": "joining"}});
        let api =
            FakeApi::new([Answer::Json(200, page("1", "more", &[joining]))], Answer::Json(200, page("1", "", &[old])));
        let kubelet = |node: &str, version: &str| Kubelet { node: node.into(), version: version.into() };
        assert_eq!(list(&api.client()).await.unwrap(), [kubelet("joining", ""), kubelet("old", "v1.34.3")]);
    }
}
