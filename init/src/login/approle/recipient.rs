//! Checks whether a push is meant for this pod.
//!
//! A push is refused only if another pod is certain: a pod that refuses its own push never starts. The answer never
//! contains this pod's UID, because a correct UID distinguishes the controller from other senders.

use std::collections::BTreeSet;
use std::io::Read as _;

use wire::Push;

use crate::config::PodIdentity;

/// The mounts of this process. The kubelet's paths contain the pod's UID.
const MOUNTINFO: &str = "/proc/self/mountinfo";

/// Enough for more than a thousand mounts.
const MOUNTINFO_BYTES_MAX: u64 = 1 << 20;

/// The kubelet mounts these for this container, from this pod's directory.
const OWN_MOUNT_POINTS: [&str; 2] = ["/dev/termination-log", "/etc/hosts"];

/// The reason if `push` names another pod, as text for its sender. `None` if it names this pod or that is
/// unknown.
pub(super) fn mismatch(pod: &PodIdentity, push: &Push) -> Option<String> {
    mismatch_with(pod, push, || {
        let mut text = String::new();
        let file = std::fs::File::open(MOUNTINFO).ok()?;
        file.take(MOUNTINFO_BYTES_MAX).read_to_string(&mut text).ok()?;
        Some(text)
    })
}

fn mismatch_with(pod: &PodIdentity, push: &Push, mountinfo: impl FnOnce() -> Option<String>) -> Option<String> {
    for (what, variable, own, named) in [
        ("pod", "POD_NAME", &pod.name, &push.pod_name),
        ("namespace", "POD_NAMESPACE", &pod.namespace, &push.pod_namespace),
    ] {
        if let (Some(own), Some(named)) = (own, named)
            && own != named
        {
            return Some(format!("it names {what} {named}, and {variable} is {own}"));
        }
    }

    let Some(named) = push.pod_uid.as_deref() else {
        // The controller of the Go version sends no UID. Such a push is accepted only if POD_UID is unset.
        return pod.uid.is_some().then(|| "it names no pod UID, and POD_UID is set".to_owned());
    };
    if let Some(own) = &pod.uid {
        return differ(own, named).then(|| format!("it names pod UID {named}, and POD_UID is different"));
    }

    let uids = uids(&mountinfo()?);
    let differs = !uids.is_empty() && uids.iter().all(|own| differ(own, named));

    // In a virtual cluster the mounts belong to the pod of the host cluster.
    differs.then(|| {
        format!(
            "it names pod UID {named}, and this pod's mounts belong to another pod; in a virtual cluster set POD_UID"
        )
    })
}

/// Whether two UIDs certainly belong to different pods. A static pod has one UID on its node (32 hex digits) and
/// another one in the API, so a UID of one form cannot be compared with one of the other.
fn differ(own: &str, named: &str) -> bool {
    let is_static = |uid: &str| uid.len() == 32 && uid.bytes().all(|b| b.is_ascii_hexdigit());
    own != named && is_static(own) == is_static(named)
}

/// The pod UIDs in a mountinfo: those of the kubelet's own mounts if there are any, else the only UID.
pub(super) fn uids(mountinfo: &str) -> BTreeSet<String> {
    let mut own = BTreeSet::new();
    let mut all = BTreeSet::new();
    for line in mountinfo.lines() {
        // id, parent, device, root, mount point, options, optional fields, "-", type, source, options
        let mut fields = line.split(' ');
        let (Some(root), Some(point)) = (fields.nth(3), fields.next()) else {
            continue;
        };

        let source = fields.skip_while(|field| *field != "-").nth(2);
        for uid in [Some(root), source].into_iter().flatten().filter_map(uid_in) {
            all.insert(uid.to_owned());
            if OWN_MOUNT_POINTS.contains(&point) {
                own.insert(uid.to_owned());
            }
        }
    }

    if !own.is_empty() {
        return own;
    }

    // With several UIDs and no mount of the kubelet, some are of other pods' directories: this pod's UID is unknown.
    if all.len() == 1 { all } else { BTreeSet::new() }
}

/// The `<uid>` in `.../pods/<uid>/...`.
fn uid_in(path: &str) -> Option<&str> {
    let mut parts = path.split('/');
    while let Some(part) = parts.next() {
        if part == "pods" {
            let uid = parts.clone().next()?;
            let is_uid = matches!(uid.len(), 32 | 36) && uid.bytes().all(|b| b == b'-' || b.is_ascii_hexdigit());
            if is_uid {
                return Some(uid);
            }
        }
    }

    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: &str = "0b1c9ee3-7b3c-4c5e-9d0f-1b2a3c4d5e6f";
    const B: &str = "ffffffff-7b3c-4c5e-9d0f-1b2a3c4d5e6f";
    const STATIC: &str = "0123456789abcdef0123456789abcdef";

    fn push(name: &str, namespace: &str, uid: &str) -> Push {
        let body = format!(
            r#"{{"token":"t","creationTime":"2026-11-23T13:57:34Z","vaultAddr":"v","podName":"{name}","podNamespace":"{namespace}","podUID":"{uid}"}}"#
        );
        Push::decode(body.as_bytes()).ok().unwrap()
    }

    fn mounts(lines: &[(&str, &str)]) -> String {
        let line =
            |(root, point): &(&str, &str)| format!("700 699 8:1 {root} {point} rw,relatime - ext4 /dev/sda1 rw\n");
        lines.iter().map(line).collect()
    }

    fn mismatch(mountinfo: &str, uid: &str) -> bool {
        mismatch_with(&PodIdentity::default(), &push("p", "n", uid), || Some(mountinfo.to_owned())).is_some()
    }

    #[test]
    fn variables_are_compared_with_the_push() {
        let own = PodIdentity { name: Some("p".into()), namespace: Some("n".into()), uid: Some(A.into()) };
        let mismatch = |push: &Push| mismatch_with(&own, push, || panic!("POD_UID is enough"));
        assert_eq!(mismatch(&push("p", "n", A)), None);
        assert_eq!(mismatch(&push("", "", A)), None);
        assert!(mismatch(&push("q", "n", A)).unwrap().contains("POD_NAME"));
        assert!(mismatch(&push("p", "m", A)).unwrap().contains("POD_NAMESPACE"));

        // A sender with a wrong UID is refused, and does not learn the right one.
        for other in [push("p", "n", B), push("p", "n", "")] {
            let reason = mismatch(&other).unwrap();
            assert!(reason.contains("POD_UID") && !reason.contains(A), "{reason}");
        }
    }

    #[test]
    fn mounts_of_another_pod_refuse_the_push() {
        let kubelet = format!("/var/lib/kubelet/pods/{A}/volumes/kubernetes.io~empty-dir/x");
        assert!(!mismatch(&mounts(&[(&kubelet, "/x")]), A));
        assert!(mismatch(&mounts(&[(&kubelet, "/x")]), B));

        let reason = mismatch_with(&PodIdentity::default(), &push("p", "n", B), || Some(mounts(&[(&kubelet, "/x")])));
        assert!(!reason.unwrap().contains(A), "the answer contains the UID");

        let as_source = format!("700 699 0:9 / /x rw shared:1 master:2 - ext4 /kubelet/pods/{A}/v rw\n");
        assert!(mismatch(&as_source, B));
        assert!(!mismatch(&as_source, A));
    }

    #[test]
    fn push_is_accepted_if_the_uid_is_unknown() {
        assert!(!mismatch("", B));
        assert!(!mismatch("nonsense\n700 699", B));
        assert!(!mismatch(&mounts(&[("/", "/"), ("/var/lib/kubelet/pods/readme/x", "/y")]), B));

        // A monitoring pod that mounts other pods' directories.
        let (a, static_pod) = (format!("/pods/{A}/v"), format!("/pods/{STATIC}/v"));
        assert!(!mismatch(&mounts(&[(&a, "/a"), (&static_pod, "/b")]), B));
        assert!(!mismatch(&mounts(&[(&static_pod, "/etc/hosts")]), B));
        assert!(mismatch_with(&PodIdentity::default(), &push("p", "n", ""), || panic!("nothing to compare")).is_none());
    }

    #[test]
    fn mounts_of_the_kubelet_take_precedence() {
        let (a, b) = (format!("/var/lib/kubelet/pods/{A}/etc-hosts"), format!("/pods/{B}/v"));
        let mounts = mounts(&[(&b, "/b"), (&a, "/etc/hosts")]);
        assert!(!mismatch(&mounts, A));
        assert!(mismatch(&mounts, B));
    }
}
