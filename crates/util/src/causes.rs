//! An error and its causes in one line. Client libraries print only the outermost error ("client error (Connect)"); the
//! innermost cause is the one that helps.

use std::error::Error;

/// Skips a cause that the text already contains: some errors print their cause themselves.
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    let mut text = message(error);
    let mut cause = error.source();
    while let Some(inner) = cause {
        let message = message(inner);
        if !text.contains(&message) {
            text.push_str(": ");
            text.push_str(&message);
        }
        cause = inner.source();
    }

    text
}

/// rustls ends one message with a link to its manual for programmers.
fn message(error: &dyn Error) -> String {
    let mut text = error.to_string();
    text.truncate(text.find(": https://docs.rs/").unwrap_or(text.len()));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_cause_is_printed_once() {
        let inner = std::io::Error::other("connection refused");
        let outer = std::io::Error::other(inner);
        assert_eq!(with_causes(&outer), "connection refused");
    }

    #[test]
    fn a_link_to_a_manual_is_left_out() {
        let error = std::io::Error::other("peer closed connection: https://docs.rs/rustls/latest/rustls/manual");
        assert_eq!(with_causes(&error), "peer closed connection");
    }
}
