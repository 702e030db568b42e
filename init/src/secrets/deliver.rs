//! What the init container does after the login: it reads all secrets, and writes them.
//!
//! The application gets all secrets or none. After a failure no new file stays, and the token and its leases are revoked.

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use references::Source;
use references::summary::{Origin, Secret, Summary};
use tokio::signal::unix::Signal;
use tokio::time::Instant;
use wire::report::expiry_line;
use wire::warning::Warning;

use super::history;
use super::plan::Plan;
use super::read_vault::lifetime::Lifetime;
use super::read_vault::reader::{Fetched, Reader};
use super::read_vault::{Mount, ReadError};
use super::revoke::revoke;
use super::stored_certificates::expired_certificates;
use super::write_files::{Volumes, all_errors};
use crate::clock::{Clocks, FOREVER};
use crate::context::Context;
use crate::exit::{self, Cause, ExitError};
use crate::files::state_files::SECRET_STATE;
use crate::files::token_file;
use crate::vault::{LoginAnswer, Vault, seconds};
use crate::{clock, log, variables};

/// A push may arrive just before TIMEOUT. A working Vault still gets this long.
const READ_MIN: Duration = Duration::from_secs(2);

/// A login, with which the init container reads the secrets.
pub(crate) struct Session {
    pub(crate) vault: Vault,
    pub(crate) login: LoginAnswer,
    /// Of the push that has brought it.
    pub(crate) attempt: Option<String>,
}

/// What `keep` must know about the read of a source.
pub(crate) struct Read<'a> {
    /// Its index in the plan.
    pub(crate) id: usize,
    pub(crate) source: &'a Source,
    pub(crate) lifetime: Lifetime,
    pub(crate) origin: Origin,
    pub(crate) status_path: Option<String>,
    /// Just before the request.
    pub(crate) asked: Clocks,
}

/// Must end with [`Delivery::finish`].
pub(crate) struct Delivery<'a> {
    context: &'a Context,
    volumes: &'a Volumes,
    login: LoginAnswer,
    attempt: Option<String>,
    reader: Reader,
    /// During a restart in place, the earlier files must outlast a failure.
    backup: Option<token_file::Backup>,
}

impl<'a> Delivery<'a> {
    pub(crate) fn new(
        context: &'a Context,
        volumes: &'a Volumes,
        session: Session,
        backup: Option<token_file::Backup>,
        deadline: Option<Instant>,
    ) -> Self {
        let Session { vault, login, attempt } = session;
        let deadline = deadline.unwrap_or_else(|| Instant::now() + FOREVER).max(Instant::now() + READ_MIN);
        let reader = Reader::new(Arc::clone(&volumes.plan), vault, login.client_token.clone(), deadline);
        Self { context, volumes, login, attempt, reader, backup }
    }

    pub(crate) async fn write_secrets(&mut self, sigterm: &mut Signal) -> Result<Vec<Read<'a>>, ExitError> {
        let plan = &self.volumes.plan;
        check_uses(plan, &self.login)?;

        // The sidecar reads each source by itself, so that one bad reference does not stop the other Secrets.
        if plan.writes_secrets {
            self.volumes.clear()?;
            self.volumes.change_errors(|errors| errors.mark_all_as_unread(plan))?;
            token_file::write_uses(&self.context.directory, &self.login, 0)?;
            return Ok(Vec::new());
        }

        let (answers, failures) = tokio::select! {
            answers = self.reader.read_all() => answers?,
            _ = sigterm.recv() => return Err(ExitError::new(Cause::Terminated, "Terminated while reading the secrets.")),
        };
        write_files(self.volumes, answers, failures, self.backup.is_some())?;

        let read = |answer: &Fetched| Read {
            id: answer.source,
            source: &plan.sources[answer.source],
            lifetime: answer.lifetime.clone(),
            origin: history::origin(plan, answer.source, &answer.values, &answer.lifetime),
            status_path: answer.values.status_path.clone(),
            asked: answer.asked,
        };

        let reads = answers.iter().map(read).collect();
        token_file::write_uses(&self.context.directory, &self.login, self.reader.tries())?;
        Ok(reads)
    }

    pub(crate) async fn mounts(&self) -> Vec<Mount> {
        self.reader.mounts().await
    }

    /// After a failure, removes the files and revokes the token.
    pub(crate) async fn finish(self, result: Result<(), ExitError>) -> Result<Summary, ExitError> {
        let plan = &self.volumes.plan;
        match (&result, &self.backup) {
            (Ok(()), _) => {}
            (Err(_), Some(backup)) => {
                backup.restore(&self.context.directory).unwrap_or_else(|failure| log::error(&failure.what));
            }
            (Err(_), None) => remove_files(self.context, self.volumes),
        }

        let (answers, mut vault) = self.reader.finish().await;
        let mut summary = Summary::default();
        if result.is_ok() {
            summary = summarize(plan, &answers, &self.login);

            // The controller makes Events of these lines.
            let expiry = summary.sources.iter().filter_map(|secret| secret.expires_seconds).min();
            let mut lines = Vec::from_iter(expiry.map(|first| expiry_line(first.unsigned_abs())));
            lines.extend(log_warnings(self.volumes, &answers));

            if !lines.is_empty() {
                exit::leave_message_after(self.attempt.as_deref(), &lines.join("\n"));
            }
        } else {
            log_lost_certificates(plan, &answers);
        }

        if result.is_err() || plan.discard_token {
            revoke(&mut vault, &self.login, plan, &answers).await;
        } else if is_unused(plan, &answers, &self.login) {
            remove_token_files(self.context);
            revoke(&mut vault, &self.login, plan, &answers).await;
        }

        result.map(|()| summary).map_err(|failure| failure.after(self.attempt))
    }
}

/// Whether nothing depends on the token any more. Vault cannot revoke a batch token.
fn is_unused(plan: &Plan, answers: &[Fetched], login: &LoginAnswer) -> bool {
    let has_lease = answers.iter().any(|answer| matches!(answer.lifetime, Lifetime::Lease { .. }));
    plan.revokes_unused_token && !has_lease && !login.client_token.is_batch_token()
}

/// Vault revokes a token after its last use, and its leases with it.
fn check_uses(plan: &Plan, login: &LoginAnswer) -> Result<(), ExitError> {
    let uses = login.num_uses;
    let reads = plan.sources.len();
    if uses == 0 || uses > reads {
        return Ok(());
    }

    let what = format!(
        "The token has {uses} uses, and needs one for each of {reads} paths and one more. Set token_num_uses of the \
         pod's role to 0, or to at least {}.",
        reads + 1
    );
    Err(ExitError::new(Cause::Secret, what))
}

/// `failures`: the messages of the sources that could not be read.
fn write_files(
    volumes: &Volumes,
    answers: &[Fetched],
    mut failures: Vec<String>,
    keeps_earlier: bool,
) -> Result<(), ExitError> {
    let plan = &volumes.plan;
    let values: Vec<_> = answers.iter().map(|answer| (answer.source, &answer.values)).collect();

    if plan.discard_token {
        let setting = variables::written_name("DISCARD_TOKEN");
        let why = &format!("it has a lease, which would end with the token. Remove {setting}, or this reference");
        let leased = answers.iter().filter(|answer| matches!(answer.lifetime, Lifetime::Lease { .. }));
        failures.extend(leased.map(|answer| ReadError::new(&plan.sources[answer.source], why).text));
    }

    if !failures.is_empty() {
        failures.extend(all_errors(plan, &values));
        return Err(ExitError::new(Cause::Secret, exit::join_errors(&failures)));
    }
    if !keeps_earlier {
        // The files of an earlier run would take up space, and no container reads them now.
        volumes.clear()?;
    }

    volumes.replace_all(&values).map_err(|first| match all_errors(plan, &values) {
        errors if errors.is_empty() => first,
        errors => ExitError::new(Cause::Secret, exit::join_errors(&errors)),
    })?;
    for answer in answers {
        if let Some(version) = answer.values.version {
            log::debug(&format!("Wrote version {} of {}.", version.number, plan.sources[answer.source]));
        }
    }

    log::debug(&format!("Wrote the secrets of {} paths.", answers.len()));
    Ok(())
}

fn remove_files(context: &Context, volumes: &Volumes) {
    remove_token_files(context);
    if let Err(failure) = volumes.clear() {
        log::error(&failure.what);
    }
    log::debug("Removed the files. Revoking the token.");
}

fn remove_token_files(context: &Context) {
    let names = token_file::names(&context.directory, context.config.bare_token);
    let removals = names.into_iter().chain([SECRET_STATE]).map(|name| context.directory.remove(name));
    for failure in removals.filter_map(Result::err) {
        log::error(&failure.what);
    }
}

fn summarize(plan: &Plan, answers: &[Fetched], login: &LoginAnswer) -> Summary {
    let secret = |answer: &Fetched| Secret {
        expires_seconds: log_expiry(plan, answer, login).map(Timestamp::as_second),
        ..history::describe(plan, answer.source, history::origin(plan, answer.source, &answer.values, &answer.lifetime))
    };

    let mut summary = Summary { sources: answers.iter().map(secret).collect(), ..Summary::default() };
    summary.merge_read_times();
    summary.sources.iter().for_each(log_certificate_expiry);
    summary
}

/// The watcher's alert names no secret, so its runbook sends the user to this line.
fn log_certificate_expiry(secret: &Secret) {
    if let Some(Ok(at)) = secret.origin.certificate_expires_seconds.map(Timestamp::from_second) {
        log::debug(&format!("A certificate in {} is valid until {at}.", secret.source));
    }
}

/// Returns when the secret stops working without `keep`.
fn log_expiry(plan: &Plan, answer: &Fetched, login: &LoginAnswer) -> Option<Timestamp> {
    let token_lease = seconds(login.lease_duration);
    let source = &plan.sources[answer.source];
    let (event, after) = match answer.lifetime {
        Lifetime::Pinned | Lifetime::Static => return None,
        Lifetime::Rotates(after) => (format!("Vault rotates {source}"), after),
        Lifetime::Scheduled(rotation) => (format!("Vault rotates {source}"), rotation.left),
        Lifetime::Token(after) => (format!("The token from {source} expires"), after),
        Lifetime::Certificate(after) => (format!("The certificate of {source} expires"), after),
        // A token with a lease of zero never expires.
        Lifetime::Lease { length, .. } if !token_lease.is_zero() && token_lease < length => {
            (format!("The lease of {source} expires with its token"), token_lease)
        }
        Lifetime::Lease { length, .. } if length.is_zero() => return None,
        Lifetime::Lease { length, .. } => (format!("The lease of {source} expires"), length),
    };

    let after = SignedDuration::try_from(after).unwrap_or_default();
    let at = Timestamp::from_second(clock::now().as_second() + after.as_secs()).unwrap_or_default();
    log::debug(&format!(
        "{event} in {}, at {at}. Without `keep`, it stops working then.",
        wire::duration::format(after)
    ));

    Some(at)
}

/// Returns the first warning of each kind, as a line for the termination message.
fn log_warnings(volumes: &Volumes, answers: &[Fetched]) -> Vec<String> {
    let mut all = Vec::new();
    if let Some(files) = volumes.plan.resolved.as_ref().and_then(|resolved| resolved.start_files.as_ref()) {
        all.extend(files.ciphertext.clone().map(|place| (Warning::Ciphertext, place)));
    }

    for answer in answers {
        let expired = expired_certificates(&volumes.plan, answer.source, &answer.values, clock::now());
        all.extend(expired.into_iter().map(|reference| (Warning::CertificateExpired, reference)));
    }

    for (warning, place) in &all {
        log::warning(&warning.text(place));
    }
    let first_of_each = Warning::ALL.iter().filter_map(|kind| all.iter().find(|(warning, _)| warning == kind));
    first_of_each.map(|(warning, place)| warning.line(place)).collect()
}

fn log_lost_certificates(plan: &Plan, answers: &[Fetched]) {
    for answer in answers.iter().filter(|answer| matches!(answer.lifetime, Lifetime::Certificate(_))) {
        let source = &plan.sources[answer.source];
        log::error(&format!("The certificate of {source} has no lease, and is not revoked. Its key is discarded."));
    }
}
