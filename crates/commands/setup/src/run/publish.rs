//! Writes what Vault generates into the cluster: role_ids, the certificate of Prometheus, and the controller's token.

use api_clients::Document;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use serde_json::{Map, Value, json};

use super::{Run, with_dry_run};
use crate::failure::{Result, refuse};
use crate::objects;
use crate::plan::Content;
use crate::servers::{Answer, REQUESTS_AT_ONCE, Servers};

pub(super) const CREATE_TOKEN: &str = "auth/token/create/kubernetes-vault";
pub(super) const SAMPLE_ROLE_ID: &str = "auth/approle/role/sample-app/role-id";

impl Content {
    pub(super) fn resource(&self) -> &'static str {
        if matches!(self, Self::RoleIds(_)) { "configmaps" } else { "secrets" }
    }
}

impl Run<'_> {
    pub(super) async fn publish(&self, namespace: &str, name: &str, content: &Content) -> Result<()> {
        let read = async |path: &str| self.servers.in_vault(Method::GET, path, &Value::Null).await;

        let fields = match content {
            Content::RoleIds(paths) => {
                let entry = async |(key, path): (&String, &String)| {
                    let role = read(&format!("{path}/role-id")).await;
                    role.map(|role| (key.clone(), role["data"]["role_id"].clone()))
                };
                let data: Map<String, Value> =
                    stream::iter(paths).map(entry).buffer_unordered(REQUESTS_AT_ONCE).try_collect().await?;
                json!({"data": data})
            }
            Content::Certificate { pki } => {
                let request = json!({"common_name": "prometheus", "ttl": "2160h"});
                let ca = read(&format!("{pki}/cert/ca")).await?;
                let issued = self.servers.in_vault(Method::POST, &format!("{pki}/issue/prometheus"), &request).await?;

                let issued = &issued["data"];
                let ca = &ca["data"]["certificate"];
                json!({"stringData": {"ca.crt": ca, "tls.crt": issued["certificate"], "tls.key": issued["private_key"]}})
            }
            Content::ControllerToken { address } => {
                let created = self.servers.in_vault(Method::POST, CREATE_TOKEN, &json!({})).await?;
                json!({"stringData": {"addr": address, "token": created["auth"]["client_token"]}})
            }
            Content::SampleRoleId => json!({"stringData": {"role-id": read(SAMPLE_ROLE_ID).await?["data"]["role_id"]}}),
        };

        write(self.servers, &format!("{}/{}", objects::namespace(namespace), content.resource()), name, fields, false)
            .await
    }
}

/// The API server merges the keys atomically, so other keys stay, also if another run writes at the same time.
pub(super) async fn write(
    servers: &Servers,
    collection: &str,
    name: &str,
    mut fields: Value,
    is_dry_run: bool,
) -> Result<()> {
    fields["metadata"] = json!({"name": name});
    let object = Document::from(fields);
    let path = with_dry_run(&format!("{collection}/{name}"), is_dry_run);

    let mut answer = servers.ask_cluster(Method::PATCH, &path, &object).await?;
    if matches!(answer, Answer::Absent) {
        answer = servers.ask_cluster(Method::POST, &with_dry_run(collection, is_dry_run), &object).await?;
    }
    if matches!(&answer, Answer::Rejected(cause) if cause.contains("already exists")) {
        answer = servers.ask_cluster(Method::PATCH, &path, &object).await?;
    }

    match answer {
        Answer::Found(_) => Ok(()),
        Answer::Absent => refuse!("the cluster has no namespace for {collection}/{name}. Create it."),
        Answer::Denied(cause) | Answer::Rejected(cause) => refuse!("the cluster refuses a change: {cause}."),
    }
}
