//! The section `restarts`.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::limits::in_flight;
use super::timing::parse_time;
use crate::yaml::section::{Context, Section};
use domain::restart::RestartLimits;

const INTERVAL: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(24);

/// `None` unless they are enabled.
pub(crate) fn read(section: &Section<'_>, accepts_calls: bool, cx: &mut Context<'_>) -> Option<RestartLimits> {
    let limits = RestartLimits {
        in_flight: in_flight(section, "rollouts", RestartLimits::MAX_IN_FLIGHT, cx),
        interval: section.text("interval", cx).and_then(|setting| parse_time(&setting, &INTERVAL, cx)),
        allows_rollouts: section.flag("rollouts", cx),
    };

    let is_enabled = section.flag("enabled", cx);
    if is_enabled && !accepts_calls {
        cx.warn(&section.location("enabled"), "has no effect without calls.address, where pods report");
    }

    is_enabled.then_some(limits)
}
