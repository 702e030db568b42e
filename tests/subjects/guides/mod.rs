//! The README, the tutorials and the guides for an installation, as they are written.

mod chart_pods;
pub(crate) mod commands;
pub(crate) mod manual;
pub(crate) mod pages;
pub(crate) mod pods;
pub(crate) mod printed_manifests;
mod scrape;
pub(crate) mod static_token;
