//! What the cases of this suite share. There are no cases here.

pub(crate) mod clusters;
pub(crate) mod scraper;
pub(crate) mod unauthorized_peers;
