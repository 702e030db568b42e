//! Proves that the Vault and the cluster of the shell are those of the file.
//!
//! Must never happen: a change on a side that is not proven, or advice that leads the user to set up the wrong Vault.

use api_clients::Document;
use http::Method;
use serde_json::{Value, json};

use crate::failure::{Failure, Result, refuse};
use crate::file::{File, PRODUCT};
use crate::observed::{Observed, text};
use crate::servers::{Answer, Servers};
use crate::{keys, objects, release};

pub(crate) const ROLE: &str = "proof";
const AUDIENCE: &str = "kubernetes-vault-proof";
/// Each cluster has this namespace, and each namespace has this service account.
pub(crate) const DEFAULT: &str = "default";
/// The least that Kubernetes allows.
const TOKEN_SECONDS: u32 = 600;

/// Vault looks at the claims only if the signature is right.
const WRONG_CLAIMS: [&str; 2] = ["invalid audience (aud) claim", "invalid subject (sub) claim"];
const WRONG_ISSUER: &str = "invalid issuer (iss) claim";

#[derive(PartialEq, Eq)]
pub(crate) enum Trust {
    ThisCluster,
    OtherCluster,
    /// With the reason.
    Unknown(String),
}

/// Each token of the cluster can log in here. That grants nothing, and all logins share one entity.
pub(crate) fn role() -> Value {
    json!({
        "role_type": "jwt", "user_claim": "iss", "bound_audiences": [AUDIENCE],
        "token_no_default_policy": true, "token_policies": [], "token_type": "batch", "token_ttl": 1, "token_max_ttl": 1,
    })
}

/// No installation can have a name with a period.
pub(crate) fn trial_mount(file: &File) -> String {
    format!("{}.trial", file.jwt_mount())
}

/// A mount keeps its accessor, also in a snapshot, and a new mount of the same name gets another one.
pub(crate) fn vault(file: &File, seen: &Observed) -> Result<()> {
    let mount = file.id_mount();
    let id = &file.installation.id;
    let found = match seen.auth_mount(&mount)?.map(|mount| text(&mount["accessor"])) {
        Some(accessor) if accessor == id => return Ok(()),
        Some(accessor) => format!("auth/{mount} has the accessor {accessor}, and not {id}"),
        None => format!("it has no auth/{mount}"),
    };

    refuse!("this is not the Vault of {}: {found}. Check VAULT_ADDR and VAULT_NAMESPACE.", file.path)
}

pub(crate) fn cluster_uid(seen: &Observed) -> Result<String> {
    let namespace = seen.cluster(&objects::namespace("kube-system"))?;

    namespace
        .map(|found| text(&found["metadata"]["uid"]).to_owned())
        .ok_or_else(|| Failure::unknown("the cluster has no namespace kube-system."))
}

pub(crate) fn check_jwt_mount(file: &File, seen: &Observed) -> Result<()> {
    let mount = file.jwt_mount();

    if file.has_jwt_mount() && seen.auth_mount(&mount)?.is_none() {
        refuse!(
            "Vault has lost auth/{mount}, so nothing can prove the cluster. To create it again, run `init` with this file and --rebuilt."
        );
    }
    Ok(())
}

/// `namespace` is one in which the user may request a token.
pub(crate) async fn cluster(file: &File, servers: &Servers, seen: &mut Observed, namespace: &str) -> Result<()> {
    seen.decide(servers, |seen| check_jwt_mount(file, seen)).await?;

    let trust = if file.has_jwt_mount() {
        trust_of(&file.jwt_mount(), servers, seen, namespace).await?
    } else if seen.decide(servers, cluster_uid).await? == file.installation.cluster {
        Trust::ThisCluster
    } else {
        Trust::OtherCluster
    };

    match trust {
        Trust::ThisCluster => seen.decide(servers, |seen| release::check_id(file, seen)).await,
        Trust::OtherCluster => refuse!(
            "this is not the cluster of {0}. Check the context of your kubeconfig, or pass --context. If the cluster has new keys \
             or was built again, see `kubernetes-vault trust --help`.",
            file.path
        ),
        Trust::Unknown(why) => {
            Err(Failure::unknown(format!("cannot prove that this is the cluster of {}: {why}", file.path)))
        }
    }
}

/// Finds out whether a JWT mount accepts this cluster's tokens.
pub(crate) async fn trust_of(mount: &str, servers: &Servers, seen: &mut Observed, namespace: &str) -> Result<Trust> {
    let by_login = match request_token(servers, namespace).await? {
        Ok(token) => log_in(mount, &token, servers).await?,
        Err(why) => Trust::Unknown(why),
    };

    // With the same keys, each login would still fail.
    if let Trust::Unknown(why) = &by_login
        && why.contains(WRONG_ISSUER)
    {
        return Ok(Trust::Unknown(format!("{why} Check the context, and bound_issuer in auth/{mount}/config.")));
    }

    // A user who may only read can still compare the keys.
    if matches!(by_login, Trust::Unknown(_))
        && let Ok(Some(has_key)) = seen.decide(servers, |seen| has_key_in_common(mount, seen)).await
    {
        return Ok(if has_key { Trust::ThisCluster } else { Trust::OtherCluster });
    }
    Ok(by_login)
}

/// Returns `None` if the mount has no copy of any key.
pub(crate) fn has_key_in_common(mount: &str, seen: &Observed) -> Result<Option<bool>> {
    let in_vault = seen.vault(&format!("auth/{mount}/config"))?.map_or_default(keys::of_config);
    let Some(jwks) = seen.cluster(keys::PATH)?.filter(|_| !in_vault.is_empty()) else { return Ok(None) };

    Ok(Some(keys::of_jwks(jwks)?.iter().any(|key| in_vault.contains(key))))
}

/// The inner error says why the cluster gives none.
pub(crate) async fn request_token(servers: &Servers, namespace: &str) -> Result<std::result::Result<Document, String>> {
    let path = format!("{}/serviceaccounts/{DEFAULT}/token", objects::namespace(namespace));
    let request = json!({"spec": {"audiences": [AUDIENCE], "expirationSeconds": TOKEN_SECONDS}});

    Ok(match servers.ask_cluster(Method::POST, &path, &request).await? {
        Answer::Found(response) => Ok(json!({"jwt": response["status"]["token"]}).into()),
        Answer::Absent => Err(format!("it has no service account {DEFAULT} in a namespace {namespace}.")),
        Answer::Denied(cause) | Answer::Rejected(cause) => Err(format!(
            "{cause}. The proof needs that permission. If you have permissions in only one namespace, `apply` takes -n."
        )),
    })
}

/// An installation that the client has not adopted yet lacks our role. The controller's role then refuses the token, and says
/// whether its signature is wrong, or only a claim.
pub(crate) async fn log_in(mount: &str, token: &Document, servers: &Servers) -> Result<Trust> {
    let mut why = format!("Vault has no auth/{mount}.");

    for role in [ROLE, PRODUCT] {
        let body = Document::from(json!({"role": role, "jwt": token["jwt"]}));
        match servers.ask_vault(Method::POST, &format!("auth/{mount}/login"), &body).await? {
            Answer::Found(_) => return Ok(Trust::ThisCluster),
            Answer::Rejected(cause) if WRONG_CLAIMS.iter().any(|words| cause.contains(words)) => {
                return Ok(Trust::ThisCluster);
            }
            Answer::Rejected(cause)
                if cause.contains("error verifying token signature") && !cause.contains("fetching keys") =>
            {
                return Ok(Trust::OtherCluster);
            }
            Answer::Rejected(cause) | Answer::Denied(cause) => {
                why = format!("auth/{mount} refuses the login: {cause}.");
            }
            Answer::Absent => break,
        }
    }
    Ok(Trust::Unknown(why))
}
