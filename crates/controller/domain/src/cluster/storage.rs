//! Finds out from `/proc/self/mountinfo` whether a directory lives as long as its container, as its pod, or longer.
//!
//! If this is unclear, the answer is "longer". The other way round, a voter whose pod is gone would count as dead
//! although its storage can return.

use std::collections::BTreeSet;

use crate::ids::PodUid;

/// Mounts that the kubelet makes for the container itself: their source names the container's own pod.
const OWN_MOUNT_POINTS: [&str; 2] = ["/dev/termination-log", "/etc/hosts"];

/// File systems of a container's writable layer.
const LAYERED: [&str; 4] = ["overlay", "aufs", "fuse.fuse-overlayfs", "fuse-overlayfs"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Storage {
    /// The UID of the container's own pod, if the mounts show it. `None` for a static pod, which has another UID in the
    /// API.
    pub pod_uid: Option<PodUid>,
    pub kind: StorageKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StorageKind {
    /// Empty after each restart of the container.
    ContainerLayer,
    /// Survives a restart of the container, but is deleted with the pod.
    EmptyDir,
    /// Outlives the pod: a volume that a later pod may mount, or storage of an unknown kind.
    Outlives,
}

impl StorageKind {
    /// Whether the storage is certainly deleted with the pod.
    pub fn is_bound_to_pod(self) -> bool {
        matches!(self, Self::ContainerLayer | Self::EmptyDir)
    }
}

struct Mount {
    /// The path inside the file system that is mounted.
    root: String,
    point: String,
    file_system: String,
    source: String,
}

/// `path` is absolute and without symbolic links.
pub fn locate(mountinfo: &str, path: &str) -> Storage {
    let mounts: Vec<Mount> = mountinfo.lines().filter_map(parse).collect();
    let own = own_uid(&mounts);
    // Of two mounts at one path, the later one hides the other.
    let longest = mounts.iter().filter(|mount| is_within(path, &mount.point)).max_by_key(|mount| depth(&mount.point));
    let kind = longest.map_or(StorageKind::Outlives, |mount| kind(mount, own));
    Storage { pod_uid: own.filter(|uid| !is_static(uid)).map(PodUid::from), kind }
}

fn kind(mount: &Mount, own: Option<&str>) -> StorageKind {
    if mount.point == "/" {
        // Some runtimes give the container a device without layers. In a pod, `/` is the container's in any case.
        let is_layer = own.is_some() || LAYERED.contains(&mount.file_system.as_str());
        return if is_layer { StorageKind::ContainerLayer } else { StorageKind::Outlives };
    }

    // An emptyDir in memory. A directory of a tmpfs of the node has another root, and a tmpfs that an administrator made
    // as a volume has a name as its source.
    if mount.file_system == "tmpfs" && mount.root == "/" && mount.source == "tmpfs" {
        return StorageKind::EmptyDir;
    }

    match in_pod(&mount.root) {
        Some((uid, rest)) if rest.starts_with("volumes/kubernetes.io~empty-dir/") => match own {
            // A hostPath to a directory of another pod.
            Some(own) if own != uid && is_static(own) == is_static(uid) => StorageKind::Outlives,
            _ => StorageKind::EmptyDir,
        },
        _ => StorageKind::Outlives,
    }
}

/// The UID in [`OWN_MOUNT_POINTS`]; without these mounts, the only UID in any mount.
fn own_uid(mounts: &[Mount]) -> Option<&str> {
    let mut own = BTreeSet::new();
    let mut all = BTreeSet::new();
    for mount in mounts {
        let Some((uid, _)) = in_pod(&mount.root) else { continue };
        all.insert(uid);
        if OWN_MOUNT_POINTS.contains(&mount.point.as_str()) {
            own.insert(uid);
        }
    }

    let certain = if own.is_empty() { all } else { own };
    // With several UIDs, some mounts are directories of other pods.
    certain.first().copied().filter(|_| certain.len() == 1)
}

/// `<uid>` and `<rest>` of `.../pods/<uid>/<rest>`.
fn in_pod(path: &str) -> Option<(&str, &str)> {
    let mut rest = path;
    while let Some((_, after)) = rest.split_once("/pods/") {
        if let Some((uid, tail)) = after.split_once('/') {
            let is_uid = matches!(uid.len(), 32 | 36) && uid.bytes().all(|b| b == b'-' || b.is_ascii_hexdigit());
            if is_uid {
                return Some((uid, tail));
            }
        }

        // Keep the slash: it may begin the next `/pods/`.
        rest = &rest[rest.len() - after.len() - 1..];
    }

    None
}

/// The UID of a static pod on its node has no dashes. In the API the pod has another one.
fn is_static(uid: &str) -> bool {
    uid.len() == 32
}

fn parse(line: &str) -> Option<Mount> {
    // id, parent, device, root, mount point, options, optional fields, "-", type, source, options
    let mut fields = line.split(' ');
    let root = fields.nth(3)?;
    let point = fields.next()?;
    let mut behind = fields.skip_while(|field| *field != "-").skip(1);
    let file_system = behind.next()?;
    let source = behind.next().unwrap_or_default();

    Some(Mount {
        root: unescape(root),
        point: unescape(point),
        file_system: file_system.to_owned(),
        source: unescape(source),
    })
}

/// The kernel escapes spaces, tabs, newlines and backslashes as octal numbers.
fn unescape(field: &str) -> String {
    const ESCAPES: [(&str, &str); 4] = [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")];
    if !field.contains('\\') {
        return field.to_owned();
    }
    // The backslash is last, so that its result never begins another escape.
    ESCAPES.iter().fold(field.to_owned(), |text, (escape, plain)| text.replace(escape, plain))
}

fn parts(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|part| !matches!(*part, "" | "."))
}

fn depth(point: &str) -> usize {
    parts(point).count()
}

fn is_within(path: &str, point: &str) -> bool {
    let mut path = parts(path);
    parts(point).all(|part| path.next() == Some(part))
}

#[cfg(test)]
mod tests;
