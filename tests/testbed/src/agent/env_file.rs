//! Reads a variable from a file in a volume (`fileKeyRef`).
//!
//! Must never happen: a file is accepted that the kubelet of the node's version refuses or reads differently. The
//! parsers here are stricter: they refuse what the kubelet would change or skip.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{ApiResource, DynamicObject};
use kube::{Api, Client, ResourceExt as _};
use serde::Deserialize;

use super::retry::retry;
use super::volumes;

/// The kubelet's buffer for one line, which includes the line break.
const LINE_BYTES: usize = 64 * 1024;
/// The kubelet of Kubernetes 1.34 reads `NAME=value`, and knows no quotes.
pub(crate) const QUOTES_SINCE_MINOR: u32 = 35;
/// An older kubelet does not know `fileKeyRef`, and gives the variable an empty value.
pub(crate) const FEATURE_SINCE_MINOR: u32 = 34;
/// An older kubelet takes an empty value for a missing key.
const EMPTY_VALUES_SINCE_MINOR: u32 = 38;
/// With this annotation, a pod's variables are read as by the kubelet of another minor version.
const MINOR_ANNOTATION: &str = "testbed/kubelet-minor";

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct FileKeyRef {
    volume_name: String,
    path: String,
    key: String,
    #[serde(default)]
    optional: bool,
}

/// The `fileKeyRef`s of a container, by their index in `env`. Our types of Kubernetes lack the field, so this reads the
/// pod again.
pub(super) async fn references(client: &Client, pod: &Pod, container: &str) -> Result<BTreeMap<usize, FileKeyRef>> {
    let (namespace, name) = (pod.namespace().unwrap_or_default(), pod.name_any());
    let pods: Api<DynamicObject> = Api::namespaced_with(client.clone(), &namespace, &ApiResource::erase::<Pod>(&()));
    let stored = retry(|| pods.get(&name)).await.context("cannot read the pod")?;
    ensure!(stored.uid() == pod.uid(), "the pod was replaced");

    let lists = ["initContainers", "containers"].map(|list| stored.data["spec"][list].as_array());
    let container = lists.into_iter().flatten().flatten().find(|one| one["name"] == container);
    let variables = container.and_then(|container| container["env"].as_array()).into_iter().flatten();
    variables
        .enumerate()
        .filter_map(|(index, variable)| Some((index, variable.pointer("/valueFrom/fileKeyRef")?)))
        .map(|(index, reference)| Ok((index, FileKeyRef::deserialize(reference)?)))
        .collect()
}

impl FileKeyRef {
    /// The value, or none if it is optional and missing. `directory` is the pod's.
    pub(super) fn read(&self, pod: &Pod, directory: &Path, minor_version: u32) -> Result<Option<String>> {
        let minor_version = pod.annotations().get(MINOR_ANNOTATION).map_or(Ok(minor_version), |minor| minor.parse())?;
        if minor_version < FEATURE_SINCE_MINOR {
            return Ok(Some(String::new()));
        }

        let mut all = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
        let volume = all.find(|volume| volume.name == self.volume_name && volume.empty_dir.is_some());
        let volume = volume.with_context(|| format!("fileKeyRef: there is no emptyDir {:?}", self.volume_name))?;
        self.read_in(&volumes::folder(directory, volume)?, minor_version)
    }

    /// The errors start with the kubelet's messages.
    fn read_in(&self, volume: &Path, minor_version: u32) -> Result<Option<String>> {
        let path = volume.join(&self.path);
        // A missing file is an error even if the variable is optional.
        let value = read_inside(volume, &path).and_then(|text| match minor_version {
            QUOTES_SINCE_MINOR.. => Ok(parse(&text)?.remove(&self.key)),
            _ => find_unquoted(&text, &self.key),
        });

        let is_found = |value: &String| !value.is_empty() || minor_version >= EMPTY_VALUES_SINCE_MINOR;
        match value.context("couldn't parse env file")?.filter(is_found) {
            None if !self.optional => bail!("environment variable key {:?} not found in file {path:?}", self.key),
            value => Ok(value),
        }
    }
}

/// The kubelet resolves symbolic links with the volume as their root.
fn read_inside(volume: &Path, path: &Path) -> Result<String> {
    let cannot_read = || format!("cannot read {}", path.display());
    let resolved = path.canonicalize().with_context(cannot_read)?;
    ensure!(resolved.starts_with(volume.canonicalize()?), "{} links to a file outside of its volume", path.display());
    fs::read_to_string(resolved).with_context(cannot_read)
}

fn check_lines(text: &str) -> Result<()> {
    ensure!(text.split('\n').all(|line| line.len() < LINE_BYTES), "a line has {LINE_BYTES} bytes or more");
    ensure!(!text.contains("\r\n"), "the kubelet drops a carriage return at the end of a line");
    ensure!(!text.contains('\0'), "a variable cannot contain NUL");
    Ok(())
}

/// The rest of the first line of the form `NAME=value`, with any quotes.
fn find_unquoted(text: &str, key: &str) -> Result<Option<String>> {
    check_lines(text)?;
    let joined = text.replace("\\\n", " ");
    for line in joined.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (name, value) = line.split_once('=').filter(|(name, _)| !name.is_empty()).context("a line lacks NAME=")?;
        if name.trim() == key {
            return Ok(Some(value.trim().to_owned()));
        }
    }

    Ok(None)
}

/// Parses lines of the form `NAME='value'`. A value may span lines, and has no escapes. Errors contain no values.
fn parse(text: &str) -> Result<BTreeMap<String, String>> {
    check_lines(text)?;
    let mut variables = BTreeMap::new();
    let mut rest = skip_comments(text);
    while !rest.is_empty() {
        let (name, quoted) = rest.split_once("='").context("a line does not start with NAME='")?;
        ensure!(!name.is_empty() && !name.contains(['=', ' ', '\t', '\n']), "a line does not start with NAME='");

        let (value, after) = quoted.split_once('\'').with_context(|| format!("{name} has no closing quote"))?;
        ensure!(!after.starts_with('#'), "{name} has no space before its comment, which Kubernetes 1.38 refuses");

        let after = after.trim_start_matches([' ', '\t']);
        ensure!(after.is_empty() || after.starts_with(['\n', '#']), "{name} has text after its closing quote");
        // The kubelet takes the first value, and a shell takes the last.
        ensure!(variables.insert(name.to_owned(), value.to_owned()).is_none(), "{name} is defined twice");

        rest = skip_comments(after);
    }

    Ok(variables)
}

/// Skips white space and comments.
fn skip_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches([' ', '\t', '\n']);
        let Some(comment) = text.strip_prefix('#') else { return text };
        text = comment.split_once('\n').map_or("", |(_, rest)| rest);
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn values_are_literal_and_may_span_lines() {
        let variables = parse("# a comment\n\n  A='$(B) \\n \"é\"' # another\nB='1\n# 2\nC=3\r4'").unwrap();
        let found: Vec<_> = variables.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(found, [("A", "$(B) \\n \"é\""), ("B", "1\n# 2\nC=3\r4")]);
    }

    #[test]
    fn what_the_kubelet_refuses_or_changes_is_an_error() {
        let line = |bytes: usize| format!("A='{}'\n", "x".repeat(bytes - "A=''".len()));
        assert!(parse(&line(LINE_BYTES - 1)).is_ok());

        let invalid = ["A=1", "A=\"1\"", "A ='1'", "A= '1'", "='1'", "A\nB='1'", "A='1", "A='1'2'", "A='1' B='2'"];
        let changed = ["A='1\r\n2'", "A='\0'", "A='1'#2", "A='1'\nA='2'", &line(LINE_BYTES)];
        for text in invalid.into_iter().chain(changed) {
            assert!(parse(text).is_err(), "{text:.20}");
        }
    }

    #[test]
    fn kubernetes_1_34_knows_no_quotes() {
        let find = |key| find_unquoted("# a comment\nA='swordfish'\nB='one\nC=3'\nD='4\n5'\nE='6'\n", key);
        for (key, value) in [("A", "'swordfish'"), ("B", "'one"), ("C", "3'")] {
            assert_eq!(find(key).unwrap().as_deref(), Some(value));
        }
        assert!(find("E").is_err());
    }

    #[test]
    fn empty_values_and_links_out_of_the_volume_fail() {
        let directory = tempfile::tempdir().unwrap();
        let volume = directory.path().join("volume");
        fs::create_dir(&volume).unwrap();

        for (file, link, target) in [("volume/file", "inside", "file"), ("file", "outside", "../file")] {
            fs::write(directory.path().join(file), "A='1'\nEMPTY=''\n").unwrap();
            symlink(target, volume.join(link)).unwrap();
        }

        let read = |path: &str, key: &str, optional| {
            FileKeyRef { volume_name: "v".into(), path: path.into(), key: key.into(), optional }.read_in(&volume, 37)
        };
        assert_eq!(read("inside", "A", false).unwrap().as_deref(), Some("1"));
        assert_eq!(read("inside", "EMPTY", true).unwrap(), None);
        assert!(read("inside", "EMPTY", false).is_err());
        assert!(read("outside", "A", true).is_err());
        assert!(read("missing", "A", true).is_err());
    }
}
