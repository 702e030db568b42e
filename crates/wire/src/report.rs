//! What `keep` reports to the controller: fixed codes, times and the name of a key, and never a value or free text.
//!
//! A report is `POST` [`PATH`] at the port for calls, with the pod's token and [`Report::query`]. `keep` repeats it while
//! it holds, so a new leader needs no stored state.

use std::time::Duration;

use crate::refused_value::RefusedValue;

/// The path of a report.
pub const PATH: &str = "/v1/report";

/// The leader's answer to a report that it accepts.
pub const ACCEPTED: u16 = 204;

/// A header of [`ACCEPTED`]: a restart will replace the pod, as far as the leader knows.
pub const RESTART_HEADER: &str = "kubernetes-vault-restart";

/// A header of [`ACCEPTED`]: the pod is not ready, and no rollout would replace it. So it should restart its containers.
pub const IN_PLACE_HEADER: &str = "kubernetes-vault-restart-in-place";

/// A header of [`ACCEPTED`], with a [`Restartable`] as its value.
pub const RESTARTABLE_HEADER: &str = "kubernetes-vault-restartable";

/// The longest time between two reports of a pod that is not healthy.
pub const REPEAT_INTERVAL: Duration = Duration::from_secs(30);

const EXPIRES_KEY: &str = "expires=";

/// Whether the controller can restart a pod. The pod's readiness does not count, because it follows this answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restartable {
    /// A restart can come, perhaps only once the pod is ready.
    Yes,
    /// No restart comes until a user changes the installation or the workload.
    No,
    /// The leader has not decided yet, so its last answer holds.
    Unknown,
}

impl Restartable {
    /// The value of [`RESTARTABLE_HEADER`]. Part of the protocol: never changes.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::No => "no",
            Self::Unknown => "unknown",
        }
    }

    /// The code of a later version is [`Restartable::Unknown`].
    #[must_use]
    pub fn parse(code: &[u8]) -> Self {
        match code {
            b"yes" => Self::Yes,
            b"no" => Self::No,
            _ => Self::Unknown,
        }
    }
}

/// Why `keep` cannot do its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Failure {
    /// Vault cannot be reached, is sealed, or is not trusted.
    VaultUnavailable,
    /// A secret is denied or deleted.
    Refused,
    /// A new value cannot be written.
    NotWritten,
    /// The token has expired or was revoked, and there is no new one.
    NoToken,
    /// The application does not accept the request to reload its files.
    Reload,
    /// The kubelet has restarted only `keep`, and not all containers.
    NotRestarted,
}

impl Failure {
    const ALL: [Self; 6] =
        [Self::VaultUnavailable, Self::Refused, Self::NotWritten, Self::NoToken, Self::Reload, Self::NotRestarted];

    /// Part of the protocol: never changes.
    const fn code(self) -> &'static str {
        match self {
            Self::VaultUnavailable => "vault-unavailable",
            Self::Refused => "refused",
            Self::NotWritten => "not-written",
            Self::NoToken => "no-token",
            Self::Reload => "reload",
            Self::NotRestarted => "not-restarted",
        }
    }
}

/// The state of one pod. The default is a healthy pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The volumes have newer values than the application, which has asked for a restart then.
    pub outdated: bool,
    /// What fails now.
    pub failure: Option<Failure>,
    /// The seconds until the token or a secret in the volumes expires, if that is soon.
    pub expires_in: Option<u32>,
    /// The seconds until replaced credentials expire, with which the application has started.
    pub replaced_expires_in: Option<u32>,
    /// The failure or the expiry of an earlier report is over.
    pub recovered: bool,
    /// A copy keeps its last text, because it cannot follow an edit of its Secret or ConfigMap.
    pub edit_refused: bool,
    /// Vault has returned an older version of a KV secret than the pod had.
    pub rolled_back: bool,
    /// A certificate that is stored in a secret has expired.
    pub certificate_expired: bool,
    /// The cause of [`Failure::NotWritten`], if it is the value of one key.
    pub refused_value: Option<RefusedValue>,
}

impl Report {
    /// For example `outdated&replaced-expires-in=1200`.
    #[must_use]
    pub fn query(&self) -> String {
        let parts = [
            self.outdated.then(|| "outdated".to_owned()),
            self.failure.map(|failure| format!("failure={}", failure.code())),
            self.expires_in.map(|seconds| format!("expires-in={seconds}")),
            self.replaced_expires_in.map(|seconds| format!("replaced-expires-in={seconds}")),
            self.recovered.then(|| "recovered".to_owned()),
            self.edit_refused.then(|| "edit-refused".to_owned()),
            self.rolled_back.then(|| "rolled-back".to_owned()),
            self.certificate_expired.then(|| "certificate-expired".to_owned()),
            self.refused_value.map(|refused| format!("refused-value={}", refused.code())),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join("&")
    }

    /// Ignores the names of later versions. `None` if a value is invalid, such as an unknown failure.
    #[must_use]
    pub fn parse(query: &str) -> Option<Self> {
        let mut report = Self::default();
        for part in query.split('&') {
            match part.split_once('=').unwrap_or((part, "")) {
                ("outdated", "") => report.outdated = true,
                ("recovered", "") => report.recovered = true,
                ("edit-refused", "") => report.edit_refused = true,
                ("rolled-back", "") => report.rolled_back = true,
                ("certificate-expired", "") => report.certificate_expired = true,
                ("refused-value", code) => report.refused_value = RefusedValue::parse(code),
                ("failure", code) => report.failure = Some(Failure::ALL.into_iter().find(|one| one.code() == code)?),
                ("expires-in", seconds) => report.expires_in = Some(seconds.parse().ok()?),
                ("replaced-expires-in", seconds) => report.replaced_expires_in = Some(seconds.parse().ok()?),
                _ => {}
            }
        }

        Some(report)
    }
}

/// A line of the init container's termination message: when the first of its secrets expires, in Unix time.
#[must_use]
pub fn expiry_line(unix_seconds: u64) -> String {
    format!("{EXPIRES_KEY}{unix_seconds}")
}

/// The time of the [`expiry_line`] in a termination message.
#[must_use]
pub fn parse_expiry(message: &str) -> Option<u64> {
    message.lines().find_map(|line| line.strip_prefix(EXPIRES_KEY)?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_is_parsed_from_its_query() {
        let full = "outdated&failure=no-token&expires-in=0&replaced-expires-in=4294967295&recovered&edit-refused\
             &rolled-back&certificate-expired&refused-value=other:password";
        assert_eq!(Report::parse(full).unwrap().query(), full);

        for failure in Failure::ALL {
            let report = Report { failure: Some(failure), ..Report::default() };
            assert_eq!(Report::parse(&report.query()), Some(report));
        }
    }

    #[test]
    fn unknown_name_is_ignored_and_invalid_value_refused() {
        assert_eq!(Report::parse("later=1&&x"), Some(Report::default()));
        for query in ["outdated&failure=later", "expires-in=-1", "expires-in", "replaced-expires-in=4294967296"] {
            assert_eq!(Report::parse(query), None, "{query}");
        }
    }

    #[test]
    fn expiry_follows_the_attempt() {
        assert_eq!(parse_expiry(&format!("attempt=a\n{}", expiry_line(17))), Some(17));
        assert_eq!(parse_expiry("attempt=expires=17"), None);
    }
}
