//! The fuzz target for the answer of an init container.

use super::*;

/// The text goes into logs and Events. It has a limit, and never repeats the wrapping token.
#[test]
fn answer_body() {
    let seeds = ["used: CANARY is unknown\nLook for CAN\u{7}ARY in the audit log.".to_owned(), "é CANARY".repeat(120)];
    fuzzing::bytes(&seeds, |body| {
        for status in [400, 422, 503] {
            let shown = format!("{:?}", answer(status, &HeaderMap::new(), body, "CANARY"));
            assert!(!shown.contains("CANARY") || body.starts_with(b"attempt="), "{shown}");
            assert!(shown.matches('é').count() <= 2 * TEXT_CHARS);
        }
        Some(())
    });
}
