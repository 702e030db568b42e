//! `keep`: renews the Vault token, replaces it before it expires, and revokes it at the end. It keeps secrets fresh.
//!
//! | file | job |
//! |---|---|
//! | `decisions.rs`, `events.rs` | when to get a new token (`Machine::needs`), and which tokens to renew, remove and revoke |
//! | `token.rs`, `lease.rs`, `retry.rs` | the schedule of one token. Like `decisions.rs`: no I/O, no clock, no secrets |
//! | `schedule/` | when to renew leases, and when to read secrets again. Also without I/O |
//! | `driver.rs`, `requests.rs`, `token_store.rs` | turn actions into requests and files, and answers into events |
//! | `secret_driver.rs`, `secret_state.rs` | the same for secrets |
//! | `health.rs`, `reporter.rs`, `reload.rs` | when to report to the controller, and when to tell the application. No I/O |
//! | `hold.rs`, `container_restart.rs` | how long new files wait for a restart, and when the kubelet must restart the pod. No I/O |
//! | `notifier.rs`, `restart_requests.rs` | send those requests |
//! | `edits.rs` | copies follow the edits of their Secrets and ConfigMaps |
//! | `vault_ca.rs` | `ca.crt` follows the CAs that the kubelet puts into the pod |
//! | `application.rs` | whether the application has the latest values |
//! | `tests/` | a model of Vault and the controller that tests the decisions, and bugs that it must find |

mod application;
mod container_restart;
mod decisions;
mod driver;
mod edits;
mod events;
mod health;
mod hold;
mod lease;
mod notifier;
mod reload;
mod reporter;
mod requests;
mod restart_requests;
mod retry;
mod schedule;
mod secret_driver;
mod secret_state;
#[cfg(test)]
mod tests;
mod token;
mod token_store;
mod vault_ca;

pub(crate) use self::driver::run;
pub(crate) use self::secret_state::{hand_over, secret_problem};
