//! Decides which value each container has. A variable or a `subPath` file has the one from the container's start.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use references::pod::{ContainerView, PodView};
use references::summary::{Change, Period, Place};

use crate::object::{ContainerSpec, ContainerStatus, Mount, PodObject, StateDetails};

/// A status has its times in whole seconds.
const ROUNDING_MILLIS: i64 = 1_000;

/// The containers of the application.
pub(crate) struct Containers {
    all: Vec<Container>,
    sidecar_mounts: Vec<Mount>,
    pub(crate) has_reload: bool,
}

struct Container {
    /// The kubelet has set its variables and mounts within these Unix milliseconds. It is `None` if it holds nothing.
    set_up: Option<Range<i64>>,
    /// It is an init container that has finished. It still holds its values if it could write them to a shared volume.
    has_finished: bool,
    /// The sidecar asks this container to read its files again.
    gets_reload: bool,
    variables: Vec<FileVariable>,
    mounts: Vec<Mount>,
}

struct FileVariable {
    /// This is the name in SECRET_ENV, which a hand-written pod may choose freely.
    container: String,
    key: String,
    /// The application knows the variable by this name.
    name: String,
}

/// What one container has, compared with the volume. The worst is last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Holding {
    Latest,
    /// The container has started at about the time of the change. Only a file's access time shows the order.
    LatestByAccessTime,
    /// The status lags behind, so the container may have started before the change.
    NotRunning,
    /// The file has changed while the container was running.
    MaybeUnread,
    MaybePassedOn,
    Unknown,
    /// The number is a version that has this value.
    Older(Option<i64>),
}

impl Containers {
    pub(crate) fn of<'a>(
        pod: &'a PodObject,
        view: &PodView<'a>,
        init: &ContainerStatus,
        sidecar: Option<&'a ContainerSpec>,
    ) -> Self {
        let ours = [Some(&init.name), sidecar.map(|sidecar| &sidecar.name)];
        let own = pod.containers().filter(|one| !ours.contains(&Some(&one.name)));
        let (exiting, lasting): (Vec<_>, Vec<_>) = own.partition(|one| exits(pod, one));
        let reload_port = sidecar.and_then(|sidecar| reload_port(view, &pod.container_view(sidecar)));

        let mut all = Vec::new();
        for spec in &lasting {
            let status = pod.status_of(&spec.name);
            let has_port = spec.ports.iter().any(|port| Some(port.container_port) == reload_port);
            all.push(Container {
                set_up: status.state.running.as_ref().map(|run| set_up(run, &status, init)),
                has_finished: false,
                gets_reload: has_port || reload_port.is_some() && lasting.len() == 1,
                variables: file_variables(spec),
                mounts: spec.volume_mounts.clone(),
            });
        }

        // A value can pass through several init containers, so this follows the volumes back from the application.
        let mut read_later: BTreeSet<&String> = lasting.iter().flat_map(|one| one.volumes()).collect();
        for spec in exiting.iter().rev() {
            let passes_on = spec.volume_mounts.iter().any(|mount| !mount.read_only && read_later.contains(&mount.name));
            let status = pod.status_of(&spec.name);
            let finished = status.state.terminated.as_ref();
            if passes_on || finished.is_none() {
                read_later.extend(spec.volumes());
            }

            let run = status.state.running.as_ref().or(finished.filter(|_| passes_on));
            all.push(Container {
                set_up: run.map(|run| set_up(run, &status, init)),
                has_finished: finished.is_some(),
                gets_reload: false,
                variables: file_variables(spec),
                mounts: spec.volume_mounts.clone(),
            });
        }

        let sidecar_mounts = sidecar.map_or_default(|sidecar| sidecar.volume_mounts.clone());
        Self { all, sidecar_mounts, has_reload: reload_port.is_some() }
    }

    /// Returns the name by which the application knows a variable.
    pub(crate) fn variable_name<'a>(&'a self, container: &str, key: &'a str) -> &'a str {
        self.all.iter().find_map(|one| one.variable(container, key)).map_or(key, |variable| &variable.name)
    }

    /// Whether only init containers had this variable, and could not pass it on.
    pub(crate) fn is_variable_gone(&self, container: &str, key: &str) -> bool {
        let mut readers = self.all.iter().filter(|one| one.variable(container, key).is_some()).peekable();
        readers.peek().is_some() && readers.all(|one| one.has_finished && one.set_up.is_none())
    }

    /// Returns the worst that a container has of this place.
    pub(crate) fn holding(&self, change: &Change, awaits_reaction: bool) -> Holding {
        let mut has_reader = false;
        let mut worst = Holding::Latest;
        for container in &self.all {
            let Some(access) = self.access(container, &change.place) else { continue };
            has_reader = true;
            worst = worst.max(container.holding(&change.periods, access, awaits_reaction));
        }

        // A hand-written pod may read the file with the variables itself.
        if !has_reader && matches!(change.place, Place::Variable { .. }) { Holding::Unknown } else { worst }
    }

    fn access(&self, container: &Container, place: &Place) -> Option<Access> {
        let file = match place {
            Place::Variable { container: owner, name } => {
                return container.variable(owner, name).map(|_| Access::Fixed);
            }
            Place::File { directory, path } => Path::new(directory).join(path),
        };
        let inside = self.sidecar_mounts.iter().filter_map(|own| Some((own, file.strip_prefix(&own.mount_path).ok()?)));
        let Some((own, path)) = inside.max_by_key(|(own, _)| own.mount_path.len()) else {
            return Some(Access::Unknown);
        };

        let path = sub_path(own).join(path);
        let access = |mount: &Mount| match sub_path(mount) {
            _ if !mount.sub_path_expr.is_empty() || mount.sub_path.contains("..") => Some(Access::Unknown),
            mounted if mounted == path => Some(Access::Fixed),
            mounted => path.starts_with(mounted).then_some(Access::Updated),
        };
        container.mounts.iter().filter(|mount| mount.name == own.name).filter_map(access).max()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Access {
    Updated,
    Unknown,
    Fixed,
}

impl Container {
    fn holding(&self, periods: &[Period], access: Access, awaits_reaction: bool) -> Holding {
        let Some(set_up) = &self.set_up else {
            return if self.has_finished { Holding::Latest } else { Holding::NotRunning };
        };
        let after_update = if self.gets_reload && !awaits_reaction { Holding::Latest } else { Holding::MaybeUnread };

        match (at_start(periods, set_up), access) {
            // The container may have read another value before the first one came back.
            (Holding::Latest, Access::Updated | Access::Unknown) if has_changed_since(periods, set_up) => after_update,
            (holding @ (Holding::Latest | Holding::LatestByAccessTime), _) => holding,
            _ if self.has_finished => Holding::MaybePassedOn,
            (_, Access::Updated) => after_update,
            (_, Access::Unknown) => Holding::Unknown,
            (holding, Access::Fixed) => holding,
        }
    }

    fn variable(&self, container: &str, key: &str) -> Option<&FileVariable> {
        self.variables.iter().find(|variable| variable.container == container && variable.key == key)
    }
}

fn exits(pod: &PodObject, container: &ContainerSpec) -> bool {
    container.restart_policy != "Always" && pod.spec.init_containers.iter().any(|init| init.name == container.name)
}

fn reload_port<'a>(view: &PodView<'a>, sidecar: &ContainerView<'a>) -> Option<u16> {
    let on_change = view.text_of(sidecar, "ON_CHANGE")?;

    url::Url::parse(on_change).ok()?.port_or_known_default()
}

fn sub_path(mount: &Mount) -> PathBuf {
    Path::new(&mount.sub_path).components().filter(|part| *part != Component::CurDir).collect()
}

/// The kubelet prepares a container after its previous run, and after our init container.
fn set_up(run: &StateDetails, status: &ContainerStatus, init: &ContainerStatus) -> Range<i64> {
    let end = run.started_millis().map_or(i64::MAX, |started| started + ROUNDING_MILLIS);
    let earlier_runs = [&status.last_state.terminated, &init.state.terminated].into_iter().flatten();
    earlier_runs.filter_map(StateDetails::finished_millis).filter(|at| *at < end).max().unwrap_or(0)..end
}

fn file_variables(container: &ContainerSpec) -> Vec<FileVariable> {
    let mut found = Vec::new();
    for variable in &container.env {
        let Some(file) = variable.file_key() else { continue };

        // The policy gives a reference inside a text a variable of its own.
        let expansion = format!("$({})", variable.name);
        let mut texts = container.env.iter().filter(|_| variable.name.starts_with("VAULT_REFERENCE_"));
        let name = texts.find(|text| text.value.contains(&expansion)).unwrap_or(variable).name.clone();
        found.push(FileVariable {
            container: file.path.trim_end_matches(".env").to_owned(),
            key: file.key.clone(),
            name,
        });
    }

    found
}

fn has_changed_since(periods: &[Period], set_up: &Range<i64>) -> bool {
    periods.last().is_some_and(|last| set_up.end <= last.since_millis)
}

/// The times decide which periods are possible. The kubelet's read only chooses among those.
fn at_start(periods: &[Period], set_up: &Range<i64>) -> Holding {
    let ends = periods.iter().skip(1).map(|next| next.since_millis).chain([i64::MAX]);
    let overlaps = |(period, end): &(&Period, i64)| period.since_millis < set_up.end && set_up.start < *end;
    let mut possible: Vec<&Period> = periods.iter().zip(ends).filter(overlaps).map(|(period, _)| period).collect();
    let are_all_latest = possible.iter().all(|period| period.is_latest == Some(true));

    if let Some(read) = possible.iter().rfind(|period| period.was_read) {
        possible = vec![read];
    }

    match possible.last() {
        Some(last) if possible.iter().all(|period| period.is_latest == last.is_latest) => match last.is_latest {
            Some(true) if are_all_latest => Holding::Latest,
            Some(true) => Holding::LatestByAccessTime,
            Some(false) => Holding::Older(last.version.filter(|_| possible.len() == 1)),
            None => Holding::Unknown,
        },
        _ => Holding::Unknown,
    }
}
