//! What all parts of the program share.

use crate::config::Config;
use crate::files::directory::Directory;

pub(crate) struct Context {
    pub(crate) config: Config,
    /// CREDENTIALS_PATH.
    pub(crate) directory: Directory,
}
