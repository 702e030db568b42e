//! The findings for an API server that cannot be asked.

use std::error::Error;

use diagnostics::check::findings::{Finding, Group, Level};
use kubernetes::access::AccessError;
use kubernetes::client::ClientError;
use util::causes::with_causes;

pub(crate) fn access_finding(error: &AccessError) -> Finding {
    Finding::of(Group::Kubernetes, Level::Error, &error.problem())
}

pub(crate) fn client_finding(error: &ClientError) -> Finding {
    let mut finding = Finding::of(Group::Kubernetes, Level::Error, &error.problem());
    if let Some(cause) = error.source() {
        finding.cause += &format!(": {}", with_causes(cause));
    }
    finding
}
