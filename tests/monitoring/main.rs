//! Monitoring: the metrics page, its documentation, the dashboard, the alerts and their runbooks are consistent, and
//! Prometheus' own tool accepts them.
//!
//! `promtool` is in Debian's package `prometheus`; scripts/prerequisites installs it.

mod document;
mod files;
mod helpers;
mod page;
