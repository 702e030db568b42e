//! What an error of Vault means: its remedy, and which pods must wait because of it.

use std::fmt;
use std::time::Duration;

use super::delivery::MAX_RETRY_AFTER;
use super::problem::Problem;

const BAD_REQUEST: u16 = 400;
const INTERNAL_ERROR: u16 = 500;

/// Why Vault issued nothing. A [`Problem`] in a variant may have its own remedy, which replaces the general one of
/// [`VaultError::problem`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VaultError {
    UnknownRole,
    /// The controller's policy does not allow the request. The cause is Vault's message.
    Forbidden(Problem),
    /// Vault refuses the request for another reason.
    Rejected {
        status: u16,
        cause: Problem,
    },
    /// The answer is not safe to use: it has another creation path, no wrapping, or an empty secret.
    WrongAnswer(Problem),
    Sealed,
    /// 472 or 473, or a redirect to the active node.
    Standby,
    RateLimited {
        retry_after: Option<Duration>,
        /// Vault's message; `None` if a proxy in front of Vault has answered.
        words: Option<String>,
    },
    /// 5xx, or an answer that does not come from Vault.
    Unavailable {
        status: u16,
        retry_after: Option<Duration>,
        /// Vault's message; `None` if a proxy in front of Vault has answered.
        words: Option<String>,
    },
    /// A redirect to another host. The controller does not send its token there.
    Redirected(String),
    /// No connection, a broken one, or a certificate that does not verify. The cause names the address.
    Unreachable(Problem),
    /// No answer in time from this address.
    TimedOut(String),
    /// The controller has no valid token.
    NotLoggedIn(Problem),
}

impl fmt::Display for VaultError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.problem().fmt(f)
    }
}

impl std::error::Error for VaultError {}

/// `cause`, followed by Vault's message if there is one.
fn with_words(cause: &str, words: &str) -> String {
    if words.is_empty() { cause.to_owned() } else { format!("{cause}: {words}") }
}

/// One fixed node of Vault would stop working as an address at the next failover.
const REACH_ACTIVE_NODE: &str = "set vault.addr to an address that always leads to the active node, or let the standbys \
                                 reach the active node on port 8201";

impl VaultError {
    pub fn problem(&self) -> Problem {
        let or = |problem: Problem, remedy: &str| match problem.remedy() {
            Some(_) => problem,
            None => Problem::new(problem.cause(), remedy),
        };

        match self {
            Self::UnknownRole => {
                Problem::new("the AppRole does not exist", "create it, or correct the pod's annotation or label")
            }
            Self::Forbidden(why) => {
                let cause = with_words("Vault denies permission", why.cause());
                let remedy = "the controller's policy needs \"update\" on this role's secret-id path";
                Problem::new(cause, why.remedy().unwrap_or(remedy))
            }
            Self::Rejected { status, cause } => cause.within(&format!("Vault refuses the request with {status}: ")),
            Self::WrongAnswer(why) => why.within("Vault's answer is not safe to use: "),
            Self::Sealed => Problem::new("Vault is sealed", "unseal it"),
            Self::Standby => Problem::new("Vault is a standby that does not forward requests", REACH_ACTIVE_NODE),
            Self::RateLimited { words, .. } => Problem::new(
                with_words("Vault limits the rate of requests", words.as_deref().unwrap_or_default()),
                "raise the quota, or try again later",
            ),
            Self::Unavailable { status, words: Some(words), .. } => {
                Problem::new(with_words(&format!("Vault answers {status}"), words), "look at Vault's log")
            }
            Self::Unavailable { status, words: None, .. } => Problem::new(
                format!(
                    "the answer {status} does not come from Vault, but from a proxy or load balancer in front of it"
                ),
                "check the proxy or load balancer at vault.addr, and whether Vault runs behind it",
            ),
            Self::Redirected(host) => Problem::new(
                format!("Vault redirects to another host ({host}), and the controller does not follow"),
                REACH_ACTIVE_NODE,
            ),
            Self::Unreachable(why) => {
                or(why.clone(), "check vault.addr, and whether a firewall or a NetworkPolicy blocks the connection")
            }
            Self::TimedOut(address) => Problem::new(
                format!("Vault did not answer in time at {address}"),
                "check whether Vault is overloaded, or a firewall drops its answers",
            ),
            Self::NotLoggedIn(why) => why.within("the controller is not logged in to Vault: "),
        }
    }

    /// Whether Vault may still serve other roles.
    pub fn concerns_role_alone(&self) -> bool {
        let is_about_role =
            matches!(self, Self::UnknownRole | Self::Forbidden(_) | Self::Rejected { .. } | Self::WrongAnswer(_));
        is_about_role && !self.concerns_request_alone()
    }

    /// Whether only this pod's request was wrong: Vault answers such a request with 400, and with 500 if its CIDRs are
    /// outside of the AppRole's.
    pub fn concerns_request_alone(&self) -> bool {
        matches!(self, Self::Rejected { status: BAD_REQUEST | INTERNAL_ERROR, .. })
    }

    /// Whether Vault may serve no other pod either.
    pub fn concerns_all_requests(&self) -> bool {
        !self.concerns_role_alone() && !self.concerns_request_alone()
    }

    /// Whether Vault may have issued a `secret_id` although its answer was lost. The wrapping token expires by itself.
    pub fn may_have_issued(&self) -> bool {
        matches!(self, Self::TimedOut(_) | Self::Unreachable(_) | Self::WrongAnswer(_) | Self::Unavailable { .. })
    }

    /// Whether Vault fails like this while it elects a new active node.
    pub fn may_be_election(&self) -> bool {
        self.concerns_all_requests() && !matches!(self, Self::Sealed | Self::RateLimited { .. } | Self::NotLoggedIn(_))
    }

    /// Vault's `Retry-After`, at most [`MAX_RETRY_AFTER`].
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::RateLimited { retry_after, .. } | Self::Unavailable { retry_after, .. } => {
                retry_after.map(|after| after.min(MAX_RETRY_AFTER))
            }
            _ => None,
        }
    }

    /// A label for metrics.
    pub fn label(&self) -> &'static str {
        match self {
            Self::UnknownRole => "unknown_role",
            Self::Forbidden(_) => "forbidden",
            Self::Rejected { .. } => "rejected",
            Self::WrongAnswer(_) => "wrong_answer",
            Self::Sealed => "sealed",
            Self::Standby => "standby",
            Self::RateLimited { .. } => "rate_limited",
            Self::Unavailable { .. } => "unavailable",
            Self::Redirected(_) => "redirected",
            Self::Unreachable(_) => "unreachable",
            Self::TimedOut(_) => "timed_out",
            Self::NotLoggedIn(_) => "not_logged_in",
        }
    }
}
