//! Which quotes surround a place in a shell script, or in an option file of MySQL.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Quotes {
    #[default]
    None,
    Single,
    Double,
    /// In a comment, in `"$(...)"`, or in quotes that an earlier line has opened.
    Unclear,
}

/// Reads a text from its start, in any number of pieces.
#[derive(Default)]
pub(crate) struct Reader {
    open: Quotes,
    /// `None` at the start of a line.
    previous: Option<char>,
    is_escaped: bool,
    is_comment: bool,
    /// Until the end of the line.
    is_unclear: bool,
}

impl Reader {
    pub(crate) fn quotes(&self) -> Quotes {
        if self.is_comment || self.is_escaped || self.is_unclear { Quotes::Unclear } else { self.open }
    }

    pub(crate) fn read(&mut self, text: &str) {
        for c in text.chars() {
            if c == '\n' {
                *self = Self { open: self.open, is_unclear: self.open != Quotes::None, ..Self::default() };
            } else {
                self.read_in_line(c);
                self.previous = Some(c);
            }
        }
    }

    fn read_in_line(&mut self, c: char) {
        if self.is_escaped || self.is_comment {
            self.is_escaped = false;
            return;
        }

        match (self.open, c) {
            (Quotes::None | Quotes::Double, '\\') => self.is_escaped = true,
            (Quotes::None, '#') => self.is_comment = self.previous.is_none_or(char::is_whitespace),
            (Quotes::None, ';') => self.is_comment = self.previous.is_none(),
            (Quotes::None, '\'') => self.open = Quotes::Single,
            (Quotes::None, '"') => self.open = Quotes::Double,
            (Quotes::Single, '\'') | (Quotes::Double, '"') => self.open = Quotes::None,
            (Quotes::Double, '(') if self.previous == Some('$') => self.is_unclear = true,
            (Quotes::None | Quotes::Double, '`') => self.is_unclear = true,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_at_the_end_of_a_text() {
        for (text, expected) in [
            ("a=", Quotes::None),
            ("a=\"it's \\\" ", Quotes::Double),
            ("a='\"\\' b='", Quotes::Single),
            ("# it's\n; it's\nb=\"$(c \"d\")\"\na#b=", Quotes::None),
            ("a=b # ", Quotes::Unclear),
            ("a=\"$(b ", Quotes::Unclear),
            ("a=`b ", Quotes::Unclear),
            ("a=\"b\nc", Quotes::Unclear),
            ("a=\\", Quotes::Unclear),
        ] {
            let mut reader = Reader::default();
            reader.read(text);
            assert_eq!(reader.quotes(), expected, "{text}");
        }
    }
}
