use std::sync::Arc;

use super::env::TestEnv;
use domain::binding::{Binding, Bindings, Pattern, RolePattern, Rules};
use domain::secret_id_limits::{Cidr, SecretIdLimits};

/// One binding, which allows the AppRole of the fixtures in `namespace`.
fn bindings(namespace: &str) -> Bindings {
    Bindings::new(vec![Binding {
        name: "one".into(),
        file: "teams.yaml".into(),
        roles: vec![RolePattern::parse("sample-app").unwrap()],
        namespaces: vec![Pattern::new(namespace)],
        ..Binding::default()
    }])
}

#[tokio::test(start_paused = true)]
async fn an_unbound_pod_is_served_once_a_binding_matches() {
    let env = TestEnv::new();
    env.rules.send_replace(Arc::new(Rules::Enforced(bindings("other"))));
    env.start();
    env.apply_accepting("web-0", "10.9.0.1").await;
    env.until("an Event", |w| w.announced("AppRoleNotAllowed") == 1).await;
    env.advance(60).await;
    assert_eq!((env.wraps(), env.pushes()), (0, 0));

    env.rules.send_replace(Arc::new(Rules::Enforced(bindings("apps"))));
    env.until("a delivery", |w| w.announced("SecretIdDelivered") == 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_removed_binding_stops_a_waiting_pod() {
    let env = TestEnv::new();
    env.rules.send_replace(Arc::new(Rules::Enforced(bindings("apps"))));
    env.with(|state| state.not_logged_in = Some("Vault is sealed"));
    env.start();

    env.apply_accepting("web-0", "10.9.0.1").await;
    env.advance(60).await;
    env.rules.send_replace(Arc::new(Rules::Enforced(bindings("other"))));
    env.until("an Event", |w| w.announced("AppRoleNotAllowed") == 1).await;
    env.log_in();
    env.advance(60).await;
    assert_eq!((env.wraps(), env.pushes()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn bindings_that_are_not_enforced_refuse_no_pod() {
    let env = TestEnv::new();
    env.rules.send_replace(Arc::new(Rules::Tried(bindings("other"))));
    env.start();
    env.apply_accepting("web-0", "10.9.0.1").await;
    env.until("a delivery", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!(env.count(|call| *call == super::env::Call::Incident(crate::ports::Incident::NotBound)), 1);
}

#[tokio::test(start_paused = true)]
async fn only_token_cidrs_ask_the_pod_to_verify_its_token() {
    for (cidrs, token_cidrs, verifies) in [(vec![Cidr::Pod], vec![], false), (vec![], vec![Cidr::Pod], true)] {
        let (roles, namespaces) = (vec![RolePattern::parse("*").unwrap()], vec![Pattern::new("*")]);
        let limits = SecretIdLimits { cidrs, token_cidrs, ..SecretIdLimits::default() };
        let bindings = Bindings::new(vec![Binding { roles, namespaces, limits, ..Binding::default() }]);

        let env = TestEnv::new();
        env.rules.send_replace(Arc::new(Rules::Enforced(bindings)));
        env.start();
        env.apply_accepting("web-0", "10.9.0.1").await;
        env.until("a push", |env| env.pushes() == 1).await;
        assert_eq!(env.with(|state| state.verify_token), Some(verifies));
    }
}
