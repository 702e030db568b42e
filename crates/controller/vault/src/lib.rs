//! The Vault client: logs in, renews the token, and requests response-wrapped `secret_id`s and certificates. No token,
//! `secret_id` or response body is ever logged, and tokens are sent only to the configured host.
//!
//! The requests use `reqwest` directly. `vaultrs`, which the sample application uses, omits `Retry-After` from errors,
//! reads responses of any size, and has no call for a token's capabilities. It also fixes the wrapping TTL at ten
//! minutes, holds tokens in plain `String`s of types with `Debug`, and panics on a token with a newline.

mod auth;
mod connection;
mod deadline;
mod error;
mod handle;
mod inspect;
mod options;
mod pki;
mod secret_id;
mod service;
mod session;
mod transport;

pub use auth::token_checks::TokenError;
pub use error::{FatalError, SetupError};
pub use handle::Handle;
pub use inspect::{CertificateRole, inspect};
pub use options::{Ca, ClientCertificate, Login, Options, Tls};
pub use pki::{CA_PROPAGATION_TIME, CertificateRequest, IssuedCertificate};
pub use service::Service;
pub use session::{Meter, State};

#[cfg(test)]
mod test_support {
    pub(crate) mod fake_vault;
}
