//! Metric labels for peers' addresses. Their number is limited to keep the metrics page small.

use std::collections::BTreeSet;
use std::net::IpAddr;

/// The maximum number of addresses with their own label: the pods of eight rollouts of three replicas.
pub const MAX_LABELS: usize = 24;

/// The label of all other addresses.
const OTHER: &str = "other";

#[derive(Debug, Default)]
pub(super) struct PeerLabels(BTreeSet<IpAddr>);

impl PeerLabels {
    pub(super) fn of(&mut self, address: IpAddr) -> String {
        if self.0.len() < MAX_LABELS {
            self.0.insert(address);
        }
        if self.0.contains(&address) { address.to_string() } else { OTHER.to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_beyond_the_limit_share_a_label() {
        let mut labels = PeerLabels::default();
        let address = |n: usize| IpAddr::from([10, 0, 0, u8::try_from(n).unwrap()]);
        for n in 0..MAX_LABELS {
            assert_eq!(labels.of(address(n)), address(n).to_string());
        }

        assert_eq!(labels.of(address(MAX_LABELS)), OTHER);
        assert_eq!(labels.of(address(0)), "10.0.0.0");
    }
}
