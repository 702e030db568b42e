//! With `verifyToken`, the init container writes a token only if it works from the pod's address.

use crate::support::fake_vault::{Answer, FakeVault, PREFLIGHT, denied, errors, good, without_default_policy};
use crate::support::harness::{End, Init, Reply, post, push_body, sandboxed_test};

async fn push(vault: &FakeVault) -> (Reply, End) {
    let init = Init::listening(&[]).await;
    (post(push_body(&vault.address(), r#","verifyToken":true"#)).await, init.end().await)
}

sandboxed_test!(token_for_another_address_is_not_written, async {
    let vault = FakeVault::start(|path, _| if path == PREFLIGHT { denied() } else { good(path) }).await;
    let (reply, end) = push(&vault).await;
    assert!(reply.status == 412 && reply.body.contains("proxy or NAT"), "{reply:?}");
    assert_eq!((end.code, end.files()), (Some(9), vec![]));
    assert!(end.message.starts_with("token-address: ") && end.message.contains("tokenCIDRs"), "{}", end.message);
});

sandboxed_test!(token_that_works_is_written, async {
    let works = || Answer::Json(200, "{}".to_owned());
    let answers: [Box<dyn Fn(usize) -> Answer + Send + Sync>; 5] = [
        Box::new(move |_| works()),
        Box::new(|_| without_default_policy(PREFLIGHT)),
        // A standby that lags, a short outage, and a proxy that does not pass this path on.
        Box::new(move |n| if n == 0 { denied() } else { works() }),
        Box::new(move |n| if n == 0 { errors(503, "Vault is sealed") } else { works() }),
        Box::new(|_| Answer::Json(403, "<html>".to_owned())),
    ];
    for answer in answers {
        let vault = FakeVault::start(move |path, n| if path == PREFLIGHT { answer(n) } else { good(path) }).await;
        let (reply, end) = push(&vault).await;
        assert_eq!((reply.status, end.code), (200, Some(0)), "{}", end.log);
        // Any other request would cost a token one of its uses.
        let paths = vault.paths();
        assert!(paths.len() > 3 && paths[3..].iter().all(|path| path == PREFLIGHT), "{paths:?}");
    }
});
