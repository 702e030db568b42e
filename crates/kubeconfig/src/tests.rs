use crate::files::merged;

#[test]
fn missing_file_in_kubeconfig_is_skipped() {
    let directory = tempfile::tempdir().unwrap();
    let [missing, present] = ["a", "b"].map(|name| directory.path().join(name));
    std::fs::write(&present, "current-context: shop").unwrap();
    let list = std::env::join_paths([missing, present]).unwrap();
    assert_eq!(merged(&list).unwrap().current_context.as_deref(), Some("shop"));
}
