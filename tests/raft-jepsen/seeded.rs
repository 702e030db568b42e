//! Tests the suite itself: it finds each bug of `seeded-bugs.txt` within a bounded number of seeds.
//!
//! In the copy that scripts/seeded-bugs has patched, the variable `KV_BUG` turns one bug on.

use std::process::Command;

use libtest_mimic::{Failed, Trial};

use crate::helpers::sim::{self, nemesis};
use crate::store;

/// Seeds without a finding that are allowed. Most bugs are found by the fifth seed, one by the fourteenth; changes of
/// Raft's timing move that.
const SEEDS: usize = 60;

pub(crate) fn trials() -> Vec<Trial> {
    let headings = include_str!("seeded-bugs.txt").lines().filter(|line| line.starts_with(char::is_uppercase));
    let trial = |line: &'static str| {
        let [bug, _, fault] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
        Some(Trial::test(format!("each_seeded_bug_is_caught::{bug}"), move || is_caught(bug, fault)))
    };
    headings.filter_map(trial).collect()
}

fn is_caught(bug: &str, fault: &str) -> Result<(), Failed> {
    for arguments in runs(fault)? {
        let passes = |bug| {
            let output = Command::new(std::env::current_exe()?).args(&arguments).env("KV_BUG", bug).output();
            output.map(|output| output.status.success())
        };

        // A run that also fails without the bug proves nothing.
        if !passes(bug)? && passes("")? {
            println!("{bug} is caught by {}", arguments.join(" "));
            return Ok(());
        }
    }

    Err(format!("{bug} has survived").into())
}

/// Each seed starts with one of the faults in turn, so these are ordinary seeds.
fn runs(fault: &str) -> Result<Vec<Vec<String>>, Failed> {
    if fault == "store" {
        return Ok(vec![vec![store::SYNC_CASE.to_owned()]]);
    }
    let fault = nemesis::all().into_iter().find(|known| format!("{known:?}") == fault).ok_or("no such fault")?;
    Ok(sim::seeds_that_begin_with(fault).take(SEEDS).map(|seed| vec!["--seed".to_owned(), seed.to_string()]).collect())
}
