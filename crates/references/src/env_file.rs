//! The values that the kubelet can read from a file for `fileKeyRef`. Its format is `NAME='value'`, without escapes.

use zeroize::Zeroizing;

use crate::line::OPTIONAL;
use crate::text::{self, Piece};

/// The kubelet's buffer holds 64 KiB with the line feed. A longer line breaks all later variables.
const LINE_BYTES_MAX: usize = (64 << 10) - 1;

/// Linux starts no program with a longer `NAME=value`: its limit is 128 KiB with the final NUL.
const VARIABLE_BYTES_MAX: usize = (128 << 10) - 1;

/// The way out for a variable that a Secret or ConfigMap cannot define.
pub const AS_LINE: &str = "Define the variable with a line of the annotation pod.boostport.com/vault-secret-env";

/// Why a variable is refused, and what to do. The init container prints both sentences, and `lint` shows them apart.
#[derive(Debug, thiserror::Error)]
#[error("{cause}. {remedy}.")]
pub struct UnusableVariable {
    pub cause: String,
    pub remedy: String,
}

/// The policy gives this key to the second definition of the variable with this index.
pub fn variable_key(index: usize) -> String {
    format!("VAULT_KEY_{index}")
}

/// Refuses a value that the kubelet would change, or that would define another variable. The error says what the value is
/// or has, and names none of its characters.
pub fn definition(name: &str, value: &[u8]) -> Result<Zeroizing<Vec<u8>>, &'static str> {
    let value = str::from_utf8(value).map_err(|_| "is not UTF-8 text")?;
    let definition = Zeroizing::new([name, "='", value, "'\n"].concat().into_bytes());

    if value.contains(['\'', '\0']) || value.contains("\r\n") {
        Err("has a character that the kubelet cannot put into a variable (docs/references.md lists them)")
    } else if name.len() + 1 + value.len() > VARIABLE_BYTES_MAX {
        Err("has 128 KiB or more, which Linux does not allow")
    } else if definition.split(|byte| *byte == b'\n').any(|line| line.len() > LINE_BYTES_MAX) {
        Err("has a line of 64 KiB or more, which the kubelet cannot read")
    } else {
        Ok(definition)
    }
}

/// The kubelet skips the definition of an empty value, so a plain value of a Secret or ConfigMap must not be one.
pub fn check_plain_value(key: &str, value: &[u8]) -> Result<(), &'static str> {
    if value.is_empty() { Err("is empty") } else { definition(key, value).map(drop) }
}

/// A later source of `envFrom` cannot win. `why` is from [`check_plain_value`].
pub fn override_refusal(origin: &str, why: &str) -> UnusableVariable {
    UnusableVariable {
        cause: format!("The value of {origin} overrides an earlier source of envFrom, and {why}"),
        remedy: "Delete that variable from the container's env, so that the kubelet sets it from envFrom".to_owned(),
    }
}

/// An optional variable must not hide a reference of `envFrom`.
pub fn fallback_refusal(name: &str, origin: &str) -> UnusableVariable {
    UnusableVariable {
        cause: format!(
            "The variable {name} is optional, and without its key envFrom would give it the reference in {origin}"
        ),
        remedy: "Delete that key from its object".to_owned(),
    }
}

/// Fails if this value of a Secret or ConfigMap cannot be relied on as a variable, whatever Vault holds. The cause
/// continues a sentence about the value.
pub fn check_object_value(value: &str) -> Result<(), UnusableVariable> {
    let mut own_text = Zeroizing::new(String::new());
    let mut may_be_empty = true;

    for piece in text::scan(value) {
        match piece {
            Piece::Text(text) => {
                own_text.push_str(text);
                may_be_empty &= text.is_empty();
            }
            Piece::Reference { words, .. } => {
                own_text.push_str("value");
                may_be_empty &= words.split_whitespace().any(|word| word.eq_ignore_ascii_case(OPTIONAL));
            }
            Piece::Invalid { .. } => return Ok(()),
        }
    }

    if may_be_empty && !own_text.is_empty() {
        return Err(UnusableVariable {
            cause: "it is optional, and without its key the variable would keep the reference".to_owned(),
            remedy: format!("{AS_LINE}, and delete the key if envFrom reads it"),
        });
    }

    // The shortest key refuses nothing that could work. The length is checked again with the real value.
    definition(&variable_key(0), own_text.as_bytes()).map(drop).map_err(|why| UnusableVariable {
        cause: format!("the text around its references {why}"),
        remedy: format!("{AS_LINE}, or mount the key as a file"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_that_the_kubelet_misreads_is_refused() {
        for (value, why) in [
            (&b"x'\nADMIN='true"[..], "a character"),
            (b"a\0b", "a character"),
            (b"a\r\nb", "a character"),
            (b"\xff", "UTF-8"),
        ] {
            assert!(definition("A", value).err().unwrap().contains(why), "{why}");
        }
    }

    #[test]
    fn limits_count_the_name_and_the_quotes() {
        let fits = |value: &str| definition("A", value.as_bytes()).is_ok();

        let line = "x".repeat(65_531);
        assert!(fits(&line) && !fits(&(line + "x")));

        let lines = "x\n".repeat(65_534) + "x";
        assert!(fits(&lines) && !fits(&(lines + "x")));
    }

    #[test]
    fn limit_of_a_plain_value_counts_its_own_key() {
        let value = "x".repeat(65_521);

        assert_eq!(check_plain_value(&variable_key(9), value.as_bytes()), Ok(()));
        assert!(check_plain_value(&variable_key(10), value.as_bytes()).is_err());
    }
}
