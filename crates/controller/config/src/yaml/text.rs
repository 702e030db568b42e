//! Decodes a configuration file, and finds characters that editors, chats and web pages put into it and that only look
//! like YAML syntax. No message repeats a value.

use zeroize::Zeroizing;

/// Replaces bytes that are not UTF-8.
const NO_UTF8: char = char::REPLACEMENT_CHARACTER;

/// Reads UTF-8, or UTF-16 as Windows saves it. Invalid bytes become a character that is an error outside of comments.
pub(crate) fn decode(bytes: &[u8]) -> Zeroizing<String> {
    let utf16 = |from: fn([u8; 2]) -> u16| {
        let units: Zeroizing<Vec<u16>> =
            Zeroizing::new(bytes.chunks_exact(2).map(|two| from([two[0], two[1]])).collect());
        let mut text = String::from_utf16_lossy(&units);
        // An odd number of bytes: the file is truncated, or not text.
        text.extend((bytes.len() % 2 == 1).then_some(NO_UTF8));
        text
    };

    // Without a byte order mark, an ASCII character at the start shows the byte order.
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=0xff, 0, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0xff, ..] => utf16(u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    Zeroizing::new(text)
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
    fn utf16_is_read_with_and_without_a_mark() {
        let text = "vault: é\r\n";
        let units = |mark: &str| format!("{mark}{text}").encode_utf16().collect::<Vec<_>>();
        for mark in ["", "\u{feff}"] {
            let little: Vec<u8> = units(mark).iter().flat_map(|unit| unit.to_le_bytes()).collect();
            let big: Vec<u8> = units(mark).iter().flat_map(|unit| unit.to_be_bytes()).collect();
            for bytes in [little, big, format!("{mark}{text}").into_bytes()] {
                assert_eq!(decode(&bytes).trim_start_matches('\u{feff}'), text, "{bytes:?}");
            }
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
