//! Judges the Kubernetes Secrets that a pod of ours writes, and the pods that read them. It needs no Secret itself.
//!
//! Must never happen: a proof while such a Secret, or a pod that has read it, may have an older value.

use std::collections::{BTreeMap, BTreeSet};

use references::pod::SECRETS_TO_WRITE;
use references::summary::{Since, Written};
use serde::de::IgnoredAny;

use crate::object::PodObject;
use crate::pod::Pod;
use crate::selection::{Selection, path_of};
use crate::verdict::{Advice, State, Verdict};
use crate::workloads::Name;

/// The ConfigMap that owns a Secret has this before the name of that Secret.
pub const OWNER_PREFIX: &str = "vault-secret-";

/// The container that writes the Secrets.
pub(crate) struct Writer {
    names: BTreeSet<String>,
    is_running: bool,
}

/// A pod that has got a Secret as variables or as files.
pub struct Reader {
    pub name: Name,
    pub workload: Name,
    secrets: BTreeSet<String>,
    /// On the API server's clock. The kubelet has read the Secrets at some later time.
    created_seconds: Option<i64>,
}

/// The Secrets by namespace and name. One has two items while its pod is being replaced.
#[derive(Default)]
pub struct WrittenSecrets(BTreeMap<(String, String), Vec<JudgedSecret>>);

/// A Secret that a writer has or had. The role `view` cannot list Secrets, so this comes from ConfigMaps.
pub struct KnownSecret {
    pub name: Name,
    pub trace: Trace,
}

/// What the ConfigMaps show of a Secret.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Trace {
    /// Kubernetes has deleted it with its owner.
    Removed,
    /// It was meant to stay. The user has deleted its owner, and may have left the Secret behind.
    Kept,
    Owner,
}

struct JudgedSecret {
    /// It is `None` if the Secret has no selected source.
    path: Option<String>,
    /// It is the verdict for each reader, if nothing shows since when the Secret has the current values.
    since: Result<Since, Verdict>,
}

impl Writer {
    pub(crate) fn of(pod: &PodObject) -> Option<Self> {
        pod.spec.containers.iter().find_map(|container| {
            let variable = container.env.iter().find(|variable| variable.name == SECRETS_TO_WRITE)?;
            let definitions: BTreeMap<String, IgnoredAny> = serde_json::from_str(&variable.value).ok()?;
            let is_running = pod.status_of(&container.name).state.running.is_some();

            Some(Self { names: definitions.into_keys().collect(), is_running })
        })
    }
}

impl Pod {
    pub fn is_writer(&self) -> bool {
        self.writer.is_some()
    }

    /// `name` is that of a Secret.
    pub fn writes(&self, namespace: &str, name: &str) -> bool {
        self.name.namespace == namespace && self.writer.as_ref().is_some_and(|writer| writer.names.contains(name))
    }

    pub fn writes_secret_of(&self, reader: &Reader) -> bool {
        reader.secrets.iter().any(|name| self.writes(&reader.name.namespace, name))
    }

    /// Names the Secrets in the verdicts about their sources, and adds a verdict for each that lacks the pod's values.
    ///
    /// That verdict counts for any selection, because the Secret may still have the values of its earlier references.
    pub(crate) fn add_written_secrets(&self, selection: &Selection, verdicts: &mut Vec<Verdict>) {
        let Some(writer) = &self.writer else { return };
        let secrets = self.written_secrets(selection);

        for verdict in verdicts.iter_mut().filter(|verdict| !verdict.is_proven()) {
            let has_path = |paths: &[String]| verdict.path.as_ref().is_some_and(|path| paths.contains(path));
            let names = secrets.iter().filter(|(_, _, paths)| has_path(paths)).map(|(name, ..)| *name);

            if let names @ [_, ..] = &Vec::from_iter(names)[..] {
                verdict.detail += &format!(", for the Secret {}", names.join(" and "));
            }
        }

        for (name, written, paths) in secrets {
            let (state, detail, advice) = match written {
                Some(Written { failure: Some(cause), .. }) => {
                    (State::Failing, format!("the Secret {name} is not up to date. {cause}"), Advice::WriterLog)
                }
                Some(Written { current: Some(_), .. }) if writer.is_running => continue,
                _ if writer.is_running && self.has_summary() => {
                    (State::Unknown, format!("the Secret {name} is still to be written"), Advice::AwaitWriter)
                }
                // The pod's own verdict has the cause, if the pod has failed.
                _ => (State::Unknown, format!("nothing shows what the Secret {name} has"), Advice::WriterLog),
            };

            verdicts.push(Verdict { path: paths.into_iter().next(), ..Verdict::new(state, detail, advice) });
        }
    }

    /// Returns each Secret with what the pod says about it, and with the paths of its selected sources.
    fn written_secrets(&self, selection: &Selection) -> Vec<(&str, Option<&Written>, Vec<String>)> {
        let summary = self.summary();
        let by_name = BTreeMap::from_iter(summary.written.iter().map(|written| (&written.name, written)));
        let selected_path = |index: &usize| {
            let source = references::parse(&summary.sources.get(*index)?.source).ok()?.source;
            selection.includes(&source, self.shown_vault_namespace()).then(|| path_of(&source))
        };

        let mut secrets = Vec::new();
        for name in self.writer.iter().flat_map(|writer| &writer.names) {
            let written = by_name.get(name).copied();
            let paths = written.iter().flat_map(|written| &written.sources).filter_map(selected_path).collect();
            secrets.push((name.as_str(), written, paths));
        }

        secrets
    }
}

impl Reader {
    pub fn of(pod: &PodObject) -> Option<Self> {
        let names = pod.read_objects().into_iter().filter_map(|name| Some(name.strip_prefix("secret/")?.to_owned()));
        let secrets = BTreeSet::from_iter(names);
        let created = pod.metadata.creation_timestamp.as_ref().and_then(|time| time.parse().ok());

        (!secrets.is_empty() && !pod.spec.node_name.is_empty()).then(|| Self {
            name: pod.own_name(),
            workload: pod.workload(),
            secrets,
            created_seconds: created.map(jiff::Timestamp::as_second),
        })
    }
}

impl WrittenSecrets {
    /// `verdicts` are those of the pod.
    pub fn add(&mut self, pod: &Pod, selection: &Selection, verdicts: &[Verdict]) {
        let is_running = pod.writer.as_ref().is_some_and(|writer| writer.is_running);
        // The failure of one Secret says nothing about another.
        let is_about_secret =
            |verdict: &&Verdict| matches!(verdict.advice, Some(Advice::WriterLog | Advice::AwaitWriter));
        let doubts =
            Vec::from_iter(verdicts.iter().filter(|verdict| !verdict.is_proven() && !is_about_secret(verdict)));

        for (name, written, paths) in pod.written_secrets(selection) {
            let is_about_it = |verdict: &&Verdict| verdict.path.as_ref().is_none_or(|path| paths.contains(path));
            let is_proven = is_running && !doubts.iter().any(is_about_it);
            let since =
                written.and_then(|written| written.current).filter(|_| is_proven).ok_or_else(|| may_be_old(name));

            let key = (pod.name.namespace.clone(), name.to_owned());
            self.0.entry(key).or_default().push(JudgedSecret { path: paths.into_iter().next(), since });
        }
    }

    /// Returns the verdict for the Secret itself, if it may still exist.
    pub fn add_without_writer(&mut self, secret: &KnownSecret) -> Option<Verdict> {
        let Name { namespace, name, .. } = &secret.name;
        let of_reader = if secret.trace == Trace::Owner {
            may_be_old(name)
        } else {
            Verdict::doubt(format!("it may have values of the removed Secret {name}"), Advice::RemovedSecret)
        };
        self.0.insert((namespace.clone(), name.clone()), vec![JudgedSecret { path: None, since: Err(of_reader) }]);

        let (detail, advice) = match secret.trace {
            Trace::Removed => return None,
            Trace::Kept => ("it may still exist, with old values", Advice::KeptSecret),
            Trace::Owner => ("no pod writes it, so it may have old values", Advice::StartWriter),
        };
        Some(Verdict::new(State::Unknown, detail, advice))
    }

    /// `object` is `secret/NAME` or `configmap/NAME`.
    pub fn has(&self, namespace: &str, object: &str) -> bool {
        object.strip_prefix("secret/").is_some_and(|name| self.0.contains_key(&(namespace.to_owned(), name.to_owned())))
    }

    pub fn of_reader(&self, reader: &Reader) -> Vec<Verdict> {
        let mut verdicts = Vec::new();

        for name in &reader.secrets {
            for secret in self.0.get(&(reader.name.namespace.clone(), name.clone())).into_iter().flatten() {
                // Both times are in whole seconds, so a pod from the same second counts as older.
                let is_older = |seconds| reader.created_seconds <= Some(seconds);
                let older_than = |what| {
                    Verdict::doubt(format!("it is older than the {what} of the Secret {name}"), Advice::UncertainStart)
                };

                let verdict = match (&secret.since, &secret.path) {
                    (Err(doubt), _) => doubt.clone(),
                    (Ok(since), Some(_)) if is_older(since.values_seconds) => older_than("values"),
                    (Ok(_), Some(_)) => Verdict::PROVEN,
                    (Ok(since), None) if is_older(since.sources_seconds) => older_than("references"),
                    (Ok(_), None) => continue,
                };

                verdicts.push(Verdict { path: secret.path.clone(), ..verdict });
            }
        }

        verdicts
    }
}

fn may_be_old(secret: &str) -> Verdict {
    Verdict::doubt(format!("it reads the Secret {secret}, which may be old"), Advice::WriterFirst)
}
