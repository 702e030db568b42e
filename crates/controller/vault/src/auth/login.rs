//! Gets a token by each of the configured methods and checks it. A token that fails the checks is not used; one from a
//! login is then revoked.

use std::path::Path;
use std::time::Duration;

use secrecy::ExposeSecret;
use serde::Serialize;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::lease::Lease;
use super::token::Token;
use super::token_checks::{self, Requirements, TokenError};
use crate::error::{FatalError, SetupError};
use crate::options::Login;
use crate::transport::client::Client;
use crate::transport::http_status::{is_refusal, message};
use crate::transport::request::{ApiPath, Empty, Request};
use crate::transport::response::{AuthResponse, Data, TokenInfo, TokenRole};
use domain::problem::Problem;
use domain::vault_error::VaultError;
use util::files;

/// How often a lookup of a new token is tried before a 403 counts, with [`LAG_WAIT`] in between. A standby that serves
/// reads sees writes up to a second late.
const LAG_TRIES: u32 = 3;
const LAG_WAIT: Duration = Duration::from_millis(500);

pub(crate) struct VerifiedToken {
    pub(crate) token: Token,
    pub(crate) lease: Lease,
    /// A login of this process created it. Only such tokens may be revoked.
    pub(crate) is_own: bool,
    /// 0: unlimited.
    pub(crate) uses_left: i64,
}

pub(crate) struct UnverifiedToken {
    pub(crate) token: Token,
    pub(crate) is_own: bool,
    /// `X-Vault-Index` of the login.
    index: Option<String>,
}

impl From<Token> for UnverifiedToken {
    fn from(token: Token) -> Self {
        Self { token, is_own: false, index: None }
    }
}

impl Login {
    pub(crate) fn origin(&self) -> &'static str {
        match self {
            Self::Token { .. } => "vault.token",
            Self::File(_) => "the token in vault.tokenFile",
            Self::Kubernetes { .. } => "the token of vault.kubernetesAuth",
        }
    }

    pub(crate) fn can_log_in_again(&self) -> bool {
        matches!(self, Self::Kubernetes { .. })
    }

    fn requirements(&self) -> Requirements {
        match self {
            Self::Token { skip_token_role, .. } => Requirements::Static { token_role: !skip_token_role },
            Self::File(_) | Self::Kubernetes { .. } => Requirements::Replaced,
        }
    }

    /// The checks that need no Vault.
    pub(crate) fn check(&self) -> Result<(), FatalError> {
        match self {
            Self::Token { token, .. } => static_token(token.expose_secret()).map(drop),
            Self::File(_) | Self::Kubernetes { .. } => Ok(()),
        }
    }
}

pub(crate) async fn get_verified_token(client: &Client, login: &Login) -> Result<VerifiedToken, SetupError> {
    let unverified = get_token(client, login).await?;
    let verified = verify(client, login, &unverified).await;
    match &verified {
        Err(_) if unverified.is_own => revoke(client, &unverified.token).await,
        Ok(VerifiedToken { uses_left, .. }) if *uses_left != 0 => {
            let problem = TokenError::FewUses(*uses_left).problem();
            tracing::warn!("{}: {problem}", login.origin());
        }
        _ => {}
    }

    verified
}

/// If the token is the caller's own (`is_own`), the caller must revoke it.
pub(crate) async fn get_token(client: &Client, login: &Login) -> Result<UnverifiedToken, SetupError> {
    match login {
        Login::Token { token, .. } => Ok(static_token(token.expose_secret())?.into()),
        Login::File(path) => read_token_file(path).map(UnverifiedToken::from).map_err(SetupError::Retryable),
        Login::Kubernetes { mount, role, token_path } => log_in(client, mount, role, token_path).await,
    }
}

fn static_token(text: &str) -> Result<Token, FatalError> {
    Token::parse(text.trim()).ok_or(FatalError::Header { key: "vault.token" })
}

/// Errors are retryable: the program that writes the file may fix it.
pub(crate) fn read_token_file(path: &Path) -> Result<Token, VaultError> {
    let error = |why: &str| VaultError::NotLoggedIn(format!("vault.tokenFile {}: {why}", path.display()).into());
    let text = read_text(path).map_err(|cause| error(&cause.to_string()))?;
    if text.trim().is_empty() {
        return Err(error("it is empty"));
    }

    Token::parse(text.trim())
        .ok_or_else(|| error("it contains characters that are not valid in a token, such as a line break"))
}

fn read_text(path: &Path) -> std::io::Result<Zeroizing<String>> {
    let bytes = files::read(path)?;
    let text = std::str::from_utf8(&bytes).map_err(|_| std::io::Error::other("it is not valid UTF-8"))?;
    Ok(Zeroizing::new(text.to_owned()))
}

#[derive(Serialize)]
struct KubernetesLogin<'a> {
    role: &'a str,
    jwt: &'a str,
}

async fn log_in(client: &Client, mount: &str, role: &str, token_path: &Path) -> Result<UnverifiedToken, SetupError> {
    let jwt = read_text(token_path).map_err(|cause| {
        let path = token_path.display();
        SetupError::Retryable(VaultError::NotLoggedIn(format!("vault.kubernetesAuth.tokenPath {path}: {cause}").into()))
    })?;

    let path = ApiPath::default().then("auth").then(mount).then("login");
    let request = Request::post(path, &KubernetesLogin { role, jwt: jwt.trim() });
    let request = Request { secret: Token::parse(jwt.trim()), ..request };
    let response = client.send(&request).await.map_err(|error| login_error(error, mount, role))?;
    let auth = response.read::<AuthResponse>().map_err(SetupError::Retryable)?.auth;
    match (Token::parse(auth.client_token.expose_secret()), auth.mfa_requirement) {
        (Some(token), _) => Ok(UnverifiedToken { token, is_own: !response.from_cache, index: response.index }),
        (None, Some(_)) => Err(FatalError::SecondFactor { mount: mount.to_owned() }.into()),
        (None, None) => Err(SetupError::Retryable(VaultError::WrongAnswer(
            "the login's token is empty, or not a valid header value".into(),
        ))),
    }
}

fn login_error(error: VaultError, mount: &str, role: &str) -> SetupError {
    match &error {
        // Vault also answers this while it cannot ask the API server to review the token.
        VaultError::Forbidden(reason) if matches!(reason.cause(), "" | "permission denied") => {
            SetupError::Retryable(VaultError::NotLoggedIn(Problem::new(
                format!("auth/{mount} refuses the login with role {role:?} without a reason"),
                "can Vault reach the API server, and review tokens there?",
            )))
        }
        VaultError::Unavailable { status, words: Some(words), .. } if words.contains("backend configuration") => {
            SetupError::Retryable(VaultError::NotLoggedIn(Problem::new(
                format!("auth/{mount} answers the login with {status}: {words}"),
                format!("configure it: vault write auth/{mount}/config kubernetes_host=ADDRESS"),
            )))
        }
        refusal if is_refusal(refusal) => SetupError::Fatal(FatalError::Login {
            mount: mount.to_owned(),
            role: role.to_owned(),
            cause: message(refusal),
        }),
        _ => SetupError::Retryable(error),
    }
}

/// Looks up the token, and its token role if it needs one.
pub(crate) async fn verify(
    client: &Client,
    login: &Login,
    unverified: &UnverifiedToken,
) -> Result<VerifiedToken, SetupError> {
    let origin = login.origin();
    let (token, info) = look_up(client, unverified, login).await.map_err(|error| match is_refusal(&error) {
        true => SetupError::Fatal(FatalError::TokenRefused { origin, cause: message(&error) }),
        false => SetupError::Retryable(error),
    })?;
    let mut errors = token_checks::token(&info, login.requirements());

    let needs_role = login.requirements() == Requirements::Static { token_role: true };
    if needs_role && !info.role.is_empty() && !errors.contains(&TokenError::Root) {
        errors.extend(token_role(client, &token, &info.role).await?);
    }
    if !errors.is_empty() {
        return Err(FatalError::Token { origin, errors }.into());
    }

    Ok(VerifiedToken { token, lease: lease(&info), is_own: unverified.is_own, uses_left: info.num_uses })
}

/// Looks up a token. The token may belong to a namespace above the configured one. The policy "default" then allows the
/// lookup only in that namespace.
async fn look_up(
    client: &Client,
    unverified: &UnverifiedToken,
    login: &Login,
) -> Result<(Token, TokenInfo), VaultError> {
    let path = || ApiPath::default().then("auth/token/lookup-self");
    let first = Request { index: unverified.index.clone(), ..Request::get(path()).about(&unverified.token) };
    let mut found = client.send(&first).await;
    for _ in 1..LAG_TRIES {
        if !login.can_log_in_again() || !matches!(found, Err(VaultError::Forbidden(_))) {
            break;
        }
        tokio::time::sleep(LAG_WAIT).await;
        found = client.send(&first).await;
    }

    let mut token = unverified.token.clone();
    for above in client.namespaces_above() {
        if !matches!(found, Err(VaultError::Forbidden(_))) {
            break;
        }

        let there = token.clone().in_namespace(&above);
        if let Ok(response) = client.send(&Request::get(path()).about(&there)).await {
            token = there;
            found = Ok(response);
        }
    }

    let info = found?.read::<Data<TokenInfo>>()?.data;
    if let Some(home) = &info.namespace_path {
        token = token.in_namespace(home);
    }

    Ok((token, info))
}

fn lease(info: &TokenInfo) -> Lease {
    // `explicit_max_ttl` counts from the creation, which is now for the controller's own tokens. For others it has no
    // effect, since the controller does not replace them.
    let max = (info.explicit_max_ttl > 0).then(|| Duration::from_secs(info.explicit_max_ttl));
    Lease::new(Instant::now(), Duration::from_secs(info.ttl), max, info.renewable)
}

async fn token_role(client: &Client, token: &Token, role: &str) -> Result<Vec<TokenError>, SetupError> {
    let request = Request::get(ApiPath::default().then("auth/token/roles").name(role)).about(token);
    match client.send(&request).await {
        Ok(response) => {
            let read = response.read::<Data<TokenRole>>().map_err(SetupError::Retryable)?;
            Ok(token_checks::role(role, &read.data))
        }
        Err(error) if is_refusal(&error) => {
            Ok(vec![TokenError::RoleUnreadable { role: role.to_owned(), cause: message(&error) }])
        }
        Err(error) => Err(SetupError::Retryable(error)),
    }
}

/// Returns the granted TTL, and whether the token stays renewable.
pub(crate) async fn renew(client: &Client, token: &Token) -> Result<(Duration, bool), VaultError> {
    let request = Request::post(ApiPath::default().then("auth/token/renew-self"), &Empty {}).about(token);
    let auth = client.send(&request).await?.read::<AuthResponse>()?.auth;
    Ok((Duration::from_secs(auth.lease_duration), auth.renewable))
}

/// Revokes an unused token. If that fails, the token expires by itself.
pub(crate) async fn revoke(client: &Client, token: &Token) {
    let request = Request::post(ApiPath::default().then("auth/token/revoke-self"), &Empty {}).about(token);
    if let Err(error) = client.send(&request).await {
        tracing::debug!(cause = %error, "the previous Vault token was not revoked; it will expire on its own");
    }
}
