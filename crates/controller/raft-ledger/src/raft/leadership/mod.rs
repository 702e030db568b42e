//! Heartbeats and elections, and when this node leads.

pub(crate) mod early_election;
pub(crate) mod leader;
pub(crate) mod open_links;
pub(crate) mod pauses;
