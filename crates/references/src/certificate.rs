//! Finds a private key and a certificate that come from two requests, and so do not belong together.

use std::collections::BTreeSet;

use crate::{Source, encode};

/// Vault's response has these keys, and so must a KV secret for `format=tls` and `format=pkcs12`.
pub const CERTIFICATE: &str = "certificate";
pub const PRIVATE_KEY: &str = "private_key";

/// Collects what one pod takes from each certificate that it issues.
#[derive(Default)]
pub struct Issued {
    with_certificate: BTreeSet<Source>,
    with_key: BTreeSet<Source>,
}

impl Issued {
    /// Without `key`, the pod takes the whole response.
    pub fn add(&mut self, source: &Source, key: Option<&str>) {
        if !source.looks_issued() {
            return;
        }

        let is_bundle = source.parameters.iter().any(|(name, value)| name == "format" && value == "pem_bundle");
        let has_both = key.is_none_or(|key| is_bundle && key == CERTIFICATE);
        if has_both || matches!(key, Some(CERTIFICATE | "full_chain")) {
            self.with_certificate.insert(source.clone());
        }
        if has_both || key == Some(PRIVATE_KEY) {
            self.with_key.insert(source.clone());
        }
    }

    /// If a key lacks its certificate and a certificate lacks its key, this says how their references differ.
    pub fn mismatch(&self) -> Option<String> {
        let of_key = self.with_key.difference(&self.with_certificate).next()?;
        let without_key = self.with_certificate.difference(&self.with_key);
        let closest = without_key.map(|other| differences(of_key, other)).min_by_key(BTreeSet::len)?;
        Some(format!("{} differ in {}", encode(&of_key.path), Vec::from_iter(closest).join(" and ")))
    }
}

fn differences(one: &Source, other: &Source) -> BTreeSet<String> {
    let [own, others] = [one, other].map(|source| BTreeSet::from_iter(&source.parameters));
    let parameters = own.symmetric_difference(&others).map(|(name, _)| encode(name).to_string());
    let is_same_path = one.path == other.path && one.namespace() == other.namespace();
    parameters.chain((!is_same_path).then(|| "their path".to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_unpaired_parts_are_a_mismatch() {
        for (references, difference) in [
            ("a?n=1#full_chain a?n=1&private_key_format=pkcs8#private_key", Some("private_key_format")),
            ("a?n=1&alt_names=b#certificate a?n=2#private_key", Some("alt_names and n")),
            ("b#certificate a#private_key", Some("their path")),
            ("a?n=1&m=2#certificate a?m=2&n=1#private_key a?n=3#ca_chain", None),
            ("a?n=1#certificate a?n=1 a?n=2#private_key", None),
            ("a?format=pem_bundle#certificate a#private_key", None),
        ] {
            let mut issued = Issued::default();
            for text in references.split(' ') {
                let reference = crate::parse(&format!("pki/issue/{text}")).unwrap();
                issued.add(&reference.source, reference.key.as_deref());
            }
            assert_eq!(issued.mismatch(), difference.map(|names| format!("pki/issue/a differ in {names}")));
        }
    }
}
