//! Each code of `lint` has an example with its output.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};
use regex::Regex;
use support::programs;

use crate::helpers::pages::{is_excerpt, page};

pub(super) fn examples() -> Result<()> {
    let text = include_str!("../../fixtures/lint-findings.md");
    let directory = tempfile::tempdir()?;
    // These need a cluster, or the output of Helm. Other cases show them.
    let mut documented = BTreeSet::from(["needs-restarts", "no-pod", "no-values", "reported", "unread-objects"]);
    for section in text.split("\n### ").skip(1) {
        let code = section.lines().next().context("a heading is empty")?;
        let blocks = section.split("```").skip(1).step_by(2).filter_map(|block| Some(block.split_once('\n')?.1));
        let (values, release, shown) = match blocks.collect::<Vec<_>>()[..] {
            [release, shown] => ("", release, shown),
            [values, release, shown] => (values, release, shown),
            _ => bail!("{code} needs a manifest and its output"),
        };
        std::fs::write(directory.path().join("values.yaml"), values)?;
        std::fs::write(directory.path().join("release.yaml"), release)?;

        let mut lint = Command::new(programs::client()?);
        lint.args(["lint", "release.yaml", "--values", "values.yaml"]).current_dir(&directory);

        let printed = String::from_utf8(lint.output()?.stdout)?;
        ensure!(shown.contains(&format!("[{code}]")) && is_excerpt(shown, &printed), "{code} prints:\n{printed}");

        documented.insert(code);
    }

    let files = ["pods", "readers", "references", "unchecked"];
    let messages = files.iter().map(|name| page(&format!("crates/commands/lint/src/message/{name}.rs")));
    let messages: String = messages.collect::<Result<_>>()?;
    let first_argument = Regex::new(r#"\(\s*"([a-z-]+)","#)?;
    let known: BTreeSet<&str> =
        first_argument.captures_iter(&messages).map(|found| found.extract::<1>().1[0]).collect();
    let different: Vec<_> = known.symmetric_difference(&documented).collect();
    ensure!(different.is_empty(), "only one of message/ and lint-findings.md has {different:?}");
    Ok(())
}
