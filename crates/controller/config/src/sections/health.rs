//! The section `health`.

use crate::values::listen::{self, ListenAddr};
use crate::yaml::section::{Context, Section};

/// Where `/livez`, `/readyz` and `/startupz` are served over plain HTTP, for the kubelet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Health {
    /// `health.address`: the address to listen on. Default `:8080`.
    pub address: ListenAddr,
}

pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Health {
    Health { address: listen::read(section, ListenAddr::port(8080), cx) }
}
