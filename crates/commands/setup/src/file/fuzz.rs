use super::{Draft, write};

#[test]
fn installation_file() {
    let seeds = [
        "# a\ninstallation:\n  name: a # b\n  namespace: b\n  store: c\n  id: auth_approle_1\n  applications:\n    shop:\n      web:\n        read:\n        - a/b\nz: 1\n",
        "vault: {addr: a}\r\ninstallation: {name: a, namespace: b, store: c, teams: {red: {login: approle}}}\r\n",
    ];

    fuzzing::text(&seeds, |text| {
        let old = Draft::parse(text.as_bytes()).ok()?;
        let mut installation = old.installation.clone();
        "auth_approle_2".clone_into(&mut installation.id);
        installation.add("blog".parse().ok()?, "007".parse().ok()?, super::Application::default());

        let new = Draft::parse(write::with_installation(&old, &installation, "a").ok()?.as_bytes()).unwrap();
        assert_eq!((new.installation, &new.values["z"]), (installation, &old.values["z"]));
        Some(())
    });
}
