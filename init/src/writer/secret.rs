//! Compares one Kubernetes Secret with its files, and decides what to write. It has no I/O.
//!
//! Must never happen: a write that changes nothing, or a write to a Secret of others that the user has not asked for.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use references::summary::Since;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::api::MANAGER;
use crate::secrets::certificates_in;

/// Each new set of values gets a higher number. So a writer can tell the work of another writer from an edit.
const REVISION: &str = "kubernetes-vault/revision";

/// The checksum of the entry's references. The second write with those adds a space, and the time of the first.
const SOURCES: &str = "kubernetes-vault/sources";

/// `kubectl apply` repeats the values there, so an old password would stay in the Secret.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The keys of a Secret, with their values in base64.
pub(super) type Data = Map<String, Value>;

/// An entry of the chart's values, without its references.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Definition {
    r#type: String,
    /// The Secret goes with this ConfigMap.
    pub(super) owner: String,
    labels: Map<String, Value>,
    annotations: Map<String, Value>,
    take_over: bool,
    /// It changes with the entry's references.
    checksum: String,
    /// The Secret outlasts its entry.
    pub(super) keep: bool,
    /// Whether the sidecar makes a keystore or a truststore for each key. The empty key stands for those of `from`.
    stores: BTreeMap<String, bool>,
}

pub(super) struct Secret {
    pub(super) name: String,
    pub(super) definition: Definition,
    /// The Secret once had these values of ours.
    delivered: Data,
    /// The object as it was at the last look.
    last: Value,
}

/// The body of a request. It lacks the owner if `needs_owner`, because that takes a request of its own.
pub(super) struct Write {
    pub(super) body: Value,
    pub(super) needs_owner: bool,
    /// An edit or a deletion has caused it, and no change of the files.
    pub(super) is_repair: bool,
}

impl Secret {
    pub(super) fn new(name: String, definition: Definition) -> Self {
        Self { name, definition, delivered: Data::new(), last: Value::Null }
    }

    /// Returns the object from the last look, if it has had other values of ours.
    pub(super) fn last_with_other_values(&self, data: &Data) -> Option<Value> {
        let has_other_values = !self.last.is_null() && self.delivered != self.with_known_stores(data, &self.last);

        has_other_values.then(|| self.last.clone())
    }

    /// Each pod makes its keystores with other random salts. The Secret keeps a store that has the same certificates.
    pub(super) fn with_known_stores(&self, data: &Data, found: &Value) -> Data {
        // With other references, a store may have the same certificates, and another key or alias.
        let of_earlier_pod = self.sources_since(found).and(found["data"].as_object());
        let known = if self.delivered.is_empty() { of_earlier_pod } else { Some(&self.delivered) };
        let stores = &self.definition.stores;
        let certificates = |store: &Value| certificates_in(&STANDARD.decode(store.as_str()?).ok()?);

        let mut data = data.clone();
        for (key, new) in data.iter_mut().filter(|(key, _)| stores.get(*key).or(stores.get("")) == Some(&true)) {
            if let Some(old) = known.and_then(|known| known.get(key)).filter(|old| *old != new)
                && certificates(old).is_some_and(|old| Some(old) == certificates(new))
            {
                new.clone_from(old);
            }
        }

        data
    }

    /// `found` is `null` if the Secret does not exist. Returns `None` if it is as it should be.
    pub(super) fn decide(&mut self, data: &Data, found: &Value) -> Result<Option<Write>, String> {
        let has_our_owner = self.has_our_owner(found);
        let has_data = found["data"].as_object() == Some(data);
        let is_repair = self.delivered == *data;

        if !found.is_null() {
            self.check(found, has_data)?;
        }

        // During a replacement of the pod, two writers have different certificates. The one with the newer values wins.
        let is_of_other_writer = revision(found) > revision(&self.last) || found["data"] == self.last["data"];
        if has_our_owner && is_repair && !has_data && is_of_other_writer {
            self.last = found.clone();
            return Err("Another pod of this release has written other values. If that pod is gone, restart this one."
                .to_owned());
        }

        let mut annotations = self.definition.annotations.clone();
        let number = revision(found).max(revision(&self.last)).saturating_add((!has_data).into());
        annotations.insert(REVISION.to_owned(), number.to_string().into());

        annotations.insert(LAST_APPLIED.to_owned(), Value::Null);

        let data = changes(data, &found["data"], keys(&found["data"]));
        let [labels, mut annotations] = [("labels", &self.definition.labels), ("annotations", &annotations)]
            .map(|(field, wanted)| changes(wanted, &found["metadata"][field], our_keys(found, field)));
        annotations.remove(SOURCES);

        let since = self.sources_since(if found.is_null() { &self.last } else { found });
        if has_our_owner && since.is_some() && [&data, &labels, &annotations].iter().all(|changed| changed.is_empty()) {
            return Ok(None);
        }

        let since = since.map_or_default(|seconds| format!(" {seconds}"));
        annotations.insert(SOURCES.to_owned(), format!("{}{since}", self.definition.checksum).into());

        let mut metadata = json!({"name": self.name, "labels": labels, "annotations": annotations});
        if !found.is_null() {
            metadata["resourceVersion"] = found["metadata"]["resourceVersion"].clone();
        }

        let body = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": self.definition.r#type, "data": data,
        });
        Ok(Some(Write { body, needs_owner: !has_our_owner, is_repair }))
    }

    fn has_our_owner(&self, found: &Value) -> bool {
        owners(found).any(|one| one["kind"] == "ConfigMap" && one["name"] == *self.definition.owner)
    }

    /// Whether the Secret is ours, or may become ours.
    pub(super) fn may_have(&self, found: &Value) -> bool {
        // A restore from a backup drops the owner, and `kubectl replace` may also drop the annotation.
        let was_ours = revision(found) > 0 || found["metadata"]["uid"] == self.last["metadata"]["uid"];

        found.is_null()
            || self.has_our_owner(found)
            || self.definition.take_over
            || was_ours && owners(found).next().is_none()
    }

    fn check(&self, found: &Value, has_data: bool) -> Result<(), String> {
        if !self.may_have(found) {
            return Err("A Secret with this name exists, and is not ours. To replace its values and its owner, add \
                        takeOver: true to its entry."
                .to_owned());
        }

        if found["immutable"] == true && !has_data {
            return Err("It is immutable. Delete the Secret, and it is created again.".to_owned());
        }

        let other_type = found["type"].as_str().filter(|other| *other != self.definition.r#type);
        other_type.map_or(Ok(()), |other| {
            Err(format!(
                "It has the type {other}, which cannot change. Give its entry that type, or delete the Secret, and it is \
                 created again."
            ))
        })
    }

    /// Returns `None` if the object follows other references.
    fn sources_since(&self, object: &Value) -> Option<i64> {
        let time = object["metadata"]["annotations"][SOURCES].as_str()?.strip_prefix(&self.definition.checksum)?;

        Some(time.trim().parse().unwrap_or_else(|_| values_since(object)))
    }

    /// `object` has these values now.
    pub(super) fn record(&mut self, data: &Data, object: Value) -> Since {
        let sources_seconds = self.sources_since(&object).unwrap_or(i64::MAX);
        let since = Since { values_seconds: values_since(&object), sources_seconds };

        self.delivered.clone_from(data);
        self.last = object;
        since
    }
}

fn values_since(object: &Value) -> i64 {
    let writers = managers(object).filter(|one| one["manager"] == MANAGER || one["fieldsV1"]["f:data"].is_object());
    let times = writers.filter_map(|one| one["time"].as_str()?.parse::<jiff::Timestamp>().ok());

    // Without the times, each reader may have older values.
    times.max().map_or(i64::MAX, jiff::Timestamp::as_second)
}

/// Returns the part of a merge patch that gives `found` all of `wanted`, and takes the other `removable` keys away.
fn changes<'a>(wanted: &Data, found: &Value, removable: impl Iterator<Item = &'a str>) -> Data {
    let removed = removable.filter(|key| !wanted.contains_key(*key)).map(|key| (key.to_owned(), Value::Null));
    let set = wanted.iter().filter(|(key, value)| found[*key] != **value);

    set.map(|(key, value)| (key.clone(), value.clone())).chain(removed).collect()
}

/// Returns the labels or annotations that a writer has set. Those of other programs stay.
fn our_keys<'a>(object: &'a Value, field: &str) -> impl Iterator<Item = &'a str> {
    let field = format!("f:{field}");
    let ours = managers(object).filter(|one| one["manager"] == MANAGER);

    ours.flat_map(move |one| keys(&one["fieldsV1"]["f:metadata"][&field])).filter_map(|key| key.strip_prefix("f:"))
}

fn keys(map: &Value) -> impl Iterator<Item = &str> {
    map.as_object().into_iter().flat_map(Map::keys).map(String::as_str)
}

fn owners(object: &Value) -> impl Iterator<Item = &Value> {
    object["metadata"]["ownerReferences"].as_array().into_iter().flatten()
}

fn managers(object: &Value) -> impl Iterator<Item = &Value> {
    object["metadata"]["managedFields"].as_array().into_iter().flatten()
}

fn revision(object: &Value) -> u64 {
    object["metadata"]["annotations"][REVISION].as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests;
