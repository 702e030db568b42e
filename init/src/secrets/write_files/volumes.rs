//! The volumes for files, for variables and for copies of objects. If new values cannot be written to all, all keep their
//! files.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use aws_lc_rs::digest::{Context, SHA256, SHA256_OUTPUT_LEN};
use references::line::Target;
use rustix::fs::{StatVfsMountFlags, fstatvfs};
use zeroize::Zeroizing;

use super::bundle::{pack, unpack};
use super::convert::comparable;
use super::env_file;
use super::errors::Errors;
use super::generations::Generations;
use super::places;
use super::render::{Trees, edit_name, is_rendered, part_name, render};
use crate::exit::{Cause, ExitError};
use crate::files::directory::Directory;
use crate::log;
use crate::secrets::history::Digests;
use crate::secrets::plan::edit::Edit;
use crate::secrets::plan::snapshot::PRIVATE_MODE;
use crate::secrets::plan::template::{Resolved, Template};
use crate::secrets::plan::{Entry, Plan};
use crate::secrets::read_vault::values::Values;
use crate::secrets::tree::{File, Tree};

/// A volume is `None` if the plan has nothing for it.
pub(crate) struct Volumes {
    pub(crate) plan: Arc<Plan>,
    files: Option<Directory>,
    env: Option<Directory>,
    copies: Vec<Directory>,
    /// What was last written as bundles. Otherwise each read of one source would unpack all of them.
    bundled: Mutex<Option<Arc<Trees>>>,
}

/// Of the values of one source that the pod uses. It must not leave the pod: a weak password can be guessed from it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Digest([u8; SHA256_OUTPUT_LEN]);

pub(crate) struct Comparison {
    /// In the files.
    pub(crate) current: Digest,
    pub(crate) new: Digest,
}

/// Describes a source whose files already have the values that Vault has sent.
pub(crate) struct Unchanged {
    pub(crate) comparison: Comparison,
    pub(crate) digests: Digests,
}

struct Update<'a> {
    directory: &'a Directory,
    current: &'a Tree,
    new: &'a Tree,
}

impl Volumes {
    /// Keeps the current files, and repairs them if a process was killed while it wrote.
    pub(crate) fn open(plan: Arc<Plan>, credentials: &Directory) -> Result<Self, ExitError> {
        let open = |variable, path: &Path| {
            Directory::open_as(variable, path).map_err(|failure| ExitError::new(Cause::Volume, failure.what))
        };

        let has_files = plan.writes_secrets || plan.entries.iter().any(|entry| entry.target.is_file());
        let has_env = plan.entries.iter().any(|entry| !entry.target.is_file()) || plan.resolved.is_some();
        let files = has_files.then(|| open("SECRETS_PATH", &plan.files_path)).transpose()?;
        let env = has_env.then(|| open("SECRET_ENV_PATH", &plan.env_path)).transpose()?;

        let copy_paths = plan.resolved.iter().flat_map(|resolved| &resolved.volumes);
        let copies = copy_paths.map(|path| open("the copy of a volume", path)).collect::<Result<_, _>>()?;
        let volumes = Self { plan, files, env, copies, bundled: Mutex::default() };
        for (index, directory) in volumes.directories().enumerate() {
            if volumes.directories().take(index).chain([credentials]).any(|other| directory.is_same(other)) {
                let what = "CREDENTIALS_PATH, SECRETS_PATH and SECRET_ENV_PATH must be different directories.";
                return Err(ExitError::new(Cause::Configuration, what));
            }
        }

        volumes.for_each(Generations::repair)?;
        Ok(volumes)
    }

    /// Writes these sources, and takes all others from the current files. Returns whether a file has changed.
    pub(crate) fn update(&self, answers: &[(usize, &Values)]) -> Result<bool, ExitError> {
        let current = self.read()?;
        self.replace(&current, render(&self.plan, answers, &current)?)
    }

    /// Writes all sources, and takes nothing from the current files.
    pub(crate) fn replace_all(&self, answers: &[(usize, &Values)]) -> Result<(), ExitError> {
        self.replace(&*self.read()?, render(&self.plan, answers, &Trees::default())?).map(drop)
    }

    /// For a pod that writes Kubernetes Secrets. An entry loses its files when it gets an error.
    pub(crate) fn change_errors(&self, change: impl FnOnce(&mut Errors)) -> Result<(), ExitError> {
        let current = self.read()?;
        let mut errors = Errors::of(&self.plan, &current.files);
        change(&mut errors);

        let mut changed = Trees::clone(&current);
        errors.write(&mut changed.files);
        self.replace(&current, render(&self.plan, &[], &changed)?).map(drop)
    }

    /// The kubelet reads the file of a container's variables only when it starts that container.
    pub(crate) fn has_started_with_current_variables(&self, container: &str) -> bool {
        let was_read = |env| apply(env, |generations| generations.was_read(&env_file::file_name(container)));
        self.env.as_ref().is_some_and(|env| was_read(env).unwrap_or(false))
    }

    /// A volume without access times hides the start of a container.
    pub(crate) fn shows_container_starts(&self) -> bool {
        let mount = self.env.as_ref().and_then(|env| fstatvfs(env.fd()).ok());
        mount.is_some_and(|mount| !mount.f_flag.contains(StatVfsMountFlags::NOATIME))
    }

    /// Writes a copy again, with the current values. Returns whether a file has changed.
    pub(crate) fn apply_edit(&self, resolved: &Resolved, edit: Edit) -> Result<bool, ExitError> {
        let current = self.read()?;
        let mut edited = Trees::clone(&current);
        edited.copies[edit.volume] = edit.files;

        let content = encode(edit.templates.iter());
        if content == encode(resolved.templates_of(edit.volume)) {
            edited.env.remove(&edit_name(edit.volume));
        } else {
            edited.env.insert(edit_name(edit.volume), File { mode: PRIVATE_MODE, content });
        }

        self.replace(&current, render(&self.plan, &[], &edited)?)
    }

    fn replace(&self, current: &Trees, new: Trees) -> Result<bool, ExitError> {
        let mut changed = Vec::new();
        for ((directory, current), new) in self.directories().zip(self.trees(current)).zip(self.trees(&new)) {
            if !contents(current).eq(contents(new)) {
                changed.push(Update { directory, current, new });
            }
        }

        self.remember(None);
        if let Err(failure) = write(&changed, self.plan.writes_secrets) {
            if let Err(second) = self.for_each(Generations::repair) {
                log::error(&second.what);
            }
            return Err(failure);
        }

        let has_changed = !changed.is_empty();
        self.remember(self.plan.writes_secrets.then(|| Arc::new(new)));
        Ok(has_changed)
    }

    fn remember(&self, trees: Option<Arc<Trees>>) {
        *self.bundled.lock().unwrap_or_else(PoisonError::into_inner) = trees;
    }

    /// Returns those of each source.
    pub(crate) fn digests(&self) -> Result<Vec<Digests>, ExitError> {
        let mut digests = places::digests(&self.plan, &*self.read()?, None);

        Ok((0..self.plan.sources.len()).map(|source| digests.remove(&source).unwrap_or_default()).collect())
    }

    pub(crate) fn digests_of(&self, source: usize) -> Result<Digests, ExitError> {
        Ok(self.digests_in(&*self.read_source(source)?, source))
    }

    fn digests_in(&self, trees: &Trees, source: usize) -> Digests {
        places::digests(&self.plan, trees, Some(source)).remove(&source).unwrap_or_default()
    }

    /// Reads only the files of this source. Returns `None` if one of them differs, or cannot be read.
    pub(crate) fn unchanged(&self, source: usize, values: &Values) -> Option<Unchanged> {
        let current = self.read_source(source).ok()?;
        let has_error = Errors::of(&self.plan, &current.files).has_source(&self.plan, source);
        if has_error || !self.entries_of(source).all(|entry| is_rendered(&self.plan, entry, values, &current)) {
            return None;
        }

        let digest = self.digest(source, &current);
        let comparison = Comparison { current: digest, new: digest };

        Some(Unchanged { comparison, digests: self.digests_in(&current, source) })
    }

    fn entries_of(&self, source: usize) -> impl Iterator<Item = &Entry> {
        self.plan.entries.iter().filter(move |entry| entry.source == source)
    }

    /// Returns a comparison for each source, and writes nothing.
    pub(crate) fn compare(&self, answers: &[(usize, &Values)]) -> Result<Vec<Comparison>, ExitError> {
        if answers.is_empty() {
            return Ok(Vec::new());
        }

        let current = self.read()?;
        let new = render(&self.plan, answers, &current)?;
        let compare = |source| Comparison { current: self.digest(source, &current), new: self.digest(source, &new) };
        Ok(answers.iter().map(|(source, _)| compare(*source)).collect())
    }

    fn digest(&self, source: usize, trees: &Trees) -> Digest {
        let mut hash = Context::new(&SHA256);
        for entry in self.entries_of(source) {
            let parts = trees.parts(entry).unwrap_or_default();
            // A value may move from one optional key to another.
            hash.update(&parts.len().to_le_bytes());

            for (key, value) in parts {
                for bytes in [key.as_bytes(), &comparable(entry, value)] {
                    hash.update(&bytes.len().to_le_bytes());
                    hash.update(bytes);
                }
            }
        }

        Digest(hash.finish().as_ref().try_into().expect("the length of SHA-256"))
    }

    /// The sources that [`Volumes::update`] needs, because the volumes do not have all of their values.
    pub(crate) fn missing(&self) -> Vec<usize> {
        let current = self.read().unwrap_or_default();
        let is_missing = |source: &usize| {
            self.plan.entries.iter().any(|entry| entry.source == *source && current.parts(entry).is_none())
        };
        (0..self.plan.sources.len()).filter(is_missing).collect()
    }

    /// Changes whenever a file does, and says nothing about the content. `with_variables`: they count too.
    pub(crate) fn version(&self, with_variables: bool) -> Result<String, ExitError> {
        let env = self.env.iter().filter(|_| with_variables);
        let mut version = String::new();
        for directory in self.files.iter().chain(env).chain(&self.copies) {
            version.extend(apply(directory, Generations::current)?);
        }
        Ok(version)
    }

    /// Removes all secrets.
    pub(crate) fn clear(&self) -> Result<(), ExitError> {
        self.remember(None);
        self.for_each(Generations::clear)
    }

    fn read(&self) -> Result<Arc<Trees>, ExitError> {
        if let Some(trees) = &*self.bundled.lock().unwrap_or_else(PoisonError::into_inner) {
            return Ok(Arc::clone(trees));
        }

        let read = |directory: &Directory| {
            apply(directory, |generations| {
                let tree = generations.read()?;
                if self.plan.writes_secrets { unpack(&tree) } else { Ok(tree) }
            })
        };

        let [files, env] = [&self.files, &self.env].map(|directory| directory.as_ref().map_or(Ok(Tree::new()), read));
        let copies = self.copies.iter().map(read).collect::<Result<_, _>>()?;
        Ok(Arc::new(Trees { files: files?, env: env?, copies }))
    }

    /// Reads the files with the values of one source. The copies are left out, because they only repeat those values.
    fn read_source(&self, source: usize) -> Result<Arc<Trees>, ExitError> {
        if self.plan.writes_secrets {
            return self.read();
        }

        let mut files = BTreeSet::new();
        let mut env = BTreeSet::new();

        for entry in self.entries_of(source) {
            match &entry.target {
                Target::File(name) | Target::Directory(name) => _ = files.insert(name.trim_end_matches('/').to_owned()),
                Target::Variable { container, .. } => _ = env.insert(env_file::file_name(container)),
                Target::Part { number, .. } => {
                    env.insert(part_name(*number));
                    // An edit may have moved the value to another text.
                    env.extend((0..self.copies.len()).map(edit_name));
                }
            }
        }

        Ok(Arc::new(Trees {
            files: read_some(self.files.as_ref(), &files)?,
            env: read_some(self.env.as_ref(), &env)?,
            copies: Vec::new(),
        }))
    }

    fn directories(&self) -> impl Iterator<Item = &Directory> {
        self.files.iter().chain(&self.env).chain(&self.copies)
    }

    /// In the order of [`Volumes::directories`].
    fn trees<'a>(&self, trees: &'a Trees) -> impl Iterator<Item = &'a Tree> {
        let files = self.files.is_some().then_some(&trees.files);
        let env = self.env.is_some().then_some(&trees.env);
        files.into_iter().chain(env).chain(&trees.copies)
    }

    /// An error in one volume does not skip the others.
    fn for_each<'a>(&'a self, step: fn(Generations<'a>) -> io::Result<()>) -> Result<(), ExitError> {
        let results: Vec<_> = self.directories().map(|directory| apply(directory, step)).collect();
        results.into_iter().collect()
    }
}

fn read_some(directory: Option<&Directory>, names: &BTreeSet<String>) -> Result<Tree, ExitError> {
    match directory {
        Some(directory) if !names.is_empty() => apply(directory, |generations| generations.read_some(names)),
        _ => Ok(Tree::new()),
    }
}

fn encode<'a>(templates: impl Iterator<Item = &'a Template>) -> Zeroizing<Vec<u8>> {
    serde_json::to_vec(&templates.collect::<Vec<_>>()).expect("strings and numbers can be encoded").into()
}

fn contents(tree: &Tree) -> impl Iterator<Item = (&String, &[u8])> {
    tree.iter().map(|(path, file)| (path, file.content.as_slice()))
}

/// Prepares all volumes before it changes one, because only preparing needs space.
fn write(changed: &[Update], as_bundle: bool) -> Result<(), ExitError> {
    let mut prepared = Vec::new();
    for Update { directory, current, new } in changed {
        let prepare = |generations: Generations<'_>| {
            if as_bundle { generations.prepare(&pack(new), &Tree::new()) } else { generations.prepare(new, current) }
        };
        prepared.push((directory, apply(directory, prepare)?));
    }
    prepared.iter().try_for_each(|(directory, new)| apply(directory, |generations| generations.activate(new)))
}

fn apply<'a, T>(directory: &'a Directory, step: impl FnOnce(Generations<'a>) -> io::Result<T>) -> Result<T, ExitError> {
    step(Generations(directory.fd())).map_err(|e| {
        let why = match e.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                "the volume is full. Raise its sizeLimit: an update needs room for two copies of all files".to_owned()
            }
            _ => e.to_string(),
        };
        ExitError::new(Cause::Volume, directory.unwritable(&why).what)
    })
}
