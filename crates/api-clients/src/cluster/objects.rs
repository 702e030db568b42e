//! Reads namespaces and other objects as JSON text, which may have secrets.

use http::StatusCode;
use references::encode;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use zeroize::Zeroizing;

use super::{Cluster, ONE_POD_LIMIT, refusal};
use crate::error::Error;
use crate::request::Limits;

/// A kind of object in a namespace.
pub struct Resource {
    pub api_version: &'static str,
    pub kind: &'static str,
    pub plural: &'static str,
    /// A field selector.
    pub fields: &'static str,
}

#[derive(Deserialize)]
struct Discovery {
    resources: Vec<Discovered>,
}

#[derive(Deserialize)]
struct Discovered {
    name: String,
}

impl Resource {
    fn group_path(&self) -> String {
        format!("/{}/{}", if self.api_version.contains('/') { "apis" } else { "api" }, self.api_version)
    }
}

impl Cluster {
    /// The role `view` in a namespace allows this. A list does not show whether its namespace exists.
    pub async fn namespace(&self, name: &str) -> Result<String, Error> {
        let failed = |why| Error::NoNamespace(name.to_owned(), why);
        let reply = self.get(&format!("/api/v1/namespaces/{}", encode(name)), Limits::time(ONE_POD_LIMIT)).await;
        let reply = reply.map_err(|error| failed(error.to_string()))?;

        if !reply.status.is_success() {
            return Err(failed(refusal(&reply)));
        }
        Ok(String::from_utf8_lossy(&reply.body).into_owned())
    }

    pub async fn namespaces(&self) -> Result<Vec<String>, Error> {
        let mut all = Vec::new();
        let add = |namespace: Box<RawValue>| {
            all.push(namespace.get().to_owned());
            Ok(())
        };

        self.visit_pages("/api/v1/namespaces?fieldSelector=", add)
            .await
            .map_err(|why| Error::List("namespaces", why))?;
        Ok(all)
    }

    /// Returns the expression of this variable in each ValidatingAdmissionPolicy that has it.
    pub async fn policy_variables(&self, name: &str) -> Result<Vec<String>, Error> {
        let mut all = Vec::new();
        let add = |policy: Value| {
            let variables = policy["spec"]["variables"].as_array().into_iter().flatten();
            all.extend(variables.filter(|one| one["name"] == name).map(|one| one["expression"].to_string()));
            Ok(())
        };

        let path = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies?fieldSelector=";
        self.visit_pages(path, add).await.map_err(|why| Error::List("validatingadmissionpolicies", why))?;
        Ok(all)
    }

    /// A list would not show that, because RBAC refuses it first.
    pub async fn serves(&self, resource: &Resource) -> Result<bool, Error> {
        let failed = |why| Error::List(resource.plural, why);
        let reply = self.get(&resource.group_path(), Limits::time(ONE_POD_LIMIT)).await;
        let reply = reply.map_err(|error| failed(error.to_string()))?;
        if reply.status == StatusCode::NOT_FOUND {
            return Ok(false);
        }

        let discovery: Discovery = serde_json::from_slice(&reply.body).map_err(|_| failed(refusal(&reply)))?;
        Ok(discovery.resources.iter().any(|one| one.name == resource.plural))
    }

    /// An error of `visit` ends the list.
    pub async fn visit_objects(
        &self,
        resource: &Resource,
        namespace: &str,
        mut visit: impl FnMut(&str) -> Result<(), String>,
    ) -> Result<(), Error> {
        let Resource { plural, fields, .. } = resource;
        let path = format!("{}/namespaces/{}/{plural}", resource.group_path(), encode(namespace));
        let path = format!("{path}?fieldSelector={}", encode(fields));

        let visit = |object: Box<RawValue>| visit(&Zeroizing::new(Box::<str>::from(object)));
        self.visit_pages(&path, visit).await.map(drop).map_err(|why| Error::List(plural, why))
    }
}
