//! Logs in to Vault, and asks for the paths that are due, one at a time.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use api_clients::clock::now_seconds;
use api_clients::error::Error as ClientError;
use api_clients::rate_limit::RateLimit;
use api_clients::vault::{LoginError, Mount, Settings, SourceAnswer, Token, Vault};
use references::Source;
use tokio::time::{Instant, sleep};
use util::causes::with_causes;
use util::log_limit::LogLimit;
use verdicts::{Answers, Content};

use super::Error;
use super::state::State;
use super::{Flags, RETRY_MAX, RETRY_MIN, TICK, USER_AGENT};

const DENIED: &str = "Vault denies the watcher a path, so an old secret there raises no alert. After you add a mount, run \
                      `kubernetes-vault apply FILE --yes`. Vault also denies a mount that is misspelt or gone";

/// Without another sign that Vault accepts the token, the watcher asks this often.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// If Vault has accepted the token within this time, a 429 comes from the quota of a path, and needs no such check.
const JUST_ACCEPTED: Duration = Duration::from_secs(1);

/// A mount that is created again has another accessor, and perhaps another engine.
const MOUNTS_MAX_AGE: Duration = Duration::from_secs(60);

/// For a token without a TTL, or with one that the clock cannot add.
const LOGIN_INTERVAL_MAX: Duration = Duration::from_secs(86_400);

pub(super) struct Session<'a> {
    flags: &'a Flags,
    settings: Settings<'a>,
    rate_limit: Rc<RateLimit>,
    vault: Vault,
    /// It is `None` before the first login, and after Vault has refused the token.
    token: Option<Token>,
    login_at: Instant,
    check_at: Instant,
    accepted_at: Option<Instant>,
    mounts: Vec<Mount>,
    mounts_expire_at: Instant,
    warnings: LogLimit<String>,
}

#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error(transparent)]
    Setting(#[from] ClientError),
    #[error("cannot read the service account token {0}. Check --vault-jwt-file. The cause")]
    Jwt(PathBuf, #[source] std::io::Error),
    #[error(
        "cannot log in to Vault. Check that it is unsealed, and that `kubernetes-vault apply` has run with watcher.enabled \
         in its file. The cause"
    )]
    Login(#[source] LoginError),
    #[error("cannot use the token. Check that Vault is unsealed, and allows auth/token/lookup-self. The cause")]
    Check(#[source] LoginError),
}

impl<'a> Session<'a> {
    /// This sends no request, so it fails only for a setting.
    pub(super) async fn new(flags: &'a Flags) -> Result<Self, Error> {
        Self::with_settings(flags, Settings::of_process()).await
    }

    async fn with_settings(flags: &'a Flags, settings: Settings<'a>) -> Result<Self, Error> {
        let vault = match flags.vault_role {
            Some(_) => Vault::with_token(&settings, &[])?,
            None => Vault::find(&settings).await?.ok_or(Error::NoLogin)?,
        };

        let now = Instant::now();
        Ok(Self {
            flags,
            settings,
            rate_limit: Rc::new(RateLimit::per_second(flags.vault_requests_per_second)),
            vault: vault.with_user_agent(USER_AGENT),
            token: None,
            login_at: now,
            check_at: now,
            accepted_at: None,
            mounts: Vec::new(),
            mounts_expire_at: now,
            warnings: LogLimit::default(),
        })
    }

    pub(super) fn no_answers(&self) -> Answers {
        let address = self.vault.address().to_owned();

        Answers { address, namespace: self.vault.namespace().to_owned(), ..Answers::default() }
    }

    pub(super) async fn follow(mut self, state: &RefCell<State>) -> ! {
        let mut pause = RETRY_MIN;

        loop {
            let Err(error) = self.step(state).await else {
                pause = RETRY_MIN;
                continue;
            };

            let problem = with_causes(&error);
            if self.warnings.admit(&problem).is_some() {
                tracing::warn!("{problem}. No pod counts as current until it works again");
            }
            state.borrow_mut().lose_vault(Instant::now());

            self.check_at = Instant::now();
            sleep(pause).await;
            pause = (pause * 2).min(RETRY_MAX);
        }
    }

    async fn step(&mut self, state: &RefCell<State>) -> Result<(), SessionError> {
        if self.token.is_none() || self.login_at <= Instant::now() {
            self.replace_token().await?;
        }
        if self.check_at <= Instant::now() {
            self.check_token(state).await?;
        }

        let turns = state.borrow().vault_schedule.turns(Instant::now());
        if turns.is_empty() {
            sleep(TICK).await;
        }
        for source in turns {
            self.ask(source, state).await?;
        }

        Ok(())
    }

    async fn ask(&mut self, source: Source, state: &RefCell<State>) -> Result<(), SessionError> {
        let asked_at = Instant::now();
        if self.mounts_expire_at <= asked_at {
            self.mounts.clear();
            self.mounts_expire_at = asked_at + MOUNTS_MAX_AGE;
        }

        let SourceAnswer { answer, retry_after } = self.vault.ask_one(source.clone(), &mut self.mounts).await;

        match &answer.content {
            Content::Present { .. } | Content::StaticRole { .. } | Content::Gone(_) => self.note_success(state),
            // A pod chooses its paths. So only the token's own check may show that all pods are concerned.
            Content::Denied => {
                self.check_token(state).await?;
                if let Some(omitted) = self.warnings.admit("a denied path") {
                    tracing::warn!(path = source.path, omitted, "{DENIED}");
                }
            }
            Content::Unavailable(why) => {
                if retry_after.is_none() || self.accepted_at.is_none_or(|at| at.elapsed() > JUST_ACCEPTED) {
                    self.check_token(state).await?;
                }
                if let Some(omitted) = self.warnings.admit("a path") {
                    tracing::warn!(path = source.path, omitted, "cannot read the version of a path: {why}");
                }
            }
            // These needed no request, and must still take their turn.
            Content::KvVersion1 | Content::OtherEngine | Content::NotAsked => self.rate_limit.wait().await,
        }

        state.borrow_mut().set_answer(&source, answer, asked_at, retry_after);
        Ok(())
    }

    async fn check_token(&mut self, state: &RefCell<State>) -> Result<(), SessionError> {
        let Err(error) = self.vault.check_token().await else {
            self.note_success(state);
            return Ok(());
        };

        // The answers so far stay. Otherwise a low quota would let no round finish.
        if let Some(pause) = error.retry_after() {
            self.rate_limit.pause(pause);
            if self.warnings.admit("busy").is_some() {
                tracing::warn!("Vault asks for a pause of {} s. Lower --vault-requests-per-second", pause.as_secs());
            }
            return Ok(());
        }

        if error.is_denied() {
            self.token = None;
        } else if let Some(token) = &self.token {
            // The file with Vault's CA may have changed.
            self.vault = self.connect(token)?;
        }
        Err(SessionError::Check(error))
    }

    fn note_success(&mut self, state: &RefCell<State>) {
        let now = Instant::now();
        self.check_at = now + CHECK_INTERVAL;
        self.accepted_at = Some(now);

        if state.borrow_mut().vault.succeed(now, now_seconds()) {
            tracing::info!("Vault accepts the token");
        }
    }

    /// The old token stays in use if the login fails, because half of its TTL is left.
    async fn replace_token(&mut self) -> Result<(), SessionError> {
        match self.log_in().await {
            Ok((token, ttl)) => {
                let half = if ttl.is_zero() { LOGIN_INTERVAL_MAX } else { (ttl / 2).min(LOGIN_INTERVAL_MAX) };

                self.vault = self.connect(&token)?;
                self.token = Some(token);
                self.login_at = Instant::now() + half;
            }
            Err(error) if self.token.is_some() => {
                tracing::warn!("{}. The old token stays in use", with_causes(&error));
                self.login_at = self.login_at.max(Instant::now() + RETRY_MAX);
            }
            Err(error) => return Err(error),
        }

        Ok(())
    }

    async fn log_in(&mut self) -> Result<(Token, Duration), SessionError> {
        // An agent may have replaced the file with the user's token.
        let Some(role) = &self.flags.vault_role else { return Ok((self.settings.token().await?, Duration::ZERO)) };

        let path = &self.flags.vault_jwt_file;
        let jwt = util::files::read(path).map_err(|error| SessionError::Jwt(path.clone(), error))?;

        let vault = self.connect(&[])?;
        let result = vault.log_in(&self.flags.vault_auth_mount, role, &jwt).await;

        // The quota may be that of the auth mount alone, so the old token goes on reading.
        if let Err(error) = &result
            && let Some(pause) = error.retry_after()
        {
            self.login_at = Instant::now() + pause;
            if self.token.is_none() {
                self.rate_limit.pause(pause);
            }
        }

        result.map_err(SessionError::Login)
    }

    fn connect(&self, token: &[u8]) -> Result<Vault, ClientError> {
        let mut vault = Vault::with_token(&self.settings, token)?.with_user_agent(USER_AGENT);

        vault.rate_limit = Some(Rc::clone(&self.rate_limit));
        Ok(vault)
    }
}
