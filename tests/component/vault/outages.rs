//! Outages of Vault itself. These cases run alone.

use anyhow::{Result, ensure};
use domain::vault_error::VaultError;
use testbed::ControllerPolicy;
use vault::State;

use crate::helpers::suite::Suite;
use crate::helpers::vault_adapter::{Adapter, options, vault_error};

testbed::cases! {
    Exclusive: a_sealed_vault_is_reported_until_it_is_unsealed,
    Exclusive: the_start_waits_for_a_sealed_vault,
}

async fn a_sealed_vault_is_reported_until_it_is_unsealed(suite: &Suite) -> Result<()> {
    let role = suite.approle("sealed").await?;
    let adapter = Adapter::ready(options(suite, &suite.token(ControllerPolicy::Full).await?)?).await?;
    suite.vault()?.seal().await?;

    let found = adapter.wrap(&role).await;
    let state = adapter.handle.state().borrow().clone();
    suite.vault()?.unseal().await?;

    let found = vault_error(found?)?;
    ensure!(found == VaultError::Sealed && !found.may_have_issued(), "{found:?}");
    ensure!(matches!(&state, State::Unavailable(why) if why.remedy() == Some("unseal it")), "{state:?}");

    // The adapter notices without a request.
    adapter.until("usable again", |state| *state == State::Usable).await?;
    adapter.wrap(&role).await??;
    adapter.stop().await
}

async fn the_start_waits_for_a_sealed_vault(suite: &Suite) -> Result<()> {
    let token = suite.token(ControllerPolicy::Full).await?;
    suite.vault()?.seal().await?;

    let adapter = Adapter::start(options(suite, &token)?);
    let sealed = match &adapter {
        Ok(adapter) => {
            adapter.until("seen sealed", |s| matches!(s, State::Starting(w) if w.cause().contains("sealed"))).await
        }
        Err(_) => Ok(()),
    };

    suite.vault()?.unseal().await?;
    sealed?;

    let adapter = adapter?;
    adapter.until("usable", |state| *state == State::Usable).await?;
    adapter.stop().await
}
