//! The values that the kubelet can read from a file for `fileKeyRef`. Its format is `NAME='value'`, without escapes.

use zeroize::Zeroizing;

use crate::text::{self, Piece};

/// The kubelet's buffer holds 64 KiB with the line feed. A longer line breaks all later variables.
const LINE_BYTES_MAX: usize = (64 << 10) - 1;

/// Linux starts no program with a longer `NAME=value`: its limit is 128 KiB with the final NUL.
const VARIABLE_BYTES_MAX: usize = (128 << 10) - 1;

/// The key of a variable from a Secret or ConfigMap is at most this long.
const LONGEST_KEY: &str = "VAULT_KEY_9999";

/// The way out for a variable that a Secret or ConfigMap cannot define.
pub const AS_LINE: &str = "Define the variable with a line of the annotation pod.boostport.com/vault-secret-env";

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
pub fn check_plain_value(value: &[u8]) -> Result<(), &'static str> {
    if value.is_empty() { Err("is empty") } else { definition(LONGEST_KEY, value).map(drop) }
}

/// Says why a later source of `envFrom` cannot win, and what to do. `why` is from [`check_plain_value`].
pub fn override_refusal(origin: &str, why: &str) -> String {
    format!(
        "The value of {origin} overrides an earlier source of envFrom, and {why}. Delete that variable from the \
         container's env, so that the kubelet sets it from envFrom"
    )
}

/// Says why an optional variable must not hide a reference of `envFrom`, and what to do.
pub fn fallback_refusal(name: &str, origin: &str) -> String {
    format!(
        "The variable {name} is optional, and without its key envFrom would give it the reference in {origin}. Delete \
         that key from its object"
    )
}

/// Fails if this value of a Secret or ConfigMap cannot be relied on as a variable, whatever Vault holds. The error has a
/// sentence for the cause, and one for the remedy.
pub fn check_object_value(value: &str) -> Result<(), String> {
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
                may_be_empty &= words.split_whitespace().any(|word| word.eq_ignore_ascii_case("optional"));
            }
            Piece::Invalid { .. } => return Ok(()),
        }
    }

    if may_be_empty && !own_text.is_empty() {
        return Err(format!(
            "it is optional, and without its key the variable would keep the reference. {AS_LINE}, and delete the key if envFrom reads it"
        ));
    }

    let defined = definition(LONGEST_KEY, own_text.as_bytes());
    defined
        .map(drop)
        .map_err(|why| format!("the text around its references {why}. {AS_LINE}, or mount the key as a file"))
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
        let (line, lines) = ("x".repeat(65_531), "x\n".repeat(65_534) + "x");
        assert!(fits(&line) && !fits(&(line + "x")));
        assert!(fits(&lines) && !fits(&(lines + "x")));
    }
}
