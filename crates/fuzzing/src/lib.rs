//! Runs a fuzz target: a test in a module named `fuzz` that calls [`bytes`] or [`text`].
//!
//! A target has seeds, which are valid inputs, and a property. The property panics if the parser is wrong, and returns
//! `None` if the parser rejects the input.
//!
//! | command | inputs |
//! |---|---|
//! | `cargo test` | the seeds, and mutations of them that are the same in each run |
//! | `KV_FUZZ_INPUT=FILE cargo test NAME` | only that file |
//! | `make fuzz` | what libFuzzer derives from the seeds |

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::{env, fs};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

/// Each target gets this many, unless `KV_MUTATIONS` sets another number.
const MUTATIONS: usize = 500;

/// Few enough that many inputs stay valid.
const EDITS_MAX: usize = 3;

/// The longest piece that one edit copies or replaces: about a key with its value.
const PIECE_BYTES_MAX: usize = 24;

/// What seeds rarely contain.
const ODD_PIECES: [&str; 12] =
    ["\0", "\n", "\r", " ", "\"", "\\", "%", "+", "..", "é", "\u{2028}", "18446744073709551616"];

/// Checks a property of a parser of bytes.
pub fn bytes(seeds: &[impl AsRef<[u8]>], property: impl Fn(&[u8]) -> Option<()>) {
    let seeds: Vec<&[u8]> = seeds.iter().map(AsRef::as_ref).collect();
    if let Some(file) = env::var_os("KV_FUZZ_INPUT") {
        property(&fs::read(file).expect("KV_FUZZ_INPUT names a readable file"));
    } else if env::var_os("BOLERO_LIBFUZZER_ARGS").is_some() {
        run_libfuzzer(&seeds, &property);
    } else {
        run_mutations(&seeds, &property);
    }
}

/// Checks a property of a parser of strings.
pub fn text(seeds: &[impl AsRef<[u8]>], property: impl Fn(&str) -> Option<()>) {
    bytes(seeds, |input| property(&String::from_utf8_lossy(input)));
}

fn run_libfuzzer(seeds: &[&[u8]], property: &dyn Fn(&[u8]) -> Option<()>) {
    for (index, seed) in seeds.iter().enumerate() {
        fs::write(format!("corpus/seed-{index}"), seed).expect("scripts/fuzz has created the directory");
    }
    let property = AssertUnwindSafe(property);
    bolero::check!().for_each(|input: &[u8]| _ = property(input));
}

/// Not bolero's test engine: it cannot mutate seeds, and its inputs differ in each run.
fn run_mutations(seeds: &[&[u8]], property: &dyn Fn(&[u8]) -> Option<()>) {
    let accepts = |input: &[u8]| match catch_unwind(AssertUnwindSafe(|| property(input))) {
        Ok(accepted) => accepted.is_some(),
        Err(_) => panic!("the property fails for b\"{}\"", input.escape_ascii()),
    };

    for seed in seeds {
        assert!(accepts(seed), "the parser rejects the seed b\"{}\"", seed.escape_ascii());
    }

    let mut rng = StdRng::seed_from_u64(1);
    let count = env::var("KV_MUTATIONS").map_or(MUTATIONS, |text| text.parse().expect("KV_MUTATIONS is a number"));
    let inputs = (0..count).map(|_| mutation(seeds, &mut rng));
    let accepted = inputs.filter(|input| accepts(input) && !seeds.contains(&input.as_slice())).count();
    assert!(accepted > 0, "the parser rejects each mutation, so the property was checked only for the seeds");
}

fn mutation(seeds: &[&[u8]], rng: &mut StdRng) -> Vec<u8> {
    let mut input = seeds[rng.random_range(..seeds.len())].to_vec();
    for _ in 0..rng.random_range(1..=EDITS_MAX) {
        let donor = seeds[rng.random_range(..seeds.len())];
        let replacement = match rng.random_range(0..4) {
            0 => Vec::new(),
            1 => vec![rng.random()],
            2 => ODD_PIECES[rng.random_range(..ODD_PIECES.len())].into(),
            _ => donor[piece(donor, rng)].to_vec(),
        };
        input.splice(piece(&input, rng), replacement);
    }

    input
}

/// Half of all pieces have at most one byte.
fn piece(bytes: &[u8], rng: &mut StdRng) -> std::ops::Range<usize> {
    let start = rng.random_range(..=bytes.len());
    let length_max = if rng.random() { 1 } else { PIECE_BYTES_MAX };
    start..bytes.len().min(start + rng.random_range(..=length_max))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic = "the property fails for"]
    fn mutations_find_a_bug() {
        text(&["10.0.0.1/8"], |text| text.split_once('/').map(|(_, bits)| assert!(!bits.contains('+'))));
    }

    #[test]
    #[should_panic = "rejects each mutation"]
    fn target_that_checks_only_its_seeds_fails() {
        text(&["seed"], |text| (text == "seed").then_some(()));
    }
}
