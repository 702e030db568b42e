//! Small helpers that the other crates share.

#![forbid(unsafe_code)]

pub mod accept;
pub mod causes;
pub mod clock;
pub mod connection_limit;
pub mod files;
pub mod log_limit;
pub mod output;
pub mod print;
pub mod recent;
pub mod runtime;
