//! An edit of the Secrets and ConfigMaps in a volume, after the pod's start.
//!
//! An edit can use only the references that its object had in this volume at the start. Otherwise a user who may edit the
//! object could make a running pod read any secret.

use std::path::PathBuf;

use references::encoding::Encoding;
use references::env_file::variable_key;
use references::line::Line;
use references::uses::Place;
use references::{place, text};

use super::objects::{self, PodObjects};
use super::snapshot::{Destination, Snapshot};
use super::template::{Resolved, Template};
use super::{Plan, check};
use crate::exit::{Cause, ExitError};
use crate::secrets::tree::Tree;
use crate::variables::Get;

const NEW_REFERENCE: &str = "the object did not have it when the pod started, or it had other options";

/// The new content of a copy.
pub(crate) struct Edit {
    /// An index into [`Resolved::volumes`].
    pub(crate) volume: usize,
    /// The values without a reference.
    pub(crate) files: Tree,
    pub(crate) templates: Vec<Template>,
}

impl Resolved {
    /// For each volume, the directories at which the kubelet updates its objects.
    pub(crate) fn object_paths(&self, get: Get<'_>) -> Result<Vec<Vec<PathBuf>>, ExitError> {
        let description = objects::description(get)?;
        let paths_of = |volume: usize| {
            let sources = description.volume_sources.iter().filter(|source| source.volume == self.volume_name(volume));
            let mut paths: Vec<PathBuf> = sources.map(|source| objects::path(get, &source.object)).collect();
            paths.dedup();
            paths
        };
        Ok((0..self.volumes.len()).map(paths_of).collect())
    }
}

impl Plan {
    pub(crate) fn read_edit(&self, resolved: &Resolved, volume: usize, get: Get<'_>) -> Result<Edit, ExitError> {
        let mut pod = PodObjects::read(get)?;
        let name = resolved.volume_name(volume);
        pod.uses.retain(|used| matches!(&used.place, Place::File { volume, .. } if *volume == name));

        let (snapshot, mut start_files) = Snapshot::take(&pod)?;
        let mut templates = Vec::new();
        for text in snapshot.texts {
            let known = resolved.templates_of(volume).filter(|template| template.object() == text.object());
            let known: Vec<usize> = known.flat_map(Template::parts).collect();
            let told = place::told_format(text.destination.holder(&text.origin), &text.content.0);
            let find = |line: Line| self.find_part(&known, line, told).ok_or_else(|| NEW_REFERENCE.to_owned());
            templates.push(Template::parse(text, get, find)?);
        }

        Ok(Edit { volume, files: start_files.copies.swap_remove(volume), templates })
    }

    /// Whether the objects have an edit that `keep` cannot apply: in a variable, or with a new reference.
    pub(crate) fn needs_full_run(&self, now: Option<&Self>, get: Get<'_>) -> bool {
        let (Some(resolved), Some(new)) = (&self.resolved, now) else { return false };
        let is_same_part = |own: usize, other: usize| {
            let own = &self.entries[own];
            let other = &new.entries[other];
            self.sources[own.source] == new.sources[other.source]
                && own.key == other.key
                && own.options == other.options
        };

        self.variable_templates().count() != new.variable_templates().count()
            || self
                .variable_templates()
                .zip(new.variable_templates())
                .any(|(own, other)| !own.is_same(other, is_same_part))
            || (0..resolved.volumes.len()).any(|volume| self.read_edit(resolved, volume, get).is_err())
    }

    /// Fails if a container that starts with the current files would read a reference as text, after an edit.
    pub(crate) fn check_restart(&self, get: Get<'_>) -> Result<(), ExitError> {
        let pod = PodObjects::read(get)?;
        if !pod.ignores_references {
            check::unnamed_objects(&pod)?;
        }
        check::env_from(&pod)?;

        for used in pod.uses.iter().filter(|used| pod.is_named(&used.key.object)) {
            let Place::Variable { container, index } = &used.place else { continue };
            let destination = Destination::Variable { container: container.clone(), key: variable_key(*index) };
            if self.variable_templates().any(|template| template.destination == destination) {
                continue;
            }

            if pod.value(&used.key)?.is_some_and(|value| text::first_line(&text::searchable(&value)).is_some()) {
                let what = format!("An edit has put a reference into {}. Replace the pod.", used.key.origin());
                return Err(ExitError::new(Cause::Reference, what));
            }
        }

        Ok(())
    }

    /// `told`: the format of the file. `lint --fix` names it, and a reference without an encoding means the same.
    fn find_part(&self, known: &[usize], mut line: Line, told: Option<Encoding>) -> Option<usize> {
        let source = self.sources.iter().position(|source| *source == line.source)?;
        let find = |line: &Line| known.iter().copied().find(|number| self.entries[*number].is_same_part(source, line));

        find(&line).or_else(|| {
            line.options.encoding.take_if(|named| Some(named.name()) == told.map(Encoding::name))?;
            find(&line)
        })
    }
}
