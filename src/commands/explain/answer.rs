//! The answer to `explain`.
//!
//! Fields, kinds and names of facts in `explain --output json` may be added, but not renamed.

use serde::{Deserialize, Serialize};

use diagnostics::explain::DeliveryStatus;
use domain::work::Fact;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Explanation {
    /// `NAMESPACE/NAME`.
    pub(crate) pod: String,
    pub(crate) kind: String,
    pub(crate) outlook: DeliveryStatus,
    /// One sentence that names the cause.
    pub(crate) conclusion: String,
    /// The facts behind the conclusion, in order. A name may occur several times.
    pub(crate) facts: Vec<Fact>,
    /// The controller's Events on the pod, oldest first.
    pub(crate) events: Vec<Event>,
    /// Why Events may be missing; `None` if the list is complete.
    pub(crate) events_incomplete: Option<String>,
    pub(crate) advice: Vec<String>,
    /// The pod of the replica whose knowledge this is.
    pub(crate) answered_by: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Event {
    pub(crate) reason: String,
    pub(crate) note: String,
    pub(crate) count: u64,
    /// The time since the last one in milliseconds, if known.
    pub(crate) ago_ms: Option<u64>,
}

impl Explanation {
    /// The leader's explanation, as a follower shows it.
    #[must_use]
    pub(crate) fn relayed(mut self) -> Self {
        for fact in self.facts.iter_mut().filter(|fact| fact.name == "replica") {
            fact.text = format!("follows the leader, pod {}, which gave this answer", self.answered_by);
        }
        self
    }

    /// A follower's own explanation, with the reason why it has none of the leader.
    #[must_use]
    pub(crate) fn without_leader(mut self, why: String) -> Self {
        self.facts.push(Fact { name: "leader".to_owned(), text: why });
        self
    }
}
