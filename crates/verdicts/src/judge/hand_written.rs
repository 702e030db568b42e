//! Judges what an init container has written, and what our sidecar may not update.

use references::summary::Secret;

use super::SourceInPod;
use crate::hand_written::Updates;
use crate::pod::Pod;
use crate::selection::Selection;
use crate::times::Times;
use crate::vault::Answers;
use crate::verdict::{Advice, State, Verdict};

impl Pod {
    pub(super) fn of_other_sources(&self, selection: &Selection, answers: &Answers, times: Times) -> Vec<Verdict> {
        let mut verdicts = Vec::new();

        for (source, secret, init) in self.other_sources(selection) {
            let answer = answers.about(&selection.for_user(&source, self.shown_vault_namespace()));
            let declared = init.map_or(&self.declared, |init| &init.declared);
            let in_pod =
                SourceInPod { pod: self, declared, source: &source, answer, answers, times, has_sidecar: false };
            let mut verdict = in_pod.with_evidence(secret);

            let updates = match init {
                Some(init) => init.updates(&source),
                None if self.sidecar.is_some() => Updates::Perhaps,
                None => Updates::Never,
            };

            if matches!(verdict.state, State::Outdated | State::Expired) {
                let detail = "the first value is old, and the sidecar does not list each use of this secret";
                match updates {
                    Updates::Never => {}
                    Updates::Perhaps => verdict = Verdict::new(State::Unknown, detail, Advice::Restart),
                    Updates::Usually => verdict = Verdict::doubt(detail, Advice::UncertainStart),
                }
            }
            if init.is_some() && updates != Updates::Never {
                verdict.final_expiry_seconds = None;
            }
            verdicts.push(verdict.about(&source));
        }

        if self.has_node() && self.hand_written.other_inits.iter().any(|init| init.summary.is_none()) {
            verdicts.push(Verdict::doubt("a further init container has no list of versions", Advice::OtherInitList));
        }
        if self.has_node() && self.hand_written.other_sidecar_may_have_own_references {
            verdicts.push(Verdict::doubt("a further sidecar may have secrets of its own", Advice::SameSettings));
        }

        verdicts
    }
}

impl SourceInPod<'_> {
    /// Whether a variable or a file may still have the init container's value, although the sidecar has a newer one.
    pub(super) fn may_have_older_first_value(&self, secret: &Secret) -> bool {
        let pod = self.pod;
        if !self.has_sidecar {
            return false;
        }

        let may_lack_references =
            pod.hand_written.sidecar_may_lack_references || pod.hand_written.sidecar_fits_other_init;
        if pod.at_start.sources.is_empty() {
            return may_lack_references || pod.is_missing_in_sidecar(self.source);
        }
        if !may_lack_references {
            return false;
        }

        let first = pod.at_start.sources.iter().find(|first| first.source == secret.source);
        first.is_some_and(|first| !SourceInPod { has_sidecar: false, ..*self }.with_evidence(first).is_proven())
    }
}
