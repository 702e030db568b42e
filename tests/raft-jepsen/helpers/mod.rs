//! The simulation, and the checks of its history. There are no cases here; `../README.md` describes each file.

pub(crate) mod history;
pub(crate) mod invariants;
pub(crate) mod model;
pub(crate) mod oracle;
pub(crate) mod receivers;
pub(crate) mod sim;
