//! The fault suite: one model of the ledger and one set of rules, checked on simulated and real runs.
//!
//! `sim` simulates a whole cluster from a seed; `store` checks what reaches the disk. `proc/`, which runs the real
//! program on the testbed, is a separate target. See `README.md` in this folder.

mod excuses;
mod history;
mod invariants;
mod model;
mod oracle;
mod receivers;
#[cfg(feature = "seeded-bugs")]
mod seeded;
mod sim;
mod store;
mod suite;

use libtest_mimic::Arguments;

fn main() {
    let mut arguments: Vec<String> = std::env::args().collect();
    let replayed = suite::take_seed(&mut arguments);
    let arguments = Arguments::from_iter(arguments);
    if let Some(seed) = replayed {
        suite::replay(seed);
    }
    let mut trials = suite::sim_trials();
    trials.extend(store::trials());
    trials.extend(excuses::trials());
    #[cfg(feature = "seeded-bugs")]
    trials.extend(seeded::trials());
    libtest_mimic::run(&arguments, trials).exit();
}
