//! One reader of the standby feed.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::Notify;

use super::{NextEvents, Shared, Subscriber};
use delivery::ports::PodEvent;

/// Removed on drop.
pub(super) struct Subscription {
    shared: Arc<Shared>,
    id: u64,
    notify: Arc<Notify>,
    replay: VecDeque<PodEvent>,
}

impl Subscription {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let notify = Arc::new(Notify::new());
        let subscriber = Subscriber { queue: VecDeque::new(), needs_replay: true, notify: Arc::clone(&notify) };
        let id = {
            let mut cache = shared.cache.lock();
            cache.subscriptions += 1;
            let id = cache.subscriptions;
            cache.subscribers.insert(id, subscriber);
            id
        };
        Self { shared, id, notify, replay: VecDeque::new() }
    }

    pub(super) async fn next(&mut self) -> PodEvent {
        loop {
            if let Some(event) = self.replay.pop_front() {
                return event;
            }

            match self.shared.next(self.id) {
                NextEvents::One(event) => return event,
                NextEvents::All(replay) => self.replay = replay,
                NextEvents::None => self.notify.notified().await,
            }
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.shared.cache.lock().subscribers.remove(&self.id);
    }
}
