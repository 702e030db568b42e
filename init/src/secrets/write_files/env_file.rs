//! The files from which the kubelet sets variables. `references::env_file` says which values they can hold.
//!
//! Up to 1.37 the kubelet takes an empty value for a missing key. So the policy defines a variable as optional, and lets it
//! fall back to an empty text. See `mutating/3-additions.yaml`.
//!
//! Must never happen: a container starts with that fallback, or with a value of its image, and Vault holds another one.

pub(crate) use references::env_file::definition;

/// A pod with manual injection may read this file, as its check of the kubelet.
pub(crate) const KUBELET_FILE: &str = "kubelet";

/// A container does not start without this variable, so it ends each file. The kubelet of 1.34, which would keep the quotes
/// of each value, joins the two lines at the backslash, and so does not find it.
pub(crate) const KUBELET_CHECK: &str = "VAULT_LINE_1='true' # \\\nVAULT_NEEDS_KUBELET_1_35='true'\n";

/// If a webhook has left a container only one definition of each variable, the container starts only with this key.
pub(crate) const NO_EMPTY_VALUE: &str = "VAULT_LINE_2='true' # \\\nVAULT_NO_EMPTY_VALUE='true'\n";

pub(crate) fn file_name(container: &str) -> String {
    format!("{container}.env")
}

/// The names and values in a file of [`definition`]s.
pub(crate) fn variables(file: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut parts = file.split(|byte| *byte == b'\'');
    std::iter::from_fn(move || Some((parts.next()?.trim_ascii_start().strip_suffix(b"=")?, parts.next()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_written_and_read_back_unchanged() {
        let values = ["a \"b\" $(C) `d` \\n", "\n# one\n\n  B=two\n", "", "пароль", "a\rb\r"];
        let file: Vec<u8> =
            values.iter().flat_map(|value| definition("A", value.as_bytes()).unwrap().to_vec()).collect();
        assert!(file.starts_with(b"A='a \"b\" $(C) `d` \\n'\nA='\n# one"));
        assert_eq!(variables(&file).collect::<Vec<_>>(), values.map(|value| (&b"A"[..], value.as_bytes())));
    }
}
