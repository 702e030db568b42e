//! The Vault client: logs in, renews the token, and requests response-wrapped `secret_id`s and certificates. No token,
//! `secret_id` or response body is ever logged, and tokens are sent only to the configured host.
//!
//! The requests use `reqwest` directly. `vaultrs`, which the sample application uses, omits `Retry-After` from errors,
//! reads responses of any size, and has no call for a token's capabilities. It also fixes the wrapping TTL at ten
//! minutes, holds tokens in plain `String`s of types with `Debug`, and panics on a token with a newline.

mod ca;
mod capabilities;
mod client;
mod connection;
mod error;
mod expiring_cache;
mod handle;
mod http_status;
mod inspect;
mod lease;
mod login;
mod no_response;
mod options;
mod pki;
mod proxies;
mod request;
mod response;
mod revoke;
mod service;
mod session;
mod shared;
mod tls;
mod token;
mod token_checks;
mod token_renewer;
mod wrap;

#[cfg(test)]
mod fake_vault;

pub use error::{FatalError, SetupError};
pub use handle::Handle;
pub use inspect::{CertificateRole, inspect};
pub use options::{Ca, ClientCertificate, Login, Options, Tls};
pub use pki::{CA_PROPAGATION_TIME, CertificateRequest, IssuedCertificate};
pub use service::Service;
pub use session::{Meter, State};
pub use token_checks::TokenError;
