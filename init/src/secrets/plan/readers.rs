//! Which containers read the pod's variables and files, from INIT_CONTAINERS and POD_MOUNTS.

use crate::variables::Get;

/// How the application gets the values of a source. The greater one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Usage {
    /// Only init containers that have exited have read them.
    Finished,
    /// From files that `keep` updates.
    Updated,
    /// It keeps the first ones: from a variable, or from a file that is mounted with `subPath`.
    Fixed,
}

pub(super) struct Readers {
    init_containers: String,
    /// `None`: a running container mounts each volume as a whole.
    mounts: Option<String>,
}

impl Readers {
    pub(super) fn read(get: Get<'_>) -> Self {
        Self { init_containers: get("INIT_CONTAINERS").unwrap_or_default(), mounts: get("POD_MOUNTS") }
    }

    pub(super) fn of_variable(&self, container: &str) -> Usage {
        if self.exits(container) { Usage::Finished } else { Usage::Fixed }
    }

    /// `path`: in the volume. That of a directory ends with a slash.
    pub(super) fn of_file(&self, volume: &str, path: &str) -> Usage {
        let Some(mounts) = &self.mounts else { return Usage::Updated };
        let mut usage = Usage::Finished;
        for line in mounts.lines() {
            if let Some((container, mount)) = line.split_once(':')
                && let Some((mounted, sub_path)) = mount.split_once(':')
                && mounted == volume
                && !self.exits(container)
            {
                usage = usage.max(of_mount(sub_path, path));
            }
        }
        usage
    }

    fn exits(&self, container: &str) -> bool {
        self.init_containers.split(',').any(|name| name.trim() == container)
    }
}

/// A mount of a directory gets updates, and a mount of a file does not.
fn of_mount(sub_path: &str, path: &str) -> Usage {
    let parts = |text| str::split(text, '/').filter(|part| !matches!(*part, "" | ".")).collect::<Vec<_>>();
    let mounted = parts(sub_path);
    let own = parts(path);
    let is_directory = path.ends_with('/');
    if own.starts_with(&mounted) && (is_directory || own.len() > mounted.len()) {
        Usage::Updated
    } else if mounted.starts_with(&own) {
        Usage::Fixed
    } else {
        Usage::Finished
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_running_containers_count() {
        let mounts = "migrate:files:\napp:files:./tls//key\napp:files:conf/\napp:files:all/one\nweb:other:";
        let readers = Readers { init_containers: "seed,migrate".to_owned(), mounts: Some(mounts.to_owned()) };
        for (path, expected) in [
            ("tls/key", Usage::Fixed),
            ("all/", Usage::Fixed),
            ("conf/a", Usage::Updated),
            ("conf/", Usage::Updated),
            ("tls/key2", Usage::Finished),
        ] {
            assert_eq!(readers.of_file("files", path), expected, "{path}");
        }
        assert_eq!(readers.of_file("other", "a"), Usage::Updated);
        assert_eq!(["migrate", "app"].map(|name| readers.of_variable(name)), [Usage::Finished, Usage::Fixed]);
    }
}
