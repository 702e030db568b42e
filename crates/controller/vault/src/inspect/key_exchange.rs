//! Names the key exchange with Vault.

use std::sync::Arc;

use crypto::KeyExchange;
use rustls::client::{ClientSessionMemoryCache, ClientSessionStore as _, Resumption};
use rustls::{ClientConfig, NamedGroup};
use url::Url;

use diagnostics::check::findings::{Finding, Group};

/// The default of rustls.
const SESSIONS_MAX: usize = 256;

/// reqwest does not tell the key exchange, but rustls stores it for the next connection.
pub(super) struct Sessions(Arc<ClientSessionMemoryCache>);

impl Sessions {
    pub(super) fn of(config: &mut ClientConfig) -> Self {
        let store = Arc::new(ClientSessionMemoryCache::new(SESSIONS_MAX));
        config.resumption = Resumption::store(store.clone());

        Self(store)
    }

    /// Call this after the server has answered. Returns `None` for TLS 1.2.
    pub(super) fn group(&self, server: &Url) -> Option<NamedGroup> {
        self.0.kx_hint(&server.host_str()?.trim_matches(['[', ']']).try_into().ok()?)
    }
}

/// This is never a warning: the user has chosen the setting, and many installations cannot change their server.
pub(super) fn finding(setting: KeyExchange, group: Option<NamedGroup>) -> Finding {
    let name = match group {
        None => "that of TLS 1.2".to_owned(),
        Some(NamedGroup::secp256r1) => "P-256".to_owned(),
        Some(NamedGroup::secp384r1) => "P-384".to_owned(),
        Some(group) => format!("{group:?}"),
    };

    if group.is_some_and(crypto::is_post_quantum) {
        return Finding::ok(Group::Vault, format!("the key exchange is {name}, which is post-quantum"));
    }

    let cause = match setting {
        KeyExchange::PostQuantum => "the server has chosen no hybrid with ML-KEM".to_owned(),
        KeyExchange::Classical => format!("{} is {}", KeyExchange::VARIABLE, KeyExchange::CLASSICAL),
    };
    Finding::ok(Group::Vault, format!("the key exchange is {name}, which is not post-quantum: {cause}"))
}

#[cfg(test)]
mod tests {
    use diagnostics::check::findings::Level;

    use super::*;

    #[test]
    fn server_without_the_hybrid_is_named_but_is_no_warning() {
        for (group, name) in
            [(None, "TLS 1.2"), (Some(NamedGroup::secp256r1), "P-256"), (Some(NamedGroup::X25519), "X25519")]
        {
            let found = finding(KeyExchange::PostQuantum, group);
            assert_eq!(found.level, Level::Ok);
            assert!(found.cause.contains(&format!("{name}, which is not post-quantum")), "{}", found.cause);
        }
    }
}
