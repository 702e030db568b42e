//! What the cases of this suite share. There are no cases here.

pub(crate) mod audit;
pub(crate) mod capture;
pub(crate) mod clusters;
pub(crate) mod commands;
pub(crate) mod firewall;
pub(crate) mod plans;
pub(crate) mod scraper;
pub(crate) mod secret_pod;
mod server_hello;
pub(crate) mod unauthorized_peers;

use anyhow::{Result, ensure};

/// `ensure!` as a value, for `with_logs`.
pub(crate) fn ensured(holds: bool, message: String) -> Result<()> {
    ensure!(holds, message);
    Ok(())
}
