//! Several replicas: their leader, their members, their storage and their certificates.

pub(crate) mod damaged_storage;
pub(crate) mod failover;
pub(crate) mod full_disk;
pub(crate) mod last_release;
pub(crate) mod membership;
pub(crate) mod other_clients;
pub(crate) mod peer_certificates;
pub(crate) mod rollout;
pub(crate) mod two_clusters;
