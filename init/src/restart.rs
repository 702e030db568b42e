//! The init container's run during a restart in place. `keep` has prepared the volumes, so it needs no server.

use std::sync::Arc;
use std::time::Duration;

use jiff::SignedDuration;
use tokio::runtime::Runtime;
use wire::warning::Warning;

use crate::clock::{self, Clocks};
use crate::config::Config;
use crate::exit::{Cause, ExitError};
use crate::files::directory::Directory;
use crate::files::restart_mark::Mark;
use crate::files::state_files::RESTART_MARK;
use crate::files::token_file::{self, Backup};
use crate::secrets::plan::{self, Plan};
use crate::secrets::write_files::Volumes;
use crate::variables::{self, Command};
use crate::{keep, log, warnings};

/// The application is down while a login is tried. A push, or a call after 2 s, fits into this time.
const LOGIN_MAX: SignedDuration = SignedDuration::from_secs(10);

/// A Vault that works answers within this time. Without an answer, the token counts as valid.
const TOKEN_CHECK_MAX: Duration = Duration::from_secs(1);

pub(crate) struct Restart {
    credentials: Directory,
    /// Their plan has the objects as the last full run has read them.
    volumes: Volumes,
    mark: Mark,
}

impl Restart {
    /// Returns `None` if the init container must log in as usual.
    pub(crate) fn find(config: &Config) -> Option<Self> {
        config.credentials_path.join(RESTART_MARK).symlink_metadata().ok()?;
        let found = Self::open(config).filter(Self::has_usable_files);
        if found.is_none() {
            log::debug("The files from before the restart are incomplete, changed or expired. Logging in.");
        }
        found
    }

    fn open(config: &Config) -> Option<Self> {
        let credentials = Directory::open(&config.credentials_path).ok()?;
        let mark = Mark::read(&credentials)?;
        token_file::read(&config.credentials_path).ok()?;
        let plan = plan::read(&variables::get, Command::Keep).ok()??;
        let volumes = Volumes::open(Arc::new(plan), &credentials).ok()?;
        Some(Self { credentials, volumes, mark })
    }

    fn has_usable_files(&self) -> bool {
        let is_marked = |version: String| self.mark.is_valid(&version, &clock::boot_id(), Clocks::read().boot);
        self.volumes.version(true).is_ok_and(is_marked) && self.volumes.missing().is_empty()
    }

    /// `full_run` logs in and reads all secrets. If it fails, it must leave the files as they are.
    pub(crate) fn run(
        mut self,
        mut config: Config,
        runtime: &Runtime,
        full_run: impl FnOnce(Config, Option<Plan>, Backup) -> Result<(), ExitError>,
    ) -> Result<(), ExitError> {
        let directory = config.credentials_path.clone();
        let needs_login = self.mark.needs_login;
        self.mark.consume(&self.credentials)?;

        let wanted = plan::read(&variables::get, Command::Init);
        let is_edited =
            wanted.as_ref().map_or(true, |wanted| self.volumes.plan.needs_full_run(wanted.as_ref(), &variables::get));

        // An application that sees the token may revoke it when it exits, as Spring Vault does.
        let is_revoked = || config.bare_token && runtime.block_on(keep::is_token_revoked(&config, TOKEN_CHECK_MAX));

        if is_edited || needs_login || is_revoked() {
            config.timeout = config.timeout.min(LOGIN_MAX);
            let backup = Backup::take(&self.credentials, config.bare_token);
            match wanted.and_then(|wanted| full_run(config, wanted, backup)) {
                Err(failure) if failure.cause != Cause::Terminated && self.has_usable_files() => {
                    log::error(&failure.what);
                }
                result => return result,
            }
        }

        if is_edited {
            // `keep` has checked this before its exit, but the edit may be newer.
            self.volumes.plan.check_restart(&variables::get)?;
            warnings::leave(Warning::EditNotApplied, "a Secret or ConfigMap");
        }

        keep::log_versions(&directory);
        log::debug("The containers restart with the files that `keep` has written.");
        Ok(())
    }
}
