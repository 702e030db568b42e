//! `env-from --filename`: gives the pod templates of a manifest one line of `vault-secret-env` for each key of a secret.
//!
//! Must never happen: a change of anything but these two annotations, or the loss of a line that the pod still needs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use references::all_keys::{self, AllKeys, KeysError};
use references::text::Position;
use serde_json::json;
use zeroize::Zeroizing;

use super::splice::Splices;
use crate::check::SecretEnv;
use crate::command::read_file;
use crate::error::InputError;
use crate::object::{Manifests, Object, PREFIX};
use crate::pod::Pod;
use crate::search::{Reference, search};
use crate::workload;
use crate::yaml::{self, Budget, Input};

#[derive(Debug, thiserror::Error)]
pub enum AllKeysError {
    #[error("{0}. For a template of Helm, run this without --filename, and paste its output.")]
    Input(String),
    #[error("the file has no pod template with our label. Give one the label {PREFIX}approle or {PREFIX}role.")]
    NoTemplate,
    #[error(
        "the file has several pod templates with our label. Give each that needs this secret the annotation \
         `{PREFIX}all-keys: {0}`."
    )]
    SeveralTemplates(String),
    #[error("{0}.")]
    Annotation(#[from] all_keys::InvalidLine),
    #[error(transparent)]
    Keys(#[from] KeysError),
    #[error(
        "{0} already defines these variables in another way: {1:?}. Delete each definition, or keep it and add \
         --except KEY."
    )]
    Defined(String, Vec<String>),
    #[error(
        "{0} would lose the variables {1:?}, but its pod template has $(NAME) or another definition for each. Change \
         those places, or delete these lines yourself."
    )]
    StillUsed(String, Vec<String>),
    #[error("an anchor shares the annotations with another place. Run this without --filename, and paste its output.")]
    Shared,
}

impl From<InputError> for AllKeysError {
    fn from(error: InputError) -> Self {
        Self::Input(error.to_string().trim_end_matches('.').to_owned())
    }
}

pub struct Updated {
    /// It is `None` if the file needs no change.
    pub text: Option<Zeroizing<String>>,
    /// A line for each workload says what has changed.
    pub report: String,
}

/// The new values of the two annotations of one pod template, by their names.
type Annotations = BTreeMap<String, String>;

/// `keys` has all that the secret has in Vault.
pub fn with_all_keys(file: &Path, wanted: &AllKeys, keys: &[String]) -> Result<Updated, AllKeysError> {
    let whole = read_file(file)?;
    let text = wire::byte_order_mark::strip(&whole);
    let inputs = [Input::new(&file.display().to_string(), text.to_owned().into())];
    let manifests = Manifests::parse(&inputs, Budget::default())?;
    let objects = manifests.objects(None)?;

    let mut splices = Splices::new(text);
    let mut expected = scalars(&objects);
    let mut report = String::new();
    for (index, pod) in templates(&objects, wanted)? {
        let (annotations, changes) = updated(&objects[index], &pod, wanted, keys)?;
        splices.merge(pod.node, &json!({"metadata": {"annotations": annotations}}));
        report += &format!("{}: {changes}\n", objects[index].full_name());

        for (name, value) in annotations {
            let steps = ["metadata", "annotations", &name].map(yaml::Step::Key);
            expected.insert((index, yaml::show(&[&pod.path[..], &steps].concat())), value.into());
        }
    }

    // An alias repeats the text of its anchor, so a change there may reach further.
    let new = [inputs[0].edited(&(0..text.len()), &splices.new)];
    let reread = Manifests::parse(&new, Budget::default()).map_err(|_| AllKeysError::Shared)?;
    if scalars(&reread.objects(None)?) != expected {
        return Err(AllKeysError::Shared);
    }

    let mark = &whole[..whole.len() - text.len()];
    Ok(Updated { text: (!splices.new.is_empty()).then(|| [mark, &new[0].text].concat().into()), report })
}

/// Returns those that already want this secret, or else the only one with our label. Each has the index of its object.
fn templates<'a>(objects: &[Object<'a>], wanted: &AllKeys) -> Result<Vec<(usize, Pod<'a>)>, AllKeysError> {
    let mut labelled = Vec::new();
    let mut named = Vec::new();

    for (index, object) in objects.iter().enumerate() {
        for pod in workload::pods(object).into_iter().filter(|pod| pod.has_label() && pod.init_container.is_none()) {
            let lines = all_keys::parse(pod.option(all_keys::NAME).unwrap_or_default())?;
            let list = if lines.iter().any(|line| line.source == wanted.source) { &mut named } else { &mut labelled };
            list.push((index, pod));
        }
    }

    match (named.is_empty(), labelled.len()) {
        (false, _) => Ok(named),
        (true, 1) => Ok(labelled),
        (true, 0) => Err(AllKeysError::NoTemplate),
        (true, _) => Err(AllKeysError::SeveralTemplates(wanted.source.to_string())),
    }
}

/// Also returns the changes in words.
fn updated(
    object: &Object<'_>,
    pod: &Pod<'_>,
    wanted: &AllKeys,
    keys: &[String],
) -> Result<(Annotations, String), AllKeysError> {
    let mut secrets = all_keys::parse(pod.option(all_keys::NAME).unwrap_or_default())?;
    let earlier = secrets.iter_mut().find(|secret| secret.source == wanted.source).map(|one| one.merge(wanted));
    secrets.extend(earlier.is_none().then(|| wanted.clone()));
    let wanted = secrets.iter().find(|secret| secret.source == wanted.source).expect("it was found or added above");

    let keys = BTreeSet::from_iter(keys.iter().map(String::as_str));
    let own = Definitions::of(pod, wanted, &keys, earlier.is_some());
    let added = Vec::from_iter(keys.into_iter().filter(|key| wanted.wants(key) && !own.has(key)));
    all_keys::check_keys(&added, own.references + added.len() * own.readers.len())?;

    let defined = Vec::from_iter(added.iter().filter(|key| own.names.contains(**key)).map(|key| (*key).to_owned()));
    if !defined.is_empty() {
        return Err(AllKeysError::Defined(object.full_name().to_string(), defined));
    }

    let gone = own.gone.values().map(|target| target.rsplit('/').next().unwrap_or_default());
    let used = Vec::from_iter(gone.filter(|name| !added.contains(name) && is_used(pod, name)).map(str::to_owned));
    if !used.is_empty() {
        return Err(AllKeysError::StillUsed(object.full_name().to_string(), used));
    }

    let old = pod.option("secret-env").unwrap_or_default();
    let kept =
        (1..).zip(old.lines()).filter(|(number, _)| !own.gone.contains_key(number)).map(|(_, line)| line.to_owned());
    let new = added.iter().map(|key| format!("{}{}", own.prefix, wanted.line(key)));
    let is_unchanged = added.is_empty() && own.gone.is_empty();
    let lines = if is_unchanged { old.to_owned() } else { kept.chain(new).map(|line| line + "\n").collect() };

    let removed = Vec::from_iter(own.gone.values().map(String::as_str));
    let changes = [("added", added), ("removed", removed)].into_iter().filter(|(_, names)| !names.is_empty());
    let changes = Vec::from_iter(changes.map(|(what, names)| format!("{what} {}", names.join(", ")))).join("; ");

    let secrets = Vec::from_iter(secrets.iter().map(AllKeys::to_string)).join("\n");
    let annotations = [(format!("{PREFIX}secret-env"), lines), (format!("{PREFIX}{}", all_keys::NAME), secrets)];
    Ok((annotations.into(), if is_unchanged { "each key has its line".to_owned() } else { changes }))
}

/// Without its line, the container would get `$(NAME)` as text, or the value that the line has replaced.
fn is_used(pod: &Pod<'_>, name: &str) -> bool {
    let expansion = format!("$({name})");
    let mut is_expanded = false;
    pod.node.walk(&mut |_, node| {
        is_expanded |= node.text().is_some_and(|text| text.contains(&expansion));
        true
    });

    let mut variables = pod.containers().flat_map(|container| container.node.items_at(&["env"]));
    is_expanded || variables.any(|variable| variable.text_at(&["name"]) == Some(name))
}

/// What a pod template already says about one secret.
#[derive(Default)]
struct Definitions<'a> {
    /// A new line starts with this `CONTAINER/`, or with nothing.
    prefix: &'a str,
    /// The containers that a new line reaches, each with the keys that it has, perhaps under other names.
    readers: BTreeMap<String, BTreeSet<String>>,
    /// A new line must not replace these variables.
    names: BTreeSet<&'a str>,
    /// The lines whose key Vault no longer has, or the user leaves out now, by their numbers.
    gone: BTreeMap<usize, String>,
    /// Each counts once for each container that gets it.
    references: usize,
}

impl<'a> Definitions<'a> {
    /// `keys` has all that Vault has. `is_update` says whether the template already wants all keys of this secret.
    fn of(pod: &Pod<'a>, wanted: &AllKeys, keys: &BTreeSet<&str>, is_update: bool) -> Self {
        let of_secret = |value: &str| {
            let is_whole = |one: &Reference| one.position == Position::WholeValue && one.source == wanted.source;
            search(value).references.pop().filter(is_whole)
        };
        let split = |target: &'a str| target.split_at(target.find('/').map_or(0, |slash| slash + 1));
        let env = SecretEnv::of(pod);
        let reached = |prefix: &str| {
            let reaches = |name: &String| prefix.strip_suffix('/').map_or(env.selects(name), |only| only == name);
            Vec::from_iter(pod.containers().map(|container| container.name.into_owned()).filter(reaches))
        };

        // A new key goes to the container that the user has given all others.
        let of_lines = env.lines.iter().filter(|line| of_secret(&line.value).is_some());
        let prefixes = BTreeSet::from_iter(of_lines.map(|line| split(line.target).0));
        let prefix = prefixes.first().copied().filter(|_| is_update && prefixes.len() == 1).unwrap_or_default();
        let readers = reached(prefix).into_iter().map(|name| (name, BTreeSet::new())).collect();
        let mut own = Self { prefix, readers, ..Self::default() };

        for line in &env.lines {
            let (prefix, name) = split(line.target);
            let reference = of_secret(&line.value);
            let is_left_out = !wanted.wants(name)
                && pod.option("secret-env").is_some_and(|lines| {
                    lines.lines().any(|text| text.trim().strip_prefix(prefix) == Some(&wanted.line(name)))
                });
            if is_left_out || reference.as_ref().is_some_and(|one| !one.is_optional && !exists(&one.key, keys)) {
                own.gone.insert(line.number, line.target.to_owned());
                continue;
            }

            for container in reached(prefix) {
                own.references += 1;
                own.add(&container, name, reference.as_ref());
            }
        }

        for container in pod.containers() {
            for variable in container.node.items_at(&["env"]) {
                let reference = variable.text_at(&["value"]).and_then(of_secret);
                own.add(&container.name, variable.text_at(&["name"]).unwrap_or_default(), reference.as_ref());
            }
        }

        own
    }

    fn add(&mut self, container: &str, name: &'a str, reference: Option<&Reference>) {
        let Some(keys) = self.readers.get_mut(container) else { return };

        keys.extend(reference.map(|reference| reference.key.clone()));
        if reference.is_none_or(|reference| reference.key != name) {
            self.names.insert(name);
        }
    }

    fn has(&self, key: &str) -> bool {
        self.readers.values().all(|keys| keys.contains(key))
    }
}

/// Vault shows no nested keys.
fn exists(key: &str, keys: &BTreeSet<&str>) -> bool {
    keys.contains(key) || key.split_once('.').is_some_and(|(object, _)| keys.contains(object))
}

/// Returns each text by the index of its object and by its path.
fn scalars(objects: &[Object<'_>]) -> BTreeMap<(usize, String), Zeroizing<String>> {
    let mut all = BTreeMap::new();
    for (index, object) in objects.iter().enumerate() {
        object.node.walk(&mut |path, node| {
            all.extend(node.text().map(|text| ((index, yaml::show(path)), text.to_owned().into())));
            true
        });
    }

    all
}
