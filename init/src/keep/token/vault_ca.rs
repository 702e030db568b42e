//! Copies new CAs of Vault to `ca.crt`, with which the application and `keep` verify Vault.
//!
//! They come from VAULT_CACERT, or for an AppRole from the volume at IDENTITY_PATH. CAs that do not verify Vault never
//! replace the file.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use wire::proof::VAULT_FILE;

use super::requests::client;
use super::schedule::REQUEST_MAX;
use crate::config::LoginMethod;
use crate::context::Context;
use crate::files::token_file;
use crate::log;

/// The kubelet needs a minute or two to update a volume, so this adds little.
const READ_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) async fn follow(context: Arc<Context>) {
    let mut has_logged = false;
    loop {
        let result = Box::pin(copy_if_changed(&context)).await;
        if let Err(message) = &result
            && !has_logged
        {
            log::error(message);
        }

        has_logged = result.is_err();
        sleep(READ_INTERVAL.min(context.config.check_interval)).await;
    }
}

async fn copy_if_changed(context: &Context) -> Result<(), String> {
    let directory = &context.config.credentials_path;
    let Some((origin, pem)) = announced_cas(context) else { return Ok(()) };
    if token_file::read_cas(directory).as_ref() == Some(&pem) {
        return Ok(());
    }

    // Without a token, the next login writes the file.
    let Ok(address) = token_file::read(directory).map(|file| file.vault_addr) else { return Ok(()) };
    let verified =
        async { client(&context.config, &address, Some(&pem))?.try_connection(Instant::now() + REQUEST_MAX).await };
    verified.await.map_err(|error| {
        format!("The new CAs in {origin} do not verify Vault yet, so ca.crt keeps the old ones: {}.", error.text())
    })?;

    context.directory.write(token_file::CA, &pem).map_err(|failure| failure.what)?;
    log::debug(&format!("Copied {origin} to ca.crt."));
    Ok(())
}

/// The CAs that a login would use now, and where they are from.
fn announced_cas(context: &Context) -> Option<(&'static str, Vec<u8>)> {
    if let Some(pem) = context.vault_cas() {
        return Some(("VAULT_CACERT", pem));
    }

    // A pod with the service account login does not let the controller choose which server it trusts.
    let volume =
        context.identity_volume.as_ref().filter(|_| matches!(context.config.login, LoginMethod::AppRole(_)))?;
    Some((VAULT_FILE, volume.named_vault().ok()??.ca_cert?.into_bytes()))
}
