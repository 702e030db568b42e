//! Keeps one Kubernetes Secret equal to its files: after each change of the files, and after each change by others.

use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use references::summary::Since;
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use super::api::{Api, Failure};
use super::input::Input;
use super::secret::{Data, Secret};
use crate::log;

/// The time between two looks at the Secret. It doubles while one follows the other, up to the longest.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A change that comes this long after the pause does not count as an answer to our write.
const QUIET_TIME: Duration = Duration::from_secs(5);

/// A repair after such a pause is the eighth in a row.
const CONTESTED_PAUSE: Duration = Duration::from_secs(10);

/// When an entry is removed, its pod outlives its permission for some seconds. That needs no Event.
const REMOVAL_TIME: Duration = Duration::from_secs(5);

/// A watch starts again after this time, because its connection may be dead.
const WATCH_MAX: Duration = Duration::from_secs(300);

/// The API server keeps an Event for an hour.
const ANNOUNCE_AGAIN_AFTER: Duration = Duration::from_secs(1_200);

/// How often one look starts over because the Secret has just changed.
const CONFLICTS_MAX: usize = 3;

const CONTESTED: &str = "Another program keeps changing it. Remove the Secret from that program's configuration.";

pub(super) struct Outcome {
    pub(super) name: String,
    pub(super) input: Arc<Input>,
    /// Since when the Secret has the values of that input, or why it lacks them.
    pub(super) result: Result<Since, String>,
}

struct Task {
    secret: Secret,
    pause: Duration,
    /// The text and the time of the last Event.
    announced: Option<(String, Instant)>,
}

pub(super) async fn run(secret: Secret, mut inputs: watch::Receiver<Arc<Input>>, outcomes: mpsc::Sender<Outcome>) {
    let mut task = Task { secret, pause: PAUSE_MIN, announced: None };
    loop {
        let input = Arc::clone(&inputs.borrow_and_update());
        let mut api = None;
        let result = match &*input {
            Input::Unread => None,
            Input::Failed(text) => Some(Err(text.clone().into())),
            Input::Values(data) => Some(task.look(data, &mut api).await),
        };

        let looked_at = Instant::now();
        let deadline = looked_at + if matches!(result, Some(Ok(_))) { WATCH_MAX } else { PAUSE_MAX };
        if let Some(result) = result {
            let may_be_removed = task.pause < REMOVAL_TIME
                && result.as_ref().is_err_and(|failure| failure.status == Some(StatusCode::FORBIDDEN));
            let result = result.map_err(|failure| failure.text);

            let outcome = Outcome { name: task.secret.name.clone(), input, result: result.clone() };
            if outcomes.send(outcome).await.is_err() {
                return;
            }
            task.announce(result.err().filter(|_| !may_be_removed)).await;
        }

        let next_look = async {
            if let Some(api) = api {
                api.wait_for_change(&task.secret.name, deadline).await;
            }
            sleep_until(looked_at + task.pause).await;
        };
        let has_new_input = tokio::select! {
            Ok(()) = inputs.changed() => true,
            () = next_look => false,
        };

        let was_quiet = looked_at.elapsed() > task.pause + QUIET_TIME;
        task.pause = if has_new_input || was_quiet { PAUSE_MIN } else { PAUSE_MAX.min(task.pause * 2) };
    }
}

impl Task {
    /// Leaves its connection in `api`, for the watch.
    async fn look(&mut self, data: &Data, api: &mut Option<Api>) -> Result<Since, Failure> {
        let api = api.insert(Api::open()?);

        // New values need not wait for a read. The API server refuses their write if the Secret has changed.
        if let Some(last) = self.secret.last_with_other_values(data)
            && let Ok(since) = self.update(data, last, api).await
        {
            return Ok(since);
        }

        for _ in 0..CONFLICTS_MAX {
            let found = api.secret(&self.secret.name).await?;
            if self.secret.may_have(&found) {
                api.record_name(&self.secret.name, self.secret.definition.keep).await?;
            }

            match self.update(data, found, api).await {
                Err(failure) if failure.status == Some(StatusCode::CONFLICT) => {}
                result => return result,
            }
        }

        Err(CONTESTED.to_owned().into())
    }

    async fn update(&mut self, data: &Data, found: Value, api: &mut Api) -> Result<Since, Failure> {
        let name = self.secret.name.clone();
        let data = &self.secret.with_known_stores(data, &found);
        let Some(mut write) = self.secret.decide(data, &found)? else {
            return Ok(self.secret.record(data, found));
        };

        if write.needs_owner {
            let owner = &self.secret.definition.owner;
            let metadata = &api.config_map(owner).await?["metadata"];
            // The Secret would be deleted with it, even if the user has asked to keep it.
            if !metadata["deletionTimestamp"].is_null() {
                return Err(format!("Its owner, the ConfigMap {owner}, is being deleted.").into());
            }

            // An operator does not take a Secret back that has another controller.
            write.body["metadata"]["ownerReferences"] = json!([
                {"apiVersion": "v1", "kind": "ConfigMap", "name": owner, "uid": metadata["uid"], "controller": true},
            ]);
        }

        let written = if found.is_null() {
            api.create_secret(&name, &write.body).await?
        } else {
            api.change_secret(&name, &write.body).await?
        };
        log::debug(&format!("{} the Secret {name}.", if write.is_repair { "Restored" } else { "Wrote" }));

        if written["data"].as_object() != Some(data) {
            return Err("An admission webhook changes its values. Exempt the Secret from that webhook."
                .to_owned()
                .into());
        }

        let since = self.secret.record(data, written);
        if write.is_repair && self.pause >= CONTESTED_PAUSE { Err(CONTESTED.to_owned().into()) } else { Ok(since) }
    }

    async fn announce(&mut self, failure: Option<String>) {
        let is_known =
            |(text, at): &(String, Instant)| Some(text) == failure.as_ref() && at.elapsed() < ANNOUNCE_AGAIN_AFTER;
        self.announced.take_if(|announced| !is_known(announced));
        let Some(text) = failure.filter(|_| self.announced.is_none()) else { return };

        let message = format!("The Secret {} is not up to date. {text}", self.secret.name);
        log::error(&message);

        match async { Api::open()?.add_event("SecretNotSynced", &message).await }.await {
            Ok(()) => self.announced = Some((text, Instant::now())),
            Err(failure) => log::error(&format!("Cannot create an Event. {}", failure.text)),
        }
    }
}
