//! Sends the reports to the controller, and the requests that make the application reload its files.
//!
//! The application is outdated if the volumes have another version than the one in [`KNOWN_VERSION`]. So a change is not
//! lost if `keep` is killed, and no value is hashed.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, timeout};
use wire::proof::CALL_PORT;
use wire::report::{Failure, Report};

use super::decisions::Machine;
use super::reload::Reload;
use super::reporter::{REQUEST_MAX, ReportAnswer, Reporter};
use crate::clock::Time;
use crate::config::OnChange;
use crate::context::Context;
use crate::controller::identity_volume::IdentityVolume;
use crate::controller::leader::{self, CALL_REMEDY, LeaderError, Purpose};
use crate::exit::ExitError;
use crate::files::KNOWN_VERSION;
use crate::files::directory::read_file;
use crate::log;
use crate::secrets::write_files::Volumes;

/// 29 bytes for each volume, with a wide margin.
const VERSION_BYTES_MAX: usize = 64 << 10;

enum Completed {
    Report(Result<(), LeaderError>),
    /// With the version that the files had at the start of the request.
    Reload(String, Result<(), String>),
}

pub(super) struct Notifier {
    context: Arc<Context>,
    /// For each source, whether the application keeps the values with which it has started.
    held: Vec<bool>,
    /// Of the volumes. Empty without ON_CHANGE.
    version: String,
    /// The version that the application has.
    known_version: String,
    reporter: Reporter,
    reload: Reload,
    requests: JoinSet<Completed>,
    /// The time of the last step.
    now: Time,
    /// A failed report was logged, and none was accepted since.
    has_logged: bool,
}

impl Notifier {
    /// Before the first read.
    pub(super) fn open(context: Arc<Context>, volumes: Option<&Volumes>, seed: u64) -> Result<Self, ExitError> {
        let config = &context.config;
        let mut held = context.plan.as_ref().map(|plan| plan.sources_of_variables()).unwrap_or_default();
        if matches!(config.on_change, Some(OnChange::Restart)) {
            held.fill(true);
        }
        let version = read_version(&context, volumes)?;
        let known_version = match read_file(&config.credentials_path.join(KNOWN_VERSION), VERSION_BYTES_MAX) {
            _ if config.on_change.is_none() => String::new(),
            Ok(known) => String::from_utf8_lossy(&known).into_owned(),
            Err(_) => {
                context.directory.write_private(KNOWN_VERSION, version.as_bytes())?;
                version.clone()
            }
        };
        Ok(Self {
            context,
            held,
            version,
            known_version,
            reporter: Reporter::new(seed),
            reload: Reload::new(seed),
            requests: JoinSet::new(),
            now: Time::ZERO,
            has_logged: false,
        })
    }

    /// After a read, which may have changed the files.
    pub(super) fn check_version(&mut self, volumes: Option<&Volumes>) {
        match read_version(&self.context, volumes) {
            Ok(version) => self.version = version,
            Err(failure) => log::error(&failure.what),
        }
    }

    /// Starts the requests that are due.
    pub(super) fn step(&mut self, machine: &Machine, now: Time) {
        self.now = now;
        let config = &self.context.config;
        let is_outdated = self.version != self.known_version;
        if let Some(OnChange::Reload(url)) = &config.on_change
            && let Some(limit) = self.reload.step(is_outdated, now)
        {
            let posted = url.clone().post(Instant::now() + limit);
            let version = self.version.clone();
            self.requests.spawn(Box::pin(async move { Completed::Reload(version, posted.await) }));
        }
        if self.context.identity_volume.is_none() {
            return;
        }
        let mut health = machine.health(&self.held);
        health.failure = health.failure.or(self.reload.is_failing().then_some(Failure::Reload));
        let needs_restart = is_outdated && matches!(config.on_change, Some(OnChange::Restart));
        if let Some(report) = self.reporter.step(health, needs_restart, now) {
            let context = Arc::clone(&self.context);
            self.requests.spawn(Box::pin(async move { Completed::Report(send(&context, &report).await) }));
        }
    }

    pub(super) fn wake_at(&self) -> Option<Time> {
        self.reporter.wake_at(self.now).into_iter().chain(self.reload.wake_at()).min()
    }

    /// Waits for the end of a request. `None`: none is under way.
    pub(super) async fn next_answer(&mut self, clock: fn() -> Time) -> Option<Result<(), JoinError>> {
        Some(self.requests.join_next().await?.map(|completed| match completed {
            Completed::Report(result) => self.on_report_finished(result, clock()),
            Completed::Reload(version, result) => self.on_reload_finished(version, result, clock()),
        }))
    }

    fn on_report_finished(&mut self, result: Result<(), LeaderError>, now: Time) {
        let (answer, why) = match result {
            Ok(()) => {
                log::debug("Reported to the controller.");
                self.has_logged = false;
                return self.reporter.answered(ReportAnswer::Accepted, now);
            }
            Err(LeaderError::ReportsNotSupported) => {
                (ReportAnswer::NotSupported, "it is too old. Upgrade it, for Events and restarts.".to_owned())
            }
            Err(LeaderError::Refused { why, wait }) => (ReportAnswer::Failed { retry_after: wait }, format!("{why}.")),
            Err(LeaderError::Unreachable { causes, remedy }) => {
                (ReportAnswer::Failed { retry_after: Duration::ZERO }, format!("{causes}. {remedy}"))
            }
        };
        if !self.has_logged {
            let host = &identity(&self.context).controller_host;
            log::error(&format!("Cannot report to the controller at {host}:{CALL_PORT}: {why} This is logged once."));
        }
        self.has_logged = true;
        self.reporter.answered(answer, now);
    }

    fn on_reload_finished(&mut self, version: String, result: Result<(), String>, now: Time) {
        self.reload.answered(result.is_ok(), now);
        if let Err(why) = result {
            return log::error(&format!(
                "The application has not reloaded its files: {why}. It must answer a POST to the URL in ON_CHANGE with 2xx. \
                 Trying again."
            ));
        }
        log::debug("The application has reloaded its files.");
        if let Err(failure) = self.context.directory.write_private(KNOWN_VERSION, version.as_bytes()) {
            log::error(&format!("{} If `keep` restarts, it repeats the request.", failure.what));
        }
        self.known_version = version;
    }
}

fn read_version(context: &Context, volumes: Option<&Volumes>) -> Result<String, ExitError> {
    match (&context.config.on_change, volumes) {
        (Some(on_change), Some(volumes)) => volumes.version(matches!(on_change, OnChange::Restart)),
        _ => Ok(String::new()),
    }
}

fn identity(context: &Context) -> &IdentityVolume {
    context.identity_volume.as_ref().expect("only a pod with this volume reports")
}

async fn send(context: &Context, report: &Report) -> Result<(), LeaderError> {
    let late = |_| LeaderError::Unreachable { causes: "no answer in time".to_owned(), remedy: CALL_REMEDY };
    timeout(REQUEST_MAX, leader::send(identity(context), Purpose::Report(report))).await.map_err(late)?.map(drop)
}
