//! Pods for tests.

use domain::ids::{ContainerId, PodRef, PodUid};
use domain::pod::{ContainerState, ContainerStatus, Phase, Pod, RoleRequest, Target};
use domain::proof::ProvenPod;

/// A pod whose init container waits for a secret_id at `address`. Its container id is derived from its name.
pub(crate) fn pod(name: &str, address: &str) -> Pod {
    Pod {
        reference: PodRef {
            namespace: "apps".into(),
            name: name.into(),
            uid: PodUid::from(format!("uid-{name}").as_str()),
        },
        node: "node-1".into(),
        service_account: "default".into(),
        host_network: false,
        deleting: false,
        grace_ends: None,
        phase: Phase::Pending,
        ips: vec![address.parse().unwrap()],
        login: None,
        has_keep: false,
        runs_to_completion: false,
        oversight: None,
        role_request: Some(RoleRequest {
            role: Some("sample-app".into()),
            container: Some("install".into()),
            misspelt: None,
            target: Target::Init {
                sidecar: false,
                never_restarts: false,
                restarts: 0,
                status: ContainerStatus { state: running(&format!("containerd://{name}-0")), last: None },
            },
        }),
    }
}

pub(crate) fn running(id: &str) -> ContainerState {
    ContainerState::Running { id: Some(ContainerId::from(id)), since: None }
}

pub(crate) fn with_status(mut pod: Pod, state: ContainerState) -> Pod {
    if let Some(RoleRequest { target: Target::Init { status, .. }, .. }) = &mut pod.role_request {
        status.state = state;
    }
    pod
}

/// What the token of `pod` says.
pub(crate) fn token_of(pod: &Pod) -> ProvenPod {
    ProvenPod { pod: pod.reference.clone(), service_account: pod.service_account.clone() }
}
