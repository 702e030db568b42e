//! What `keep` reports about its pod, and who may report. Pods are not trusted: a report has only codes and times.

mod table;

use std::net::IpAddr;

pub use self::table::{Answer, Counts, ReportStatus, Summary, Table};
use super::binding::Rules;
use super::call::{self, CallError};
use super::ids::{RoleName, Timestamp};
use super::pod::Pod;
use super::proof::ProvenPod;

/// The AppRole of a pod that may report. `None` if it logs in with its service account.
pub fn authorize(
    caller: &ProvenPod,
    from: IpAddr,
    pod: &Pod,
    rules: &Rules,
    now: Timestamp,
) -> Result<Option<RoleName>, CallError> {
    if pod.login.is_some() && pod.role_request.is_none() {
        return call::check_caller(caller, from, pod, now).map(|()| None);
    }
    // Without a binding, a restart would replace the pod with one that waits.
    call::decide(caller, from, pod, rules, now).map(Some)
}
