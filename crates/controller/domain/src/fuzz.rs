//! Fuzz targets for mountinfo, names and CIDRs.

use std::net::IpAddr;

use crate::ids::RoleName;
use crate::pod_name::PodName;
use crate::secret_id_limits::Cidr;
use crate::storage::{StorageKind, locate};

#[test]
fn mountinfo() {
    const POD: &str = "/var/lib/kubelet/pods/0b1c9ee3-7b3c-4c5e-9d0f-1b2a3c4d5e6f";

    let seeds = [
        format!("1 0 0:2 / / rw master:3 - overlay overlay rw\n2 1 8:1 {POD}/etc-hosts /etc/hosts rw - ext4 /dev/a rw"),
        format!("3 1 8:1 {POD}/volumes/kubernetes.io~empty-dir/raft /raft\\040log rw - ext4 /dev/a rw"),
        "4 1 0:9 / /raft\\040log/ rw - tmpfs tmpfs rw".to_owned(),
    ];

    fuzzing::text(&seeds, |mounts| {
        let with_volume = format!("{mounts}\n9 1 8:2 / /raft\\040log rw - ext4 /dev/b rw");
        assert_eq!(locate(&with_volume, "/raft log").kind, StorageKind::Outlives, "the last mount hides the others");
        let storage = locate(mounts, "/raft log");
        assert!(storage.pod_uid.is_none_or(|uid| mounts.contains(&format!("/pods/{uid}/"))));
        assert!(storage.kind != StorageKind::EmptyDir || mounts.contains("~empty-dir/") || mounts.contains(" tmpfs "));
        storage.kind.is_bound_to_pod().then_some(())
    });
}

/// Whether `name` stays one segment in the path of a request, and one value in a selector.
fn is_safe_in_request(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && name.bytes().all(|byte| byte.is_ascii_graphic() && !b"/\\?#%,=".contains(&byte))
}

#[test]
fn pod_name() {
    fuzzing::text(&["team-a/web-0.db"], |text| {
        let pod: PodName = text.parse().ok()?;
        assert!(pod.to_string() == text && is_safe_in_request(pod.namespace()) && is_safe_in_request(pod.name()));
        Some(())
    });
}

#[test]
fn role_name() {
    fuzzing::text(&["team-a.Web_1"], |text| {
        let role = RoleName::parse(text).inspect_err(|error| assert!(!error.to_string().contains('\n'))).ok()?;
        assert!(role.as_str() == text && is_safe_in_request(text));
        Some(())
    });
}

#[test]
fn cidr() {
    fuzzing::text(&["10.0.0.0/8", "fd00::/120", "::ffff:10.1.2.3/32"], |text| {
        let Cidr::Block(block) = Cidr::parse(text)? else { return None };
        let (address, bits) = block.split_once('/').unwrap();
        let bits_max = if address.parse::<IpAddr>().unwrap().is_ipv4() { 32 } else { 128 };
        assert!(&*block == text && !bits.starts_with('+') && bits.parse::<u32>().unwrap() <= bits_max);
        Some(())
    });
}
