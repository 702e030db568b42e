use std::sync::Arc;

use super::env::{TestEnv, broken, status};
use super::fixtures::{pod, token_of};
use domain::binding::{Binding, Bindings, Pattern, RolePattern, Rules};
use domain::pod::Pod;
use domain::proof::{Proof, TokenError};

const IP: &str = "10.9.0.1";

fn requiring_proofs() -> Bindings {
    let (roles, namespaces) = (vec![RolePattern::parse("*").unwrap()], vec![Pattern::new("*")]);
    Bindings::new(vec![Binding { roles, namespaces, authenticated: true, ..Binding::default() }])
}

fn show(env: &TestEnv, proof: Proof) {
    env.with(|state| state.proofs.insert(IP.parse().unwrap(), proof));
}

fn own() -> Proof {
    Proof::Valid(token_of(&pod("web", IP)))
}

fn started(rules: Rules, proof: Proof) -> TestEnv {
    let env = TestEnv::new();
    env.rules.send_replace(Arc::new(rules));
    env.answers(IP, [status(200)]);
    show(&env, proof);
    env.start();
    env
}

#[tokio::test(start_paused = true)]
async fn vault_is_asked_only_after_a_sufficient_proof() {
    let unverifiable = || Proof::Invalid(TokenError::Unverifiable("404".into()));
    let required = || Rules::Enforced(requiring_proofs());
    for (rules, proof, served) in [
        (required(), own(), true),
        (required(), Proof::None, false),
        (required(), unverifiable(), false),
        (Rules::Tried(requiring_proofs()), Proof::None, true),
        (Rules::Open, unverifiable(), true),
        (Rules::Open, Proof::Invalid(TokenError::Expired), false),
        (Rules::Open, Proof::Invalid(TokenError::Rejected("invalid bearer token".into())), false),
    ] {
        let env = started(rules, proof.clone());
        env.apply(&pod("web", IP)).await;
        env.advance(20).await;
        assert_eq!((env.wraps(), env.announced("PodNotProven") == 0), (usize::from(served), served), "{proof:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn pod_with_the_identity_volume_needs_a_proof_without_a_binding() {
    let unverifiable = Proof::Invalid(TokenError::Unverifiable("404".into()));
    for (proof, served) in [(own(), true), (Proof::None, false), (unverifiable, false)] {
        let env = started(Rules::Open, proof.clone());
        env.apply(&Pod { has_identity: true, ..pod("web", IP) }).await;
        env.advance(20).await;
        assert_eq!(env.wraps(), usize::from(served), "{proof:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn each_connection_needs_a_new_proof() {
    for first in [status(409), broken()] {
        let env = started(Rules::Enforced(requiring_proofs()), own());
        env.answers(IP, [first, status(200)]);
        env.apply(&pod("web", IP)).await;
        env.until("a push", |env| env.pushes() == 1).await;
        show(&env, Proof::None);
        env.advance(120).await;
        assert_eq!((env.wraps(), env.pushes()), (1, 1));

        show(&env, own());
        env.until("a delivery", |env| env.announced("SecretIdDelivered") == 1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_reused_address_is_no_impostor() {
    for still_there in [false, true] {
        let env = started(Rules::Open, Proof::Valid(token_of(&pod("other", IP))));
        env.with(|state| state.found.extend(still_there.then(|| ("web".to_owned(), pod("web", IP)))));
        env.apply(&pod("web", IP)).await;
        env.advance(60).await;
        assert_eq!((env.wraps(), env.announced("PodImpostor") > 0), (0, still_there));
    }
}
