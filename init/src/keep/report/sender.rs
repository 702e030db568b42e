//! Sends the reports that `reporter.rs` asks for.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinError, JoinSet};
use wire::proof::CALL_PORT;
use wire::report::Report;

use super::reporter::{ReportAnswer, Reporter, merge_time};
use super::restartable::{self, RestartAnswers, read_restartable};
use crate::clock::{Clocks, Time};
use crate::context::Context;
use crate::controller::identity_volume::IdentityVolume;
use crate::controller::leader::{self, Accepted, LeaderError};
use crate::keep::health::Health;
use crate::log;

pub(crate) struct ReportSender {
    context: Arc<Context>,
    reporter: Reporter,
    requests: JoinSet<(Report, Result<Accepted, LeaderError>)>,
    restart_answers: RestartAnswers,
    /// A failed report was logged, and none was accepted since.
    has_logged: bool,
}

impl ReportSender {
    pub(crate) fn new(context: Arc<Context>, seed: u64) -> Self {
        let restart_answers = RestartAnswers::new(read_restartable(&context.config.credentials_path));
        let reporter = Reporter::new(merge_time(context.source_count()), seed);

        Self { context, reporter, requests: JoinSet::new(), restart_answers, has_logged: false }
    }

    pub(crate) fn step(&mut self, health: Health, warnings: Report, needs_rollout: bool, now: Time) {
        if self.context.identity_volume.is_none() {
            return;
        }
        if !needs_rollout {
            self.restart_answers.on_request_withdrawn();
        }

        self.reporter.warnings = warnings;
        if let Some(report) = self.reporter.step(health, needs_rollout, now) {
            let context = Arc::clone(&self.context);
            self.requests.spawn(Box::pin(async move { (report, leader::report(identity(&context), &report).await) }));
        }
    }

    pub(crate) fn wake_at(&self, last_step: Time) -> Option<Time> {
        self.reporter.wake_at(last_step)
    }

    /// Waits for the end of a report, if one is under way. It has the answer to a request for a restart.
    pub(crate) async fn next_answer(&mut self) -> Option<Result<Option<Accepted>, JoinError>> {
        let ended = self.requests.join_next().await?;
        Some(ended.map(|(report, result)| self.on_answer(report, result)))
    }

    fn on_answer(&mut self, report: Report, result: Result<Accepted, LeaderError>) -> Option<Accepted> {
        let now = Clocks::read().boot;
        if report.outdated {
            restartable::save(self.restart_answers.conclude(&result, now), &self.context.directory);
        }

        // After a failure the leader knows of no restart, although a rollout may go on.
        let accepted = result.as_ref().ok().copied().filter(|_| report.outdated && report.failure.is_none());

        let answer = self.log_result(result);
        self.reporter.answered(answer, now);
        accepted
    }

    fn log_result(&mut self, result: Result<Accepted, LeaderError>) -> ReportAnswer {
        let (answer, why) = match result {
            Ok(_) => {
                log::debug("Reported to the controller.");
                self.has_logged = false;
                return ReportAnswer::Accepted;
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
        answer
    }
}

fn identity(context: &Context) -> &IdentityVolume {
    context.identity_volume.as_ref().expect("only a pod with this volume reports")
}
