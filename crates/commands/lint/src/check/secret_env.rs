//! The lines of `vault-secret-env`, as the mutating policy reads them.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;

use references::variable::is_valid_name;
use regex::Regex;
use zeroize::Zeroizing;

use crate::message::Malformed;
use crate::pod::Pod;

/// The pattern of `seemsJoined` in the policy.
static JOINED_LINES: LazyLock<Regex> = LazyLock::new(|| {
    let further_line = r"#\S.*\s([a-z0-9-]+/)?([A-Z_][A-Z0-9_]*=.*#|[\w.-]+=(vault:)?[\w~-]+/[^\s#]*#\w)";
    let plain_line_first = r"^[^=]*=(vault:)?[\w~-]+/[^\s#]*#\S+\s+[\w./-]+=";

    Regex::new(&format!("{further_line}|{plain_line_first}")).expect("the pattern is valid")
});

#[derive(Default)]
pub(crate) struct SecretEnv<'a> {
    pub(crate) lines: Vec<EnvLine<'a>>,
    pub(super) errors: Vec<(usize, Malformed)>,
    /// For each variable, the containers that its lines name.
    targets: HashMap<&'a str, HashSet<Option<&'a str>>>,
    /// `vault-containers`.
    selected: HashSet<&'a str>,
}

pub(crate) struct EnvLine<'a> {
    pub(crate) number: usize,
    /// The text before `=`.
    pub(crate) target: &'a str,
    /// The policy makes this the variable's value.
    pub(crate) value: Zeroizing<String>,
    pub(super) seems_joined: bool,
}

impl<'a> SecretEnv<'a> {
    pub(crate) fn of(pod: &Pod<'a>) -> Self {
        let selected = pod.option("containers").unwrap_or_default().split(',').map(str::trim);
        let mut env = Self { selected: selected.filter(|name| !name.is_empty()).collect(), ..Self::default() };
        let containers: HashSet<_> = pod.containers().map(|container| container.name).collect();
        for (index, line) in pod.option("secret-env").unwrap_or_default().lines().enumerate() {
            let line = wire::byte_order_mark::strip(line).trim();
            if !line.is_empty()
                && !line.starts_with('#')
                && let Err(error) = env.add(index + 1, line, &containers)
            {
                env.errors.push((index + 1, error));
            }
        }

        env
    }

    fn add(&mut self, number: usize, line: &'a str, containers: &HashSet<Cow<'_, str>>) -> Result<(), Malformed> {
        let (target, text) = line.split_once('=').ok_or(Malformed::InvalidLine)?;
        let (container, name) =
            target.split_once('/').map_or((None, target), |(container, name)| (Some(container), name));

        let is_text = text.contains("${vault:");
        let has_key =
            if is_text { text.contains('#') } else { text.split(' ').next().is_some_and(|word| word.contains('#')) };
        if !is_valid_name(name) || !has_key {
            return Err(Malformed::InvalidLine);
        }

        if container.is_some_and(|name| !containers.contains(name)) {
            return Err(Malformed::UnknownContainer);
        }
        if !self.targets.entry(name).or_default().insert(container) {
            return Err(Malformed::RepeatedLine);
        }

        let text = if is_text { text } else { text.split(" #").next().unwrap_or_default() }.trim();
        let unquoted = ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
        let value = unquoted.unwrap_or(text);
        let has_prefix = is_text || value.trim_start_matches(">>").starts_with("vault:");
        let value = format!("{}{value}", if has_prefix { "" } else { "vault:" }).into();
        self.lines.push(EnvLine { number, target, value, seems_joined: is_text && JOINED_LINES.is_match(line) });

        let has_comment =
            text.split_once("${vault:").is_some_and(|(_, rest)| rest.contains(" #") || rest.contains("\t#"));
        if has_comment && unquoted.is_none() { Err(Malformed::Comment) } else { Ok(()) }
    }

    /// Whether a line without a prefix applies to this container.
    pub(crate) fn selects(&self, container: &str) -> bool {
        self.selected.is_empty() || self.selected.contains(container)
    }

    /// Whether a line replaces this variable.
    pub(super) fn defines(&self, container: &str, name: &str) -> bool {
        let is_selected = self.selects(container);
        let Some(containers) = self.targets.get(name) else { return false };
        containers.contains(&Some(container)) || is_selected && containers.contains(&None)
    }
}
