//! Judges the secrets that a pod may have, although neither its spec nor a summary names them.
//!
//! Most such pods have none. So the verdict is usually a doubt, which changes no exit code.

use crate::pod::Pod;
use crate::verdict::{Advice, State, Verdict};

impl Pod {
    /// `has_verdict` says whether the pod has a selected secret that we know of.
    pub(super) fn of_unseen_sources(&self, has_verdict: bool) -> Option<Verdict> {
        if self.has_summary() || !self.at_start.sources.is_empty() {
            return self.of_removed_annotation();
        }
        if self.may_hide_secrets {
            return self.has_node().then(|| self.of_hidden_references());
        }
        if self.declared.is_incomplete() && !self.has_only_token {
            return Some(self.lack_of_evidence());
        }

        // A user may have removed the reference to the selected secret.
        let has_run = self.init_finished_millis.is_some() || self.has_restarted;
        if self.declared.is_editable && has_run && !has_verdict && !self.has_only_token {
            return Some(Verdict { state: State::Unproven, ..self.lack_of_evidence() });
        }

        self.of_removed_annotation()
    }

    /// Without a reference for a file, our containers do not open that volume. So they neither update nor list its files.
    fn of_removed_annotation(&self) -> Option<Verdict> {
        let detail = "an annotation with references is empty, and files from before may be left";

        (self.declared.has_empty_annotation && self.has_restarted && self.writer.is_none())
            .then(|| Verdict::doubt(detail, Advice::UncertainStart))
    }

    fn of_hidden_references(&self) -> Verdict {
        let lack = self.lack_of_evidence();

        if lack.advice == Some(Advice::NoSummary) {
            return Verdict::doubt("neither the spec nor a summary shows the pod's secrets", Advice::HiddenReferences);
        }
        if lack.state == State::Failing && self.declared.is_editable {
            return lack;
        }

        Verdict { state: State::Unproven, ..lack }
    }
}
