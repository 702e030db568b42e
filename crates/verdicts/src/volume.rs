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
    /// A volume of its own has the other name for this field.
    #[serde(alias = "secretName")]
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
    /// Returns the user's own, as `secret/NAME` and `configmap/NAME`.
    pub(crate) fn objects(&self) -> impl Iterator<Item = String> {
        let all = self.projected.sources.iter().flatten().map(|source| &source.objects).chain([&self.objects]);
        let names = all.flat_map(|objects| [("secret", &objects.secret), ("configmap", &objects.config_map)]);

        names
            .filter_map(|(kind, object)| Some(format!("{kind}/{}", object.as_ref()?.name)))
            .filter(|name| !CA_BUNDLES.contains(&name.as_str()))
    }

    pub(crate) fn has_refresh(&self) -> bool {
        let mut items = self.projected.sources.iter().flatten().flat_map(|source| &source.downward_api.items);

        items.any(|item| item.path == FILE && item.field_ref.field_path == FIELD)
    }
}
