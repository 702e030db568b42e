//! The kinds of conclusions, which programs read.

use super::*;

#[test]
fn each_conclusion_has_its_own_kind() {
    let text = || "words".to_owned();
    let all = [
        Conclusion::NotFound,
        Conclusion::Deleted(None),
        Conclusion::Unreadable(text()),
        Conclusion::NotWatched,
        Conclusion::NotAnnotated,
        Conclusion::Refused(PodError::NoSuchContainer("x".into())),
        Conclusion::Deleting,
        Conclusion::Delivered(None),
        Conclusion::PodFailed(Phase::Failed),
        Conclusion::KeepFails(text(), true),
        Conclusion::CaConfigMapNotWritten(text().into()),
        Conclusion::Label(LabelCause::NotChanged(None)),
        Conclusion::Label(LabelCause::ValueNotReplaced { variables: vec![text()], has_label: true }),
        Conclusion::Label(LabelCause::RoleIdMissing { config_map: text(), key: text(), approle_mount: text() }),
        Conclusion::Secrets(SecretsCause::Reading { container: text(), attempt: None }),
        Conclusion::Secrets(SecretsCause::Failed { container: text(), code: 10, message: text() }),
        Conclusion::Secrets(SecretsCause::VariableMissing { container: text(), message: text() }),
        Conclusion::Secrets(SecretsCause::ReferenceNotResolved { message: text() }),
        Conclusion::Login(LoginState::Pending),
        Conclusion::Login(LoginState::Done),
        Conclusion::Login(LoginState::Failed(11, text())),
        Conclusion::InitWaiting,
        Conclusion::InitFailed(1),
        Conclusion::NoAddress,
        Conclusion::NoContainerId,
        Conclusion::NoCluster(vec![]),
        Conclusion::NoLeader,
        Conclusion::NoQuorum,
        Conclusion::DeliveredStillRuns("0a".into()),
        Conclusion::Reopened,
        Conclusion::DoneEarlier,
        Conclusion::WrongPod,
        Conclusion::RefusedForGood(None),
        Conclusion::RoleRefused(RoleName::parse("web").unwrap(), text().into()),
        Conclusion::VaultUnavailable(text().into()),
        Conclusion::LedgerFull,
        Conclusion::AddressShared(text()),
        Conclusion::TokenUsedByAnother("0a".into()),
        Conclusion::HostNetworkClash,
        Conclusion::Unreachable(None),
        Conclusion::Retrying(None),
        Conclusion::CrashLoop(2),
        Conclusion::Limited(Limit::Role),
        Conclusion::Delivering,
        Conclusion::Queued,
        Conclusion::NotSeen(None),
        Conclusion::AskTheLeader(text(), None),
    ];

    let kinds: std::collections::BTreeSet<&str> = all.iter().map(Conclusion::kind).collect();
    assert_eq!(kinds.len(), all.len());

    for conclusion in &all {
        says(conclusion, &[]);
    }
}
