//! Reads the clocks. All other code takes the time of day from here.

use std::time::Duration;

use jiff::Timestamp;
use rustix::time::{ClockId, clock_gettime};

/// NTP corrects smaller errors slowly, without a jump.
const JUMP_MIN: Duration = Duration::from_secs(2);

/// Stands for a time without a limit, such as the lease of a token that never expires.
pub(crate) const FOREVER: Duration = Duration::from_secs(u32::MAX as u64);

/// A point in time, on a clock that also runs while the node is suspended.
pub(crate) type Time = Duration;

pub(crate) fn now() -> Timestamp {
    Timestamp::now()
}

/// It differs after each start of the node. A sandbox may hide it.
pub(crate) fn boot_id() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default()
}

/// One moment on two clocks.
#[derive(Clone, Copy)]
pub(crate) struct Clocks {
    /// Since the node's start. Unlike `Instant`, it counts the time in which the node was suspended.
    pub(crate) boot: Duration,
    /// Unix time.
    pub(crate) wall: Duration,
}

impl Clocks {
    pub(crate) fn read() -> Self {
        let boot = clock_gettime(ClockId::Boottime).try_into().unwrap_or_default();
        Self { boot, wall: now().as_duration().try_into().unwrap_or_default() }
    }

    /// A virtual machine does not count the time in which it was paused. Only its wall clock is corrected afterwards.
    pub(crate) fn wall_jumped_since(self, earlier: Self) -> bool {
        self.wall.saturating_sub(earlier.wall) > self.boot.saturating_sub(earlier.boot) + JUMP_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUSPENDED_SECS: u64 = 1_000_000_000;

    /// In a time namespace, only the boot clock is ahead, as after a suspension.
    #[test]
    #[ignore = "needs user namespaces: make test runs it"]
    fn boot_clock_counts_suspended_time() {
        if std::env::var_os("KUBERNETES_VAULT_TEST_INSIDE").is_some() {
            return assert!(Clocks::read().boot.as_secs() >= SUSPENDED_SECS);
        }

        let output = std::process::Command::new("unshare")
            .args(["--user", "--map-root-user", "--time", "--fork", &format!("--boottime={SUSPENDED_SECS}")])
            .arg(std::env::current_exe().unwrap())
            .args(["--ignored", "--exact", "clock::tests::boot_clock_counts_suspended_time"])
            .env("KUBERNETES_VAULT_TEST_INSIDE", "1")
            .output()
            .expect("this test needs `unshare`: install the package util-linux");
        assert!(String::from_utf8_lossy(&output.stdout).contains("1 passed"), "{output:?}");
    }

    #[test]
    fn only_a_jump_forward_counts() {
        let at = |boot, wall| Clocks { boot: Duration::from_secs(boot), wall: Duration::from_secs(wall) };
        let jumped =
            [at(12, 1002), at(500, 1490), at(12, 900), at(12, 1600)].map(|now| now.wall_jumped_since(at(10, 1000)));
        assert_eq!(jumped, [false, false, false, true]);
    }
}
