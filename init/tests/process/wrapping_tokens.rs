//! Wrapping tokens that are expired, used, or do not wrap a secret_id.

use wire::answer::TokenFault;

use crate::support::fake_vault::{Answer, FakeVault, good, unknown_token};
use crate::support::harness::{Init, names, post, push_body, sandboxed_test};
use crate::support::refusals::{fault, refused};

sandboxed_test!(token_without_ttl_is_refused_locally, async {
    let vault = FakeVault::good().await;
    let init = Init::listening(&[]).await;
    for body in [
        push_body(&vault.address(), "").replace("\"ttl\":60", "\"ttl\":0"),
        push_body(&vault.address(), "").replace("\"ttl\":60", "\"ttl\":-5"),
        push_body(&vault.address(), "").replace("\"ttl\":60,", ""),
    ] {
        assert_eq!(fault(&post(body).await), Some(TokenFault::Expired));
    }
    assert!(vault.seen().is_empty());
    assert_eq!(post(push_body(&vault.address(), "")).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
});

sandboxed_test!(used_token_is_an_alarm, async {
    let vault = FakeVault::start(|_, _| unknown_token()).await;
    let (reply, end) = refused(&vault).await;
    assert_eq!(fault(&reply), Some(TokenFault::Used));
    let alarm = end.log.lines().find(|line| line.contains("ANOTHER CLIENT MAY HAVE UNWRAPPED IT"));
    assert!(alarm.is_some_and(|line| line.contains("level=error")), "{}", end.log);
});

sandboxed_test!(token_used_after_the_lookup_is_an_alarm, async {
    let vault = FakeVault::start(|path, _| match path {
        "sys/wrapping/unwrap" => unknown_token(),
        _ => good(path),
    })
    .await;
    let (reply, _) = refused(&vault).await;
    assert_eq!(fault(&reply), Some(TokenFault::Used));
});

sandboxed_test!(vault_decides_whether_a_token_has_expired, async {
    // The push looks like this on a node whose clock is a day ahead.
    let old = |body: String| {
        let (head, rest) = body.split_once(r#""creationTime":""#).unwrap();
        let (_, tail) = rest.split_once('"').unwrap();
        let made = jiff::Timestamp::now() - jiff::SignedDuration::from_hours(24);
        format!(r#"{head}"creationTime":"{made}"{tail}"#)
    };
    let vault = FakeVault::good().await;
    let init = Init::listening(&[]).await;
    assert_eq!(post(old(push_body(&vault.address(), ""))).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
    let unknown = FakeVault::start(|_, _| unknown_token()).await;
    let init = Init::listening(&[]).await;
    assert_eq!(fault(&post(old(push_body(&unknown.address(), ""))).await), Some(TokenFault::Expired));
    init.stop().await;
});

sandboxed_test!(lagging_standby_is_no_alarm, async {
    for late in ["sys/wrapping/lookup", "sys/wrapping/unwrap"] {
        let vault = FakeVault::start(move |path, before| match before {
            0..=2 if path == late => unknown_token(),
            _ => good(path),
        })
        .await;
        let init = Init::listening(&[]).await;
        assert_eq!(post(push_body(&vault.address(), "")).await.status, 200, "{late}");
        let end = init.end().await;
        assert!(end.code == Some(0) && !end.log.contains("SECURITY"), "{}", end.log);
    }
});

sandboxed_test!(alarm_names_a_different_vault_addr, async {
    let (controllers, other) = (FakeVault::good().await, FakeVault::start(|_, _| unknown_token()).await);
    let init = Init::listening(&[("VAULT_ADDR", &other.address())]).await;
    let reply = post(push_body(&controllers.address(), "")).await;
    assert_eq!(fault(&reply), Some(TokenFault::Used));
    let remedy = wire::answer::parse_remedy(&reply.body).unwrap();
    assert!([&other, &controllers].iter().all(|vault| remedy.contains(&vault.address())), "{remedy}");
    assert!(controllers.seen().is_empty(), "VAULT_ADDR wins over what a push says");
    init.stop().await;
});

sandboxed_test!(requests_carry_the_latest_vault_index, async {
    let vault = FakeVault::start(|path, _| match (path, good(path)) {
        ("sys/wrapping/unwrap", Answer::Json(status, body)) => {
            Answer::WithHeaders(status, &[("x-vault-index", "second")], body)
        }
        (_, say) => say,
    })
    .await;
    let init = Init::listening(&[]).await;
    assert_eq!(post(push_body(&vault.address(), r#","vaultIndex":"first""#)).await.status, 200);
    assert_eq!(init.end().await.code, Some(0));
    let indices: Vec<_> = vault.seen().into_iter().map(|seen| seen.index).collect();
    assert_eq!(indices, ["first", "first", "second"]);
});

sandboxed_test!(empty_secret_id_is_refused, async {
    for body in [r#"{"data":{"secret_id":""}}"#, r#"{"data":null}"#, r#"{"data":null,"warnings":["x"]}"#, "{}", "[]"] {
        for mode in [&[][..], &[("RETRIEVE_TOKEN", "false")]] {
            let vault = FakeVault::start(move |path, _| match path {
                "sys/wrapping/unwrap" => Answer::Json(200, body.to_owned()),
                _ => good(path),
            })
            .await;
            let init = Init::listening(mode).await;
            assert_eq!(fault(&post(push_body(&vault.address(), "")).await), Some(TokenFault::Path), "{body}");
            assert!(names(&init.path("")).is_empty());
            init.stop().await;
        }
    }
});

sandboxed_test!(token_with_wrong_creation_path_stays_wrapped, async {
    for path in ["sys/wrapping/wrap", "auth/approle/role/app/custom-secret-id", "cubbyhole/auth/a/role/b/secret-id"] {
        let body = format!(r#"{{"data":{{"creation_path":"{path}"}}}}"#);
        let vault = FakeVault::start(move |_, _| Answer::Json(200, body.clone())).await;
        let (reply, end) = refused(&vault).await;
        assert_eq!(fault(&reply), Some(TokenFault::Path));
        assert_eq!(vault.paths(), ["sys/wrapping/lookup"]);
        assert!(end.log.contains("SECURITY"), "{}", end.log);
    }
});

sandboxed_test!(token_without_secret_id_is_refused, async {
    let vault = FakeVault::start(|path, _| match path {
        "sys/wrapping/unwrap" => Answer::Json(200, r#"{"data":{"x":"CANARY"}}"#.to_owned()),
        _ => good(path),
    })
    .await;
    assert_eq!(fault(&refused(&vault).await.0), Some(TokenFault::Path));
});

sandboxed_test!(lost_unwrap_answer_is_no_alarm, async {
    let vault = FakeVault::start(|path, before| match (path, before) {
        ("sys/wrapping/unwrap", 0) => Answer::Disconnect,
        ("sys/wrapping/unwrap", _) => unknown_token(),
        _ => good(path),
    })
    .await;
    let (reply, end) = refused(&vault).await;
    assert_eq!(reply.status, 503, "{reply:?}");
    assert!(!end.log.contains("SECURITY"), "{}", end.log);
});
