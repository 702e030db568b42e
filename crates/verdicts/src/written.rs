//! Judges the Kubernetes Secrets that a pod of ours writes, and the pods that read them. It needs no Secret itself.
//!
//! Must never happen: a proof while such a Secret, or a pod that has read it, may have an older value.

use std::collections::{BTreeMap, BTreeSet};

use references::pod::SECRETS_TO_WRITE;
use references::summary::Written;
use serde::de::IgnoredAny;

use crate::object::PodObject;
use crate::pod::Pod;
use crate::selection::{Selection, path_of};
use crate::verdict::{Advice, State, Verdict};
use crate::workloads::Name;

/// The chart gives this label to the Deployment and to its pod.
pub const WRITER_LABEL: &str = "app.kubernetes.io/name=kubernetes-vault-secrets";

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

/// The selected Secrets, by namespace and name. One has two items while its pod is being replaced.
#[derive(Default)]
pub struct WrittenSecrets(BTreeMap<(String, String), Vec<SelectedSecret>>);

struct SelectedSecret {
    paths: Vec<String>,
    /// It is `None` unless the Secret is proven to have what Vault has.
    proven_since_seconds: Option<i64>,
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
    pub fn writes_secret_of(&self, reader: &Reader) -> bool {
        let is_near = self.name.namespace == reader.name.namespace;

        is_near && self.writer.as_ref().is_some_and(|writer| !writer.names.is_disjoint(&reader.secrets))
    }

    /// Names the Secrets in the verdicts about their sources, and adds a verdict for each that lacks the pod's values.
    pub(crate) fn add_written_secrets(&self, selection: &Selection, verdicts: &mut Vec<Verdict>) {
        let Some(writer) = &self.writer else { return };
        let selected = self.selected_secrets(selection);

        for verdict in verdicts.iter_mut().filter(|verdict| !verdict.is_proven()) {
            let has_path = |paths: &[String]| verdict.path.as_ref().is_some_and(|path| paths.contains(path));
            let names = selected.iter().filter(|(_, _, paths)| has_path(paths)).map(|(name, ..)| *name);

            if let names @ [_, ..] = &Vec::from_iter(names)[..] {
                verdict.detail += &format!(", for the Secret {}", names.join(" and "));
            }
        }

        for (name, written, paths) in selected {
            let verdict = match written {
                _ if self.is_terminating && !writer.is_running => continue,
                Some(Written { failure: Some(cause), .. }) => Verdict::new(
                    State::Failing,
                    format!("the Secret {name} is not up to date. {cause}"),
                    Advice::WriterLog,
                ),
                Some(Written { current_since_seconds: Some(_), .. }) if writer.is_running => continue,
                _ if writer.is_running && self.has_summary() => Verdict::new(
                    State::Unknown,
                    format!("the Secret {name} is still to be written"),
                    Advice::AwaitWriter,
                ),
                // The pod's own verdict has the cause, if the pod has failed.
                _ => {
                    Verdict::new(State::Unknown, format!("nothing shows what the Secret {name} has"), Advice::WriterLog)
                }
            };

            verdicts.push(Verdict { path: paths.into_iter().next(), ..verdict });
        }
    }

    /// Returns each Secret that may have a selected source, with what the pod says about it, and with those paths.
    fn selected_secrets(&self, selection: &Selection) -> Vec<(&str, Option<&Written>, Vec<String>)> {
        let summary = self.summary();
        let mut selected = Vec::new();

        for name in self.writer.iter().flat_map(|writer| &writer.names) {
            let written = summary.written.iter().find(|written| written.name == *name);
            let indexes = written.map_or_default(|written| written.sources.as_slice());
            let sources =
                indexes.iter().filter_map(|index| references::parse(&summary.sources.get(*index)?.source).ok());
            let sources = sources.map(|reference| reference.source);
            let sources = sources.filter(|source| selection.includes(source, self.shown_vault_namespace()));
            let paths = Vec::from_iter(sources.map(|source| path_of(&source)));

            let may_have_any = indexes.is_empty() && written.is_none_or(|one| one.current_since_seconds.is_none());
            if !paths.is_empty() || may_have_any {
                selected.push((name.as_str(), written, paths));
            }
        }

        selected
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
        for (name, written, paths) in pod.selected_secrets(selection) {
            let is_about_it = |verdict: &&Verdict| verdict.path.as_ref().is_none_or(|path| paths.contains(path));
            let is_proven = verdicts.iter().filter(is_about_it).all(Verdict::is_proven);
            let proven_since_seconds = written.and_then(|written| written.current_since_seconds).filter(|_| is_proven);

            let key = (pod.name.namespace.clone(), name.to_owned());
            self.0.entry(key).or_default().push(SelectedSecret { paths, proven_since_seconds });
        }
    }

    /// `object` is `secret/NAME` or `configmap/NAME`.
    pub fn has(&self, namespace: &str, object: &str) -> bool {
        object.strip_prefix("secret/").is_some_and(|name| self.0.contains_key(&(namespace.to_owned(), name.to_owned())))
    }

    pub fn of_reader(&self, reader: &Reader) -> Vec<Verdict> {
        let mut verdicts = Vec::new();

        for name in &reader.secrets {
            for secret in self.0.get(&(reader.name.namespace.clone(), name.clone())).into_iter().flatten() {
                let verdict = match secret.proven_since_seconds {
                    None => {
                        Verdict::doubt(format!("it reads the Secret {name}, which may be old"), Advice::WriterFirst)
                    }
                    // Both times are in whole seconds.
                    since if reader.created_seconds > since => Verdict::PROVEN,
                    Some(_) => Verdict::doubt(
                        format!("it is older than the values of the Secret {name}"),
                        Advice::UncertainStart,
                    ),
                };

                verdicts.push(Verdict { path: secret.paths.first().cloned(), ..verdict });
            }
        }

        verdicts
    }
}

impl Verdict {
    /// For a Deployment with [`WRITER_LABEL`]. Its Secrets stay, and nothing updates them.
    pub fn of_writer_without_pod() -> Self {
        Self::new(State::Unknown, "it has no pod, so its Secrets may have old values", Advice::StartWriter)
    }
}
