//! The keys and values of a Secret or ConfigMap.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

use crate::object::Object;
use crate::yaml::Node;

/// Each field that holds keys, and whether its values are base64. A later one overrides an earlier one.
const OF_SECRET: &[(&str, bool)] = &[("data", true), ("stringData", false)];
const OF_CONFIG_MAP: &[(&str, bool)] = &[("binaryData", true), ("data", false)];

pub(crate) struct Data<'a> {
    /// As in `vault-resolve`: `secret/NAME` or `configmap/NAME`.
    pub(crate) name: String,
    pub(crate) values: BTreeMap<&'a str, Content<'a>>,
}

pub(crate) struct Content<'a> {
    pub(crate) node: &'a Node,
    pub(crate) field: &'static str,
    is_base64: bool,
    pub(crate) bytes: Zeroizing<Vec<u8>>,
    /// It stands in a field for base64, but is not. `bytes` has it as written.
    pub(crate) lacks_base64: bool,
}

impl<'a> Data<'a> {
    /// `None` for any other kind.
    pub(crate) fn of(object: &Object<'a>) -> Option<Self> {
        let mut values = BTreeMap::new();
        for (field, is_base64) in fields(object)? {
            for (key, value) in object.node.at(&[field]).into_iter().flat_map(Node::entries) {
                values.insert(key, Content::new(value, field, *is_base64));
            }
        }

        Some(Self { name: format!("{}/{}", object.kind.to_ascii_lowercase(), object.name), values })
    }
}

impl<'a> Content<'a> {
    fn new(node: &'a Node, field: &'static str, is_base64: bool) -> Self {
        let text = node.text().unwrap_or_default();
        let decoded =
            is_base64.then(|| STANDARD.decode(Zeroizing::new(text.replace(['\r', '\n'], "")).as_bytes()).ok());
        let lacks_base64 = matches!(decoded, Some(None));
        Self { node, field, is_base64, bytes: decoded.flatten().unwrap_or_else(|| text.into()).into(), lacks_base64 }
    }

    /// Returns another text as this field has it.
    pub(crate) fn written(&self, text: String) -> Zeroizing<String> {
        let text = Zeroizing::new(text);

        if self.is_base64 { STANDARD.encode(&text).into() } else { text }
    }
}

/// Whether this field of the object holds its keys.
pub(crate) fn is_data_field(object: &Object<'_>, name: &str) -> bool {
    fields(object).unwrap_or_default().iter().any(|(field, _)| *field == name)
}

fn fields(object: &Object<'_>) -> Option<&'static [(&'static str, bool)]> {
    match (object.group, object.kind) {
        ("", "Secret") => Some(OF_SECRET),
        ("", "ConfigMap") => Some(OF_CONFIG_MAP),
        _ => None,
    }
}
