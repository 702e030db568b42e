//! What a cluster says about the releases of the chart that it has.

use std::io::Read as _;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use flate2::read::GzDecoder;
use serde_json::Value;

use crate::failure::{Failure, Result, refuse};
use crate::file::{Draft, File, PRODUCT, STATIC_MOUNT};
use crate::objects::{self, name_of, namespace_of};
use crate::observed::{Observed, text};

/// The chart gives this label to a ConfigMap with the installation's id.
const LABEL: &str = "kubernetes-vault/installation";
const CONFIGURATION: &str = "kubernetes-vault.yml";
/// The quick start's ConfigMap has another name than its Service.
const QUICK_START: &str = "kubernetes-vault-quick-start";

/// A Secret has at most 1 MiB, and this is the content after gzip.
const RELEASE_BYTES_MAX: u64 = 32 << 20;

pub(crate) struct Release {
    pub(crate) namespace: String,
    pub(crate) service: String,
    /// The installation's name, which is also the controller's AppRole mount.
    pub(crate) name: String,
    /// It is empty if the release's values have none.
    pub(crate) id: String,
    /// Vault's address, if it is known.
    pub(crate) address: String,
}

impl Release {
    pub(crate) fn is_in_place_of(&self, file: &File) -> bool {
        self.namespace == *file.installation.namespace && self.service == *file.service
    }
}

/// After a move, two Vaults trust the same cluster, and only the release says which one is in use. A user with
/// permissions only in another namespace cannot see that.
pub(crate) fn check_id(file: &File, seen: &Observed) -> Result<()> {
    let found =
        seen.items(&format!("{}/configmaps?labelSelector={LABEL}", objects::namespace(&file.installation.namespace)));
    let Some(config_map) = found.unwrap_or_default().iter().find(|one| one["data"]["service"] == *file.service) else {
        return Ok(());
    };

    let id = text(&config_map["data"]["id"]);
    if !file.installation.has_id(id) {
        refuse!(
            "the release in this cluster has the installation {} with the id {id}, and {} has another id. Use the file of that \
             release. If Helm has installed it with the wrong file, run `helm rollback`.",
            text(&config_map["data"]["name"]),
            file.path
        );
    }
    Ok(())
}

/// Returns each release that has an id, and each controller with this name or the default one.
pub(crate) fn all(seen: &Observed, service: &str) -> Result<Vec<Release>> {
    let mut releases = Vec::new();
    for config_map in seen.items(&format!("/api/v1/configmaps?labelSelector={LABEL}"))? {
        let value = |key: &str| text(&config_map["data"][key]).to_owned();
        let service = value("service");

        let namespace = namespace_of(config_map).to_owned();
        releases.push(Release { namespace, service, name: value("name"), id: value("id"), address: value("addr") });
    }

    for (config_map_name, service) in [(service, service), (PRODUCT, PRODUCT), (QUICK_START, PRODUCT)] {
        for config_map in seen.items(&objects::config_maps_named(config_map_name))? {
            let namespace = namespace_of(config_map);
            let is_known = releases.iter().any(|release| release.namespace == namespace && release.service == service);

            if let Some(configuration) = config_map["data"][CONFIGURATION].as_str().filter(|_| !is_known) {
                releases.push(of_controller(seen, namespace, service, configuration)?);
            }
        }
    }
    Ok(releases)
}

/// Returns those of [`all`] that have this installation's name.
pub(crate) fn of_installation(seen: &Observed, name: &str, service: &str) -> Result<Vec<Release>> {
    Ok(all(seen, service)?.into_iter().filter(|release| release.name == name).collect())
}

fn of_controller(seen: &Observed, namespace: &str, service: &str, configuration: &str) -> Result<Release> {
    // The controller ignores the letter case of keys.
    let values = Draft::parse(configuration.as_bytes()).unwrap_or_default().values;
    let field = |value: &Value, name: &str| {
        let found = value.as_object().into_iter().flatten().find(|(key, _)| key.eq_ignore_ascii_case(name));
        found.map_or_default(|(_, value)| value.clone())
    };
    let vault = field(&values, "vault");

    let mut address = text(&field(&vault, "addr")).to_owned();
    if address.contains('$') {
        address = address_in_secret(seen, namespace)?.unwrap_or_default();
    }

    let name = field(&vault, "approleMount").as_str().unwrap_or(STATIC_MOUNT).trim_end_matches('/').to_owned();
    Ok(Release { namespace: namespace.to_owned(), service: service.to_owned(), name, id: String::new(), address })
}

/// The Secret of a controller with a static token.
pub(crate) fn address_in_secret(seen: &Observed, namespace: &str) -> Result<Option<String>> {
    let secret = seen.cluster(&objects::secret(namespace, PRODUCT))?;

    Ok(secret.map(|secret| String::from_utf8_lossy(&objects::decoded(secret, "addr")).into_owned()))
}

pub(crate) fn is_same_address(one: &str, other: &str) -> bool {
    one.trim().trim_end_matches('/') == other.trim().trim_end_matches('/')
}

/// Returns the name of the Helm release of this service, and the values that its user has given it.
pub(crate) fn helm_values(seen: &Observed, namespace: &str, service: &str) -> Result<Option<(String, Value)>> {
    let path = format!("{}/secrets?labelSelector=owner%3Dhelm,status%3Ddeployed", objects::namespace(namespace));

    for secret in seen.items(&path)? {
        let compressed = BASE64_STANDARD.decode(objects::decoded(secret, "release")).unwrap_or_default();
        let release = serde_json::from_reader::<_, Value>(std::io::BufReader::new(
            GzDecoder::new(&compressed[..]).take(RELEASE_BYTES_MAX),
        ));
        let release = api_clients::Document::from(release.map_err(|_| {
            Failure::unknown(format!(
                "cannot read Helm's Secret {namespace}/{}. Pass the release's values with --file.",
                name_of(secret)
            ))
        })?);

        let own_service = release["config"]["fullnameOverride"].as_str().unwrap_or(PRODUCT);
        if release["chart"]["metadata"]["name"] == PRODUCT && own_service == service {
            return Ok(Some((text(&release["name"]).to_owned(), release["config"].clone())));
        }
    }
    Ok(None)
}
