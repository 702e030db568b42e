//! Lets a loop wait for its next pass. A change in Vault passes the loops in turn, and each one wakes the next.

use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::TICK;

/// A pass visits each pod, so a change for thousands of pods must not cause a pass for each.
const PAUSE_MIN: Duration = Duration::from_millis(10);

#[derive(Clone, Default)]
pub(super) struct Wakeup(Rc<Notify>);

impl Wakeup {
    pub(super) fn wake(&self) {
        self.0.notify_one();
    }

    pub(super) async fn pause(&self) {
        sleep(PAUSE_MIN).await;
        let _or_in_time = timeout(TICK - PAUSE_MIN, self.0.notified()).await;
    }
}
