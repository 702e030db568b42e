//! Credentials that would end while their pod keeps running.

use super::limits::secret_with;
use super::*;

const PATHS: [&str; 4] =
    ["database/creds/web", "database/static-creds/web", "ldap/static-cred/team/web", "pki/issue/web?common_name=a"];

#[test]
fn variable_needs_a_restart_and_a_file_needs_the_sidecar() {
    for path in PATHS {
        let line = format!("a={path}#k");
        let variable = |options: &[_]| codes(&[labelled(with_variable(&format!("vault:{path}#k")), options)]);
        let file =
            |options: &[_]| codes(&[labelled(with_variable("text"), &[options, &[("secret-files", &*line)]].concat())]);

        for (options, is_enough) in [
            (&[][..], [false, false]),
            (&[("keep", "true")], [false, true]),
            (&[("keep", "true"), ("may-expire", "true")], [true, true]),
            (&[("keep", "false")], [true, true]),
            (&[("on-change", "restart")], [true, true]),
        ] {
            let expected = is_enough.map(|is_enough| if is_enough { vec![] } else { vec!["refused-pod"] });
            assert_eq!([variable(options), file(options)], expected, "{path} {options:?}");
        }
    }

    for reference in ["vault:secret/creds/web#k", "vault:apps/issue/tracker#k", "vault:apps/issue/tracker?version=2#k"]
    {
        assert_eq!(codes(&[labelled(with_variable(reference), &[])]), NONE);
    }
    assert_eq!(codes(&[labelled(with_variable("vault:pki/issue/web#certificate"), &[])]), ["refused-pod"]);
}

#[test]
fn init_container_ends_before_its_credentials() {
    let options = [
        ("containers", "migrate"),
        ("secret-files", "a=database/creds/web#k"),
        ("secret-env", "B=database/creds/web#k"),
    ];
    let mut workload = labelled(with_variable("text"), &options);
    workload["spec"]["template"]["spec"]["initContainers"] =
        json!([{"name": "migrate", "env": [{"name": "A", "value": "vault:database/creds/web#k"}]}]);

    assert_eq!(codes(&[workload]), NONE);
}

#[test]
fn lease_in_a_secret_is_found_and_fixed() {
    let objects = stream(&[secret_with(1, |_| "vault:database/creds/web#k".to_owned()), with_env_from("db")]);
    let fixed = run(&["--fix", "--approle", "shop.web"], objects).out.to_string();
    assert!(fixed.contains("vault-on-change"), "{fixed}");
    assert_eq!(run(&[], fixed.clone()).code, 0);

    let output = run(&[], fixed.replace("vault-on-change", "vault-refresh"));
    assert!(output.code == 1 && output.out.contains("expire or rotate"), "{}", *output.out);
}

#[test]
fn fix_leaves_a_reload_and_a_strategy_to_the_user() {
    let leased = |options| labelled(with_variable("vault:database/creds/web#k"), options);
    let recreated = |options| {
        let mut workload = leased(options);
        workload["spec"]["strategy"] = json!({"type": "Recreate"});
        workload
    };

    let reload = [("on-change", "http://127.0.0.1:80/"), ("secret-files", "a=secret/a#k")];
    for workload in [leased(&reload), recreated(&[]), recreated(&[("on-change", "restart")])] {
        assert_eq!(run(&["--fix", "--approle", "shop.web"], stream(&[workload])).code, 1);
    }
}
