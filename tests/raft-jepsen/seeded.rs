//! Tests the suite itself: it finds each seeded bug within a bounded number of seeds.

use domain::seeded::{Bug, here};
use libtest_mimic::{Failed, Trial};

use crate::helpers::sim;
use crate::helpers::sim::nemesis::Fault;
use crate::store;

/// Seeds without a finding that are allowed. Most bugs are found by the fifth seed, one by the fourteenth; changes of
/// Raft's timing move that.
const SEEDS: usize = 60;

pub(crate) fn trials() -> Vec<Trial> {
    let case = |bug: Bug| Trial::test(format!("each_seeded_bug_is_caught::{bug:?}"), move || is_caught(bug));
    Bug::ALL.into_iter().map(case).collect()
}

/// The fault that reveals the bug soonest. Each seed starts with one of the faults in turn, so these are ordinary
/// seeds.
fn brought_out_by(bug: Bug) -> Fault {
    match bug {
        Bug::NoSyncInCaller => Fault::PowerCutAll,
        Bug::NoTermFence => Fault::LateCommand,
        Bug::NodeIdReused => Fault::LoseStorage,
        // The remaining replica asks them for their votes.
        Bug::VoteWhileUninitialised => Fault::LoseTwo,
        Bug::NoTargetCheck => Fault::Misdirected,
        Bug::LeaderRestored => Fault::QuickRestart,
        Bug::BusyIsDelivered => Fault::LosePushAnswers,
        Bug::UnknownIsRefused => Fault::Lossy,
        Bug::BindingsIgnored => Fault::RemoveBinding,
        Bug::ProofsIgnored => Fault::Impostor,
        Bug::UnlistedIsGone => Fault::Unlisted,
        Bug::NoSyncInRocks | Bug::NoClaim | Bug::DoneBeforeCommit => Fault::KillLeader,
    }
}

fn is_caught(bug: Bug) -> Result<(), Failed> {
    if bug == Bug::NoSyncInRocks {
        return store::finds_a_missing_sync().map_err(Failed::from);
    }
    for (tried, seed) in sim::seeds_that_begin_with(brought_out_by(bug)).take(SEEDS).enumerate() {
        here(Some(bug));
        let report = std::panic::catch_unwind(|| sim::run(seed));
        here(None);
        let problem = match report {
            Ok(report) => report.problems.into_iter().next(),
            Err(_) => Some("a panic".to_owned()),
        };
        if let Some(problem) = problem {
            // A seed that also fails without the bug proves nothing.
            if !sim::run(seed).problems.is_empty() {
                continue;
            }
            println!(
                "{bug:?} is caught by seed {seed}, the {}. tried: {}",
                tried + 1,
                problem.lines().next().unwrap_or("")
            );
            return Ok(());
        }
    }
    Err(Failed::from(format!("{bug:?} survived {SEEDS} seeds")))
}
