use super::Selector;

#[test]
fn each_operator_matches_as_in_kubernetes() {
    let labels =
        [("tier", "web"), ("a.b/size", "3"), ("empty", "")].map(|(key, value)| (key.into(), value.into())).into();
    let matches = |text| Selector::parse(text).unwrap().matches(&labels);

    for text in [
        "",
        "tier, !other",
        "tier = web,tier==web",
        "tier!=db,other!=db",
        "tier in(db, web),other notin (web)",
        "empty=,empty in ()",
        "a.b/size>2,a.b/size < 4",
    ] {
        assert!(matches(text), "{text}");
    }

    for text in
        ["other", "!tier", "tier=web,tier=db", "tier!=web", "other in ()", "tier notin (a,web)", "a.b/size>3", "tier<1"]
    {
        assert!(!matches(text), "{text}");
    }
}

#[test]
fn invalid_selector_is_refused() {
    for text in ["a,", "=a", "a=b c", "!a=b", "a in (b", "a is (b)", "a>b", "a===b"] {
        assert!(Selector::parse(text).is_none(), "{text}");
    }
}
