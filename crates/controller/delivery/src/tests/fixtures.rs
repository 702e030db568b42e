//! Pods for tests.

use domain::ids::ContainerId;
use domain::pod::{ContainerState, Pod, RoleRequest, Target};
use domain::proof::ProvenPod;
use domain::test_support::{init, mk_pod};

/// A pod whose init container waits for a secret_id at `address`. Its container id is derived from its name.
pub(crate) fn pod(name: &str, address: &str) -> Pod {
    let target = init(running(&format!("containerd://{name}-0")), None);
    let mut pod = mk_pod("apps", name, &format!("uid-{name}"), target);

    pod.ips = vec![address.parse().unwrap()];
    pod.role_request.as_mut().unwrap().role = Some("sample-app".into());
    pod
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
