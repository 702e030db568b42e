//! The limits of the protocol, which the controller and the init container share.

use std::time::Duration;

/// The port of the init container. Fixed by the protocol; each pod has its own address, so ports do not conflict.
pub const PORT: u16 = 50_000;

/// The path that accepts a push.
pub const PATH: &str = "/";

/// The content type of a push.
pub const CONTENT_TYPE: &str = "application/json";

/// The longest body of a push. Nearly all of it is the CA bundle: 1 MiB holds about 400 certificates, twice the
/// number of public roots.
pub const BODY_BYTES_MAX: usize = 1 << 20;

/// The longest CA bundle, as PEM, that always fits into a push. Base64 adds a third, and all other fields need less
/// than 4 KiB.
pub const CA_BYTES_MAX: usize = (BODY_BYTES_MAX - (4 << 10)) / 4 * 3;

/// The longest request head (request line and headers). A push needs about 200 bytes.
pub const HEAD_BYTES_MAX: usize = 16 << 10;

/// The most headers in a request. A push has five; proxies and service meshes add about a dozen.
pub const HEADERS_MAX: usize = 64;

/// The longest body of an answer. The sender does not read further.
pub const ANSWER_BYTES_MAX: usize = 4 << 10;

/// The longest attempt id.
pub const ATTEMPT_BYTES_MAX: usize = 128;

/// How long a sender waits for the answer: [`WORK_MAX`] and a reserve for a slow network.
pub const SENDER_WAIT: Duration = Duration::from_secs(30);

/// The time limit for processing a push, from its last byte to the answer.
pub const WORK_MAX: Duration = Duration::from_secs(20);

/// The part of [`WORK_MAX`] within which Vault must confirm the wrapping token. A push with an invalid token
/// therefore blocks other pushes for half the time.
pub const LOOKUP_MAX: Duration = Duration::from_secs(10);
