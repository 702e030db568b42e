//! Tells the controller of failures, expiries and changes.

pub(super) mod reporter;
