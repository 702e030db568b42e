//! The section `bindings`, and the files that `bindings.path` names.
//!
//! These files are read strictly, unlike the configuration: a misread binding could give a secret to the wrong pod.

mod limits;

use std::collections::HashMap;
use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use domain::binding::{Binding, Bindings, MAX_BINDINGS, Pattern, RolePattern, Rules};

use super::section::{Context, Section};
use super::text;
use super::tree::{self, Node, Value, line_of};

/// All files together. A ConfigMap holds no more.
const MAX_BYTES: usize = 1024 * 1024;

/// More do not help, and each costs time.
const MAX_PROBLEMS: usize = 20;

const KEYS: [&str; 7] =
    ["name", "approles", "namespaces", "namespaceLabels", "serviceAccounts", "authenticated", "secretID"];

/// `bindings`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindingFiles {
    /// A file, or a folder with `*.yaml` files.
    pub path: PathBuf,
    /// Whether a pod that no binding matches is refused.
    pub enforce: bool,
}

/// The bindings cannot be used. Names each mistake with its file and line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the bindings cannot be used: {}", .0.join("; "))]
pub struct BindingsError(pub Vec<String>);

pub(super) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Option<BindingFiles> {
    let enforce = section.flag_or("enforce", true, cx);
    let Some(path) = section.text("path", cx) else {
        let location = section.location("enforce");
        if location.at.is_some() {
            cx.problem(&location, "needs bindings.path: without bindings, every pod may have every AppRole");
        }
        return None;
    };
    Some(BindingFiles { path: PathBuf::from(path.value), enforce })
}

impl BindingFiles {
    /// Reads the files.
    pub fn load(&self) -> Result<Rules, BindingsError> {
        let bindings = load(&self.path)?;
        Ok(if self.enforce { Rules::Enforced(bindings) } else { Rules::Tried(bindings) })
    }
}

fn load(path: &Path) -> Result<Bindings, BindingsError> {
    let unreadable = |path: &Path, cause: io::Error| BindingsError(vec![format!("{}: {cause}", path.display())]);
    let files = util::files::yaml_files(path).map_err(|cause| unreadable(path, cause))?;
    let mut reader = Reader::default();
    let mut bytes = 0;
    for file in &files {
        let content = util::files::read(file).map_err(|cause| unreadable(file, cause))?;
        bytes += content.len();
        if bytes > MAX_BYTES {
            return Err(BindingsError(vec![format!("{}: more than {MAX_BYTES} bytes of bindings", path.display())]));
        }
        let name = file.file_name().unwrap_or(file.as_os_str()).display().to_string();
        reader.read(&name, &text::decode(&content));
    }
    if reader.bindings.is_empty() && reader.problems.is_empty() {
        reader.problems.push(format!(
            "{}: no binding at all. To let every pod have every AppRole, remove bindings.path",
            path.display()
        ));
    }
    if reader.bindings.len() > MAX_BINDINGS {
        reader.problems.push(format!("more than {MAX_BINDINGS} bindings: use patterns"));
    }
    if reader.problems.is_empty() { Ok(Bindings::new(reader.bindings)) } else { Err(BindingsError(reader.problems)) }
}

/// Whether the pattern of a namespace may have this character.
fn is_of_a_label(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit() || "-*".contains(c)
}

#[derive(Default)]
struct Reader {
    bindings: Vec<Binding>,
    /// The file that uses each name.
    names: HashMap<String, Arc<str>>,
    problems: Vec<String>,
}

/// One file, for messages.
struct File<'a> {
    name: Arc<str>,
    yaml: &'a str,
}

impl File<'_> {
    fn place(&self, node: &Node) -> String {
        let mut place = self.name.to_string();
        if let Some(line) = line_of(self.yaml, &node.at) {
            let _ = write!(place, ":{line}");
        }
        place
    }
}

impl Reader {
    fn read(&mut self, name: &str, yaml: &str) {
        let file = File { name: name.into(), yaml: yaml.strip_prefix('\u{feff}').unwrap_or(yaml) };
        let (root, more) = match tree::parse(file.yaml) {
            Ok(parsed) => parsed,
            Err(error) => {
                let (line, what) = text::pasted_artifact(file.yaml, error.line.unwrap_or(usize::MAX)).unzip();
                let line = line.or(error.line).map(|line| format!(":{line}")).unwrap_or_default();
                self.problems.push(format!("{name}{line}: {}", what.unwrap_or(error.what)));
                return;
            }
        };
        if more {
            self.problems.push(format!("{name}: has more than one YAML document: put all bindings into one"));
        }
        let Value::Map(entries) = &root.value else {
            self.problems.push(format!("{name}: has no key \"bindings\" with a list (is it empty?)"));
            return;
        };
        for (index, (key, node)) in entries.iter().enumerate() {
            match &node.value {
                _ if key != "bindings" => self.problem(&file, node, "is an unknown key; the only one is bindings", key),
                _ if index > 0 => self.problem(&file, node, "is set twice", key),
                Value::List(items) => items.iter().for_each(|item| self.binding(&file, item)),
                _ => self.problem(&file, node, "must be a list of bindings", key),
            }
        }
    }

    fn problem(&mut self, file: &File<'_>, node: &Node, what: &str, key: &str) {
        // The parser finds a line by reading the file again.
        if self.problems.len() < MAX_PROBLEMS {
            self.problems.push(format!("{}: {key} {what}", file.place(node)));
        }
    }

    fn binding(&mut self, file: &File<'_>, node: &Node) {
        let Value::Map(entries) = &node.value else {
            return self.problem(file, node, "must have the keys name, approles and namespaces", "a binding");
        };
        let before = self.problems.len();
        for (index, (key, child)) in entries.iter().enumerate() {
            if !KEYS.contains(&key.as_str()) {
                self.problem(file, child, &format!("is an unknown key; there are {}", KEYS.join(", ")), key);
            } else if entries[..index].iter().any(|(earlier, _)| earlier == key) {
                self.problem(file, child, "is set twice", key);
            }
        }
        let find = |key: &str| entries.iter().find(|(name, _)| name == key).map(|(_, child)| child);
        let name = match find("name").map(|child| &child.value) {
            Some(Value::Text(name)) if !name.is_empty() => name.clone(),
            _ => return self.problem(file, node, "needs a name: logs and `explain` show it", "a binding"),
        };
        if let Some(earlier) = self.names.insert(name.clone(), file.name.clone()) {
            self.problem(file, node, &format!("has the name {name:?}, which {earlier} uses already"), "a binding");
        }
        let mut list = |key: &str, is_required: bool| {
            let Some(child) = find(key) else {
                if is_required {
                    self.problem(file, node, &format!("needs {key}"), &format!("the binding {name:?}"));
                }
                return Vec::new();
            };
            self.texts(file, key, r#"["team-*"]"#, child)
        };
        let (roles, namespaces) = (list("approles", true), list("namespaces", true));
        let service_accounts = list("serviceAccounts", false);
        let roles = roles.into_iter().filter_map(|(node, text)| {
            let accepted = |c: char| c.is_ascii_alphanumeric() || "_-.*{}".contains(c);
            self.check_characters(file, node, "approles", &text, accepted);
            RolePattern::parse(&text).map_err(|error| self.problem(file, node, &error.to_string(), &text)).ok()
        });
        let roles: Vec<RolePattern> = roles.collect();
        let mut patterns = |key: &str, accepted: fn(char) -> bool, texts: Vec<(&Node, String)>| -> Vec<Pattern> {
            let texts = texts.into_iter().map(|(node, text)| {
                self.check_characters(file, node, key, &text, accepted);
                Pattern::new(text)
            });
            texts.collect()
        };
        let namespaces = patterns("namespaces", is_of_a_label, namespaces);
        let service_accounts = patterns("serviceAccounts", |c| c == '.' || is_of_a_label(c), service_accounts);
        let limits = find("secretID").map(|child| self.limits(file, child)).unwrap_or_default();
        let namespace_labels = find("namespaceLabels").map(|child| self.labels(file, child)).unwrap_or_default();
        let authenticated = find("authenticated").is_some_and(|child| self.flag(file, "authenticated", child));
        if self.problems.len() == before {
            self.bindings.push(Binding {
                name: name.into(),
                file: file.name.clone(),
                roles,
                namespaces,
                service_accounts,
                namespace_labels,
                authenticated,
                limits,
            });
        }
    }

    fn flag(&mut self, file: &File<'_>, key: &str, node: &Node) -> bool {
        let is = |word: &str| matches!(&node.value, Value::Text(text) if text.eq_ignore_ascii_case(word));
        if !is("true") && !is("false") {
            self.problem(file, node, "must be true or false", key);
        }
        is("true")
    }

    /// An empty map is an error: after a failed template it would match every Namespace.
    fn labels(&mut self, file: &File<'_>, node: &Node) -> Vec<(String, String)> {
        let entries = if let Value::Map(entries) = &node.value { entries.as_slice() } else { &[] };
        if entries.is_empty() {
            self.problem(file, node, "must have one label or more, such as {tenant: shop}", "namespaceLabels");
        }
        let mut labels: Vec<(String, String)> = Vec::new();
        for (key, child) in entries {
            match &child.value {
                _ if labels.iter().any(|(earlier, _)| earlier == key) => self.problem(file, child, "is set twice", key),
                Value::Text(value) if !value.contains('*') => labels.push((key.clone(), value.clone())),
                _ => self.problem(file, child, "must be the whole value of a label, without patterns", key),
            }
        }
        labels
    }

    /// The texts of a list that is not empty.
    fn texts<'n>(&mut self, file: &File<'_>, key: &str, example: &str, node: &'n Node) -> Vec<(&'n Node, String)> {
        let items = match &node.value {
            Value::List(items) if !items.is_empty() => items,
            _ => {
                self.problem(file, node, &format!("must be a list that is not empty, such as {example}"), key);
                return Vec::new();
            }
        };
        let mut texts = Vec::new();
        for item in items {
            match &item.value {
                Value::Text(text) if !text.is_empty() => texts.push((item, text.clone())),
                _ => self.problem(file, item, "has an item that is no text, or empty", key),
            }
        }
        texts
    }

    fn check_characters(&mut self, file: &File<'_>, node: &Node, key: &str, text: &str, accepted: fn(char) -> bool) {
        if let Some(other) = text.chars().find(|c| !accepted(*c)) {
            let what = format!(
                "has {text:?} with {other:?}, which no such name has. \"*\" stands for any characters; there \
                                are no regular expressions"
            );
            self.problem(file, node, &what, key);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const GOOD: &str = "bindings:\n  - {name: teams, approles: ['{namespace}.*'], namespaces: ['team-*']}\n";

    fn read(files: &[(&str, &[u8])]) -> Result<Rules, String> {
        let folder = tempfile::tempdir().unwrap();
        for (name, content) in files {
            fs::write(folder.path().join(name), content).unwrap();
        }
        let files = BindingFiles { path: folder.path().to_owned(), enforce: true };
        files.load().map_err(|error| error.to_string().replace(&folder.path().display().to_string(), "FOLDER"))
    }

    /// A binding with this value of `secretID`.
    fn limited(limits: &str) -> String {
        GOOD.replace("}\n", &format!(", secretID: {limits}}}\n"))
    }

    #[test]
    fn limits_are_read() {
        let text = limited("{ttl: 5m, numUses: 2, cidrs: [pod, 10.0.0.0/8], tokenCIDRs: [pod]}");
        let rules = read(&[("a.yaml", text.as_bytes())]).unwrap();
        let role = domain::ids::RoleName::parse("team-a.web").unwrap();
        let terms = rules.terms("team-a", "web", &role, &["10.0.0.1".parse().unwrap()]).unwrap();
        assert_eq!((terms.limits.ttl, terms.limits.num_uses), (Some(300), Some(2)));
        assert_eq!(terms.limits.cidrs, ["10.0.0.1/32", "10.0.0.0/8"]);
        assert_eq!(terms.limits.token_cidrs, ["10.0.0.1/32"]);
    }

    fn problem(yaml: &str) -> String {
        read(&[("a.yaml", yaml.as_bytes())]).unwrap_err()
    }

    #[test]
    fn files_are_read_as_people_save_them() {
        let utf16: Vec<u8> = format!("\u{feff}{GOOD}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for content in
            [GOOD.as_bytes(), GOOD.replace('\n', "\r\n").as_bytes(), format!("\u{feff}{GOOD}").as_bytes(), &utf16]
        {
            let rules = read(&[("a.yaml", content), (".hidden.yaml", b"x"), ("README.md", b"x")]).unwrap();
            assert!(rules.is_enforced() && rules.count() == 1);
        }
    }

    #[test]
    fn files_apply_in_the_order_of_their_names() {
        let named = |name: &str| GOOD.replace("teams", name);
        let rules = read(&[("b.yaml", named("b").as_bytes()), ("a.yaml", named("a").as_bytes())]).unwrap();
        let Rules::Enforced(bindings) = rules else { panic!("not enforced") };
        assert_eq!(bindings.names().collect::<Vec<_>>(), ["a", "b"]);
    }

    #[test]
    fn each_mistake_is_an_error_with_its_line() {
        for (yaml, expected) in [
            ("", "a.yaml: has no key \"bindings\""),
            ("bindings:\n", "a.yaml:1: bindings must be a list"),
            ("bindings: []\n", "FOLDER: no binding at all"),
            ("binding: []\n", "a.yaml:1: binding is an unknown key"),
            ("bindings:\n\t- name: a\n", "a.yaml:2: is indented with a tab"),
            (&GOOD.replace("namespaces", "namespace"), "a.yaml:2: namespace is an unknown key"),
            (&GOOD.replace("['team-*']", "team-*"), "a.yaml:2: namespaces must be a list"),
            (&GOOD.replace("['team-*']", "[]"), "a.yaml:2: namespaces must be a list"),
            (&GOOD.replace("team-*", "~^team-"), "there are no regular expressions"),
            (&GOOD.replace("{namespace}.*", "{namespace}-*"), "a.yaml:2: {namespace}-* needs"),
            (&GOOD.replace("name: teams, ", ""), "a.yaml:2: a binding needs a name"),
            (&GOOD.replace("name: teams", "name: teams, name: x"), "a.yaml:2: name is set twice"),
            (&format!("{GOOD}---\n{GOOD}"), "more than one YAML document"),
            (&GOOD.replace("teams", "a, authenticated: yes"), "a.yaml:2: authenticated must be true or false"),
            (&GOOD.replace("teams", "a, authenticated: "), "a.yaml:2: authenticated must be true or false"),
            (&GOOD.replace("teams", "a, namespaceLabels: {}"), "a.yaml:2: namespaceLabels must have one label"),
            (&GOOD.replace("teams", "a, namespaceLabels: {tenant: 'a*'}"), "a.yaml:2: tenant must be the whole value"),
            (&limited("5m"), "a.yaml:2: secretID must have one or more of the keys"),
            (&limited("{ttl: 59s}"), "a.yaml:2: secretID.ttl must be a duration of at least 60s"),
            (&limited("{numUses: 0}"), "a.yaml:2: secretID.numUses must be a whole number from 1 on"),
            (&limited("{cidrs: []}"), "a.yaml:2: secretID.cidrs must be a list that is not empty, such as [pod]"),
            (&limited("{tokenCIDRs: [10.0.0.1]}"), "a.yaml:2: secretID.tokenCIDRs has an item that is neither"),
            (&limited("{ttl: 5m, ttl: 6m}"), "a.yaml:2: secretID.ttl is set twice"),
            (&limited("{uses: 1}"), "a.yaml:2: secretID.uses is an unknown key"),
        ] {
            let problem = problem(yaml);
            assert!(problem.contains(expected), "{yaml}\n{problem}\n{expected}");
        }
        let twice = read(&[("a.yaml", GOOD.as_bytes()), ("b.yaml", GOOD.as_bytes())]).unwrap_err();
        assert!(twice.contains("b.yaml:2") && twice.contains("which a.yaml uses already"), "{twice}");
    }

    #[test]
    fn what_is_missing_or_too_large_is_an_error() {
        let files = BindingFiles { path: "/nowhere/bindings".into(), enforce: true };
        assert!(files.load().unwrap_err().to_string().contains("/nowhere/bindings: "));
        let large = vec![b'#'; MAX_BYTES / 2 + 1];
        assert!(read(&[("a.yaml", &large), ("b.yaml", &large)]).unwrap_err().contains("more than 1048576 bytes"));
    }
}
