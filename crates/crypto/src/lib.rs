//! The TLS provider of all our programs, and their fallback for a firewall that drops a post-quantum hello.

mod any_certificate;
mod aws_lc;
mod fallback;
mod handshake;
mod hello;
#[cfg(feature = "http")]
mod http;
#[cfg(test)]
mod tests;

pub use self::any_certificate::AnyCertificate;
pub use self::aws_lc::provider;
pub use self::fallback::{Hellos, Warning, is_from_another_server};
pub use self::handshake::{Handshake, KeyExchange};
pub use self::hello::{ClientConfigs, Hello, OneKeyShare};
#[cfg(feature = "http")]
pub use self::http::HttpClient;
