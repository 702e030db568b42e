//! Parses a reference: `PATH[?PARAMETERS][#KEY]`.
//!
//! A reference never reaches `sys/` or `auth/`: `auth/token/lookup-self#id` would give the token to an application
//! that must not see it.

use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// Leaves the characters that have no special meaning in a path or in a query.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'/')
    .remove(b'@')
    .remove(b':')
    .remove(b',')
    .remove(b'*');

/// The environment variables that a parameter of `issue/ROLE` can use as `$(NAME)`.
const POD_VARIABLES: [&str; 3] = ["POD_NAME", "POD_NAMESPACE", "POD_IP"];

/// A path that starts with this is in the installation's own store.
const IN_STORE: &str = "~/";

/// The environment variable with the mount of that store.
pub const STORE_VARIABLE: &str = "SECRET_STORE";

/// Returns the value of an environment variable.
pub type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// What one request to Vault reads. References with equal sources share the answer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Source {
    pub path: String,
    /// Sorted by name, and without `namespace`.
    pub parameters: Vec<(String, String)>,
    namespace: String,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Reference {
    pub source: Source,
    /// `None`: the whole secret.
    pub key: Option<String>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReferenceError {
    #[error("a % must start the encoding of UTF-8 text. Write %25 for the character itself")]
    Encoding,
    #[error("the reference must start with a path in Vault. Remove Vault's address, or a second `vault:`")]
    Scheme,
    #[error("the path starts with /. Remove it")]
    LeadingSlash,
    #[error("the path has no /. Write the mount and the secret, such as secret/shop/db")]
    NoMount,
    #[error("the {0} has a control character, or an empty part, `.` or `..` between slashes. Remove it")]
    Segment(&'static str),
    #[error("sys/ and auth/ contain no secrets. Use the path of a secrets engine")]
    NoEngine,
    #[error("a parameter is not NAME=VALUE. Separate parameters with &")]
    Parameter,
    #[error("the parameter {0} occurs twice. Separate several values with commas")]
    Repeated(String),
    #[error("the version is not a number from 1. Remove it to get the latest version")]
    Version,
    #[error("the key after # is empty. Name a key of the secret")]
    EmptyKey,
    #[error("a parameter has an unknown variable. Use $(POD_NAME), $(POD_NAMESPACE) or $(POD_IP)")]
    UnknownVariable,
    #[error("this container lacks the variable {0}. Define it with a fieldRef")]
    MissingVariable(&'static str),
    #[error(
        "~ stands for the installation's store, and this pod has none. Set installation.store in the chart, or \
         {STORE_VARIABLE} with manual injection"
    )]
    NoStore,
}

pub fn parse(text: &str) -> Result<Reference, ReferenceError> {
    let (text, key) = text.split_once('#').map_or((text, None), |(text, key)| (text, Some(key)));
    if key == Some("") {
        return Err(ReferenceError::EmptyKey);
    }

    let (path, query) = text.split_once('?').map_or((text, None), |(path, query)| (path, Some(query)));
    let path = decode(path)?;
    if path.starts_with("vault:") || path.contains("://") {
        return Err(ReferenceError::Scheme);
    }

    if path.starts_with('/') {
        return Err(ReferenceError::LeadingSlash);
    }
    if !path.contains('/') {
        return Err(ReferenceError::NoMount);
    }

    check_path(&path, "path")?;
    let mut parameters = query.map(parameters).transpose()?.unwrap_or_default();
    let mut namespace = String::new();
    if let Some(index) = parameters.iter().position(|(name, _)| name == "namespace") {
        let (_, name) = parameters.remove(index);
        // Vault prints namespaces with a trailing slash.
        let name = name.strip_suffix('/').unwrap_or(&name);
        check_path(name, "namespace")?;
        namespace = format!("{}/", encode(name));
    }

    Ok(Reference { source: Source { path, parameters, namespace }, key: key.map(decode).transpose()? })
}

fn parameters(query: &str) -> Result<Vec<(String, String)>, ReferenceError> {
    let mut parameters: Vec<(String, String)> = Vec::new();
    // Helm's toJson escapes an ampersand, and `quote` then escapes the backslash.
    let query = query.replace(r"\\u0026", "&").replace(r"\u0026", "&");
    for parameter in query.split('&') {
        let pair = parameter.split_once('=').filter(|(name, _)| !name.is_empty());
        let (name, value) = pair.ok_or(ReferenceError::Parameter)?;
        let name = decode(name)?;
        let value = decode(value)?;
        if name == "version" && value.parse::<std::num::NonZeroU32>().is_err() {
            return Err(ReferenceError::Version);
        }

        match parameters.binary_search_by(|(other, _)| other.cmp(&name)) {
            Ok(_) => return Err(ReferenceError::Repeated(name)),
            Err(index) => parameters.insert(index, (name, value)),
        }
    }

    Ok(parameters)
}

fn check_path(path: &str, what: &'static str) -> Result<(), ReferenceError> {
    if path.contains(char::is_control) || path.split('/').any(|segment| matches!(segment, "" | "." | "..")) {
        return Err(ReferenceError::Segment(what));
    }
    if matches!(path.split('/').next(), Some("sys" | "auth")) { Err(ReferenceError::NoEngine) } else { Ok(()) }
}

fn decode(text: &str) -> Result<String, ReferenceError> {
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    let decoded = percent_decode_str(text).decode_utf8().ok().filter(|_| text.split('%').skip(1).all(is_escape));
    decoded.map(String::from).ok_or(ReferenceError::Encoding)
}

pub fn encode(text: &str) -> impl fmt::Display {
    utf8_percent_encode(text, ENCODED)
}

impl Source {
    /// The start of each request's path: empty, or an encoded name with a slash. A header would do the same, but a Vault
    /// without namespaces ignores it, and would answer with another secret.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the source as a client in that namespace names it. `namespace` has the form of [`Self::namespace`].
    pub fn relative_to(&self, namespace: &str) -> Option<Self> {
        Some(Self { namespace: self.namespace.strip_prefix(namespace)?.to_owned(), ..self.clone() })
    }

    /// Returns the pinned version of a KV secret.
    pub fn version(&self) -> Option<&str> {
        self.parameters.iter().find(|(name, _)| name == "version").map(|(_, number)| number.as_str())
    }

    /// Whether the path has the usual form for credentials or a certificate. Only Vault knows the engine for certain.
    pub fn looks_dynamic(&self) -> bool {
        matches!(self.path.rsplit('/').nth(1), Some("creds" | "static-creds" | "static-cred" | "sts" | "issue"))
    }

    /// Whether the path has the form that issues a certificate.
    pub fn looks_issued(&self) -> bool {
        self.path.rsplit('/').nth(1) == Some("issue")
    }

    /// Returns what follows `data/` or `subkeys/` in a path of KV version 2. `mount` ends with a slash.
    pub fn kv_name(&self, mount: &str) -> Option<&str> {
        self.path.strip_prefix(mount).map(|name| name.strip_prefix("data/").unwrap_or(name))
    }

    /// Returns the namespace as a policy has it: empty, or a name with a slash.
    pub fn decoded_namespace(&self) -> String {
        percent_decode_str(&self.namespace).decode_utf8_lossy().into_owned()
    }

    /// Whether the path starts with `~/`.
    pub fn needs_store(&self) -> bool {
        self.path.starts_with(IN_STORE)
    }

    /// Puts the mount of the installation's store in place of `~`.
    pub fn expand_store(&mut self, store: Option<&str>) -> Result<(), ReferenceError> {
        let Some(name) = self.path.strip_prefix(IN_STORE) else { return Ok(()) };

        // Vault prints mounts with a trailing slash.
        let store = store.ok_or(ReferenceError::NoStore)?.trim_end_matches('/');
        check_path(store, "store")?;

        self.path = format!("{store}/{name}");
        Ok(())
    }

    /// Puts the store into the path, and the pod's name, namespace and address into the parameters of a certificate.
    pub(crate) fn expand_variables(&mut self, get: Variables<'_>) -> Result<(), ReferenceError> {
        if self.needs_store() {
            self.expand_store(get(STORE_VARIABLE).as_deref())?;
        }
        if !self.looks_issued() {
            return Ok(());
        }

        for (_, value) in &mut self.parameters {
            for name in POD_VARIABLES {
                let variable = format!("$({name})");
                if value.contains(&variable) {
                    *value = value.replace(&variable, &get(name).ok_or(ReferenceError::MissingVariable(name))?);
                }
            }

            if value.contains("$(") {
                return Err(ReferenceError::UnknownVariable);
            }
        }

        Ok(())
    }

    /// Empty, or `?` and the encoded parameters.
    pub fn query(&self) -> String {
        let mut query = String::new();
        for (name, value) in &self.parameters {
            query += &format!("{}{}={}", if query.is_empty() { '?' } else { '&' }, encode(name), encode(value));
        }
        query
    }
}

/// A reference that parses to the same source.
impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", encode(&self.path), self.query())?;
        let Some(namespace) = self.namespace.strip_suffix('/') else { return Ok(()) };
        write!(f, "{}namespace={namespace}", if self.parameters.is_empty() { '?' } else { '&' })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_is_percent_decoded() {
        let Reference { source, key } = parse("secret/a%20b%23?x=1%262+&namespace=t%C3%A9am/#k%3F#").unwrap();
        assert_eq!((source.path.as_str(), key.as_deref()), ("secret/a b#", Some("k?#")));
        assert_eq!((source.query().as_str(), source.namespace()), ("?x=1%262%2B", "t%C3%A9am/"));
    }

    #[test]
    fn notation_does_not_change_the_source() {
        let source = |text| parse(text).unwrap().source;
        assert_eq!(source("pki/issue/a?ttl=1h&common_name=x#a"), source("pki/issue/%61?common_name=x&ttl=1h#b"));
        assert_ne!(source("secret/a"), source("secret/a?namespace=team"));
    }

    #[test]
    fn certificate_parameters_get_the_pods_variables() {
        let expanded = |text| {
            let mut source = parse(text).unwrap().source;
            let get = |name: &str| (name != "POD_IP").then(|| name.to_lowercase());
            source.expand_variables(&get).map(|()| source.query())
        };

        let query = expanded("pki/issue/a?common_name=$(POD_NAME).%24(POD_NAMESPACE).svc");
        assert_eq!(query.unwrap(), "?common_name=pod_name.pod_namespace.svc");
        assert_eq!(expanded("pki/issue/a?ip_sans=$(POD_IP)"), Err(ReferenceError::MissingVariable("POD_IP")));
        assert_eq!(expanded("pki/issue/a?common_name=$(VAULT_ROLE_ID)"), Err(ReferenceError::UnknownVariable));
        assert_eq!(expanded("other/a?b=$(POD_NAME)").unwrap(), "?b=%24%28POD_NAME%29");
    }

    #[test]
    fn tilde_is_the_store_of_the_installation() {
        let expanded = |text, store: Option<&str>| {
            let mut source = parse(text).unwrap().source;
            source.expand_variables(&|_| store.map(str::to_owned)).map(|()| source.to_string())
        };

        assert_eq!(expanded("~/shop/web?version=2", Some("teams/kv/")).unwrap(), "teams/kv/shop/web?version=2");
        assert_eq!(expanded("secret/~/web", None).unwrap(), "secret/~/web");
        assert_eq!(expanded("~/shop/web", None), Err(ReferenceError::NoStore));
        assert_eq!(expanded("~/token/lookup-self", Some("auth")), Err(ReferenceError::NoEngine));
        assert_eq!(expanded("~/seal", Some("kv/../sys")), Err(ReferenceError::Segment("store")));
    }

    #[test]
    fn malformed_reference_is_refused() {
        use ReferenceError as E;

        for (text, error) in [
            ("", E::NoMount),
            ("secret#a/b", E::NoMount),
            ("vault:secret/a", E::Scheme),
            ("https://vault/v1/secret/a", E::Scheme),
            ("secret/100%", E::Encoding),
            ("secret/%ff", E::Encoding),
            ("/secret/a", E::LeadingSlash),
            ("secret/a/", E::Segment("path")),
            ("secret//a", E::Segment("path")),
            ("secret/../sys/seal", E::Segment("path")),
            ("secret/%2e%2e%2Fsys", E::Segment("path")),
            ("secret/a%0Ab", E::Segment("path")),
            ("secret/a?namespace=..", E::Segment("namespace")),
            ("secret/a?namespace=", E::Segment("namespace")),
            ("sys/health", E::NoEngine),
            ("%61uth/token/lookup-self#id", E::NoEngine),
            ("token/lookup-self?namespace=auth", E::NoEngine),
            ("secret/a?", E::Parameter),
            ("secret/a?=1", E::Parameter),
            ("secret/a?b=1&c=1&b=2", E::Repeated("b".to_owned())),
            ("secret/a?version=latest", E::Version),
            ("secret/a?version=0", E::Version),
            ("secret/a#", E::EmptyKey),
        ] {
            assert_eq!(parse(text), Err(error), "{text}");
        }
    }
}
