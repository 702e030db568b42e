//! Scenarios of pods with secrets.

use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::scenario::{Fault, Health, Kind, Scenario, TTL_MIN, When, health, scenario, secs};
use crate::keep::decisions::Settings;

/// The conditions of docs/sidecar.md: the shortest TTL, and what the maximum TTL of a token adds to two thirds of its TTL.
pub(super) const TOLERABLE_TTL: Duration = secs(30);
const TOLERABLE_TOKEN_MARGIN: Duration = secs(65);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Secret {
    Kv,
    Pinned,
    StaticRole {
        period: Duration,
    },
    /// Vault rotates `delay` after each scheduled time.
    ScheduledRole {
        period: Duration,
        delay: Duration,
    },
    /// An identity token.
    Token {
        life: Duration,
    },
    Certificate {
        life: Duration,
    },
    /// If the lease is not renewable, `max_ttl` is `ttl`.
    Lease {
        ttl: Duration,
        max_ttl: Duration,
        is_renewable: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SecretFault {
    /// A new version of each KV secret.
    Put,
    RevokeLeases,
    RevokeOwners,
    /// `keep` is killed when the next read has just written its files.
    KillAfterWrite,
    /// This and the following faults last until the next of them, or until [`Fault::Heal`].
    Deleted,
    /// Vault refuses renewals of leases, and cannot create users.
    DatabaseDown,
    /// Only renewals of leases get 400.
    RenewalsRefused,
    /// Only renewals of leases get 500.
    RenewalsFail,
    VolumeFull,
}

/// At least one lease. `ttl` is the token's.
fn secrets(ttl: Duration) -> impl Strategy<Value = Vec<Secret>> {
    let lease = (select(&[25, 50, 90, 100, 100, 300][..]), 100..400_u32, proptest::bool::weighted(0.8));
    let lease = lease.prop_map(move |(percent, max_percent, is_renewable)| {
        let ttl = secs((ttl * percent / 100).as_secs()).max(TOLERABLE_TTL);
        let max_ttl = if is_renewable { secs((ttl * max_percent / 100).as_secs()) } else { ttl };
        Secret::Lease { ttl, max_ttl, is_renewable }
    });

    let others =
        [Secret::Kv, Secret::Pinned, Secret::StaticRole { period: ttl }, Secret::Certificate { life: ttl * 2 }];
    let period = secs(ttl.as_secs().next_multiple_of(60));
    let scheduled =
        select(&[0, 3, 5, 25][..]).prop_map(move |delay| Secret::ScheduledRole { period, delay: secs(delay) });
    let other = prop_oneof![1 => lease.clone(), 4 => select(others.to_vec()), 1 => scheduled, 1 => Just(Secret::Token { life: ttl * 2 })];
    (lease, vec(other, 0..3)).prop_map(|(lease, others)| [vec![lease], others].concat())
}

/// The scenarios of tokens, with secrets and their faults in between.
pub(super) fn any_faults() -> impl Strategy<Value = Scenario> {
    use SecretFault as F;

    let faults = [F::Put, F::RevokeLeases, F::RevokeOwners, F::KillAfterWrite, F::Deleted, F::DatabaseDown];
    let faults = [&faults[..], &[F::RenewalsRefused, F::RenewalsFail, F::VolumeFull]].concat();
    // New CAs replace tokens that still work, so that old tokens own leases.
    let fault =
        prop_oneof![3 => select(faults).prop_map(Fault::Secret), 1 => Just(Fault::Heal), 2 => Just(Fault::NewCa)];
    let faults = vec((0..9_usize, 0..100_u32, fault), 0..6);
    let with_secrets = scenario().prop_flat_map(|scenario| (secrets(scenario.ttl), Just(scenario)));

    (with_secrets, faults, select(&[1, 1, 10][..])).prop_map(|((secrets, mut scenario), faults, reads_per_ttl)| {
        for (index, after, fault) in faults {
            scenario.faults.insert(index.min(scenario.faults.len()), (When::After(after), fault));
        }
        scenario.settings.refresh_interval = (scenario.ttl / reads_per_ttl).max(TTL_MIN);
        Scenario { secrets, ..scenario }
    })
}

/// What happens during an outage.
#[derive(Clone, Copy, Debug)]
enum Outage {
    Vault(Health),
    Controller(Health),
    Keep,
    /// `keep` is killed after this percentage of Vault's outage, and the leader with it.
    All(Health, u32),
    Kill(Fault),
}

impl Outage {
    fn faults(self, after: Duration, length: Duration) -> Vec<(When, Fault)> {
        let (start, heal) = (When::In(after), (When::In(length), Fault::Heal));
        match self {
            Self::Vault(health) => vec![(start, Fault::Vault(health)), heal],
            Self::Controller(health) => vec![(start, Fault::Controller(health)), heal],
            Self::Keep => vec![(start, Fault::Restart(length.as_secs()))],
            Self::All(health, percent) => vec![
                (start, Fault::Vault(health)),
                (When::In(length * percent / 100), Fault::Restart(0)),
                (When::After(0), Fault::Controller(health)),
                (When::In(length * (100 - percent) / 100), Fault::Heal),
            ],
            Self::Kill(fault) => vec![(start, fault)],
        }
    }
}

/// Outages of less than half of the shortest TTL, at any moment, with one TTL in between.
pub(super) fn tolerable_faults() -> impl Strategy<Value = Scenario> {
    let outage = prop_oneof![
        4 => health().prop_map(Outage::Vault),
        1 => health().prop_map(Outage::Controller),
        1 => Just(Outage::Keep),
        3 => (health(), 0..=100_u32).prop_map(|(health, percent)| Outage::All(health, percent)),
        1 => select(&[Fault::KillAfterPush, Fault::Secret(SecretFault::KillAfterWrite)][..]).prop_map(Outage::Kill),
    ];

    // In thousandths of the shortest TTL.
    let outages = vec((outage, 1000..2000_u32, prop_oneof![3 => Just(499), 1 => 0..499_u32]), 0..7);
    let ttls = select(&[30, 48, 200, 600][..]).prop_flat_map(|ttl| (Just(secs(ttl)), secrets(secs(ttl))));
    (scenario(), ttls, outages).prop_map(|(scenario, (ttl, secrets), outages)| {
        let leases = secrets.iter().filter_map(|secret| match secret {
            Secret::Lease { ttl, .. } => Some(*ttl),
            _ => None,
        });

        let unit = leases.fold(ttl, Duration::min) / 1000;
        let faults = outages.into_iter().flat_map(|(outage, after, length)| outage.faults(unit * after, unit * length));
        let least = ((ttl * 2 / 3 + TOLERABLE_TOKEN_MARGIN) * 100).as_secs().div_ceil(ttl.as_secs()) as u32;
        let kind = match scenario.kind {
            Kind::MaxTtl(percent) => Kind::MaxTtl(least.max(100) + (percent - 100) / 2),
            Kind::Batch if least > 100 => Kind::MaxTtl(least),
            kind => kind,
        };

        let settings = Settings { can_call: true, refresh_interval: ttl, ..scenario.settings };
        Scenario { settings, kind, ttl, secrets, is_tolerable: true, faults: faults.collect(), ..scenario }
    })
}
