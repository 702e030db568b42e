//! Describes an installation that Vault has already, so that `apply` has nothing to do.

use std::collections::BTreeSet;

use crate::failure::{Result, refuse};
use crate::file::{Application, Draft, File, Installation, Login, PRODUCT, Team};
use crate::flags::Init;
use crate::names::{TeamName, split_application};
use crate::objects;
use crate::observed::{Observed, strings, text};
use crate::wanted::applications::in_kv2;
use crate::wanted::{Planner, record, service_accounts, teams};
use crate::{policy, release};

/// One that matches is enough, and each costs a request.
const COMPARED_ROLE_IDS_MAX: usize = 100;

pub(super) struct Controller {
    pub(super) namespace: String,
    pub(super) service: String,
    pub(super) account: String,
}

/// For an installation that exists, the roles in Vault say who its controller is. The record may be older than they are.
pub(super) fn controller(
    flags: &Init,
    namespace: Option<&str>,
    old: Option<&Draft>,
    is_in_vault: bool,
    seen: &Observed,
) -> Result<Controller> {
    let empty = Draft::default();
    let Draft { installation, values, .. } = old.unwrap_or(&empty);
    let given = |texts: [&str; 2]| texts.into_iter().find(|text| !text.is_empty()).map(str::to_owned);
    let mut namespace = given([&installation.namespace, namespace.unwrap_or_default()]);
    let mut service = given([text(&values["fullnameOverride"]), flags.service.as_deref().unwrap_or_default()]);
    let mut account = given([text(&values["serviceAccount"]["name"]), ""]);

    if is_in_vault && installation.id.is_empty() {
        let name = &flags.name;
        let role = seen.vault(&format!("auth/{name}-jwt/role/{PRODUCT}"))?;
        let subject =
            role.and_then(|role| text(&role["bound_subject"]).strip_prefix("system:serviceaccount:")?.split_once(':'));
        let (own_namespace, own_account) = subject.unwrap_or_default();

        let peer = seen.vault(&format!("{name}-pki/roles/kubernetes-vault-peer"))?;
        let own_service =
            peer.and_then(|peer| strings(&peer["allowed_uri_sans"]).first()?.strip_suffix("/peer")?.rsplit('/').next());

        let recorded = |key| record::recorded(seen, name, key);
        for (what, stated, in_vault) in [
            ("namespace", &mut namespace, given([own_namespace, recorded(record::NAMESPACE)?])),
            ("name", &mut service, given([own_service.unwrap_or_default(), recorded(record::SERVICE)?])),
            ("service account", &mut account, given([own_account, ""])),
        ] {
            if let (Some(stated), Some(in_vault)) = (&stated, &in_vault)
                && stated != in_vault
            {
                refuse!(
                    "the controller of {name} has the {what} {in_vault}, and not {stated}. Check the file and the command line."
                );
            }
            *stated = stated.take().or(in_vault);
        }
    }

    let service = service.unwrap_or_else(|| PRODUCT.to_owned());
    Ok(Controller {
        namespace: namespace.unwrap_or_else(|| PRODUCT.to_owned()),
        account: account.unwrap_or_else(|| service.clone()),
        service,
    })
}

/// The cluster is proven, but the user may have named the values of another cluster.
pub(super) fn check_release(file: &File, seen: &Observed) -> Result<()> {
    release::check_id(file, seen)?;

    let address = file.text("/vault/addr");
    for release in release::all(seen, &file.service)? {
        let has_other_address =
            !address.is_empty() && !release.address.is_empty() && !release::is_same_address(address, &release.address);

        if release.is_in_place_of(file)
            && (release.name != file.name() || has_other_address)
            && file.installation.replaces.is_empty()
        {
            refuse!(
                "the release in this cluster uses auth/{} at {}, and {} has auth/{} at {address}. Check VAULT_ADDR and --file.",
                release.name,
                release.address,
                file.path,
                file.name()
            );
        }
    }
    Ok(())
}

/// Without a JWT mount, Vault knows nothing about the cluster. So the cluster must show that it uses this Vault.
pub(super) fn check_evidence(file: &File, seen: &Observed, address: &str) -> Result<()> {
    let releases = release::of_installation(seen, file.name(), &file.service)?.into_iter();
    let mut addresses: Vec<String> = releases.map(|release| release.address).collect();
    if file.installation.static_token {
        addresses.extend(release::address_in_secret(seen, &file.installation.namespace)?);
    }
    if addresses.iter().any(|used| release::is_same_address(used, address)) {
        return Ok(());
    }

    let config_maps = seen.items(&objects::config_maps_named(&file.role_id_config_map))?;
    let published = config_maps.iter().filter_map(|config_map| config_map["data"].as_object()).flatten();
    let mut has_match = false;
    for (approle, role_id) in published.filter(|(key, _)| split_application(key).is_some()).take(COMPARED_ROLE_IDS_MAX)
    {
        has_match |= seen.role_id(&file.approle_path(approle))?.is_some_and(|own| role_id == own);
    }

    if !has_match {
        refuse!(
            "nothing shows that this cluster uses auth/{} at {address}: no controller has that address, and no role_id matches. \
             Check --context, VAULT_ADDR and --pod-vault-addr. To give this cluster those AppRoles anyway, pass --share-approles.",
            file.name()
        );
    }
    Ok(())
}

/// Returns the installation with what Vault has, and notes for the user.
pub(super) fn complete(first: &File, seen: &Observed) -> Result<(Installation, Vec<String>)> {
    let mut file = first.clone();
    if file.has_jwt_mount() {
        // The key also turns the login on in the chart, which a release without it must not gain.
        let has_release = !release::of_installation(seen, file.name(), &file.service)?.is_empty();
        let is_wanted = file.values["serviceAccountLogin"]["enabled"].as_bool().unwrap_or(!has_release);
        let is_needed = !teams::in_vault(seen, &file.jwt_mount())?.is_empty();

        let has_role = seen.vault(&file.jwt_role_path(service_accounts::ROLE))?.is_some();
        file.installation.service_account_login |= has_role && (is_wanted || is_needed);
        add_teams(&mut file, seen)?;
    }
    add_applications(&mut file, seen)?;

    let mut planner = Planner::new(&file, seen);
    planner.is_adopting = true;
    planner.add_all(None)?;

    let differing = BTreeSet::from_iter(planner.plan.overwritten);
    let note = |path: &String| {
        format!(
            "{path} is not what `apply` would write, so it stays as it is. Delete it in installation.unmanaged to let `apply` keep it up to date."
        )
    };
    let notes = differing.iter().map(note).collect();

    file.installation.unmanaged.extend(differing);
    Ok((file.installation, notes))
}

fn add_teams(file: &mut File, seen: &Observed) -> Result<()> {
    for (mount, login) in [(file.name().to_owned(), Login::Approle), (file.jwt_mount(), Login::ServiceAccount)] {
        for name in teams::in_vault(seen, &mount)? {
            let Ok(team) = name.parse::<TeamName>() else { continue };
            let is_possible = login == Login::Approle || file.installation.service_account_login;
            if seen.policy(&teams::developers_policy(file, name))?.is_none() || !is_possible {
                continue;
            }

            let group_prefix =
                teams::group_prefix(seen, name)?.and_then(|prefix| prefix.parse().ok()).unwrap_or_default();
            let take_over = seen.cluster(&objects::namespace(name))?.is_some() && !teams::owns_namespace(seen, name)?;
            file.installation.teams.entry(team).or_insert(Team { login, group_prefix, take_over });
        }
    }
    Ok(())
}

fn add_applications(file: &mut File, seen: &Observed) -> Result<()> {
    let store = file.installation.store.to_string();
    let mut in_store = 0;
    let mut elsewhere = None;

    for approle in seen.list(&format!("auth/{}/role", file.name()))? {
        let Some((namespace, name)) = split_application(approle) else { continue };
        let rules = policy::rules(seen.policy(&file.policy_name(approle))?.unwrap_or_default());
        let own = format!("{namespace}/{name}");

        let mut application = Application::default();
        for (path, capabilities) in rules.iter().filter_map(|rule| policy::grant(rule)) {
            let short = short_path(file, seen, path)?;
            let in_own_store = short
                .strip_prefix(&format!("{store}/"))
                .map(|rest| rest.strip_prefix("data/").filter(|_| &*namespace == "data").unwrap_or(rest));

            if in_own_store.is_some_and(|rest| rest.strip_suffix("/*").unwrap_or(rest) == own) {
                in_store += 1;
            } else if capabilities == "read" {
                elsewhere = elsewhere.or(short.strip_suffix(&format!("/{own}")).map(str::to_owned));
                application.read.extend(short.parse());
            } else if capabilities == "update" {
                application.issue.extend(path.parse());
            }
        }

        let is_of_team = &*name == teams::APPLICATION
            && file.installation.teams.get(&*namespace).is_some_and(|team| team.login == Login::Approle);
        if is_of_team {
            application.read.retain(|path| **path != format!("{store}/{namespace}/*"));
        }
        if !is_of_team || application != Application::default() {
            file.installation.add(namespace, name, application);
        }
    }

    if let Some(other) = elsewhere
        .filter(|_| in_store == 0 && record::recorded(seen, file.name(), record::STORE).is_ok_and(str::is_empty))
    {
        refuse!("the applications of {} use the store {other}/, and not {store}/. Check --store.", file.name());
    }
    if seen.secrets_mount(&store)?.is_none() {
        refuse!("Vault has no KV store at {store}/. Check --store, or run `vault secrets enable -path={store} kv-v2`.");
    }
    Ok(())
}

/// Leaves out the `data/` of KV version 2, unless the path would then mean something else.
fn short_path(file: &File, seen: &Observed, path: &str) -> Result<String> {
    let below = in_kv2(file, seen, path)?.and_then(|(mount, rest)| Some((mount, rest.strip_prefix("data/")?)));

    Ok(match below {
        Some((mount, below)) if !below.starts_with("data/") => format!("{mount}/{below}"),
        _ => path.to_owned(),
    })
}
