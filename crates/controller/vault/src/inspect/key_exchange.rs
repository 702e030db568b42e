//! Names the key exchange with Vault.

use crypto::{Hello, KeyExchange};
use rustls::NamedGroup;

use diagnostics::check::findings::{Finding, Group, Level};

/// A server without the hybrid is no warning, because many installations cannot change theirs.
pub(super) fn finding(hello: Hello, key_exchange: KeyExchange) -> Finding {
    let name = match key_exchange {
        KeyExchange::Tls12 => "that of TLS 1.2".to_owned(),
        KeyExchange::Tls13(NamedGroup::secp256r1) => "P-256".to_owned(),
        KeyExchange::Tls13(NamedGroup::secp384r1) => "P-384".to_owned(),
        KeyExchange::Tls13(group) => format!("{group:?}"),
    };

    if matches!(key_exchange, KeyExchange::Tls13(group) if group.post_quantum_secure()) {
        return Finding::ok(Group::Vault, format!("the key exchange is {name}, which is post-quantum"));
    }

    let text = format!("the key exchange is {name}, which is not post-quantum");
    if hello == Hello::Hybrid {
        return Finding::ok(Group::Vault, format!("{text}: the server has not chosen X25519MLKEM768"));
    }

    Finding::new(Group::Vault, Level::Warning, format!("{text}: a connection with X25519MLKEM768 has failed"))
        .remedy("if this repeats, let each firewall and proxy on the way pass a TLS hello of two packets")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_without_the_hybrid_is_named_but_is_no_warning() {
        for (key_exchange, name) in [
            (KeyExchange::Tls12, "TLS 1.2"),
            (KeyExchange::Tls13(NamedGroup::secp256r1), "P-256"),
            (KeyExchange::Tls13(NamedGroup::X25519), "X25519"),
        ] {
            let found = finding(Hello::Hybrid, key_exchange);
            assert_eq!(found.level, Level::Ok);
            assert!(found.cause.contains(&format!("{name}, which is not post-quantum")), "{}", found.cause);
        }
    }
}
