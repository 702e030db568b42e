//! `acceptRisks`: what the Go version did, and this version refuses unless the user states the risk.

use crate::yaml::section::{Context, Located, Location, Section};

/// With it, the Go version's file can stay as it is.
const VARIABLE: &str = "ACCEPT_RISKS";

const NO_BINDINGS: &str = "any-pod-gets-any-approle";
const UNVERIFIED_CA: &str = "any-server-gets-the-token";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AcceptedRisks {
    /// A pattern of namespaces needs no bindings.
    pub no_bindings: bool,
    /// `vault.tls.vaultCABackends` needs no fingerprint.
    pub unverified_ca: bool,
}

pub(crate) fn read(root: &Section<'_>, cx: &mut Context<'_>) -> AcceptedRisks {
    let mut risks = root.list("acceptRisks", cx).map_or_default(|list| list.value);
    for name in cx.variable(VARIABLE).unwrap_or_default().split(',').map(str::trim).filter(|name| !name.is_empty()) {
        risks.push(Located { value: name.to_owned(), location: Location::absent(VARIABLE) });
    }

    let mut accepted = AcceptedRisks::default();
    for risk in risks {
        match risk.value.as_str() {
            NO_BINDINGS => accepted.no_bindings = true,
            UNVERIFIED_CA => accepted.unverified_ca = true,
            _ => cx.problem(&risk.location, format!("must list only {NO_BINDINGS} and {UNVERIFIED_CA}")),
        }
    }
    accepted
}

pub(crate) fn without_bindings() -> String {
    format!(
        "kubernetes.watchNamespace is a pattern and there are none, so each team could have the AppRoles of all others. \
         Set bindings.path: docs/bindings.md. To accept that, set the environment variable {VARIABLE}={NO_BINDINGS}"
    )
}
