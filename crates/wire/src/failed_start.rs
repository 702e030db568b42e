//! The cause in the termination message of an init container that could not deliver its secrets.

/// The message starts with one of these words. Other failures have an Event of their own, or need none.
const KINDS: [&str; 4] = ["secret: ", "reference: ", "configuration: ", "login: "];

/// Each further error of a message starts like this.
const ERROR_STARTS: [&str; 2] = ["Cannot ", "Invalid "];

/// Returns the whole text, with its remedies.
#[must_use]
pub fn text(message: &str) -> Option<&str> {
    message.lines().find_map(|line| KINDS.iter().find_map(|kind| line.strip_prefix(kind)))
}

/// Returns the first sentence of each error.
#[must_use]
pub fn causes(message: &str) -> Option<String> {
    let sentences = text(message)?.split(". ").enumerate();
    let causes =
        sentences.filter(|(index, one)| *index == 0 || ERROR_STARTS.iter().any(|start| one.starts_with(start)));

    Some(Vec::from_iter(causes.map(|(_, cause)| cause.trim_end_matches('.'))).join(". "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_is_kept_without_its_remedy() {
        let message = "attempt=a1\nsecret: Cannot write A: no key. Add it. Cannot write B: too long. Change it.";

        assert_eq!(causes(message).as_deref(), Some("Cannot write A: no key. Cannot write B: too long"));
        assert_eq!(causes("timeout: No push came."), None);
    }
}
