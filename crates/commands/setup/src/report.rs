//! What a command prints: the plan before its first change, and the outcome at its end. JSON comes in one piece at the end.

use serde::Serialize;
use util::output::{EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN, EXIT_WOULD_CHANGE, fail, print};
use util::print::{pretty, printable};

use crate::failure::Result;
use crate::flags::{Common, Output};
use crate::plan::{Plan, Step};

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    pub(crate) installation: String,
    pub(crate) vault: String,
    /// It is empty if the command has not needed a cluster.
    pub(crate) cluster: String,
    steps: Vec<Step>,
    pub(crate) done_steps: usize,
    pub(crate) revoked_tokens: usize,
    pub(crate) notes: Vec<String>,
    pub(crate) left_to_do: Vec<String>,
    /// What the user can rely on after the changes.
    pub(crate) outcome: String,
    error: Option<String>,
    exit_code: u8,
    #[serde(skip)]
    is_json: bool,
    #[serde(skip)]
    pub(crate) is_confirmed: bool,
    /// A step that has failed may still have changed something.
    #[serde(skip)]
    pub(crate) has_started: bool,
    /// The changes are made, and the outcome says what could not be told.
    #[serde(skip)]
    pub(crate) is_unproven: bool,
}

impl Report {
    pub(crate) fn new(common: &Common) -> Self {
        Self { is_json: common.output == Output::Json, is_confirmed: common.yes, ..Self::default() }
    }

    pub(crate) fn show(&mut self, plan: &Plan) {
        self.steps = plan.steps().cloned().collect();
        self.notes.extend(plan.notes.iter().cloned());
        self.left_to_do.extend(plan.left_to_do.iter().cloned());
        if self.is_json {
            return;
        }

        let servers = [("Installation:", &self.installation), ("Vault:", &self.vault), ("Cluster:", &self.cluster)];
        let mut text = String::from_iter(
            servers.iter().filter(|(_, name)| !name.is_empty()).map(|(label, name)| format!("{label:14}{name}\n")),
        );
        if !self.steps.is_empty() {
            text += &format!("\n{}", steps_text(plan));
        }
        print(&text, EXIT_OK);
    }

    pub(crate) fn count_all_as_done(&mut self) {
        self.done_steps = self.steps.len();
    }

    pub(crate) fn finish(mut self, result: Result<()>) -> u8 {
        let would_change = !self.is_confirmed && !self.steps.is_empty();
        self.exit_code = match &result {
            Err(failure) => failure.code,
            Ok(()) if !self.left_to_do.is_empty() => EXIT_FAILURE,
            Ok(()) if would_change => EXIT_WOULD_CHANGE,
            Ok(()) if self.is_unproven => EXIT_UNKNOWN,
            Ok(()) => EXIT_OK,
        };
        self.error = result.err().map(|failure| failure.message);
        if self.error.is_some() || would_change {
            self.outcome.clear();
        }

        if self.is_json {
            return print(&pretty(&self), self.exit_code);
        }
        match &self.error {
            Some(message) => fail(&self.failure_text(message), self.exit_code),
            None => print(&self.end_text(would_change), self.exit_code),
        }
    }

    fn failure_text(&self, message: &str) -> String {
        let message = message.lines().map(printable).collect::<Vec<_>>().join("\n");

        if self.has_started {
            format!(
                "Stopped after {} of {} changes: {message}\nRun the same command again to finish.",
                self.done_steps,
                self.steps.len()
            )
        } else {
            format!("Nothing was changed: {message}")
        }
    }

    fn end_text(&self, would_change: bool) -> String {
        let notes = self.notes.iter().map(|note| format!("Note: {}\n", printable(note)));
        let mut text = String::from_iter(
            notes.chain(self.left_to_do.iter().map(|item| format!("Left to do: {}\n", printable(item)))),
        );
        if !text.is_empty() {
            text.insert(0, '\n');
        }

        let end = match self.steps.len() {
            _ if would_change => "Nothing was changed. To make these changes, add --yes.",
            _ if !self.left_to_do.is_empty() => "Do what is left, and run this again.",
            _ if !self.outcome.is_empty() => &self.outcome,
            0 => "Nothing to do.",
            _ => "All changes are made.",
        };
        format!("{text}\n{end}\n")
    }
}

pub(crate) fn steps_text(plan: &Plan) -> String {
    let mut text = String::new();

    for step in plan.steps() {
        text += &format!("{}\n", printable(&step.what));
        text.extend(step.details.iter().map(|detail| format!("    {}\n", printable(detail))));
    }
    text
}
