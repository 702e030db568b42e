//! The section `calls`.

use wire::proof::CALL_PORT;

use super::raft::{PeerIdentity, Raft};
use crate::values::listen::{self, ListenAddr};
use crate::yaml::section::{Context, Section};

pub(crate) fn read(section: &Section<'_>, raft: Option<&Raft>, cx: &mut Context<'_>) -> Option<ListenAddr> {
    let address = listen::optional(section, cx)?;
    let location = section.location("address");
    if address.port != CALL_PORT {
        cx.problem(&location, format!("must have the port {CALL_PORT}, which pods call"));
    }
    if raft.is_some_and(|raft| matches!(raft.identity, PeerIdentity::None { .. })) {
        cx.warn(&location, "has no effect without a certificate to present to pods: set raft.secrets or raft.tls");
    }

    Some(address)
}
