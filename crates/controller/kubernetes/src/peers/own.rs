//! Finds the controller's own pod.

use std::net::{IpAddr, UdpSocket};

use super::{PeerDirectory, PeersError};
use domain::ids::PodUid;

/// What the environment says about the controller's own pod.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnPod {
    /// From the downward API or the pod's mounts. If set, no request is needed.
    pub uid: Option<PodUid>,
    pub name: Option<String>,
    pub namespace: Option<String>,
}

impl OwnPod {
    /// From `POD_UID`, `POD_NAME` (or `HOSTNAME`, which is the pod's name by default) and `POD_NAMESPACE`.
    pub fn from_env() -> Self {
        let given = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        Self {
            uid: given("POD_UID").map(|uid| PodUid::from(uid.as_str())),
            name: given("POD_NAME").or_else(|| given("HOSTNAME")),
            namespace: given("POD_NAMESPACE"),
        }
    }
}

impl PeerDirectory {
    /// The UID of the controller's own pod: the known one, or that of the peer or pod with its name, or that of the
    /// only peer with a local address. `None` if it is not one of the service's pods, or not listed yet.
    pub async fn own_pod(&self, known: &OwnPod) -> Result<Option<PodUid>, PeersError> {
        self.own_pod_with(known, is_local).await
    }

    pub(super) async fn own_pod_with(
        &self,
        known: &OwnPod,
        is_local: impl Fn(IpAddr) -> bool,
    ) -> Result<Option<PodUid>, PeersError> {
        if known.uid.is_some() {
            return Ok(known.uid.clone());
        }
        if known.namespace.as_deref().is_some_and(|namespace| *namespace != *self.namespace) {
            return Ok(None);
        }

        let peers = self.list().await?;
        if let Some(name) = known.name.as_deref() {
            // Needs no permission for pods.
            if let Some(peer) = peers.iter().find(|peer| *peer.pod == *name && !peer.terminating) {
                return Ok(Some(peer.uid.clone()));
            }

            match self.pod_named(name).await {
                Ok(Some(pod)) => return Ok(pod.metadata.uid.map(|uid| PodUid::from(uid.as_str()))),
                Ok(None) => {}
                Err(error) if error.is_forbidden() => self.warn_of_pods(&error),
                Err(error) => return Err(error),
            }
        }

        let mut local = peers.into_iter().filter(|peer| peer.addresses.iter().any(|ip| is_local(*ip)));
        // Two pods in the network of one node share its address, so that proves nothing.
        Ok(local.next().filter(|_| local.next().is_none()).map(|peer| peer.uid))
    }
}

/// Only a local address can be bound.
pub(super) fn is_local(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_ok()
}
