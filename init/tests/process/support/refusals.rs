//! Pushes that the init container refuses.

use wire::answer::TokenFault;

use super::fake_vault::FakeVault;
use super::harness::{End, Init, Reply, names, post, push_body};

/// Sends one push, checks that the init container still waits, and stops it.
pub(crate) async fn refused(vault: &FakeVault) -> (Reply, End) {
    let init = Init::listening(&[]).await;
    let reply = post(push_body(&vault.address(), "")).await;
    assert_eq!(post("{}").await.status, 400, "it does not wait any more");
    assert!(names(&init.path("")).is_empty());
    (reply, init.stop().await)
}

pub(crate) fn fault(reply: &Reply) -> Option<TokenFault> {
    assert_eq!(reply.status, 422, "{reply:?}");
    TokenFault::parse(&reply.body)
}
