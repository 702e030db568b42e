//! The fault suite: one model of the ledger and one set of rules, checked on simulated and real runs.
//!
//! `simulation` runs a whole cluster from each seed; `store` checks what reaches the disk. `proc/`, which runs the
//! real program on the testbed, is a separate target. See `README.md` in this directory.

mod excuses;
mod helpers;
mod seeded;
mod simulation;
mod store;

use libtest_mimic::Arguments;

fn main() {
    let mut arguments: Vec<String> = std::env::args().collect();
    let replayed = simulation::take_seed(&mut arguments);
    let arguments = Arguments::from_iter(arguments);

    if let Some(seed) = replayed {
        simulation::replay(seed);
    }

    let mut trials = simulation::trials();
    trials.extend(store::trials());
    trials.extend(excuses::trials());

    if env!("CARGO_PKG_VERSION_PRE").ends_with("seeded") {
        trials.extend(seeded::trials());
    }

    libtest_mimic::run(&arguments, trials).exit();
}
