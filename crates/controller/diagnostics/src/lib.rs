//! What the commands `explain` and `check` conclude, and their wording. `src/commands/` gathers the facts, and prints.
//!
//! The crates `delivery` and `raft-ledger` must not depend on this one, or a new word would compile Raft again.

pub mod check;
pub mod explain;
pub mod remedies;
