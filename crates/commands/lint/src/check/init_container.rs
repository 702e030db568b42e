//! Gives all references of a pod to the init container's own code, which has the limits.

use std::collections::BTreeSet;

use references::entries;
use references::line::{self, Line, LineError, Target, TargetParser};

use crate::message::{self, Message};
use crate::search::pod_variable;

/// The references in the objects of `vault-resolve`: their words, and whether they are inside the text of a file.
pub(super) type Parts = BTreeSet<(String, bool)>;

/// `files` and `env` are SECRET_FILES and SECRET_ENV. An invalid line has its own finding.
pub(super) fn refusal(files: &str, env: &str, parts: &Parts) -> Option<Message> {
    let lines = [(files, line::file as TargetParser), (env, line::variable)].into_iter().flat_map(|(text, target)| {
        line::split(text).filter_map(move |text| Line::parse(text, target, &pod_variable).ok().flatten())
    });
    let parts = parts.iter().filter_map(|(words, is_in_file)| part(words, *is_in_file).ok());

    let mut sources = Vec::new();
    let mut all = Vec::new();
    let error = lines.chain(parts).find_map(|line| entries::add(&mut sources, &mut all, line, |_| None).err())?;

    Some(message::refused_by_init_container(&error))
}

fn part(words: &str, is_in_file: bool) -> Result<Line, LineError> {
    Line::new(Target::Part { number: 0, origin: String::new(), is_in_file }, words.split(' '), &pod_variable)
}
