//! Applies a plan, stage by stage. Each step can be repeated, so the next run finishes one that was interrupted.

mod permissions;
mod publish;
mod tokens;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use futures::{StreamExt as _, stream};
use http::Method;
use serde_json::{Value, json};

pub(crate) use self::permissions::check_permissions;
use crate::failure::{Failure, Result, refuse};
use crate::plan::{Action, Plan};
use crate::progress::Progress;
use crate::proofs::{self, Trust};
use crate::report::Report;
use crate::servers::{Answer, REQUESTS_AT_ONCE, Servers};

pub(crate) const SAMPLE_SECRET: &str = "secret/data/sample";
pub(crate) const SAMPLE_MESSAGE: &str = "hello from Vault";

/// A new KV store refuses requests while it prepares its storage. Vault's messages call that an upgrade.
const NEW_STORE_TRIES: u32 = 50;
const NEW_STORE_WAIT: std::time::Duration = std::time::Duration::from_millis(100);

/// So many failures mean that a server is down, or that the token has ended.
const FAILURES_MAX: usize = 32;

struct Run<'a> {
    servers: &'a Servers,
    /// The ids of those that this run has disabled.
    entities: RefCell<BTreeSet<String>>,
    revoked_tokens: Cell<usize>,
}

pub(crate) async fn apply(plan: &Plan, servers: &Servers, report: &mut Report) -> Result<()> {
    let run = Run { servers, entities: RefCell::default(), revoked_tokens: Cell::new(0) };
    let mut progress = Progress::new("Made", plan.steps().count(), "changes");

    for steps in plan.stages.values() {
        // A URL that does not work leaves nothing behind.
        report.has_started |= steps.iter().any(|step| !matches!(step.action, Action::TryUrl { .. }));

        let done_before = progress.done;
        let result = run_all(steps.iter().map(|step| Box::pin(run.step(&step.action))), &mut progress).await;

        report.revoked_tokens = run.revoked_tokens.get();
        report.done_steps += progress.done - done_before;
        result?;
    }
    Ok(())
}

/// Returns the first failure. The work goes on after it, so that one bad token or namespace does not hold up the others.
async fn run_all(work: impl Iterator<Item = impl Future<Output = Result<()>>>, progress: &mut Progress) -> Result<()> {
    let mut results = stream::iter(work).buffer_unordered(REQUESTS_AT_ONCE);
    let mut failures = Vec::new();

    while failures.len() < FAILURES_MAX {
        match results.next().await {
            Some(Ok(())) => progress.step(),
            Some(Err(failure)) => failures.push(failure),
            None => break,
        }
    }
    failures.into_iter().next().map_or(Ok(()), Err)
}

impl Run<'_> {
    async fn step(&self, action: &Action) -> Result<()> {
        match action {
            Action::Write { path, body, .. } => self.write(path, body).await,
            Action::Delete { path } => self.servers.in_vault(Method::DELETE, path, &Value::Null).await.map(drop),
            Action::TryUrl { mount, config } => self.try_url(mount, config).await,
            Action::Disable { accessor, alias, entity } => self.disable(accessor, alias, entity.as_deref()).await,
            Action::Revoke(logins) => self.revoke(logins).await,
            Action::DestroySecretIds { approle_path } => self.destroy_secret_ids(approle_path).await,
            Action::NewRoleId { approle_path } => {
                let body = api_clients::Document::from(json!({"role_id": uuid::Uuid::new_v4().to_string()}));
                self.write(&format!("{approle_path}/role-id"), &body).await
            }
            Action::WriteFile => Ok(()),
            Action::WriteSample => self.write_sample().await,
            Action::Publish { namespace, name, content, .. } => self.publish(namespace, name, content).await,
            Action::Create { .. } | Action::Patch { .. } | Action::DeleteObject { .. } => {
                in_cluster(self.servers, action, false).await
            }
        }
    }

    async fn write(&self, path: &str, body: &Value) -> Result<()> {
        self.servers.in_vault(Method::POST, path, body).await.map(drop)
    }

    /// The working keys stay until the URL has proven that it has this cluster's.
    async fn try_url(&self, mount: &str, config: &Value) -> Result<()> {
        let token = proofs::request_token(self.servers, proofs::DEFAULT).await?;
        let token = token.map_err(|why| Failure::unknown(format!("cannot try the URL: {why}")))?;

        // An interrupted run may have left the mount.
        let path = format!("sys/auth/{mount}");
        self.servers.in_vault(Method::DELETE, &path, &Value::Null).await?;
        self.write(&path, &json!({"type": "jwt"})).await?;

        let log_in = async {
            self.write(&format!("auth/{mount}/config"), config).await?;
            // A refused audience shows that the signature is right, and leaves no entity in Vault.
            let mut role = proofs::role();
            role["bound_audiences"] = json!(["none"]);
            self.write(&format!("auth/{mount}/role/{}", proofs::ROLE), &role).await?;
            proofs::log_in(mount, &token, self.servers).await
        };
        let trust = log_in.await;
        self.servers.in_vault(Method::DELETE, &path, &Value::Null).await?;

        match trust? {
            Trust::ThisCluster => Ok(()),
            Trust::OtherCluster => refuse!("{} has the keys of another cluster. Check --jwks-url.", config["jwks_url"]),
            Trust::Unknown(why) => refuse!("Vault cannot use {}: {why}", config["jwks_url"]),
        }
    }

    /// With `cas`, only a new secret is written.
    async fn write_sample(&self) -> Result<()> {
        let body = json!({"options": {"cas": 0}, "data": {"message": SAMPLE_MESSAGE}});

        for _ in 0..NEW_STORE_TRIES {
            match self.write(SAMPLE_SECRET, &body).await {
                Err(failure) if failure.message.to_lowercase().contains("upgrad") => {
                    tokio::time::sleep(NEW_STORE_WAIT).await;
                }
                result => return result,
            }
        }
        self.write(SAMPLE_SECRET, &body).await
    }
}

/// With `is_dry_run`, the API server tries the change with the user's permissions and its admission policies.
async fn in_cluster(servers: &Servers, action: &Action, is_dry_run: bool) -> Result<()> {
    let (method, path, body) = match action {
        Action::Create { collection, object, .. } => (Method::POST, collection, object),
        Action::Patch { path, patch } => (Method::PATCH, path, patch),
        Action::DeleteObject { path } => (Method::DELETE, path, &Value::Null),
        _ => return Ok(()),
    };

    match servers.ask_cluster(method.clone(), &with_dry_run(path, is_dry_run), body).await? {
        Answer::Found(_) => Ok(()),
        Answer::Absent if method != Method::POST => Ok(()),
        Answer::Absent => refuse!("the cluster has no {path}. Its namespace may have been deleted."),
        Answer::Denied(cause) | Answer::Rejected(cause) => refuse!("the cluster refuses a change: {cause}."),
    }
}

fn with_dry_run(path: &str, is_dry_run: bool) -> String {
    match (is_dry_run, path.contains('?')) {
        (false, _) => path.to_owned(),
        (true, false) => format!("{path}?dryRun=All"),
        (true, true) => format!("{path}&dryRun=All"),
    }
}
