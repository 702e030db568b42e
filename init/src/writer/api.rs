//! The requests of the writer to the API server, with the pod's service account.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use crypto::KeyExchange;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use hyper::{Method, StatusCode};
use references::pod::{KEPT, WRITER_LABEL, WRITTEN_SECRETS};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;
use zeroize::Zeroizing;

use crate::files::directory::read_projected_file;
use crate::net::endpoint::Endpoint;
use crate::net::http_client::{Client, RequestParts};
use crate::net::tls;
use crate::{clock, variables};

const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// For the token, the CAs and the name of the namespace.
const FILE_BYTES_MAX: usize = 1 << 20;

/// An admission webhook has ten seconds by default.
const REQUEST_MAX: Duration = Duration::from_secs(15);

/// The API server accepts no larger object.
const RESPONSE_BYTES_MAX: usize = 3 << 20;

/// The refusals of RBAC and of admission policies are shorter.
const MESSAGE_CHARS_MAX: usize = 500;

const APPLY: &str = "application/apply-patch+yaml";
const MERGE: &str = "application/merge-patch+json";

pub(super) const MANAGER: &str = "kubernetes-vault";

pub(super) struct Failure {
    /// Whole sentences, of which the first is the cause.
    pub(super) text: String,
    /// It is `None` unless the API server has refused a request.
    pub(super) status: Option<StatusCode>,
}

impl From<String> for Failure {
    fn from(text: String) -> Self {
        Self { text, status: None }
    }
}

/// One connection.
pub(super) struct Api {
    client: Client,
    namespace: String,
    authorization: HeaderValue,
    /// The resource version at which the Secret was last seen.
    version: Option<String>,
}

impl Api {
    /// Reads the token and the CAs each time, because the kubelet replaces them.
    pub(super) fn open() -> Result<Self, Failure> {
        let read = |name| {
            let path = Path::new(SERVICE_ACCOUNT).join(name);
            read_projected_file(&path, FILE_BYTES_MAX).map_err(|e| format!("Cannot read {}: {e}.", path.display()))
        };

        let [host, port] = ["HOST", "PORT"].map(|part| variables::get(&format!("KUBERNETES_SERVICE_{part}")));
        let host = host.map_or_default(|host| if host.contains(':') { format!("[{host}]") } else { host });
        let endpoint = Endpoint::parse(&format!("https://{host}:{}", port.unwrap_or_default()))
            .map_err(|e| format!("Cannot use KUBERNETES_SERVICE_HOST: {e}."))?;
        let tls = tls::client(Some(&read("ca.crt")?), None, KeyExchange::default())
            .map_err(|e| format!("Cannot verify the API server: {e}."))?;

        let mut authorization = HeaderValue::from_bytes(&[b"Bearer ", read("token")?.trim_ascii()].concat())
            .map_err(|_| "The token of the service account is not valid.".to_owned())?;
        authorization.set_sensitive(true);

        let namespace = String::from_utf8_lossy(read("namespace")?.trim_ascii()).into_owned();
        Ok(Self { client: Client::new(endpoint, None, Some(tls), None), namespace, authorization, version: None })
    }

    /// Returns `null` if it does not exist. Only a list then has the version from which a watch goes on.
    pub(super) async fn secret(&mut self, name: &str) -> Result<Value, Failure> {
        let mut list = self.send(Method::GET, &selection(name), "", &Value::Null).await?;

        self.note_version(&list);
        Ok(list.pointer_mut("/items/0").map_or_default(Value::take))
    }

    /// RBAC can limit a server-side apply to one name, and cannot do that for a POST.
    pub(super) async fn create_secret(&mut self, name: &str, secret: &Value) -> Result<Value, Failure> {
        self.patch(name, APPLY, secret).await
    }

    /// Unlike a server-side apply, a merge patch also removes the keys and the owners that others have written.
    pub(super) async fn change_secret(&mut self, name: &str, patch: &Value) -> Result<Value, Failure> {
        self.patch(name, MERGE, patch).await
    }

    async fn patch(&mut self, name: &str, kind: &'static str, body: &Value) -> Result<Value, Failure> {
        let secret = self.send(Method::PATCH, &format!("secrets/{name}?fieldManager={MANAGER}"), kind, body).await?;

        self.note_version(&secret);
        Ok(secret)
    }

    pub(super) async fn config_map(&mut self, name: &str) -> Result<Value, Failure> {
        self.send(Method::GET, &format!("configmaps/{name}"), "", &Value::Null).await
    }

    /// A proof finds the Secret and its readers by this name, also after its entry is gone.
    pub(super) async fn record_name(&mut self, name: &str, is_kept: bool) -> Result<(), Failure> {
        // Otherwise the API server would try each patch again after each other one.
        static ONE_PATCH: Mutex<()> = Mutex::const_new(());

        let value = if is_kept { KEPT } else { "" };
        let exists = match self.config_map(WRITTEN_SECRETS).await {
            Ok(record) if record["data"][name] == value => return Ok(()),
            Err(failure) if failure.status != Some(StatusCode::NOT_FOUND) => return Err(failure),
            result => result.is_ok(),
        };

        let _turn = ONE_PATCH.lock().await;
        let path = format!("configmaps/{WRITTEN_SECRETS}?fieldManager={MANAGER}");
        if !exists {
            // This has no name, because the next apply would remove it.
            let metadata =
                json!({"name": WRITTEN_SECRETS, "labels": BTreeMap::from_iter(WRITER_LABEL.split_once('='))});
            let empty = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
            self.send(Method::PATCH, &path, APPLY, &empty).await?;
        }

        self.send(Method::PATCH, &path, MERGE, &json!({"data": {name: value}})).await.map(drop)
    }

    pub(super) async fn add_event(&mut self, reason: &str, message: &str) -> Result<(), Failure> {
        let [name, uid] = ["POD_NAME", "POD_UID"].map(|name| variables::get(name).unwrap_or_default());
        let now = format!("{:.0}", clock::now());
        let event = json!({
            "metadata": {"generateName": name},
            "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": self.namespace, "name": name, "uid": uid},
            "type": "Warning", "reason": reason, "message": message,
            "source": {"component": MANAGER}, "count": 1, "firstTimestamp": now, "lastTimestamp": now,
        });

        self.send(Method::POST, "events", "application/json", &event).await.map(drop)
    }

    /// Returns as soon as the Secret may differ from the one that was last seen.
    pub(super) async fn wait_for_change(self, name: &str, deadline: Instant) {
        let Some(version) = &self.version else { return };
        let path = self.path(&format!("{}&watch=true&resourceVersion={version}", selection(name)));
        let request = self.request(Method::GET, &path, "", &Value::Null);

        self.client.wait_for_data(request, deadline).await;
    }

    fn note_version(&mut self, object: &Value) {
        self.version = object["metadata"]["resourceVersion"].as_str().map(str::to_owned);
    }

    async fn send(&mut self, method: Method, path: &str, kind: &'static str, body: &Value) -> Result<Value, Failure> {
        let path = self.path(path);
        let request = self.request(method, &path, kind, body);
        let reply = self.client.send(request, Instant::now() + REQUEST_MAX).await.map_err(|error| {
            format!(
                "Cannot reach the API server: {}. If that lasts, check the NetworkPolicies of this pod.",
                error.cause()
            )
        })?;

        let object: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        if reply.status.is_success() && object.is_object() {
            return Ok(object);
        }

        // A further line may be a diff of the values, and the error of a JSON parser quotes a character.
        let message = object["message"].as_str().and_then(|message| message.lines().next());
        let message = message.map(|line| line.split(r#": "<secret contents redacted>""#).next().unwrap_or(line));
        let message = String::from_iter(message.unwrap_or(reply.status.as_str()).chars().take(MESSAGE_CHARS_MAX));
        Err(Failure {
            text: format!("The API server refuses the request: {}.", message.trim_end_matches('.')),
            status: Some(reply.status),
        })
    }

    fn path(&self, in_namespace: &str) -> String {
        format!("/api/v1/namespaces/{}/{in_namespace}", self.namespace)
    }

    fn request<'a>(&self, method: Method, path: &'a str, kind: &'static str, body: &Value) -> RequestParts<'a> {
        let mut headers = HeaderMap::from_iter([(AUTHORIZATION, self.authorization.clone())]);
        let mut content = Zeroizing::default();
        if !body.is_null() {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
            content = body.to_string().into_bytes().into();
        }

        RequestParts { method, path, headers, body: content, answer_max: Some(RESPONSE_BYTES_MAX) }
    }
}

/// RBAC allows a list and a watch for one name only with this selector.
fn selection(name: &str) -> String {
    format!("secrets?fieldSelector=metadata.name%3D{name}")
}
