//! The places of `$(NAME)` in a variable or an argument. The kubelet puts the value of that variable there.

use crate::encoding::Encoding;
use crate::place::{Holder, Outline, Place};

/// Returns each name with its place. `encoding_of` returns the encoding that the reference of a variable names.
pub fn places(text: &str, encoding_of: impl Fn(&str) -> Option<Encoding>) -> Vec<(&str, Place)> {
    let mut outline = Outline::default();
    let mut names = Vec::new();

    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        outline.push_text(before);

        let inside = after.strip_prefix('(').and_then(|inside| inside.split_at_checked(inside.find([')', '$'])?));
        if let Some((name, end)) = inside.and_then(|(name, end)| Some((name, end.strip_prefix(')')?))) {
            outline.push_reference(encoding_of(name));
            names.push(name);
            rest = end;
        } else {
            // `$$` stands for `$`.
            outline.push_text("$");
            rest = after.strip_prefix('$').unwrap_or(after);
        }
    }
    outline.push_text(rest);

    names.into_iter().zip(outline.places(Holder::Variable)).collect()
}

/// For a variable whose value would change a URL. `what` names its `$(NAME)` there.
pub fn remedy(what: &str) -> String {
    format!(
        "In place of {what}, write ${{vault:PATH#KEY}} or a variable with encode=url. If the application reads the bytes \
         as they are, add encode=none to the reference"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_name_has_no_place() {
        let found = places("$$(A) $ $(B)://u:$(C)@h $(D", |_| None);

        assert_eq!(
            Vec::from_iter(found.iter().map(|(name, place)| (*name, place.is_in_url()))),
            [("B", false), ("C", true)]
        );
    }
}
