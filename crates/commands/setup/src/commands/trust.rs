//! `trust`: which cluster's tokens Vault accepts.

use serde_json::{Value, json};

use super::free_cluster::{self, Claim};
use super::guard;
use crate::failure::{Result, refuse};
use crate::file::{Draft, File, write};
use crate::flags::{Keys, Trust};
use crate::observed::{Observed, text};
use crate::plan::{Action, Plan, Stage};
use crate::report::Report;
use crate::session::Session;
use crate::{keys, proofs, release};

const URL: Stage = 0;
/// `init` has two stages before this one.
pub(super) const KEYS: Stage = 3;

/// Vault replaces the whole configuration, so an operator's other settings are written again.
const KEPT_SETTINGS: [&str; 3] = ["bound_issuer", "jwt_supported_algs", "default_role"];

pub(crate) async fn run(flags: &Trust, report: &mut Report) -> Result<()> {
    let draft = Draft::read(&flags.file)?;
    let file = draft.clone().finish(&flags.file)?;
    let mut session = Session::in_vault_of(&file, report).await?;

    session.decide(|seen| proofs::check_jwt_mount(&file, seen)).await?;

    session.connect_cluster(&flags.common).await;
    if flags.rebuilt {
        let claim =
            Claim { file: &file, address: file.text("/vault/addr"), may_share: flags.share_cluster, is_move: false };
        free_cluster::check(&claim, &mut session).await?;
    } else {
        prove_cluster(&file, &mut session).await?;
    }

    if !file.has_jwt_mount() {
        return write_cluster_uid(&draft, &file, flags.rebuilt, &mut session).await;
    }

    let plan = session.decide(|seen| {
        let mut plan = plan(&file, seen, &flags.keys, flags.rebuilt)?;
        if flags.rebuilt {
            guard::add(&file, seen, KEYS, &mut plan);
        }
        Ok(plan)
    });
    let plan = plan.await?;
    if session.propose(&plan).await? && !plan.stages.is_empty() {
        session.apply(&plan).await?;
        proofs::cluster(&file, &session.servers, &mut session.seen, proofs::DEFAULT).await?;
        "Vault accepts the tokens of this cluster.".clone_into(&mut session.report.outcome);
    }
    Ok(())
}

/// During a rotation, the cluster may sign with a key that Vault lacks. It still publishes the old one.
async fn prove_cluster(file: &File, session: &mut Session<'_>) -> Result<()> {
    let mount = file.jwt_mount();
    if file.has_jwt_mount() && session.decide(|seen| proofs::has_key_in_common(&mount, seen)).await == Ok(Some(true)) {
        return session.decide(|seen| release::check_id(file, seen)).await;
    }

    proofs::cluster(file, &session.servers, &mut session.seen, proofs::DEFAULT).await
}

/// `is_new_cluster` means that the keys in Vault, if there are any, are those of another cluster.
pub(super) fn plan(file: &File, seen: &Observed, flags: &Keys, is_new_cluster: bool) -> Result<Plan> {
    let mount = file.jwt_mount();
    let path = format!("auth/{mount}/config");
    let old = if seen.auth_mount(&mount)?.is_some() { seen.vault(&path)? } else { None };
    let old = old.unwrap_or(&Value::Null);
    let old_url = text(&old["jwks_url"]);

    let mut config = json!({});
    for key in KEPT_SETTINGS.into_iter().filter(|key| !old[key].is_null()) {
        config[key] = old[key].clone();
    }

    let mut plan = Plan::default();
    match &flags.jwks_url {
        Some(url) if url == old_url && !is_new_cluster => {}
        Some(url) => {
            config["jwks_url"] = url.as_str().into();
            config["jwks_ca_pem"] = text(&old["jwks_ca_pem"]).into();

            let trial = Action::TryUrl { mount: proofs::trial_mount(file), config: config.clone() };
            plan.add(URL, format!("try {url} at a temporary mount"), trial);
            plan.add(
                KEYS,
                format!("let auth/{mount} read the cluster's keys from that URL"),
                Action::update(path, config),
            );
        }
        None if !old_url.is_empty() && !flags.copy_keys && is_new_cluster => {
            refuse!(
                "Vault reads the old cluster's keys from {old_url}. Pass --jwks-url with the new cluster's URL, or --copy-keys."
            );
        }
        None if !old_url.is_empty() && !flags.copy_keys => {}
        None => {
            let mut new = published_keys(seen, flags.copy_keys || !is_new_cluster)?;
            let mut current = keys::of_config(old);
            config["jwt_validation_pubkeys"] = json!(new);

            new.sort();
            current.sort();
            if new != current {
                let count =
                    |these: &[String], those: &[String]| these.iter().filter(|key| !those.contains(key)).count();
                let details =
                    vec![format!("new keys: {}, dropped keys: {}", count(&new, &current), count(&current, &new))];
                plan.add_with_details(
                    KEYS,
                    format!("give auth/{mount} the cluster's keys"),
                    details,
                    Action::update(path, config),
                );
            }
        }
    }
    Ok(plan)
}

fn published_keys(seen: &Observed, may_rotate: bool) -> Result<Vec<String>> {
    let discovery = if may_rotate { None } else { seen.cluster("/.well-known/openid-configuration")? };

    if let Some(issuer) = discovery.map(|found| text(&found["issuer"])).filter(|issuer| keys::rotates_by_itself(issuer))
    {
        refuse!(
            "this cluster can rotate its keys by itself, and new pods would then wait. Pass --jwks-url with the jwks_uri in \
             {}/.well-known/openid-configuration. If Vault cannot reach that, pass --copy-keys, and run `trust` on a schedule.",
            issuer.trim_end_matches('/')
        );
    }
    keys::of_jwks(seen.cluster(keys::PATH)?.unwrap_or(&Value::Null))
}

/// Without a JWT mount, only the file knows the cluster.
async fn write_cluster_uid(draft: &Draft, file: &File, is_rebuilt: bool, session: &mut Session<'_>) -> Result<()> {
    let mut installation = file.installation.clone();
    installation.cluster = session.decide(proofs::cluster_uid).await?;

    let plan = session.decide(|seen| {
        let mut plan = Plan::default();
        if is_rebuilt {
            guard::add(file, seen, KEYS, &mut plan);
        }
        Ok(plan)
    });
    let mut plan = plan.await?;

    let text = write::with_installation(draft, &installation, &file.path)?;
    if installation != file.installation {
        plan.add(KEYS, format!("write the new cluster's UID into {}", file.path), Action::WriteFile);
    }

    if session.propose(&plan).await? && !plan.stages.is_empty() {
        write::save(&file.path, &text)?;
        session.apply(&plan).await?;
    }
    Ok(())
}
