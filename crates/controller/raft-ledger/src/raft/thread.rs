//! Runs Raft on a thread of its own, so that other work in the process never delays a heartbeat.
//!
//! One thread is enough, because long computations run elsewhere ([`crate::store::Store::run_blocking`]). With several
//! threads each heartbeat would wake all of them.

use std::io;

use tokio::sync::oneshot;
use tokio::task::JoinHandle;

pub struct RaftThread {
    _runs: oneshot::Sender<()>,
}

impl RaftThread {
    /// Starts the thread, with `work` on it. It ends when the returned value is dropped.
    pub fn start<F>(work: F) -> io::Result<(Self, JoinHandle<F::Output>)>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let task = runtime.spawn(work);

        let (runs, dropped) = oneshot::channel();
        std::thread::Builder::new().name("raft".to_owned()).spawn(move || {
            // Returns an error when the sender is dropped, which is the signal to stop.
            let _ = runtime.block_on(dropped);
            runtime.shutdown_background();
        })?;

        Ok((Self { _runs: runs }, task))
    }
}
