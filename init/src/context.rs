//! What the logins and `keep` share: the configuration, the plan, and the open volumes.

use std::sync::Arc;
use std::time::Duration;

use crate::config::{Config, LoginMethod, Mode, OnChange, VaultCas};
use crate::controller::identity_volume::IdentityVolume;
use crate::exit::ExitError;
use crate::files::ca_file::CaFile;
use crate::files::directory::Directory;
use crate::files::token_file;
use crate::secrets::plan::{Plan, Usage};
use crate::secrets::read_vault::lifetime::Lifetime;
use crate::variables::{Command, invalid};
use crate::vault::{LoginAnswer, VaultOptions};

pub(crate) struct Context {
    pub(crate) config: Config,
    /// `None` if the pod has no secrets.
    pub(crate) plan: Option<Arc<Plan>>,
    /// With it, only an authenticated controller may push.
    pub(crate) identity_volume: Option<IdentityVolume>,
    /// CREDENTIALS_PATH.
    pub(crate) directory: Directory,
    ca_file: Option<CaFile>,
}

impl Context {
    /// Fails if the variables do not fit the volumes or the plan.
    pub(crate) fn open(config: Config, plan: Option<Plan>) -> Result<Self, ExitError> {
        let ca_file = config.vault_cas.clone().map(|cas| match cas {
            VaultCas::File(path) => CaFile::open(path),
            VaultCas::Text(text) => CaFile::from_text(text),
        });
        let ca_file = ca_file.transpose().map_err(|e| invalid(e.to_string()))?;
        let identity_volume = IdentityVolume::open(config.identity_path.clone(), &config.credentials_path)?;

        // A pod that logs in by itself needs the controller's CA only for reports, so it starts without it.
        if let LoginMethod::AppRole(role) = &config.login {
            if let Some(volume) = &identity_volume {
                volume.verifier()?;
            } else if role.call_after.is_some() {
                return Err(invalid(
                    "CALL_AFTER needs the volume at IDENTITY_PATH: see docs/other-installations.md#manual-injection.",
                ));
            }
        }

        if plan.is_some() && config.mode != Mode::Token {
            return Err(invalid("SECRET_FILES and SECRET_ENV need a token, so RETRIEVE_TOKEN cannot be false."));
        }
        if let Some(on_change) = &config.on_change {
            check_on_change(on_change, plan.as_ref(), identity_volume.is_some())?;
        }

        Ok(Self {
            directory: Directory::open(&config.credentials_path)?,
            config,
            plan: plan.map(Arc::new),
            identity_volume,
            ca_file,
        })
    }

    pub(crate) fn discards_token(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| plan.discard_token)
    }

    pub(crate) fn source_count(&self) -> usize {
        self.plan.as_ref().map_or(0, |plan| plan.sources.len())
    }

    pub(crate) fn restarts_on_change(&self) -> bool {
        matches!(self.config.on_change, Some(OnChange::Restart | OnChange::RestartContainers))
    }

    /// Each read of a token gives a new one. Where that costs a restart or a reload, `keep` replaces it like a certificate.
    pub(crate) fn scheduled_lifetime(&self, source: usize, lifetime: Lifetime) -> Lifetime {
        let is_fixed = self.plan.as_ref().is_some_and(|plan| plan.usages[source] == Usage::Fixed);
        match lifetime {
            Lifetime::Token(life) if is_fixed || self.config.on_change.is_some() => Lifetime::Certificate(life),
            other => other,
        }
    }

    /// How many sources this process reads after its login. `None` without secrets, and in `keep`.
    pub(crate) fn sources_to_read(&self) -> Option<usize> {
        self.plan.as_ref().filter(|_| self.config.command == Command::Init).map(|plan| plan.sources.len())
    }

    /// Zero if the pod has no secrets.
    pub(crate) fn refresh_interval(&self) -> Duration {
        self.plan.as_ref().map_or_default(|plan| plan.refresh_interval)
    }

    /// What VAULT_CACERT contains now.
    pub(crate) fn vault_cas(&self) -> Option<Vec<u8>> {
        self.ca_file.as_ref().map(CaFile::current)
    }

    /// Writes the files of a login. `bundle`: Vault's CAs.
    pub(crate) fn write_token(
        &self,
        bundle: Option<&[u8]>,
        login: &LoginAnswer,
        address: &str,
        options: &VaultOptions,
    ) -> Result<(), ExitError> {
        if self.discards_token() {
            return Ok(());
        }

        match bundle {
            Some(pem) => self.directory.write(token_file::CA, pem)?,
            // Vault now has a public certificate, which the bundle of an earlier login would reject.
            None if self.config.command == Command::Keep => token_file::remove_cas(&self.directory)?,
            None => {}
        }

        token_file::write(&self.directory, login, address, options, self.config.bare_token)
    }
}

fn check_on_change(on_change: &OnChange, plan: Option<&Plan>, has_identity: bool) -> Result<(), ExitError> {
    let plan = plan.ok_or_else(|| invalid("ON_CHANGE has no effect without secrets. Remove it."))?;
    match on_change {
        OnChange::Restart if !has_identity => Err(invalid(
            "ON_CHANGE=restart needs the volume at IDENTITY_PATH: see docs/other-installations.md#manual-injection.",
        )),
        OnChange::Reload(_) if !plan.has_files() => Err(invalid(format!(
            "A URL in {} needs files, because variables cannot be reloaded. Write restart.",
            crate::variables::written_name("ON_CHANGE")
        ))),
        OnChange::Restart | OnChange::RestartContainers | OnChange::Reload(_) => Ok(()),
    }
}
