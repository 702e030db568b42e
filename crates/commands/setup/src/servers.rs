//! Sends requests to Vault and the cluster. It keeps apart what is absent, what is denied, and what has failed.

use std::time::Duration;

use api_clients::cluster::Cluster;
use api_clients::kubeconfig::{self, KubeconfigFlags};
use api_clients::vault::{Settings, Vault};
use api_clients::{Document, RequestError, Response, USER_AGENT};
use http::Method;
use references::encode;
use serde_json::Value;
use tokio::sync::Semaphore;

use crate::failure::{Failure, Result};

/// Enough to hide the time to a distant Vault, and few beside the requests of the pods.
pub(crate) const REQUESTS_AT_ONCE: usize = 32;

/// A broken connection, an election among Vault's nodes, or a standby that lags must not end a long run.
pub(crate) const RETRY_WAITS: [Duration; 3] =
    [Duration::from_millis(50), Duration::from_millis(500), Duration::from_secs(2)];

/// The refusals of RBAC and of admission policies are shorter.
const MESSAGE_CHARS_MAX: usize = 1_000;

/// The end of a path in Vault that lists a directory.
pub(crate) const LIST: &str = "/?list=true";

pub(crate) struct Servers {
    pub(crate) vault: Vault,
    /// Several steps run at once, and one step can make many requests.
    vault_permits: Semaphore,
    /// A command that changes only Vault goes on without it.
    cluster: Result<Cluster>,
    pub(crate) host: String,
}

pub(crate) enum Answer {
    /// It is null for a success without a body.
    Found(Document),
    Absent,
    Denied(String),
    /// The server has understood the request, and found it wrong.
    Rejected(String),
}

impl Servers {
    pub(crate) async fn vault() -> Result<Self> {
        let settings = Settings::of_process();
        let has_address = ["VAULT_ADDR", "BAO_ADDR", "VAULT_AGENT_ADDR", "BAO_AGENT_ADDR"].map(settings.variable);
        if has_address.iter().flatten().all(String::is_empty) {
            return Err(Failure::invalid(
                "VAULT_ADDR is not set. Set it to Vault's address, such as https://vault.example:8200.",
            ));
        }

        let Some(vault) = Vault::find(&settings).await? else {
            return Err(Failure::unknown("you have no token for Vault. Set VAULT_TOKEN, or run `vault login`."));
        };
        Ok(Self {
            vault,
            vault_permits: Semaphore::new(REQUESTS_AT_ONCE),
            cluster: Err(Failure::unknown("this command has no cluster.")),
            host: String::new(),
        })
    }

    /// A kubeconfig that cannot be used fails the first request to the cluster.
    pub(crate) async fn add_cluster(&mut self, flags: &KubeconfigFlags) {
        let connected = kubeconfig::client_and_host(flags, USER_AGENT).await;
        let connected = connected.and_then(|(client, host)| Ok((Cluster::new(&client, None, None)?, host)));

        self.host = connected.as_ref().map_or_default(|(_, host)| host.clone());
        self.cluster = connected.map(|(cluster, _)| cluster).map_err(Failure::from);
    }

    pub(crate) fn vault_name(&self) -> String {
        match self.vault.namespace() {
            "" => self.vault.address().to_owned(),
            namespace => format!("{}, namespace {namespace}", self.vault.address()),
        }
    }

    pub(crate) async fn ask_vault(&self, method: Method, path: &str, body: &Value) -> Result<Answer> {
        let url = match path.strip_suffix(LIST) {
            Some(directory) => format!("{}{LIST}", encode(directory)),
            None => encode(path).to_string(),
        };
        // A second CA would not be the one that the clients of the first trust.
        let waits = if path.ends_with("/root/generate/internal") { &[][..] } else { &RETRY_WAITS };

        let _permit = self.vault_permits.acquire().await;
        let response = repeat(waits, async || self.vault.request(method.clone(), &url, body).await, is_temporary).await;
        let response = response.map_err(|error| {
            Failure::unknown(format!(
                "Vault at {} does not answer: {error}. Check VAULT_ADDR and VAULT_CACERT.",
                self.vault_name()
            ))
        })?;

        let errors = response.body["errors"].as_array();
        let cause = one_line(&errors.into_iter().flatten().filter_map(Value::as_str).collect::<Vec<_>>().join(". "));
        match (response.status, errors) {
            (200..300, _) => Ok(Answer::Found(response.body)),
            (404, Some(_)) => Ok(Answer::Absent),
            (403, Some(_)) => Ok(Answer::Denied(cause)),
            (400, Some(_)) => Ok(Answer::Rejected(cause)),
            (status, Some(_)) => Err(Failure::unknown(format!("Vault answers {status} for {path}: {cause}."))),
            (status, None) => Err(Failure::unknown(format!(
                "{} answers {status}, and is not Vault. Check VAULT_ADDR.",
                self.vault_name()
            ))),
        }
    }

    pub(crate) async fn ask_cluster(&self, method: Method, path: &str, body: &Value) -> Result<Answer> {
        let cluster = self.cluster.as_ref().map_err(Failure::clone)?;
        let send = async || cluster.request(method.clone(), path, body).await;
        let response = repeat(&RETRY_WAITS, send, is_temporary).await;
        let response = response.map_err(|error| {
            Failure::unknown(format!("the cluster at {} does not answer: {error}. Check your kubeconfig.", self.host))
        })?;

        // Only the first line, because the refusal of a patch can go on with the object's content.
        let cause =
            one_line(response.body["message"].as_str().and_then(|text| text.lines().next()).unwrap_or_default());
        match response.status {
            200..300 => Ok(Answer::Found(response.body)),
            404 => Ok(Answer::Absent),
            403 => Ok(Answer::Denied(cause)),
            400 | 409 | 422 => Ok(Answer::Rejected(cause)),
            status => Err(Failure::unknown(format!("the cluster at {} answers {status}: {cause}.", self.host))),
        }
    }

    /// Returns the response to a request that must succeed.
    pub(crate) async fn in_vault(&self, method: Method, path: &str, body: &Value) -> Result<Document> {
        // A standby may not have a new mount or role yet.
        let ask = async || self.ask_vault(method.clone(), path, body).await;

        match repeat(&RETRY_WAITS, ask, |answer| matches!(answer, Ok(Answer::Absent))).await? {
            Answer::Found(document) => Ok(document),
            Answer::Absent => Err(Failure::refused(format!("Vault has nothing at {path}."))),
            Answer::Denied(cause) | Answer::Rejected(cause) => {
                Err(Failure::refused(format!("Vault refuses {path}: {cause}.")))
            }
        }
    }
}

pub(crate) async fn repeat<T>(waits: &[Duration], attempt: impl AsyncFn() -> T, needs_another: fn(&T) -> bool) -> T {
    for wait in waits {
        let result = attempt().await;
        if !needs_another(&result) {
            return result;
        }

        tokio::time::sleep(*wait).await;
    }

    attempt().await
}

/// A standby node answers 412 until it has a recent write.
fn is_temporary(response: &std::result::Result<Response, RequestError>) -> bool {
    matches!(response, Err(RequestError::Connection(_)) | Ok(Response { status: 412 | 500 | 502..=504, .. }))
}

fn one_line(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    let line = words.join(" ").replace("1 error occurred: * ", "");

    line.trim_end_matches('.').chars().take(MESSAGE_CHARS_MAX).collect()
}
