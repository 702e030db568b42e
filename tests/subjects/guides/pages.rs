//! The commands in README.md and docs/, and what none of them may do.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use anyhow::{Context as _, Result, ensure};
use regex::Regex;
use support::paths::repository;

use crate::helpers::pages::{all_steps, is_excerpt, page};

testbed::cases! {
    #[pages("*")]
    NoServer: no_command_does_harm_when_a_variable_is_empty = no_harm,
    #[pages("*")]
    NoServer: helm_commands_keep_the_users_image = one_chart,
    #[pages("docs/contributing/details.md")]
    NoServer: the_security_page_names_existing_tests = named_tests,
    NoServer: shown_output_may_omit_text_but_not_change_it = excerpts,
}

/// An empty value here makes vault and kubectl use the reader's own token, server or cluster.
const FALLS_BACK: &str = r#"\b(VAULT_[A-Z_]+|KUBECONFIG)="?\$[^\n]*\b(vault|kubectl) "#;
/// Commands that delete or overwrite existing objects.
const CHANGES: &str = r"(^|[^-\w])(delete|revoke|disable|patch|replace|rm) |apply -f -|apply --server-side -f -";
/// A variable that may be empty, or the output of a command that may have failed.
const MAY_BE_EMPTY: &str = r"\$[A-Za-z_]|\$\{[A-Za-z_]+\}|\$\(";
/// An assignment is checked where the variable is used.
const ASSIGNED: &str = r"(?m)^[A-Z_]+=\$\(.*";

/// The inline code in running text.
fn quoted(text: &str) -> impl Iterator<Item = String> {
    text.lines()
        .filter(|line| !line.starts_with("    "))
        .flat_map(|line| line.split('`').skip(1).step_by(2))
        .map(Into::into)
}

/// The chart in `charts/` names the image `localhost/...`, which only the node that built it has.
fn one_chart() -> Result<()> {
    let install = all_steps("docs/install.md")?;
    let the_command = install.iter().find(|command| command.starts_with("helm upgrade")).context("no Helm command")?;
    ensure!(the_command.matches("--values").count() == 1 && !the_command.contains("charts/"), "{the_command}");

    let mut names = vec!["README.md".to_owned()];
    for entry in std::fs::read_dir(repository().join("docs"))? {
        names.push(format!("docs/{}", entry?.file_name().to_string_lossy()));
    }

    let changes_ours = Regex::new(r"^helm (install|upgrade)( --install)? kubernetes-vault ")?;
    for name in names.iter().filter(|name| Path::new(name).extension().is_some_and(|end| end == "md")) {
        for command in all_steps(name)?.into_iter().chain(quoted(&page(name)?)) {
            if !changes_ours.is_match(&command) || command.replace("staging.yaml", "values.yaml") == *the_command {
                continue;
            }

            let has_own_profile = command.contains("/static-token");
            ensure!(has_own_profile, "{name} has another command than docs/install.md: {command}");
            ensure!(!command.contains("reuse-values") && !command.contains("charts/"), "{name}: {command}");
        }
    }
    Ok(())
}

fn excerpts() -> Result<()> {
    let printed = "Exit Code:  10\nNormal 5s (x2 over 6s) took 68 ms\nlease 21600 s";
    for (shown, fits) in [
        ("Exit Code: 10 Normal 0s took 3 ms", true),
        ("Exit Code: ...\n...\nlease", true),
        ("Exit Code: 11", false),
        ("Exit Code: 10 lease", false),
        ("lease ... Exit", false),
        ("lease 3600 s", false),
    ] {
        ensure!(is_excerpt(shown, printed) == fits, "{shown}");
    }

    Ok(())
}

fn named_tests() -> Result<()> {
    let is_test = |name: &String| {
        name.matches('_').count() > 2 && !name.contains(|c: char| !matches!(c, 'a'..='z' | '0'..='9' | '_'))
    };
    let names: Vec<String> = quoted(&page("docs/contributing/details.md")?).filter(is_test).collect();
    ensure!(names.len() > 10, "{names:?}");

    let mut sources = String::new();
    let mut directories: Vec<PathBuf> = ["tests", "crates", "src", "init"].map(|name| repository().join(name)).into();
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(directory)? {
            let path = entry?.path();
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                sources += &std::fs::read_to_string(path)?;
            }
        }
    }

    let missing: Vec<&String> = names.iter().filter(|name| !sources.contains(name.as_str())).collect();
    ensure!(missing.is_empty(), "no such tests: {missing:?}");
    Ok(())
}

fn harm(command: &str) -> Option<&'static str> {
    // Compiled once, because that takes longer than all searches.
    static PATTERNS: LazyLock<[Regex; 4]> = LazyLock::new(|| {
        [FALLS_BACK, CHANGES, MAY_BE_EMPTY, ASSIGNED]
            .map(|pattern| Regex::new(pattern).expect("this is a regular expression"))
    });

    let [falls_back, changes, may_be_empty, assigned] = &*PATTERNS;
    if command.contains("--from-literal=token") {
        return Some("other users of the machine can read an argument: use standard input");
    }
    if falls_back.is_match(command) {
        return Some("with an empty value, the client falls back to the reader's own");
    }

    let used = assigned.replace_all(command, "");
    let is_open = changes.is_match(command) && may_be_empty.is_match(&used);
    is_open.then_some("write ${NAME:?}, and assign the output of a command first")
}

fn no_harm() -> Result<()> {
    // An uninstall that revoked the administrator's token, similar errors, and correct commands.
    for (command, is_harmful) in [
        ("VAULT_TOKEN=$TOKEN vault token revoke -self", true),
        ("vault token revoke $TOKEN", true),
        ("kubectl --namespace=$NAMESPACE delete secret a", true),
        ("kubectl patch secret a -p \"{\\\"token\\\":\\\"$(vault token create)\\\"}\"", true),
        ("kubectl create secret generic a --from-literal=addr=\"$(cat address)\" -o yaml | kubectl apply -f -", true),
        ("vault token revoke \"${TOKEN:?}\"", false),
        ("TOKEN=$(vault token create) &&\nkubectl patch secret a -p \"${TOKEN:?}\"", false),
        ("kubectl -n a create secret generic a --from-literal=token=\"$(vault token create)\"", true),
        ("kubectl -n a create secret generic a --from-literal=addr=\"$(cat address)\"", false),
    ] {
        ensure!(harm(command).is_some() == is_harmful, "{command}: {:?}", harm(command));
    }

    let mut pages: Vec<PathBuf> = vec!["README.md".into(), "CONTRIBUTING.md".into()];
    for directory in ["docs", "docs/contributing"] {
        let entries = std::fs::read_dir(repository().join(directory))?;
        pages.extend(entries.filter_map(|entry| Some(Path::new(directory).join(entry.ok()?.file_name()))));
    }

    pages.retain(|name| name.extension().is_some());
    let mut seen = 0;
    for name in pages {
        let path = name.display().to_string();
        let text = page(&path)?;
        let all: Vec<String> = all_steps(&path)?.into_iter().chain(quoted(&text)).collect();
        seen += all.len();

        for command in all {
            ensure!(harm(&command).is_none(), "{}: {}:\n{command}", name.display(), harm(&command).unwrap_or_default());
        }
    }

    ensure!(seen > 200, "only {seen} commands were found");
    Ok(())
}
