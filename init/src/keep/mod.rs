//! `keep`: renews the Vault token, replaces it before it expires, and revokes it at the end.
//!
//! | file | job |
//! |---|---|
//! | `machine.rs`, `token.rs`, `lease.rs`, `retry.rs` | all decisions: no I/O, no clock, no secrets |
//! | `driver.rs`, `requests.rs`, `volume.rs` | turn actions into requests and files, and answers into events |
//! | `model/`, `seeded.rs` | the property test of the decisions, and bugs that it must find |

mod driver;
mod lease;
mod machine;
#[cfg(test)]
mod model;
mod requests;
mod retry;
mod seeded;
mod token;
mod volume;

pub(crate) use self::driver::run;

/// A point in time, on a clock that also runs while the node is suspended.
type Time = std::time::Duration;
