//! One controller: what it delivers, how it logs in, and how it meets outages.

pub(crate) mod announcements;
pub(crate) mod authentication;
pub(crate) mod burst;
pub(crate) mod canary;
pub(crate) mod certificates;
pub(crate) mod commands;
pub(crate) mod crashes;
pub(crate) mod identity;
pub(crate) mod key_exchange;
pub(crate) mod login;
pub(crate) mod modes;
pub(crate) mod outages;
pub(crate) mod scope;
pub(crate) mod secured;
