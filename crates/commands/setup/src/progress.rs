//! Tells the user how far long work has come.

/// About a second of requests.
const ITEMS_BETWEEN_LINES: usize = 1_000;

pub(crate) struct Progress {
    verb: &'static str,
    total: usize,
    noun: &'static str,
    pub(crate) done: usize,
}

impl Progress {
    pub(crate) fn new(verb: &'static str, total: usize, noun: &'static str) -> Self {
        Self { verb, total, noun, done: 0 }
    }

    pub(crate) fn step(&mut self) {
        self.done += 1;

        if self.done.is_multiple_of(ITEMS_BETWEEN_LINES) {
            eprintln!("{} {} of {} {}.", self.verb, self.done, self.total, self.noun);
        }
    }
}
