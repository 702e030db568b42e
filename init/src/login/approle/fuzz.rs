//! The fuzz target for the pod's UID in mountinfo.

use super::recipient::uids;

/// No other mount hides the UID in a mount of the kubelet: the pod would refuse its own push.
#[test]
fn mountinfo() {
    const OWN: &str = "0b1c9ee3-7b3c-4c5e-9d0f-1b2a3c4d5e6f";

    let seeds = [
        "15 13 254:1 /kubelet/pods/ffffffff-7b3c-4c5e-9d0f-1b2a3c4d5e6f/x /dev/termination-log rw - ext4 /dev/vda1 rw",
        "1 0 0:2 / / rw - overlay overlay rw\n2 1 0:5 / /data rw shared:7 - 9p /pods/0123456789abcdef0123456789abcdef rw",
    ];
    fuzzing::text(&seeds, |mounts| {
        assert!(
            uids(&format!("{mounts}\n9 1 8:1 /pods/{OWN}/etc-hosts /etc/hosts rw - ext4 /dev/sda rw")).contains(OWN)
        );
        let found = uids(mounts);
        assert!(found.iter().all(|uid| mounts.contains(&format!("pods/{uid}"))));
        found.first().map(drop)
    });
}
