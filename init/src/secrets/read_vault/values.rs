//! The values of one secret, as they are written. They are wiped when dropped.

use references::summary::Version;
use zeroize::Zeroizing;

use super::json;
use super::keys::Keys;

/// The seconds until the rotation of a static role.
pub(crate) const COUNTDOWN: &str = "ttl";

const CERTIFICATE_START: &str = "-----BEGIN CERTIFICATE-----";
const CERTIFICATE_END: &str = "-----END CERTIFICATE-----";

pub(crate) struct Values {
    pub(crate) keys: Keys,
    /// Vault has no such secret. Only optional references get this answer.
    pub(crate) is_absent: bool,
    /// The key [`COUNTDOWN`] changes with each read, also if the credential does not.
    pub(crate) counts_down: bool,
    pub(crate) has_lease: bool,
    /// Vault itself has checked the token for this response. Some paths, such as pki/cert, need none.
    pub(crate) proves_token: bool,
    /// Only KV version 2 has it.
    pub(crate) version: Option<Version>,
    /// This is the accessor of the mount.
    pub(crate) mount: Option<String>,
    /// Only a static role has it.
    pub(crate) rotated_micros: Option<i64>,
    /// The start of the request, by Vault's clock.
    pub(crate) read_seconds: Option<i64>,
    /// For an issued certificate, Vault says at this path whether it is revoked.
    pub(crate) status_path: Option<String>,
}

impl Values {
    /// `None`: `text` is not a JSON object.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Some(Self {
            keys: Keys::parse(text)?,
            is_absent: false,
            counts_down: false,
            has_lease: false,
            proves_token: false,
            version: None,
            mount: None,
            rotated_micros: None,
            read_seconds: None,
            status_path: None,
        })
    }

    pub(super) fn absent() -> Self {
        Self { is_absent: true, ..Self::parse("{}").expect("this is an object") }
    }

    pub(crate) fn get(&self, key: &str) -> Option<Zeroizing<String>> {
        self.keys.get(key)
    }

    /// For an issued certificate. TLS servers read a chain as PEM and not as a JSON list, and most of them expect it in
    /// one file with the certificate.
    pub(crate) fn add_chains(&mut self) {
        let issuers = self.keys.get("ca_chain").map_or_default(|list| json::strings(&list));
        let chain: Vec<&str> = issuers.iter().flat_map(|pem| [pem.trim_end(), "\n"]).collect();
        let chain = chain.concat();
        if let Some(certificate) = self.keys.get("certificate") {
            let full_chain = Zeroizing::new([first_certificate(&certificate).trim_end(), "\n", &chain].concat());
            self.keys.insert("full_chain", &full_chain);
        }

        if !chain.is_empty() {
            self.keys.insert("ca_chain", &chain);
        }
    }
}

/// With format=pem_bundle, Vault's `certificate` also has the private key and the issuers.
fn first_certificate(pem: &str) -> &str {
    match (pem.find(CERTIFICATE_START), pem.find(CERTIFICATE_END)) {
        (Some(start), Some(end)) if start < end => &pem[start..end + CERTIFICATE_END.len()],
        _ => pem,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_decoded_and_the_rest_stays_json() {
        let text = r#" { "s" : "a\"\\\/\n\u0000\u003c\ud83d\ude00é", "big":123456789012345678901234567890,
            "f":1.10,"b":false,"n":null,"l":[1,"]"],"o":{"a":{}} , "":""}"#;
        let values = Values::parse(text).unwrap();
        for (key, value) in [
            ("s", "a\"\\/\n\0<😀é"),
            ("big", "123456789012345678901234567890"),
            ("f", "1.10"),
            ("b", "false"),
            ("l", r#"[1,"]"]"#),
            ("o", r#"{"a":{}}"#),
            ("", ""),
        ] {
            assert_eq!(*values.get(key).unwrap(), value);
        }

        assert_eq!(values.keys.names().count(), 7);
    }

    #[test]
    fn only_a_valid_object_has_values() {
        for text in ["", "null", "[]", r#"{"a":1"#, r#"{"a":1,}"#, r#"{"a":"\ud83d"}"#, r#"{"a":"\ude00\ud83d"}"#] {
            assert!(Values::parse(text).is_none(), "{text}");
        }
    }

    #[test]
    fn full_chain_of_a_bundle_has_no_key() {
        let [leaf, issuer] = ["LEAF", "ISSUER"].map(|name| format!("{CERTIFICATE_START}\n{name}\n{CERTIFICATE_END}"));
        let bundle = format!("-----BEGIN EC PRIVATE KEY-----\nKEY\n-----END EC PRIVATE KEY-----\n{leaf}\n{issuer}");
        let text = serde_json::json!({"certificate": bundle, "ca_chain": [issuer]}).to_string();
        let mut values = Values::parse(&text).unwrap();
        values.add_chains();
        assert_eq!(*values.get("full_chain").unwrap(), format!("{leaf}\n{issuer}\n"));
    }

    #[test]
    fn chains_are_pem() {
        let text = r#"{"certificate":"LEAF","ca_chain":["ISSUER","ROOT\n"]}"#;
        let mut values = Values::parse(text).unwrap();
        values.add_chains();
        let all: Vec<_> = values.keys.iter().map(|(key, value)| format!("{key}={}", *value)).collect();
        assert_eq!(all, ["ca_chain=ISSUER\nROOT\n", "certificate=LEAF", "full_chain=LEAF\nISSUER\nROOT\n"]);
        assert_eq!(values.keys.json(), text);
    }
}
