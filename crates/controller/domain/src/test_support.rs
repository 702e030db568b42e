//! The pod that the tests of this crate, `delivery` and `diagnostics` start from.

use crate::ids::PodRef;
use crate::pod::{ContainerState, ContainerStatus, Phase, Pod, RoleRequest, Target, Termination};

/// A pending pod with an address. It asks for the AppRole `web`, and its init container `install` is `target`.
pub fn mk_pod(namespace: &str, name: &str, uid: &str, target: Target) -> Pod {
    let (role, container) = (Some("web".into()), Some("install".into()));
    Pod {
        reference: PodRef { namespace: namespace.into(), name: name.into(), uid: uid.into() },
        node: "node-1".into(),
        service_account: "default".into(),
        host_network: false,
        deleting: false,
        grace_ends: None,
        phase: Phase::Pending,
        ips: vec![[10, 0, 0, 1].into()],
        login: None,
        has_identity: false,
        has_keep: false,
        runs_to_completion: false,
        oversight: None,
        role_request: Some(RoleRequest { role, container, misspelt: None, target }),
    }
}

/// An init container in its first start, which is not a sidecar.
pub fn init(state: ContainerState, last: Option<Termination>) -> Target {
    Target::Init { sidecar: false, never_restarts: false, restarts: 0, status: ContainerStatus { state, last } }
}
