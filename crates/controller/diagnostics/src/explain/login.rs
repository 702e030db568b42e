//! A pod that logs in with its service account. The controller knows only what its status says.

use domain::pod::{ContainerState, Phase, Pod};
use domain::pod_name::PodName;

use super::secrets::{split, text_of};
use super::wording::{after_colon, logs_command};
use super::{DeliveryStatus, Facts};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoginState {
    Pending,
    Done,
    /// With the exit code, and the termination message.
    Failed(i32, String),
}

pub(super) fn state(facts: &Facts<'_>, pod: &Pod) -> Option<LoginState> {
    if pod.role_request.is_some() {
        return None;
    }

    let status = pod.login.as_deref()?;
    let end = match &status.state {
        ContainerState::Terminated(end) => Some(end),
        ContainerState::Waiting | ContainerState::Running { .. } => status.last.as_ref(),
    };

    Some(match end {
        Some(end) if end.exit_code != 0 => {
            LoginState::Failed(end.exit_code, text_of(facts.spec.init_message.as_deref().unwrap_or_default()))
        }
        _ if pod.phase != Phase::Pending || matches!(status.state, ContainerState::Terminated(_)) => LoginState::Done,
        _ => LoginState::Pending,
    })
}

impl LoginState {
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Pending => "loginPending",
            Self::Done => "loggedIn",
            Self::Failed(..) => "loginFailed",
        }
    }

    pub(super) fn delivery_status(&self) -> DeliveryStatus {
        match self {
            Self::Pending => DeliveryStatus::OnItsWay,
            Self::Done => DeliveryStatus::Served,
            Self::Failed(..) => DeliveryStatus::Stuck,
        }
    }

    pub(super) fn sentence(&self, name: &PodName) -> String {
        match self {
            Self::Pending => {
                format!("{name} logs in with its service account, and its init container has not finished.")
            }
            Self::Done => format!("{name} has logged in with its service account."),
            Self::Failed(code, message) => format!(
                "{name} logs in with its service account, but its init container has exited with {code}{}.",
                after_colon(Some(split(message).0).filter(|cause| !cause.is_empty()))
            ),
        }
    }

    pub(super) fn advice(&self, name: &PodName) -> Vec<String> {
        let log = format!("The init container's log has the details: {}.", logs_command(name, "vault-init"));
        match self {
            Self::Done => Vec::new(),
            Self::Failed(_, message) if !split(message).1.is_empty() => vec![split(message).1.to_owned(), log],
            Self::Pending | Self::Failed(..) => vec![log],
        }
    }
}
