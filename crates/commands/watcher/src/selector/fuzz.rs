use super::Selector;

#[test]
fn label_selector() {
    fuzzing::text(&["a.b/c!=d, !e,f in (g, h),i notin (),j>1,k==l,m"], |text| {
        Selector::parse(text).map(|selector| selector.matches(&[("a".to_owned(), "1".to_owned())].into())).map(drop)
    });
}
