//! Decodes a configuration file, and finds characters that editors, chats and web pages put into it and that only look
//! like YAML syntax. No message repeats a value.

use zeroize::Zeroizing;

/// Replaces bytes that are not UTF-8.
const NO_UTF8: char = char::REPLACEMENT_CHARACTER;

/// Reads UTF-8, or UTF-16 with a byte order mark, and removes the mark. Invalid bytes become a character that is an
/// error outside of comments.
pub(crate) fn decode(bytes: &[u8]) -> Zeroizing<String> {
    let (text, ..) = encoding_rs::UTF_8.decode(bytes);

    Zeroizing::new(text.into_owned())
}

/// The first character that YAML reads as part of a text but that was probably not intended, and how to replace it.
pub(crate) fn misleading_character(text: &str) -> Option<String> {
    let (found, name, instead) = text.chars().find_map(|c| {
        let (name, instead) = match c {
            NO_UTF8 => ("character that is not UTF-8", "save the file as UTF-8"),
            '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{3000}' => {
                ("no-break space", "type an ordinary space, or none")
            }
            '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => ("hidden character", "delete it"),
            '\u{2018}'..='\u{201b}' => ("curly quote", "type '"),
            '\u{201c}'..='\u{201f}' => ("curly quote", "type \""),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => ("dash", "type -"),
            '\u{ff1a}' => ("wide colon", "type :"),
            _ => return None,
        };
        Some((c, name, instead))
    })?;

    let code = if found == NO_UTF8 { String::new() } else { format!(" (U+{:04X})", u32::from(found)) };
    Some(format!("has a {name}{code}: {instead}"))
}

/// Finds what a text processor or a chat has left in the file and YAML does not accept: the last case up to line
/// `until`, as line number and message.
pub(crate) fn pasted_artifact(yaml: &str, until: usize) -> Option<(usize, String)> {
    // YAML refuses this character everywhere, even in a comment.
    if let Some((before, _)) = yaml.split_once('\0') {
        let what = "has a zero byte, as in UTF-16 without a byte order mark: save the file as UTF-8";
        return Some((before.matches('\n').count() + 1, what.to_owned()));
    }

    let yaml = Zeroizing::new(yaml.replace("\r\n", "\n"));
    let lines = yaml.split(['\n', '\r']).take(until).enumerate();
    let found = lines.filter_map(|(index, line)| {
        let content = line.trim_start();
        let indentation = &line[..line.len() - content.len()];
        let what = if content.starts_with('#') {
            return None;
        } else if content.starts_with("```") {
            "has a Markdown code fence (```): remove this line, and the one at the end".to_owned()
        } else if indentation.contains('\t') {
            "is indented with a tab: type spaces".to_owned()
        } else {
            misleading_character(line.split(" #").next()?)?
        };
        Some((index + 1, what))
    });
    found.last()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_mark_names_the_encoding() {
        let text = "vault: é\r\n";
        let marked = format!("\u{feff}{text}");
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();

        for bytes in [little, big, marked.into_bytes(), text.into()] {
            assert_eq!(*decode(&bytes), text, "{bytes:?}");
        }
    }

    #[test]
    fn leftover_is_the_last_one_before_the_error() {
        let yaml = "# “a”\r\nvault:\u{a0}\r\n\taddr: x # –\r\nlog: “x”\r\n";
        let line = |until| pasted_artifact(yaml, until).map(|(line, _)| line);
        assert_eq!((line(1), line(2), line(3), line(9)), (None, Some(2), Some(3), Some(4)));
        assert_eq!(pasted_artifact("a: b # –\n", 9), None);
    }
}
