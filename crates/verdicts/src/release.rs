//! Judges a reference in a release that is not installed yet.

use references::Source;

use crate::vault::{Answers, Content};
use crate::verdict::{Advice, State, Verdict};

pub enum ReleaseCheck {
    Checked(Verdict),
    /// Only a request for credentials could check it.
    OtherEngine,
    /// The path looks like one for credentials, but may as well be that of a KV secret.
    UnknownEngine,
}

pub fn of_release(source: &Source, key: Option<&str>, is_optional: bool, answers: &Answers) -> ReleaseCheck {
    let answer = answers.about(source);
    if answer.content == Content::OtherEngine {
        return ReleaseCheck::OtherEngine;
    }

    // Vault does not name the engine to a token that has no permission on the mount.
    if answer.mount.is_none() && source.looks_dynamic() {
        return ReleaseCheck::UnknownEngine;
    }

    let key = key.filter(|_| !is_optional);
    let found = answer.content.version_with(key.into_iter());
    let version = found.as_ref().ok().map(|version| version.number);
    let verdict = match found {
        Ok(version) if key.is_some() && matches!(answer.content, Content::Present { keys: None, .. }) => {
            let detail = format!("version {} exists, but its keys are not checked", version.number);
            Verdict::new(State::Unknown, detail, Advice::SubkeysRule)
        }
        Ok(_) => answers.unless_cached(answer.by_pin(source)),
        Err(verdict) if verdict.state == State::Missing && is_optional => answers
            .unless_cached(Verdict { detail: format!("{}, and it is optional", verdict.detail), ..Verdict::PROVEN }),
        Err(verdict) => verdict,
    };

    ReleaseCheck::Checked(Verdict { version, vault_version: answer.newest_version, ..verdict }.about(source))
}
