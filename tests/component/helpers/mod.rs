//! What the cases of this suite share. There are no cases here.

pub(crate) mod accounts;
pub(crate) mod api_proxy;
pub(crate) mod bindings;
pub(crate) mod commands;
pub(crate) mod controller;
pub(crate) mod fault_proxy;
pub(crate) mod pods;
pub(crate) mod suite;
pub(crate) mod vault_adapter;
