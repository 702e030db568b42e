//! The format that the kubelet reads for `fileKeyRef`: `NAME='value'`, where a value may span lines.
//!
//! The format has no escapes. A value that the kubelet would change, or that would define another variable, is refused.

use zeroize::Zeroizing;

/// The kubelet's buffer holds 64 KiB with the line feed. A longer line breaks all later variables.
const LINE_BYTES_MAX: usize = (64 << 10) - 1;

/// Linux starts no program with a longer `NAME=value`: its limit is 128 KiB with the final NUL.
const VARIABLE_BYTES_MAX: usize = (128 << 10) - 1;

/// A container does not start without the variable of this file: see `mutating/3-additions.yaml`. The kubelet of 1.34, which
/// would keep the quotes of each value, joins the two lines at the backslash, and so does not find it.
pub(crate) const KUBELET_FILE: &str = "kubelet";
pub(crate) const KUBELET_CHECK: &str = "FIRST='line' # \\\nVAULT_NEEDS_KUBELET_1_35='true'\n";

pub(crate) fn file_name(container: &str) -> String {
    format!("{container}.env")
}

/// The error says what the value is or has, and names none of its characters.
pub(crate) fn definition(name: &str, value: &[u8]) -> Result<Zeroizing<Vec<u8>>, &'static str> {
    let value = str::from_utf8(value).map_err(|_| "is not UTF-8 text")?;
    let definition = Zeroizing::new([name, "='", value, "'\n"].concat().into_bytes());
    match value {
        "" => Err("is empty, which the kubelet treats as missing"),
        _ if value.contains(['\'', '\0']) || value.contains("\r\n") => {
            Err("has a character that the kubelet cannot put into a variable (docs/references.md lists them)")
        }
        _ if name.len() + 1 + value.len() > VARIABLE_BYTES_MAX => {
            Err("has 128 KiB or more, which Linux does not allow")
        }
        _ if definition.split(|byte| *byte == b'\n').any(|line| line.len() > LINE_BYTES_MAX) => {
            Err("has a line of 64 KiB or more, which the kubelet cannot read")
        }
        _ => Ok(definition),
    }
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
        let values = ["a \"b\" $(C) `d` \\n", "\n# one\n\n  B=two\n", "пароль", "a\rb\r"];
        let file: Vec<u8> =
            values.iter().flat_map(|value| definition("A", value.as_bytes()).unwrap().to_vec()).collect();
        assert!(file.starts_with(b"A='a \"b\" $(C) `d` \\n'\nA='\n# one"));
        assert_eq!(variables(&file).collect::<Vec<_>>(), values.map(|value| (&b"A"[..], value.as_bytes())));
    }

    #[test]
    fn value_that_the_kubelet_misreads_is_refused() {
        for (value, why) in [
            (&b""[..], "empty"),
            (b"x'\nADMIN='true", "a character"),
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
