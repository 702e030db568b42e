//! The controller's background tasks, which stop together.

use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// For the last Events and the revocation of the token, after all pushes have ended.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Default)]
pub(crate) struct Tasks {
    tracker: TaskTracker,
    stop: CancellationToken,
}

impl Tasks {
    /// Starts a task that is dropped at shutdown.
    pub(crate) fn spawn(&self, task: impl Future<Output: Send> + Send + 'static) {
        self.spawn_graceful(|stop| stop.run_until_cancelled_owned(task));
    }

    /// Starts a task that returns by itself once its token is cancelled, so that it can clean up.
    pub(crate) fn spawn_graceful<F>(&self, task: impl FnOnce(CancellationToken) -> F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.tracker.spawn(task(self.stop.clone()))
    }

    pub(crate) async fn shut_down(&self) {
        self.stop.cancel();
        self.tracker.close();
        if timeout(SHUTDOWN_TIMEOUT, self.tracker.wait()).await.is_err() {
            tracing::warn!("stopped without waiting for all background tasks");
        }
    }
}
