//! Monitoring: the metrics page, its documentation, the dashboard, the alerts and their runbooks are consistent, and
//! Prometheus' own tool accepts them.
//!
//! `promtool` is in Debian's package `prometheus`; scripts/prerequisites installs it.

#![expect(clippy::unwrap_used, reason = "what is missing here is a failed test")]

mod document;
mod files;
mod helpers;
mod page;
