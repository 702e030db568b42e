//! The adapter distinguishes each failure of Vault or the network, and recovers by itself.

use std::time::Duration;

use anyhow::{Result, ensure};
use domain::vault_error::VaultError;
use testbed::ControllerPolicy;
use tokio::time::Instant;
use vault::State;

use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::suite::Suite;
use crate::helpers::vault_adapter::{Adapter, plain, static_token, vault_error};

testbed::cases! {
    Shared: a_vault_that_never_answers_is_a_timeout,
    Shared: a_reset_connection_is_unreachable,
    Shared: a_truncated_answer_may_have_issued,
    Shared: a_lost_answer_may_have_issued,
    Shared: a_rate_limit_carries_its_retry_after,
    Shared: a_server_error_does_not_concern_the_role,
    Shared: a_standby_is_not_a_rate_limit,
    Shared: a_redirect_never_sends_the_token,
    Shared: a_wrapping_token_for_another_path_is_refused,
    Shared: the_start_waits_for_vault_and_honours_retry_after,
}

struct Setup {
    proxy: FaultProxy,
    adapter: Adapter,
    role: String,
}

async fn setup(suite: &Suite, stem: &str) -> Result<Setup> {
    let role = suite.approle(stem).await?;
    let proxy = FaultProxy::start(suite).await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let adapter = Adapter::ready(plain(&proxy.url(), static_token(&token))).await?;
    Ok(Setup { proxy, adapter, role })
}

impl Setup {
    async fn fails_once(&self, fault: Fault) -> Result<VaultError> {
        self.proxy.inject("/secret-id", fault, 1);
        let found = vault_error(self.adapter.wrap(&self.role).await?)?;
        let asked = self.proxy.seen("/secret-id").len();
        ensure!(asked == 1, "the adapter retried by itself: {asked} requests");
        Ok(found)
    }

    async fn works(self) -> Result<()> {
        self.adapter.wrap(&self.role).await??;
        self.adapter.until("usable", |state| *state == State::Usable).await?;
        self.adapter.stop().await
    }
}

async fn a_vault_that_never_answers_is_a_timeout(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "hang").await?;
    let began = Instant::now();

    let found = setup.fails_once(Fault::Hang).await?;
    ensure!(matches!(found, VaultError::TimedOut(_)) && found.may_have_issued(), "{found:?}");
    ensure!(began.elapsed() < Duration::from_secs(15), "it took {:?}", began.elapsed());
    ensure!(matches!(&*setup.adapter.handle.state().borrow(), State::Unavailable(_)));
    setup.works().await
}

async fn a_reset_connection_is_unreachable(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "reset").await?;
    let found = setup.fails_once(Fault::Reset).await?;
    ensure!(matches!(found, VaultError::Unreachable(_)) && found.may_have_issued(), "{found:?}");
    ensure!(suite.secret_ids(&setup.role).await?.is_empty());
    setup.works().await
}

async fn a_truncated_answer_may_have_issued(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "cut").await?;
    let found = setup.fails_once(Fault::Truncate).await?;
    ensure!(found.may_have_issued() && !found.concerns_role_alone(), "{found:?}");
    ensure!(suite.secret_ids(&setup.role).await?.len() == 1, "Vault had executed it");
    setup.works().await
}

async fn a_lost_answer_may_have_issued(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "lost").await?;
    let found = setup.fails_once(Fault::LoseAnswer).await?;
    ensure!(matches!(found, VaultError::Unreachable(_)) && found.may_have_issued(), "{found:?}");
    ensure!(suite.secret_ids(&setup.role).await?.len() == 1, "Vault had executed it");
    setup.works().await
}

async fn a_rate_limit_carries_its_retry_after(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "limited").await?;
    let body = r#"{"errors":["request path \"auth/approle\": rate limit quota exceeded"]}"#;
    let found = setup.fails_once(Fault::Answer(429, vec![("Retry-After", "7".into())], body)).await?;
    let words = Some("request path \"auth/approle\": rate limit quota exceeded".to_owned());
    let expected = VaultError::RateLimited { retry_after: Some(Duration::from_secs(7)), words };
    ensure!(found == expected && !found.concerns_role_alone() && !found.may_have_issued(), "{found:?}");
    setup.works().await
}

async fn a_server_error_does_not_concern_the_role(suite: &Suite) -> Result<()> {
    let own_error = r#"{"errors":["internal error"]}"#;
    for (status, body, words) in
        [(503, "upstream connect error", None), (500, own_error, Some("internal error".to_owned())), (502, "", None)]
    {
        let setup = setup(suite, "broken").await?;
        let found = setup.fails_once(Fault::Answer(status, vec![("Retry-After", "3".into())], body)).await?;
        let expected = VaultError::Unavailable { status, retry_after: Some(Duration::from_secs(3)), words };
        ensure!(found == expected && !found.concerns_role_alone(), "{found:?}");
        setup.works().await?;
    }

    // A 404 from a gateway says nothing about the role.
    let setup = setup(suite, "gateway").await?;
    let found = setup.fails_once(Fault::Answer(404, Vec::new(), "<html>not here</html>")).await?;
    ensure!(matches!(found, VaultError::Unavailable { status: 404, .. }), "{found:?}");
    setup.works().await
}

async fn a_standby_is_not_a_rate_limit(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "standby").await?;
    let found = setup.fails_once(Fault::Answer(473, Vec::new(), "")).await?;
    ensure!(found == VaultError::Standby, "{found:?}");
    setup.works().await
}

async fn a_redirect_never_sends_the_token(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "redirected").await?;
    let other = FaultProxy::start(suite).await?;
    for status in [301, 302, 303, 307, 308] {
        let to = format!("{}/v1/auth/approle/role/{}/secret-id", other.url(), setup.role);
        setup.proxy.inject("/secret-id", Fault::Answer(status, vec![("Location", to)], ""), 1);
        let found = vault_error(setup.adapter.wrap(&setup.role).await?)?;
        ensure!(matches!(found, VaultError::Redirected(_)), "{status}: {found:?}");
        ensure!(found.to_string().contains(&other.url()), "{found}");
    }

    ensure!(other.seen("").is_empty(), "it was asked: {:?}", other.seen(""));
    ensure!(suite.secret_ids(&setup.role).await?.is_empty());
    setup.works().await
}

async fn a_wrapping_token_for_another_path_is_refused(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "swapped").await?;
    let body = r#"{"wrap_info":{"token":"hvs.foreign","accessor":"a","ttl":60,
        "creation_time":"2026-01-01T00:00:00Z","creation_path":"auth/approle/role/other/secret-id"}}"#;
    let found = setup.fails_once(Fault::Answer(200, Vec::new(), body)).await?;
    ensure!(matches!(found, VaultError::WrongAnswer(_)), "{found:?}");
    ensure!(!found.to_string().contains("hvs."), "a token is in the message: {found}");
    setup.works().await
}

async fn the_start_waits_for_vault_and_honours_retry_after(suite: &Suite) -> Result<()> {
    let proxy = FaultProxy::start(suite).await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let role = suite.approle("later").await?;
    proxy.inject("/lookup-self", Fault::Reset, 1);
    proxy.inject("/lookup-self", Fault::Answer(503, vec![("Retry-After", "2".into())], ""), 1);

    let began = Instant::now();
    let adapter = Adapter::start(plain(&proxy.url(), static_token(&token)))?;
    let early = vault_error(adapter.wrap(&role).await?)?;
    ensure!(matches!(early, VaultError::NotLoggedIn(_)), "{early:?}");

    adapter.until("usable", |state| *state == State::Usable).await?;
    ensure!(began.elapsed() >= Duration::from_secs(2), "Retry-After was not honoured: {:?}", began.elapsed());

    adapter.wrap(&role).await??;
    proxy.heal();
    adapter.stop().await
}
