//! Runs the cases of a suite. Each case names the [`Pool`] of servers that it needs, and pools run side by side.
//!
//! A pool starts its cases in the order in which they were added, so the longest should come first.

mod queue;

use std::cell::Cell;
use std::process::ExitCode;
use std::sync::{LazyLock, OnceLock};
use std::time::Instant;

use anyhow::{Result, anyhow};
use clap::Parser;
use futures::future::LocalBoxFuture;
use libtest_mimic::{Arguments, Failed, Trial};
use tokio::runtime::Runtime;

use queue::Queue;

/// Cases without servers only compute, so more of them than cores would be no faster.
const WITHOUT_SERVERS_AT_ONCE: usize = 2;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime can be built"));

thread_local! {
    /// The case on this thread has asked for a newer Kubernetes than the testbed has.
    static NEEDS_NEWER: Cell<bool> = const { Cell::new(false) };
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
}

pub struct Runner {
    arguments: Arguments,
    filters: Vec<String>,
    trials: Vec<Trial>,
    without_servers: &'static Pool<()>,
}

impl Runner {
    #[must_use]
    pub fn from_args() -> Self {
        Self::new(Options::parse())
    }

    fn new(Options { mut arguments, more_filters }: Options) -> Self {
        let filters = arguments.filter.take().into_iter().chain(more_filters).collect();
        let without_servers = Pool::new(1, WITHOUT_SERVERS_AT_ONCE, async || Ok(()));
        Self { arguments, filters, trials: Vec::new(), without_servers }
    }

    pub fn add<S: Send + Sync, F: Future<Output = Result<()>>>(
        &mut self,
        name: &str,
        pool: &'static Pool<S>,
        access: Access,
        case: impl FnOnce(&'static S) -> F + Send + 'static,
    ) {
        // A case that does not run must not take a place in the queue.
        if !self.is_selected(name) || self.arguments.ignored {
            return;
        }
        let (ticket, printed_name) = (pool.queue.ticket(access), name.to_owned());
        let run = move || {
            let place = ticket.wait();
            let servers = pool.started(place.instance)?;
            let begin = Instant::now();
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
        if self.is_selected(name) {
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

    #[must_use]
    pub fn run(mut self) -> ExitCode {
        // A thread for each case, so that a case that waits for its pool does not delay those of other pools.
        self.arguments.test_threads.get_or_insert(self.trials.len().max(1));
        libtest_mimic::run(&self.arguments, self.trials).exit_code()
    }

    fn is_selected(&self, name: &str) -> bool {
        let matches = |filter: &String| if self.arguments.exact { name == filter } else { name.contains(filter) };
        (self.filters.is_empty() || self.filters.iter().any(matches)) && !self.arguments.skip.iter().any(matches)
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
    fn servers_that_do_not_start_fail_their_cases() {
        let mut runner = runner(&[]);
        let pool: &Pool<()> = Pool::new(1, 1, async || bail!("no etcd"));
        for name in ["first", "second"] {
            runner.add(name, pool, Access::Shared, async |()| Ok(()));
        }
        assert_ne!(runner.run(), ExitCode::SUCCESS);
    }
}
