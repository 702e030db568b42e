//! The protocol between the controller and the init container, and the rules that both apply.
//!
//! It has the push message ([`Push`]), its answers ([`answer`]) and limits ([`limits`]); the parser for durations
//! ([`duration`]); the choice of [`proxies`]; the verification of Vault's certificate ([`verifier`]) and messages
//! about Vault ([`words`]).
//! [`proof`] says how both sides authenticate, and [`report`] what `keep` tells the controller.
//!
//! The library does no I/O and reads no clock. Neither `Debug` output nor errors contain a wrapping token.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod addresses;
pub mod answer;
mod base64;
pub mod byte_order_mark;
pub mod duration;
pub mod failed_start;
#[cfg(test)]
mod fuzz;
pub mod gojson;
pub mod limits;
mod message;
mod no_proxy;
pub mod proof;
pub mod proxies;
pub mod refused_value;
pub mod report;
#[cfg(feature = "verifier")]
pub mod verifier;
pub mod warning;
pub mod words;

pub use self::answer::{attempt_body, parse_attempt};
pub use self::base64::encode as base64_encode;
pub use self::message::{DecodeError, Push, encode_cas};
