use proptest::prelude::*;

use super::*;
use crate::pod::Target;
use crate::secret_id_limits::Cidr;
use crate::test_support::mk_pod;

fn pod(namespace: &str, service_account: &str) -> Pod {
    Pod { service_account: service_account.into(), ..mk_pod(namespace, "web-0", "uid-1", Target::Missing) }
}

fn binding(name: &str, roles: &[&str], namespaces: &[&str], service_accounts: &[&str]) -> Binding {
    let patterns = |texts: &[&str]| texts.iter().map(|text| Pattern::new(*text)).collect();
    Binding {
        name: name.into(),
        file: "teams.yaml".into(),
        roles: roles.iter().map(|role| RolePattern::parse(role).unwrap()).collect(),
        namespaces: patterns(namespaces),
        service_accounts: patterns(service_accounts),
        limits: SecretIdLimits { ttl: Some(300), cidrs: vec![Cidr::Pod], ..SecretIdLimits::default() },
        ..Binding::default()
    }
}

/// The name of the binding that allows it, or the closest one and its field.
fn judged(rules: &Rules, pod: &Pod, role: &str) -> Result<String, Option<(String, Field)>> {
    match rules.judge(&pod.reference.namespace, &pod.service_account, &RoleName::parse(role).unwrap()) {
        Judgement::Open => Ok("open".to_owned()),
        Judgement::Allowed(binding) => Ok(binding.name.to_string()),
        Judgement::Denied(closest) => Err(closest.map(|(binding, field)| (binding.name.to_string(), field))),
    }
}

#[test]
fn without_bindings_every_pod_may_have_every_role() {
    assert_eq!(judged(&Rules::Open, &pod("shop", ""), "billing"), Ok("open".to_owned()));
}

#[test]
fn first_matching_binding_decides() {
    let rules = Rules::Enforced(Bindings::new(vec![
        binding("any", &["{namespace}.*"], &["team-*"], &[]),
        binding("billing", &["billing", "ledger"], &["billing", "billing-*"], &["web"]),
        binding("all-billing", &["billing"], &["*"], &["admin"]),
        binding("late", &["*"], &["ops"], &[]),
    ]));

    let allowed = |name: &str| Ok(name.to_owned());
    let denied = |name: &str, field| Err(Some((name.to_owned(), field)));
    for (namespace, account, role, expected) in [
        ("team-shop", "web", "team-shop.web", allowed("any")),
        ("team-shop", "web", "team-shop2.web", denied("late", Field::Namespace)),
        ("billing", "web", "billing", allowed("billing")),
        ("billing-eu", "web", "LEDGER", allowed("billing")),
        ("billing", "admin", "Billing", allowed("all-billing")),
        ("billing", "jobs", "billing", denied("billing", Field::ServiceAccount)),
        ("shop", "web", "ledger", denied("billing", Field::Namespace)),
        ("ops", "default", "billing", allowed("late")),
        // A mirror pod.
        ("ops", "", "billing", denied("all-billing", Field::ServiceAccount)),
    ] {
        assert_eq!(judged(&rules, &pod(namespace, account), role), expected, "{namespace} {account} {role}");
    }
}

#[test]
fn only_enforced_bindings_limit_secret_ids() {
    let bindings = Bindings::new(vec![binding("shop", &["shop"], &["shop"], &[])]);
    let address = ["10.0.0.1".parse().unwrap()];
    let terms = |rules: &Rules, namespace| {
        let terms = rules.terms(namespace, "web", &RoleName::parse("shop").unwrap(), &address)?;
        Some((terms.binding.as_deref().map(str::to_owned), terms.limits))
    };

    let none = RequestedLimits::default();
    let limits = RequestedLimits { ttl: Some(300), cidrs: vec!["10.0.0.1/32".to_owned()], ..none.clone() };

    let (tried, enforced) = (Rules::Tried(bindings.clone()), Rules::Enforced(bindings));
    let shop = Some("shop".to_owned());
    assert_eq!(terms(&enforced, "shop"), Some((shop.clone(), limits)));
    assert_eq!(terms(&enforced, "billing"), None);
    assert_eq!(terms(&tried, "shop"), Some((shop, none.clone())));
    assert_eq!(terms(&tried, "billing"), Some((None, none.clone())));
    assert_eq!(terms(&Rules::Open, "billing"), Some((None, none)));
}

#[test]
fn pattern_matches_the_whole_name() {
    for (pattern, name, expected) in [
        ("team", "team", true),
        ("team", "team-a", false),
        ("team", "a-team", false),
        ("team-*", "team-", true),
        ("*", "", true),
        ("a*a", "a", false),
        ("a*b*c", "a-b-b-c", true),
        ("a*b*c", "acb", false),
        ("*a*", "bab", true),
    ] {
        assert_eq!(Pattern::new(pattern).matches(name), expected, "{pattern} {name}");
    }
}

#[test]
fn patterns_that_namespaces_could_share_are_errors() {
    for (pattern, expected) in [
        ("", PatternError::Empty),
        ("{pod}", PatternError::Brace),
        ("{namespace", PatternError::Brace),
        ("{namespace}.{namespace}", PatternError::Repeated),
        ("team-{namespace}", PatternError::NamespaceFirst),
        ("{serviceAccount}", PatternError::NamespaceFirst),
        ("{namespace}-db", PatternError::AfterNamespace),
        ("{namespace}*", PatternError::AfterNamespace),
        ("{namespace}{serviceAccount}", PatternError::AfterNamespace),
        ("{namespace}.{serviceAccount}*", PatternError::AfterServiceAccount),
        ("{namespace}.*.db", PatternError::Star),
    ] {
        assert_eq!(RolePattern::parse(pattern), Err(expected), "{pattern}");
    }

    for pattern in ["{namespace}", "{namespace}.*", "{namespace}_{serviceAccount}_*", "a*b*", "billing"] {
        assert!(RolePattern::parse(pattern).is_ok(), "{pattern}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn placeholders_never_share_a_role(
        one in "[a-b]{1,2}(-[a-b]{1,2})?", other in "[a-b]{1,2}(-[a-b]{1,2})?",
        account in "[a-b](\\.[a-b])?", pattern in 0..5_usize, role in "[a-b._-]{1,9}",
    ) {
        let patterns =
            ["{namespace}", "{namespace}.*", "{namespace}_*", "{namespace}.{serviceAccount}", "{namespace}_{serviceAccount}_*"];
        prop_assume!(one != other);
        let all: Vec<RolePattern> = patterns.iter().map(|pattern| RolePattern::parse(pattern).unwrap()).collect();
        let taken = all[pattern].matches(&role, &one, &account);
        let shared = all.iter().any(|pattern| pattern.matches(&role, &other, &account));
        prop_assert!(!(taken && shared), "{role} belongs to {one} and {other}");
    }
}

fn with_shop(bindings: Vec<Binding>, tenant: &str, roles: &str) -> Rules {
    let shop = Namespace { labels: [("tenant".to_owned(), tenant.to_owned())].into(), roles: roles.to_owned() };
    Rules::Enforced(Bindings::new(bindings)).with_namespaces(Namespaces::default().insert("shop".to_owned(), shop))
}

#[test]
fn annotation_lists_whole_names_of_roles() {
    let rules = with_shop(vec![binding("listed", &["{annotation}"], &["*"], &[])], "a", "web, Jobs\ndb-*,");
    assert!(rules.needs_namespaces());

    for role in ["web", "jobs", "WEB"] {
        assert_eq!(judged(&rules, &pod("shop", "default"), role), Ok("listed".to_owned()));
    }

    for role in ["we", "db-1"] {
        assert_eq!(judged(&rules, &pod("shop", "default"), role), Err(Some(("listed".to_owned(), Field::Annotation))));
    }

    assert_eq!(RolePattern::parse("{annotation}.*"), Err(PatternError::Brace));
}

#[test]
fn unknown_namespace_never_reaches_a_later_binding() {
    let namespace_labels = vec![("tenant".to_owned(), "bank".to_owned())];
    let strict = Binding { namespace_labels, authenticated: true, ..binding("strict", &["*"], &["*"], &[]) };
    let rules = |tenant| with_shop(vec![strict.clone(), binding("lax", &["web"], &["*"], &[])], tenant, "");
    assert_eq!(judged(&rules("bank"), &pod("shop", "default"), "web"), Ok("strict".to_owned()));
    assert_eq!(judged(&rules("other"), &pod("shop", "default"), "web"), Ok("lax".to_owned()));

    let unknown = Err(Some(("strict".to_owned(), Field::UnknownNamespace)));
    assert_eq!(judged(&rules("bank"), &pod("new", "default"), "web"), unknown);
}
