//! The answer to `explain`.
//!
//! Fields, kinds and names of facts in `explain --output json` may be added, but not renamed.

use serde::{Deserialize, Serialize};

pub use domain::explain::DeliveryStatus;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    /// `NAMESPACE/NAME`.
    pub pod: String,
    pub kind: String,
    pub outlook: DeliveryStatus,
    /// One sentence that names the cause.
    pub conclusion: String,
    /// The facts behind the conclusion, in order. A name may occur several times.
    pub facts: Vec<Fact>,
    /// The controller's Events on the pod, oldest first.
    pub events: Vec<Event>,
    /// Why Events may be missing; `None` if the list is complete.
    pub events_incomplete: Option<String>,
    pub advice: Vec<String>,
    /// The pod of the replica whose knowledge this is.
    #[serde(default)]
    pub answered_by: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fact {
    pub name: String,
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    pub reason: String,
    pub note: String,
    pub count: u64,
    /// The time since the last one in milliseconds, if known.
    pub ago_ms: Option<u64>,
}

impl Explanation {
    /// The leader's explanation, as a follower shows it.
    #[must_use]
    pub fn relayed(mut self) -> Self {
        for fact in self.facts.iter_mut().filter(|fact| fact.name == "replica") {
            fact.text = format!("follows the leader, pod {}, which gave this answer", self.answered_by);
        }
        self
    }

    /// A follower's own explanation, with the reason why it has none of the leader.
    #[must_use]
    pub fn without_leader(mut self, why: String) -> Self {
        self.facts.push(Fact { name: "leader".to_owned(), text: why });
        self
    }

    /// Whether the pod is served, or will be without any action.
    pub fn is_well(&self) -> bool {
        matches!(self.outlook, DeliveryStatus::Served | DeliveryStatus::OnItsWay)
    }
}
