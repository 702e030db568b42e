//! What every listener does when `accept` fails.

use std::io;
use std::time::Duration;

/// The error is usually a lack of file descriptors, so the next `accept` would fail at once too.
const PAUSE: Duration = Duration::from_millis(200);

/// The connection from `accept`. After an error this logs it, pauses, and returns `None`: the caller accepts again.
pub async fn or_pause<T>(listener: &str, accept: impl Future<Output = io::Result<T>>) -> Option<T> {
    match accept.await {
        Ok(connection) => return Some(connection),
        Err(error) => tracing::debug!(listener, %error, "a connection could not be accepted"),
    }
    tokio::time::sleep(PAUSE).await;
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_an_error_causes_a_pause() {
        let start = tokio::time::Instant::now();
        assert_eq!(or_pause("test", async { Ok(1) }).await, Some(1));
        assert_eq!(or_pause::<u8>("test", async { Err(io::Error::other("too many open files")) }).await, None);
        assert_eq!(start.elapsed(), PAUSE);
    }
}
