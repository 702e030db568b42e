//! Sends the requests that `reload.rs` asks for.

use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

use super::application::Application;
use super::reload::Reload;
use crate::clock::{Clocks, Time};
use crate::keep::report::reporter::merge_time;
use crate::log;
use crate::net::reload_url::ReloadUrl;

pub(super) struct ReloadSender {
    url: ReloadUrl,
    pub(super) schedule: Reload,
    /// A success has the version that the files had at the start of the request.
    requests: JoinSet<Result<String, String>>,
    has_reloaded: bool,
}

impl ReloadSender {
    pub(super) fn new(url: ReloadUrl, secrets: usize, seed: u64) -> Self {
        Self { url, schedule: Reload::new(merge_time(secrets), seed), requests: JoinSet::new(), has_reloaded: false }
    }

    /// Returns whether the application has just loaded the latest files.
    pub(super) fn step(&mut self, application: &Application, now: Time) -> bool {
        if let Some(limit) = self.schedule.step(application.is_outdated(), now) {
            let posted = self.url.clone().post(Instant::now() + limit);
            let version = application.version().to_owned();
            self.requests.spawn(Box::pin(async move { posted.await.map(|()| version) }));
        }
        std::mem::take(&mut self.has_reloaded)
    }

    /// Waits for the end of a request, if one is under way.
    pub(super) async fn next_answer(&mut self, application: &mut Application) -> Option<Result<(), JoinError>> {
        Some(self.requests.join_next().await?.map(|result| self.on_finished(result, application)))
    }

    fn on_finished(&mut self, result: Result<String, String>, application: &mut Application) {
        self.schedule.answered(result.is_ok(), Clocks::read().boot);
        match result {
            Ok(version) => {
                log::debug("The application has reloaded its files.");
                application.set_known_version(version);
                self.has_reloaded = !application.is_outdated();
            }
            Err(why) => log::error(&format!(
                "The application has not reloaded its files: {why}. It must answer a POST to the URL in {} with 2xx. \
                 Trying again.",
                crate::variables::written_name("ON_CHANGE")
            )),
        }
    }
}
