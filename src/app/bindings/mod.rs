//! The bindings in force: loaded at startup, and again when their files change.

pub(super) mod namespaces;

use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::metrics::Metrics;
use crate::tasks::Tasks;
use config::{BindingContents, BindingFiles, BindingsError, Config, WrappingTtl};
use delivery::ports::RulesReceiver;
use domain::binding::Rules;
use util::files::POLL_INTERVAL;

/// Loads the bindings, and starts to watch their files.
pub(super) fn start(
    files: &BindingFiles,
    wrapping_ttl: &WrappingTtl,
    metrics: &Arc<Metrics>,
    tasks: &Tasks,
) -> Result<RulesReceiver, BindingsError> {
    let loader = Loader { seen: files.read(), files: files.clone(), wrapping_ttl: wrapping_ttl.clone() };
    let (sender, receiver) = watch::channel(report_loaded(loader.parse()?, metrics));
    tasks.spawn(reload(loader, sender, metrics.clone()));
    Ok(receiver)
}

pub(super) fn without_files(config: &Config) -> RulesReceiver {
    tracing::warn!("there are no bindings: every pod in a served namespace may use any AppRole of the policy");

    watch::Sender::new(Arc::new(config.rules_without_bindings())).subscribe()
}

/// The rules, and their warnings.
type Loaded = (Rules, Vec<String>);

struct Loader {
    files: BindingFiles,
    wrapping_ttl: WrappingTtl,
    /// The result of the last read.
    seen: Result<BindingContents, BindingsError>,
}

impl Loader {
    fn parse(&self) -> Result<Loaded, BindingsError> {
        self.files.parse(self.seen.as_ref().map_err(Clone::clone)?, &self.wrapping_ttl)
    }

    /// `None` if the files have not changed, also if they are invalid.
    fn load_changes(&mut self) -> Option<Result<Loaded, BindingsError>> {
        let before = std::mem::replace(&mut self.seen, self.files.read());
        (before != self.seen).then(|| self.parse())
    }
}

async fn reload(mut loader: Loader, sender: watch::Sender<Arc<Rules>>, metrics: Arc<Metrics>) {
    loop {
        sleep(POLL_INTERVAL).await;

        // Large files take longer than an election timeout, so they must not hold a thread of the runtime.
        let loaded;
        (loaded, loader) = match spawn_blocking(move || (loader.load_changes(), loader)).await {
            Ok(done) => done,
            Err(error) => {
                tracing::error!("changes to the bindings are no longer loaded: {error}. Restart this replica");
                return metrics.bindings_failing();
            }
        };

        match loaded {
            None => {}
            Some(Ok(loaded)) => {
                tracing::info!(bindings = loaded.0.count(), "changed bindings are now in use");
                sender.send_replace(report_loaded(loaded, &metrics));
            }
            Some(Err(error)) => {
                tracing::warn!("{error}. The previous bindings stay in use");
                metrics.bindings_failing();
            }
        }
    }
}

/// Logs the warnings, and sets the metrics.
fn report_loaded((rules, warnings): Loaded, metrics: &Metrics) -> Arc<Rules> {
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    metrics.bindings_loaded(&rules);
    Arc::new(rules)
}

#[cfg(test)]
mod tests;
