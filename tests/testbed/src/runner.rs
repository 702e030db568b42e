//! Runs the cases of a suite. Each case names the [`Pool`] of servers that it needs, and pools run side by side.
//!
//! A pool starts its cases in the order in which they were added, so the longest should come first.

mod cases;
mod queue;

use std::cell::Cell;
use std::process::ExitCode;
use std::sync::{LazyLock, OnceLock};
use std::time::Instant;

use anyhow::{Result, anyhow, ensure};
use clap::Parser;
use futures::future::LocalBoxFuture;
use libtest_mimic::{Arguments, Failed, Trial};
use tokio::runtime::Runtime;

use cases::Selection;
pub use cases::{Body, Case, Marks};
use queue::Queue;

/// Cases without servers only compute, so more of them than cores would be no faster.
const WITHOUT_SERVERS_AT_ONCE: usize = 2;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime can be built"));

thread_local! {
    /// The case on this thread has asked for a newer Kubernetes than the testbed has.
    static NEEDS_NEWER: Cell<bool> = const { Cell::new(false) };
    /// The case on this thread has these marks.
    static RUNNING: Cell<Option<Marks>> = const { Cell::new(None) };
}

/// Fails unless a change of this page would run the current case.
pub fn check_page_mark(page: &str) -> Result<()> {
    let is_marked = RUNNING.get().is_none_or(|marks| marks.reads(page));
    ensure!(is_marked, "the case reads {page}: add that to its mark #[pages(...)]");
    Ok(())
}

/// Whether the minor version `found` is at least `wanted`. If not, `make test-newer` repeats the running case.
pub(crate) fn is_new_enough(found: u32, wanted: u32) -> bool {
    NEEDS_NEWER.set(NEEDS_NEWER.get() || found < wanted);
    found >= wanted
}

/// Cargo names the program of a suite after it, and adds a hash.
fn suite_name() -> Option<String> {
    let program = std::env::current_exe().ok()?;
    Some(program.file_name()?.to_str()?.split('-').next()?.replace('_', "-"))
}

type Start<S> = Box<dyn Fn() -> LocalBoxFuture<'static, Result<S>> + Send + Sync>;

/// Instances of the servers `S`. Each starts with its first case, and ends with the sandbox.
pub struct Pool<S> {
    start: Start<S>,
    instances: Vec<OnceLock<Result<S, String>>>,
    queue: Queue,
}

impl<S> Pool<S> {
    /// Lives as long as the process, so that tasks can keep references to the servers.
    pub fn new<F: Future<Output = Result<S>> + 'static>(
        instances: usize,
        cases_each: usize,
        start: impl Fn() -> F + Send + Sync + 'static,
    ) -> &'static Self {
        Box::leak(Box::new(Self {
            start: Box::new(move || Box::pin(start())),
            instances: (0..instances).map(|_| OnceLock::new()).collect(),
            queue: Queue::new(instances, cases_each),
        }))
    }

    fn started(&self, instance: usize) -> Result<&S> {
        let start = || RUNTIME.block_on((self.start)()).map_err(|error| format!("{error:#}"));
        let started = self.instances[instance].get_or_init(start);
        started.as_ref().map_err(|error| anyhow!("the servers did not start: {error}"))
    }
}

/// Whether other cases may use the same instance at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    Shared,
    Exclusive,
}

/// The options of Rust's test runner. Like it, and unlike libtest-mimic, this takes several filters.
#[derive(Parser)]
struct Options {
    #[command(flatten)]
    arguments: Arguments,
    #[arg(value_name = "FILTER")]
    more_filters: Vec<String>,
    #[command(flatten)]
    selection: Selection,
}

pub struct Runner {
    arguments: Arguments,
    filters: Vec<String>,
    selection: Selection,
    /// The next case gets these marks.
    marks: Marks,
    trials: Vec<Trial>,
    without_servers: &'static Pool<()>,
}

impl Runner {
    #[must_use]
    pub fn from_args() -> Self {
        Self::new(Options::parse())
    }

    fn new(Options { mut arguments, more_filters, selection }: Options) -> Self {
        let filters = arguments.filter.take().into_iter().chain(more_filters).collect();
        let without_servers = Pool::new(1, WITHOUT_SERVERS_AT_ONCE, async || Ok(()));
        Self { arguments, filters, selection, marks: Marks::NONE, trials: Vec::new(), without_servers }
    }

    /// Gives the next case these marks.
    pub fn marked(&mut self, marks: Marks) -> &mut Self {
        self.marks = marks;
        self
    }

    /// `add` gets a case that needs servers, and adds it with their pool.
    pub fn add_case<N, F>(&mut self, case: Case<N, F>, add: impl FnOnce(&mut Self, N, F)) {
        self.marks = case.marks_with_subject();
        match case.body {
            Body::NoServer(function) => self.add_without_servers(case.name, function),
            Body::On(needs, function) => add(self, needs, function),
        }
    }

    pub fn add<S: Send + Sync, F: Future<Output = Result<()>>>(
        &mut self,
        name: &str,
        pool: &'static Pool<S>,
        access: Access,
        case: impl FnOnce(&'static S) -> F + Send + 'static,
    ) {
        // A case that does not run must not take a place in the queue.
        let Some(marks) = self.select(name).filter(|_| !self.arguments.ignored) else { return };
        let (ticket, printed_name) = (pool.queue.ticket(access), name.to_owned());
        let run = move || {
            let place = ticket.wait();
            let servers = pool.started(place.instance)?;
            let begin = Instant::now();
            RUNNING.set(Some(marks));

            let result = RUNTIME.block_on(case(servers));
            eprintln!("{printed_name}: {:.1} s", begin.elapsed().as_secs_f64());

            if NEEDS_NEWER.take() {
                println!("NEEDS A NEWER KUBERNETES: {} {printed_name}", suite_name().unwrap_or_default());
            }

            result
        };

        self.trials.push(Trial::test(name, || run().map_err(|error| Failed::from(format!("{error:#}")))));
    }

    pub fn add_without_servers(&mut self, name: &str, case: impl FnOnce() -> Result<()> + Send + 'static) {
        self.add(name, self.without_servers, Access::Shared, |()| async { case() });
    }

    /// Lists a case as ignored. It fails if the user asks for ignored cases.
    pub fn add_ignored(&mut self, name: &str, needs: &str) {
        if self.select(name).is_some() {
            if !self.arguments.list {
                // Rust's own runner prints the reason in these words, and libtest-mimic prints none.
                eprintln!("{name}: ignored, needs {needs}");
            }
            let error = format!("this case needs {needs}");
            self.trials.push(Trial::test(name, || Err(error.into())).with_ignored_flag(true));
        }
    }

    /// Whether any case will run.
    #[must_use]
    pub fn has_cases(&self) -> bool {
        self.trials.iter().any(|trial| !trial.has_ignored_flag())
    }

    pub fn run(mut self) -> ExitCode {
        for filter in &self.filters {
            if !self.trials.iter().any(|trial| self.matches(filter, trial.name())) {
                // Our scripts fail for this line. Plain `cargo test NAME` must pass, because it starts all suites.
                println!("no case matches {filter}");
            }
        }

        // A thread for each case, so that a case that waits for its pool does not delay those of other pools.
        self.arguments.test_threads.get_or_insert(self.trials.len().max(1));
        libtest_mimic::run(&self.arguments, self.trials).exit_code()
    }

    /// Returns the marks of the next case, if the arguments select it.
    fn select(&mut self, name: &str) -> Option<Marks> {
        let marks = std::mem::replace(&mut self.marks, Marks::NONE);
        let matches = |filter: &String| self.matches(filter, name);
        let is_named = self.filters.is_empty() || self.filters.iter().any(matches);
        (is_named && !self.arguments.skip.iter().any(matches) && self.selection.has(marks)).then_some(marks)
    }

    fn matches(&self, filter: &str, name: &str) -> bool {
        if self.arguments.exact { name == filter } else { name.contains(filter) }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use anyhow::bail;
    use parking_lot::Mutex;

    use super::*;

    fn runner(arguments: &[&str]) -> Runner {
        Runner::new(Options::parse_from(["suite", "--quiet", "--logfile=/dev/null"].iter().chain(arguments)))
    }

    #[test]
    fn filters_select_cases_which_run_in_order() {
        let mut runner = runner(&["a", "b", "--skip", "ab"]);
        let (pool, ran) = (Pool::new(1, 4, async || Ok(())), Arc::new(Mutex::new(Vec::new())));
        for name in ["b1", "c", "ab", "a", "b2"] {
            let ran = ran.clone();
            runner.add(name, pool, Access::Exclusive, async move |()| {
                ran.lock().push(name);
                Ok(())
            });
        }

        assert_eq!(runner.run(), ExitCode::SUCCESS);
        assert_eq!(*ran.lock(), ["b1", "a", "b2"]);
    }

    #[test]
    fn marks_select_cases() {
        for (arguments, expected) in [
            ("--when=test", "short"),
            ("--when=others", "plain"),
            ("--when=gate", "gate"),
            ("--when=slow", "gate slow"),
            ("--when=beyond-gate", "slow"),
            ("--when=updates", "updates"),
            ("--when=slow --alone=false", "slow"),
            ("--page=a.md", "slow"),
            ("--page=b.md", ""),
        ] {
            let mut runner = runner(&Vec::from_iter(arguments.split(' ')));
            runner.marked(Marks::NONE.gate().alone()).add_without_servers("gate", || Ok(()));
            runner.marked(Marks::NONE.short()).add_without_servers("short", || Ok(()));
            runner.add_without_servers("plain", || Ok(()));
            runner.marked(Marks::NONE.updates()).add_without_servers("updates", || Ok(()));
            runner.marked(Marks::NONE.slow().pages(&["a.md"])).add_without_servers("slow", || Ok(()));
            assert_eq!(Vec::from_iter(runner.trials.iter().map(Trial::name)).join(" "), expected, "{arguments}");
        }
    }

    #[test]
    fn directory_of_a_case_is_its_subject() {
        let mut runner = runner(&["--subject=lint,watcher"]);

        for module in ["suite::lint", "suite::lint_pages", "suite::chart::lint", "suite::watcher::alerts"] {
            let case: Case<(), ()> = Case { module, name: module, marks: Marks::NONE, body: Body::NoServer(|| Ok(())) };
            runner.add_case(case, |_, (), ()| ());
        }

        assert_eq!(Vec::from_iter(runner.trials.iter().map(Trial::name)), ["suite::lint", "suite::watcher::alerts"]);
    }

    #[test]
    fn case_keeps_each_of_its_marks() {
        for command in ["--when=gate", "--when=newer", "--when=updates"] {
            let mut runner = runner(&[command]);
            runner.marked(Marks::NONE.gate().newer().updates()).add_without_servers("first", || Ok(()));
            runner.marked(Marks::NONE.updates().newer().gate()).add_without_servers("second", || Ok(()));

            assert_eq!(runner.trials.len(), 2, "{command}");
        }
    }

    #[test]
    fn case_may_read_only_its_pages() {
        for (page, passes) in [("a.md", true), ("b.md", false)] {
            let mut runner = runner(&[]);
            runner.marked(Marks::NONE.pages(&["a.md"])).add_without_servers("case", || check_page_mark(page));
            assert_eq!(runner.run() == ExitCode::SUCCESS, passes);
        }
    }

    #[test]
    fn servers_that_do_not_start_fail_their_cases() {
        let mut runner = runner(&[]);
        let pool: &Pool<()> = Pool::new(1, 1, async || bail!("no etcd"));
        for name in ["first", "second"] {
            runner.add(name, pool, Access::Shared, async |()| Ok(()));
        }
        assert_ne!(runner.run(), ExitCode::SUCCESS);
    }
}
