//! What can happen to a pod, and how scenarios are drawn.

use std::time::Duration;

use proptest::prelude::*;
use proptest::sample::select;

use super::secret_scenario::{Secret, SecretFault};
use crate::keep::decisions::Settings;

pub(super) const fn secs(count: u64) -> Duration {
    Duration::from_secs(count)
}

#[derive(Clone, Debug)]
pub(super) struct Scenario {
    pub(super) settings: Settings,
    pub(super) kind: Kind,
    /// The AppRole's TTL or period.
    pub(super) ttl: Duration,
    /// The role's `token_num_uses`.
    pub(super) uses: Option<u32>,
    /// Vault answers a revoked token with "permission denied" alone, as OpenBao does.
    pub(super) has_terse_errors: bool,
    /// No proxy closes the endpoint that checks a token without a policy.
    pub(super) has_preflight: bool,
    /// The controller sends `verifyToken`.
    pub(super) verifies: bool,
    /// Until an answer comes.
    pub(super) latency: Duration,
    pub(super) secrets: Vec<Secret>,
    /// The TTLs and faults are those with which the files must always hold working credentials.
    pub(super) is_tolerable: bool,
    pub(super) faults: Vec<(When, Fault)>,
    /// When the pod ends, after the last fault.
    pub(super) end: When,
    pub(super) seed: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Periodic,
    /// The maximum TTL, in percent of the TTL.
    MaxTtl(u32),
    Batch,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum When {
    /// After the last fault, in percent of the TTL.
    After(u32),
    /// After the last fault.
    In(Duration),
    /// Five seconds before the token in the file expires.
    BeforeExpiry,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    Up,
    /// With the seconds of `Retry-After`.
    Down(u64),
    Hangs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Vault(Health),
    Controller(Health),
    /// Both servers work again, and so do renewals.
    Heal,
    /// Vault gets a certificate from a new CA, which the controller has.
    NewCa,
    /// Vault moves, and its old address fails or hangs.
    NewAddress {
        hangs: bool,
    },
    /// Logins work, but renewals get 500.
    RenewalsFail,
    /// Logins work, but later requests reach a server with another certificate.
    RenewalsUntrusted,
    /// The TTL or period changes to this percentage of the first one.
    SetTtl(u32),
    /// Tokens gain or lose the policy `default`.
    Permission(bool),
    /// New tokens are bound to addresses that Vault does not see.
    WrongAddress(bool),
    RevokeCurrent,
    /// For this percentage of the TTL.
    Suspend(u32),
    /// `keep` is killed, and starts again after this many seconds.
    Restart(u64),
    /// `keep` is killed when the next push has just written its token.
    KillAfterPush,
    /// All containers restart, and the init container logs in again.
    RestartAll,
    /// `keep` restarts all containers, if the machine allows it. One process is killed after this many steps of all.
    RestartInPlace(u32),
    /// A user sets the annotation vault-refresh.
    Refresh,
    Secret(SecretFault),
}

/// Shorter leases than this leave no room for a request that hangs, and for a call after it.
pub(super) const TTL_MIN: Duration = secs(12);

pub(super) fn health() -> impl Strategy<Value = Health> {
    select(&[Health::Down(0), Health::Down(0), Health::Down(7), Health::Down(3600), Health::Hangs, Health::Hangs][..])
}

fn fault() -> impl Strategy<Value = Fault> {
    prop_oneof![
        5 => health().prop_map(Fault::Vault),
        3 => health().prop_map(Fault::Controller),
        3 => Just(Fault::Heal),
        3 => Just(Fault::NewCa),
        2 => any::<bool>().prop_map(|hangs| Fault::NewAddress { hangs }),
        2 => select(&[Fault::RenewalsFail, Fault::RenewalsUntrusted][..]),
        2 => select(&[10, 33, 50, 100, 200][..]).prop_map(Fault::SetTtl),
        2 => any::<bool>().prop_map(Fault::Permission),
        1 => any::<bool>().prop_map(Fault::WrongAddress),
        2 => Just(Fault::RevokeCurrent),
        1 => (0..200_u32).prop_map(Fault::Suspend),
        3 => select(&[0, 10, 300][..]).prop_map(Fault::Restart),
        1 => select(&[Fault::KillAfterPush, Fault::RestartAll][..]),
    ]
}

pub(super) fn scenario() -> impl Strategy<Value = Scenario> {
    let mostly = || proptest::bool::weighted(0.85);
    let settings = (mostly(), mostly(), select(&[300, 20][..])).prop_map(|(can_call, revokes, interval)| Settings {
        can_call,
        revokes,
        check_interval: secs(interval),
        refresh_interval: secs(300),
    });

    let kind =
        prop_oneof![4 => Just(Kind::Periodic), 3 => (100..500_u32).prop_map(Kind::MaxTtl), 1 => Just(Kind::Batch)];

    let step = prop_oneof![
        1 => (0..3_u32, fault()).prop_map(|(after, fault)| (When::After(after), fault)),
        4 => (0..150_u32, fault()).prop_map(|(after, fault)| (When::After(after), fault)),
        2 => Just((When::BeforeExpiry, Fault::Heal)),
    ];

    let vault = (kind, select(&[12, 48, 180, 600, 3600][..]), any::<bool>(), mostly(), any::<bool>(), 5..400_u64);
    (settings, vault, proptest::collection::vec(step, 0..9), 0..300_u32, any::<u64>()).prop_map(
        |(settings, (kind, ttl, has_terse_errors, has_preflight, verifies, latency), faults, end, seed)| Scenario {
            settings,
            kind,
            ttl: secs(ttl),
            uses: None,
            has_terse_errors,
            has_preflight,
            verifies,
            latency: Duration::from_millis(latency),
            secrets: Vec::new(),
            is_tolerable: false,
            faults,
            end: When::After(end),
            seed,
        },
    )
}
