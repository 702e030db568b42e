//! The fuzz target for termination messages, which a pod's author controls.

use super::secrets::{SecretsCause, text_of};

#[test]
fn termination_message() {
    let name = "team-a/web".parse().unwrap();
    fuzzing::text(
        &["attempt=0a\nsecret: Vault denies a/b#c. Add a rule.", "attempt=0a\ndirectory: full\r\n"],
        |message| {
            let failed = SecretsCause::Failed { container: "init".to_owned(), code: 10, message: text_of(message) };
            let (sentence, advice) = (failed.sentence(&name), failed.advice(&name));
            assert!(sentence.ends_with('.') && !sentence.contains(". "), "{sentence}");
            assert!(!(sentence + &advice.concat()).contains(char::is_control));
            message.starts_with("attempt=").then_some(())
        },
    );
}
