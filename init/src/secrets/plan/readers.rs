//! Which containers read the pod's variables and files, from INIT_CONTAINERS, WRITING_INIT_CONTAINERS and POD_MOUNTS.

use crate::variables::Get;

/// How the application gets the values of a source. The greater one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Usage {
    /// Only init containers that have exited have read them.
    Finished,
    /// From files that `keep` updates.
    Updated,
    /// It keeps the first ones: from a variable, from a file that is mounted with `subPath`, or from an init container.
    Fixed,
}

pub(super) struct Readers {
    init_containers: String,
    /// These can write to a volume that a running container mounts, so they may pass their values on.
    writing_init_containers: String,
    /// `None`: a running container mounts each volume as a whole.
    mounts: Option<String>,
}

impl Readers {
    pub(super) fn read(get: Get<'_>) -> Self {
        Self {
            init_containers: get("INIT_CONTAINERS").unwrap_or_default(),
            writing_init_containers: get("WRITING_INIT_CONTAINERS").unwrap_or_default(),
            mounts: get("POD_MOUNTS"),
        }
    }

    pub(super) fn of_variable(&self, container: &str) -> Usage {
        self.through(container, Usage::Fixed)
    }

    /// `path`: in the volume. That of a directory ends with a slash.
    pub(super) fn of_file(&self, volume: &str, path: &str) -> Usage {
        let Some(mounts) = &self.mounts else { return Usage::Updated };
        let mut usage = Usage::Finished;
        for line in mounts.lines() {
            if let Some((container, mount)) = line.split_once(':')
                && let Some((mounted, sub_path)) = mount.split_once(':')
                && mounted == volume
            {
                usage = usage.max(self.through(container, of_mount(sub_path, path)));
            }
        }

        usage
    }

    /// What the application has of a value that this container gets.
    fn through(&self, container: &str, usage: Usage) -> Usage {
        if usage == Usage::Finished || !self.exits(container) {
            usage
        } else if is_listed(&self.writing_init_containers, container) {
            Usage::Fixed
        } else {
            Usage::Finished
        }
    }

    pub(super) fn exits(&self, container: &str) -> bool {
        is_listed(&self.init_containers, container)
    }
}

fn is_listed(list: &str, container: &str) -> bool {
    list.split(',').any(|name| name.trim() == container)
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
    fn only_running_and_writing_containers_count() {
        let mounts =
            "migrate:files:\napp:files:./tls//key\napp:files:conf/\napp:files:all/one\nweb:other:\nseed:files:seed/";
        let readers = Readers {
            init_containers: "seed,migrate".to_owned(),
            writing_init_containers: "seed".to_owned(),
            mounts: Some(mounts.to_owned()),
        };

        for (path, expected) in [
            ("tls/key", Usage::Fixed),
            ("all/", Usage::Fixed),
            ("seed/a", Usage::Fixed),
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
