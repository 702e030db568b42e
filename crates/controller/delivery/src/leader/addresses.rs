//! Which starting pods use which address. An address of two live pods is never dialled, and only one attempt at a time
//! uses an address.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use domain::ids::PodUid;
use domain::pod::Pod;
use domain::work::AddressTaken;

/// As many as there may be pods with annotations.
const MAX_UNANNOTATED: usize = 65_536;

#[derive(Default)]
pub(super) struct Addresses {
    /// Live pods without hostNetwork.
    pods_by_ip: HashMap<IpAddr, Vec<PodUid>>,
    /// Pods without the controller's annotations, whose address may have belonged to a tracked pod, and the complete
    /// list that last had them.
    unannotated: HashMap<PodUid, (Box<[IpAddr]>, u64)>,
    /// Addresses with a running attempt.
    reserved: HashSet<IpAddr>,
}

impl Addresses {
    /// `tracked_ips`: the pod's previous addresses, if it is tracked. They are not stored twice.
    pub(super) fn update(&mut self, pod: &Pod, tracked_ips: &[IpAddr], list: u64) {
        let uid = &pod.reference.uid;
        let unannotated = pod.role_request.is_none();
        if unannotated && self.unannotated.len() >= MAX_UNANNOTATED && !self.unannotated.contains_key(uid) {
            return;
        }

        self.remove(uid, tracked_ips);
        let ips: &[IpAddr] = if pod.host_network || pod.deleting { &[] } else { &pod.ips };
        for ip in ips {
            // Two pods with one address are rare.
            self.pods_by_ip.entry(*ip).or_insert_with(|| Vec::with_capacity(1)).push(uid.clone());
        }

        if unannotated {
            self.unannotated.insert(uid.clone(), (ips.into(), list));
        }
    }

    pub(super) fn remove(&mut self, uid: &PodUid, tracked_ips: &[IpAddr]) {
        let unannotated = self.unannotated.remove(uid);
        for ip in unannotated.as_ref().map_or(tracked_ips, |(ips, _)| ips) {
            let Some(pods) = self.pods_by_ip.get_mut(ip) else { continue };
            pods.retain(|other| other != uid);
            if pods.is_empty() {
                self.pods_by_ip.remove(ip);
            }
        }
    }

    /// The pods without annotations that were not in the complete list `list`.
    pub(super) fn missing_from(&self, list: u64) -> impl Iterator<Item = &PodUid> {
        self.unannotated.iter().filter(move |(_, (_, seen))| *seen != list).map(|(uid, _)| uid)
    }

    /// Why `pod` cannot be dialled now.
    pub(super) fn conflict(&self, pod: &Pod) -> Option<AddressTaken> {
        let uid = &pod.reference.uid;
        let shared = |ip: &&IpAddr| self.pods_by_ip.get(ip).is_some_and(|pods| pods.iter().any(|other| other != uid));
        if !pod.host_network
            && let Some(ip) = pod.ips.iter().find(shared)
        {
            return Some(AddressTaken::Shared(ip.to_string()));
        }

        pod.ips.iter().any(|ip| self.reserved.contains(ip)).then_some(AddressTaken::Busy)
    }

    pub(super) fn reserve(&mut self, pod: &Pod) -> Result<(), AddressTaken> {
        self.conflict(pod).map_or(Ok(()), Err)?;
        self.reserved.extend(&pod.ips);
        Ok(())
    }

    pub(super) fn release(&mut self, ips: &[IpAddr]) {
        for ip in ips {
            self.reserved.remove(ip);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::fixtures::pod;

    #[test]
    fn an_address_of_two_live_pods_is_not_dialled() {
        let mut addresses = Addresses::default();
        let (annotated, mut other) = (pod("a", "10.0.0.9"), pod("b", "10.0.0.9"));
        other.role_request = None;
        addresses.update(&annotated, &[], 1);
        addresses.update(&other, &[], 1);
        assert_eq!(addresses.reserve(&annotated), Err(AddressTaken::Shared("10.0.0.9".into())));

        addresses.remove(&other.reference.uid, &[]);
        assert_eq!(addresses.reserve(&annotated), Ok(()));
        assert_eq!(addresses.reserve(&annotated), Err(AddressTaken::Busy));

        addresses.release(&annotated.ips);
        assert_eq!(addresses.reserve(&annotated), Ok(()));
    }

    #[test]
    fn a_terminating_pod_has_no_address() {
        let mut addresses = Addresses::default();
        let (annotated, mut other) = (pod("a", "10.0.0.9"), pod("b", "10.0.0.9"));
        other.deleting = true;
        addresses.update(&other, &[], 1);
        assert_eq!(addresses.reserve(&annotated), Ok(()));
    }
}
