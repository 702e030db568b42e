//! Causes in the cluster of replicas and in Vault.

use super::*;

#[test]
fn a_cluster_without_a_leader_is_explained() {
    let replica = |replica: Replica| with(|case| (case.replica, case.work) = (replica, None));
    let forming = replica(Replica::Forming(vec!["peer a does not answer; waiting".to_owned(), "b".to_owned()]));
    says(&forming, &["no Raft group yet", "peer a does not answer; waiting."]);
    assert_eq!(forming.advice(&name()).len(), 2, "the other reason, and a reference to the docs");

    says(&replica(Replica::Leaderless), &["has no leader"]);
    says(&replica(Replica::WithoutQuorum), &["lost its quorum"]);

    // Without a leader, no replica asks Vault, so a sealed Vault is not the cause.
    let both = with(|case| (case.replica, case.vault) = (Replica::Leaderless, Some("Vault is sealed".into())));
    assert_eq!(both, Conclusion::NoLeader);
}

#[test]
fn an_error_of_vault_is_explained() {
    for (cause, word) in [
        ("Vault is sealed", "sealed"),
        ("Vault is a standby that does not forward requests", "standby"),
        ("the controller is not logged in to Vault: our token is not valid any more", "not logged in"),
    ] {
        for replica in [Replica::Leads, Replica::Follows("pod kv-1".to_owned())] {
            let conclusion = with(|case| (case.vault, case.replica) = (Some(cause.into()), replica));
            says(&conclusion, &["Vault is unavailable", word]);
        }
    }

    let gate = |why: Announcement| with(|case| case.work.as_mut().unwrap().gate = Some((why, Duration::from_secs(3))));
    let words = gate(Announcement::VaultUnavailable("Vault answers 500: a; b".into()));
    says(&words, &["Vault answers 500: a; b."]);
    assert_eq!(words.advice(&name()).len(), 1, "Vault's message contains no advice");

    let sealed = gate(Announcement::VaultUnavailable(Problem::new("Vault is sealed", "unseal it")));
    says(&sealed, &["Vault is sealed."]);
    assert_eq!(sealed.advice(&name())[0], "Unseal it.", "the remedy comes first");

    for (cause, word) in [
        ("the AppRole does not exist; create it", "does not exist"),
        ("Vault denies permission (403); the policy needs more", "denies permission"),
        ("Vault refuses the request with 400: bad", "400"),
    ] {
        let conclusion = gate(Announcement::RoleRefused(RoleName::parse("web").unwrap(), cause.into()));
        says(&conclusion, &["Vault issues no secret_id for its AppRole", word]);
        assert!(conclusion.advice(&name()).last().unwrap().contains("kubernetes-vault check"));
    }
}

#[test]
fn a_follower_refers_to_the_leader() {
    let follower = with(|case| {
        (case.replica, case.work) = (Replica::Follows("pod kv-1 at 10.0.0.2".to_owned()), None);
        case.ledger = vec![entry(AttemptState::Unknown, false)];
    });
    says(&follower, &["the leader, pod kv-1", "no complete answer came"]);

    let advice = follower.advice(&name());
    assert!(advice[0].contains("kubernetes-vault explain pod team-a/web in pod kv-1"), "{advice:?}");
    assert_eq!(follower.delivery_status(), DeliveryStatus::Unknown);
}

#[test]
fn a_pod_unknown_to_the_leader_is_explained() {
    let unseen = with(|case| (case.work, case.watch) = (None, Some("the API server answered 403: no".to_owned())));
    says(&unseen, &["has not seen it running", "403"]);
    assert_eq!(unseen.delivery_status(), DeliveryStatus::Stuck);
}
