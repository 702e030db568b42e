//! Runs the future of a command.

use std::io;

/// Runs on this thread. Work that cannot be cancelled, such as the lookup of a name, does not delay the result.
pub fn block_on<T>(work: impl Future<Output = T>) -> io::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let result = runtime.block_on(Box::pin(work));

    runtime.shutdown_background();
    Ok(result)
}
