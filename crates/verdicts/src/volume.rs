//! The fields of a volume that show whether it has a Secret, a ConfigMap, or the annotation `vault-refresh`.

use references::pod::CA_BUNDLES;
use serde::Deserialize;

/// The sidecar reads this file, next to the token of its login.
const FILE: &str = "refresh";
const FIELD: &str = "metadata.annotations['pod.boostport.com/vault-refresh']";

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Volume {
    pub(crate) name: String,
    projected: Projected,
    #[serde(flatten)]
    objects: Objects,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Objects {
    secret: Option<Named>,
    config_map: Option<Named>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Named {
    name: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Projected {
    /// The API server writes `null` for an empty list.
    sources: Option<Vec<Projection>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Projection {
    #[serde(rename = "downwardAPI")]
    downward_api: DownwardApi,
    #[serde(flatten)]
    objects: Objects,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DownwardApi {
    items: Vec<Item>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Item {
    path: String,
    field_ref: Field,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Field {
    pub(crate) field_path: String,
}

impl Volume {
    pub(crate) fn has_object(&self) -> bool {
        let is_users_own = |map: &Named| !CA_BUNDLES.contains(&format!("configmap/{}", map.name).as_str());
        let mut all = self.projected.sources.iter().flatten().map(|source| &source.objects).chain([&self.objects]);

        all.any(|objects| objects.secret.is_some() || objects.config_map.as_ref().is_some_and(is_users_own))
    }

    pub(crate) fn has_refresh(&self) -> bool {
        let mut items = self.projected.sources.iter().flatten().flat_map(|source| &source.downward_api.items);

        items.any(|item| item.path == FILE && item.field_ref.field_path == FIELD)
    }
}
