//! The sample application: shows the credentials from the init container, reads a secret with them, and renews the token
//! until the pod is deleted.
//!
//! It is an example to read, not for production.
#![forbid(unsafe_code)]

mod credentials;
mod report;
mod secret;
mod settings;
mod vault;

use std::process::ExitCode;

use anyhow::{Context as _, Result};
use tokio::signal::unix::{SignalKind, signal};

use crate::credentials::{CA_BUNDLE, Credentials};
use crate::report::report;
use crate::secret::Secret;
use crate::settings::Settings;
use crate::vault::Vault;

fn main() -> ExitCode {
    // Fails only if a provider is already installed.
    let _ = crypto::provider().install_default();

    match block_on(run()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("sample-app: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn block_on(work: impl Future<Output = Result<()>>) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start")?;
    let result = runtime.block_on(work);
    // Dropping the runtime would wait for a blocked DNS lookup, which cannot be cancelled.
    runtime.shutdown_background();
    result
}

async fn run() -> Result<()> {
    let settings = Settings::read(|name| std::env::var(name).ok())?;
    // Installed first, so that the pod ends at once if it is deleted during a request to Vault.
    let mut terminated = signal(SignalKind::terminate())?;
    let mut interrupted = signal(SignalKind::interrupt())?;
    let (vault, renewable) = tokio::select! {
        result = show(&settings) => result?,
        _ = terminated.recv() => return Ok(()),
        _ = interrupted.recv() => return Ok(()),
    };

    if settings.exit_after_show {
        return Ok(());
    }

    println!("Waiting until this pod is deleted.");
    tokio::select! {
        _ = terminated.recv() => println!("Terminated."),
        _ = interrupted.recv() => println!("Interrupted."),
        never = vault.keep_token(), if renewable => never,
    }

    Ok(())
}

/// Returns the client with its token, and whether the token can be renewed.
async fn show(settings: &Settings) -> Result<(Vault, bool)> {
    let credentials = Credentials::read(&settings.credentials_path)?;
    for line in report(&credentials, &settings.credentials_path)? {
        println!("{line}");
    }

    let bundle = credentials::bundle(&settings.credentials_path)?;
    let mut vault = Vault::new(
        credentials.vault_address(),
        settings.namespace.as_deref(),
        bundle.as_deref(),
        settings.key_exchange,
    )
    .with_context(|| match bundle {
        Some(_) => format!("cannot create a Vault client with {CA_BUNDLE}"),
        None => "cannot create a Vault client".to_owned(),
    })?;

    let renewable = match &credentials {
        Credentials::Token(file) => {
            vault.use_token(&file.client_token)?;
            file.renewable
        }
        Credentials::SecretId(file) => log_in(&mut vault, settings, &file.role_id, &file.secret_id).await?,
        Credentials::WrappedSecretId(file) => {
            let secret_id = vault.unwrap_secret_id(&settings.approle_mount, &file.wrapped_secret_id).await?;
            println!("Unwrapped the secret_id.");
            log_in(&mut vault, settings, &file.role_id, &secret_id).await?
        }
    };

    let secret = vault.read(&settings.secret_path).await?;
    println!("Read {}:", settings.secret_path);

    for line in report::secret(&secret, settings.show_values) {
        println!("{line}");
    }

    Ok((vault, renewable))
}

async fn log_in(vault: &mut Vault, settings: &Settings, role_id: &str, secret_id: &Secret) -> Result<bool> {
    let login = vault.log_in(&settings.approle_mount, role_id, secret_id).await?;
    println!("Logged in at auth/{}:", settings.approle_mount);
    for line in report::login(&login) {
        println!("{line}");
    }
    Ok(login.renewable)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;
    use std::time::Duration;

    use super::*;

    #[test]
    fn exit_does_not_wait_for_a_blocked_lookup() {
        let (sender, receiver) = sync_channel(0);
        block_on(async {
            tokio::task::spawn_blocking(move || {
                (0..2).try_for_each(|_| receiver.recv_timeout(Duration::from_secs(30)))
            });
            // Returns once the thread runs.
            Ok(sender.send(())?)
        })
        .unwrap();
        assert!(sender.send(()).is_ok(), "the runtime waited for the thread");
    }
}
