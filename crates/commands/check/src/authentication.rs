//! Checks whether pods can authenticate.

use config::{Config, PeerIdentity};
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::permissions::TOKEN_REVIEW;
use domain::binding::Rules;
use domain::problem::Problem;
use kubernetes::access;
use kubernetes::client::{Client, ConfigSource};
use kubernetes::pod_tokens::{PodTokens, VerifiedBy};

/// It is an error only if a binding or `calls.address` depends on it.
pub(crate) async fn check(kube: &Client, source: ConfigSource, config: &Config, rules: &Rules) -> Finding {
    let audience = options::scope(config).audience();
    let verified = match config.raft.identity {
        PeerIdentity::None { .. } => {
            Some(Err(Problem::new("the controller has no certificate", "set raft.secrets or raft.tls")))
        }
        _ => match access::try_own_token(kube, source).await {
            // Without keys and without TokenReviews, no token can be verified.
            None if access::may(kube, &TOKEN_REVIEW).await == Ok(false) => {
                PodTokens::new(kube.clone(), &audience).problem().await.map(Err)
            }
            verified => verified,
        },
    };

    let is_needed = (rules.is_enforced() && rules.needs_proofs()) || config.calls.is_some();
    let ok = |how: &str| {
        Finding::ok(Group::Kubernetes, format!("pods can authenticate with the audience {audience}: {how}"))
    };
    let problem = match verified {
        Some(Ok(VerifiedBy::PublishedKeys)) => return ok("the published keys verify a real token"),
        Some(Ok(VerifiedBy::TokenReview(why))) => {
            return ok(&format!("a TokenReview verifies a real token, which the keys cannot ({})", why.cause()));
        }
        Some(Err(problem)) => problem,
        None => {
            let text = "pod authentication was not tested: this user has no service account token";
            let level = if is_needed { Level::Unknown } else { Level::Warning };
            return Finding::new(Group::Kubernetes, level, text).remedy("run check in the controller's pod");
        }
    };

    let level = if is_needed { Level::Error } else { Level::Warning };
    Finding::of(Group::Kubernetes, level, &problem.within("pods cannot authenticate: "))
}
