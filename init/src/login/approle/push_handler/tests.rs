use zeroize::Zeroizing;

use super::*;

fn push(ttl_secs: i64) -> Push {
    Push {
        token: Zeroizing::new("t".into()),
        creation_time: clock::now(),
        ttl_secs,
        vault_addr: "http://vault".into(),
        vault_cas: None,
        attempt: None,
        pod_name: None,
        pod_namespace: None,
        pod_uid: None,
        namespace: None,
        vault_server_name: None,
        vault_key_exchange: None,
        vault_index: None,
        verify_token: false,
    }
}

fn unknown(lost: bool) -> CallError {
    CallError {
        error: VaultError::Refused { status: 400, words: "wrapping token is not valid or does not exist".to_owned() },
        lost,
    }
}

fn answer_to(failed: CallError, ttl_secs: i64) -> (u16, Option<TokenFault>) {
    let outcome = token_error(failed, &push(ttl_secs), None).into_outcome();
    (outcome.status, TokenFault::parse(&outcome.body))
}

#[test]
fn unknown_token_is_used_expired_or_lost() {
    assert_eq!(answer_to(unknown(false), 60), (422, Some(TokenFault::Used)));
    assert_eq!(answer_to(unknown(false), -1), (422, Some(TokenFault::Expired)));
    // An earlier try of this init container may have used it up, so this is no alarm.
    assert_eq!(answer_to(unknown(true), 60), (503, None));
}

#[test]
fn used_token_is_a_security_alarm() {
    let body = token_error(unknown(false), &push(60), None).into_outcome().body;
    assert!(body.contains("ANOTHER CLIENT MAY HAVE UNWRAPPED IT"), "{body}");
    let remedy = answer::parse_remedy(&body).unwrap();
    assert!(remedy.contains("VAULT_ADDR") && remedy.contains("standby"), "{remedy}");
}

#[test]
fn token_expires_by_vaults_clock() {
    let push = push(60);
    let at = |seconds| Some(push.creation_time + jiff::SignedDuration::from_secs(seconds));
    for (seconds, expected) in [(-70, TokenFault::Used), (59, TokenFault::Used), (61, TokenFault::Expired)] {
        let body = token_error(unknown(false), &push, at(seconds)).into_outcome().body;
        assert_eq!(TokenFault::parse(&body), Some(expected), "{seconds}");
    }
}

#[test]
fn refused_and_unavailable_are_distinguished() {
    let failed = |error| CallError { error, lost: false };
    let refused = VaultError::Refused { status: 403, words: "permission denied".into() };
    assert_eq!(answer_to(failed(refused), 60), (422, Some(TokenFault::Refused)));
    assert_eq!(answer_to(failed(VaultError::Unreachable("x".into())), 60), (503, None));
    assert_eq!(answer_to(failed(VaultError::Permanent("x".into())), 60), (503, None));
}
