//! Pods keep arriving, with both logins and `restartPolicy: Never`. Each one is deleted after its start.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use kube::api::{DeleteParams, PostParams};
use serde_json::json;
use testbed::{StatusError, poll_until};
use tokio::sync::RwLock;
use tokio::time::sleep;

use super::LIMIT;
use super::application::Application;
use super::installation::{Installation, LOGINS, pod_template};

const ARRIVAL_INTERVAL: Duration = Duration::from_millis(700);

/// More pods wait for their turn during an outage.
const PODS_MAX: usize = 16;

/// Vault drops a user after it has answered the revocation. This is far below the TTL, so no expiry can help.
const DROP_LIMIT: Duration = Duration::from_secs(20);

pub(super) struct NewPods<'a> {
    installation: &'a Installation,
    /// An operation holds it while Vault may have no active node. No pod is deleted then.
    pub(super) election: RwLock<()>,
    created: Cell<usize>,
    /// The numbers of the pods that exist.
    existing: RefCell<BTreeSet<usize>>,
    slowest_start: Cell<Duration>,
}

impl<'a> NewPods<'a> {
    pub(super) fn new(installation: &'a Installation) -> Self {
        Self {
            installation,
            election: RwLock::default(),
            created: Cell::default(),
            existing: RefCell::default(),
            slowest_start: Cell::default(),
        }
    }

    /// Returns after `work` and the last pod, or at the first violation.
    pub(super) async fn arrive_during(&self, work: impl Future<Output = Result<()>>) -> Result<()> {
        let is_finished = Cell::new(false);
        let arrivals =
            stream::repeat(()).then(|()| sleep(ARRIVAL_INTERVAL)).take_while(|()| async { !is_finished.get() });
        let pods = arrivals.map(Ok).try_for_each_concurrent(PODS_MAX, |()| self.run_one());
        tokio::try_join!(pods, async { work.await.map(|()| is_finished.set(true)) })?;
        println!("{} pods have started and ended", self.created.get());
        Ok(())
    }

    /// Waits until all existing pods and this many later ones have started and ended.
    pub(super) async fn wait_for(&self, count: usize) -> Result<()> {
        let end = self.created.get() + count;
        // A pod that hangs fails earlier, with its logs.
        poll_until("end of the new pods", 2 * LIMIT, || async {
            let oldest = self.existing.borrow().first().copied().unwrap_or(self.created.get());
            Ok((end <= oldest).then_some(()))
        })
        .await
    }

    /// The longest start since the last call.
    pub(super) fn take_slowest_start(&self) -> Duration {
        self.slowest_start.take()
    }

    async fn run_one(&self) -> Result<()> {
        let number = self.created.replace(self.created.get() + 1);
        self.existing.borrow_mut().insert(number);

        let login @ (label, _) = LOGINS[number % LOGINS.len()];
        let name = format!("new-{label}-{number}");
        let mut pod = pod_template(&name, login);
        pod["spec"]["restartPolicy"] = json!("Never");

        let installation = self.installation;
        let before = Instant::now();
        installation.pods.create(&PostParams::default(), &serde_json::from_value(pod)?).await?;

        let application = installation.explained(&name, Application::started(installation, &name)).await?;
        self.slowest_start.set(self.slowest_start.get().max(before.elapsed()));
        installation.explained(&name, self.delete(&application)).await?;
        self.existing.borrow_mut().remove(&number);
        Ok(())
    }

    async fn delete(&self, application: &Application) -> Result<()> {
        let Installation { pods, postgres, .. } = self.installation;
        let _no_election = self.election.read().await;
        pods.delete(&application.pod, &DeleteParams::default()).await?;

        let is_gone = || async { Ok(pods.get_metadata_opt(&application.pod).await?.is_none().then_some(())) };
        poll_until("end of the pod", LIMIT, is_gone).await?;

        let vault = self.installation.administrator().await?;
        let lookup = vault.call(Method::GET, "auth/token/lookup-self", Some(&application.first_token), None).await;
        let status =
            lookup.map_or_else(|error| error.downcast().map(|error: StatusError| error.status), |_| Ok(200))?;
        ensure!(status == 403, "Vault answers {status} to the token of the deleted pod");

        let is_dropped = || async { Ok((!postgres.users().await?.contains(&application.first_user)).then_some(())) };
        poll_until("end of the database user", DROP_LIMIT, is_dropped).await
    }
}
