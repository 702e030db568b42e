//! Limits the connections to a port, and chooses which one to close when there are too many.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// The open connections, oldest first.
///
/// At the limit, the address with the most connections loses its oldest one. A client that opens thousands evicts only
/// itself; a client that needs one or two keeps them.
pub struct ConnectionLimit {
    max: usize,
    all: Mutex<Vec<Entry>>,
}

struct Entry {
    from: IpAddr,
    evict: Arc<CancellationToken>,
}

/// An open connection; dropping it frees its place.
pub struct Slot {
    limit: Arc<ConnectionLimit>,
    evict: Arc<CancellationToken>,
}

impl ConnectionLimit {
    pub fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { max, all: Mutex::default() })
    }

    /// Adds a connection from `from`. At the limit this evicts one connection, which may be the new one.
    pub fn enter(self: &Arc<Self>, from: IpAddr) -> Slot {
        let evict = Arc::<CancellationToken>::default();
        let mut all = self.all.lock();
        all.push(Entry { from, evict: evict.clone() });

        if all.len() > self.max {
            let mut held: HashMap<IpAddr, usize> = HashMap::new();
            all.iter().for_each(|entry| *held.entry(entry.from).or_default() += 1);
            let most = held.values().copied().max().unwrap_or_default();
            if let Some(oldest) = all.iter().position(|entry| held[&entry.from] == most) {
                all.remove(oldest).evict.cancel();
            }
        }

        drop(all);
        Slot { limit: self.clone(), evict }
    }
}

impl Slot {
    /// Completes when this connection must be closed.
    pub async fn evicted(&self) {
        self.evict.cancelled().await;
    }

    /// Frees the place, so that no later connection evicts this one. Another limit must then cover it.
    pub fn leave(&self) {
        self.limit.all.lock().retain(|entry| !Arc::ptr_eq(&entry.evict, &self.evict));
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.leave();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));
    const B: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));

    fn is_evicted(slot: &Slot) -> bool {
        slot.evict.is_cancelled()
    }

    #[test]
    fn busiest_address_loses_its_oldest_connections() {
        let limit = ConnectionLimit::new(4);
        let kept = limit.enter(A);
        let flood: Vec<Slot> = (0..10).map(|_| limit.enter(B)).collect();
        assert!(!is_evicted(&kept));
        assert_eq!(flood.iter().map(is_evicted).filter(|evicted| *evicted).count(), 7);
        assert!(flood.iter().take(7).all(is_evicted), "the oldest go");

        let second = limit.enter(A);
        assert!(!is_evicted(&kept) && !is_evicted(&second));

        drop(flood);
        let more: Vec<Slot> = (0..2).map(|_| limit.enter(B)).collect();
        assert!(more.iter().all(|slot| !is_evicted(slot)), "dropped connections free their places");
    }

    // With one connection per address, the oldest connection goes.
    #[test]
    fn limit_holds_for_many_addresses() {
        let limit = ConnectionLimit::new(8);
        let slots: Vec<Slot> = (0..=255).map(|n| limit.enter(IpAddr::from([10, 0, 0, n]))).collect();
        assert_eq!(slots.iter().filter(|slot| !is_evicted(slot)).count(), 8);
        assert!(!is_evicted(&slots[255]));
    }
}
