//! An empty value, and the ways in which its variable could get another one.

use super::Mounted;
use super::resolve::{own_lines, resolved_with};
use crate::secrets::plan::read;
use crate::secrets::read_vault::values::Values;
use crate::secrets::write_files::render::{Trees, render};
use crate::variables::Command;

const ALL_DEFINITIONS: (&str, &str) = ("DUPLICATE_VARIABLES", "first,last");
const LINE: (&str, &str) = ("SECRET_ENV", "app/A=kv/a#k");

fn written(variables: &[(&str, &str)], value: &str) -> Result<Trees, String> {
    let plan = read(&Mounted::new(&[]).get(variables), Command::Init).map_err(|error| error.what)?.unwrap();
    let values = Values::parse(&serde_json::json!({"k": value}).to_string()).unwrap();

    render(&plan, &[(0, &values)], &Trees::default()).map_err(|error| error.what)
}

#[test]
fn file_says_whether_it_has_an_empty_value() {
    for (value, has_none) in [("", false), ("a", true)] {
        let trees = written(&[LINE, ALL_DEFINITIONS], value).unwrap();
        let file = str::from_utf8(&trees.env["app.env"].content).unwrap();

        assert_eq!(own_lines(&trees), format!("A='{value}'\n"));
        assert_eq!(file.contains("VAULT_NO_EMPTY_VALUE"), has_none);
        assert!(file.ends_with("\nVAULT_NEEDS_KUBELET_1_35='true'\n"), "{file}");
    }
}

#[test]
fn empty_value_needs_all_definitions() {
    for (seen, words) in [
        (&[("DUPLICATE_VARIABLES", "first")][..], "a webhook has removed"),
        (&[("DUPLICATE_VARIABLES", "$(DUPLICATE_VARIABLES),last")], "a webhook has removed"),
        (&[], "in place of manual injection"),
    ] {
        let variables = [&[LINE], seen].concat();

        assert!(written(&variables, "").err().unwrap().contains(words), "{seen:?}");
        assert_eq!(own_lines(&written(&variables, "a").unwrap()), "A='a'\n");
    }
}

#[test]
fn missing_key_is_not_an_empty_value() {
    let error = written(&[("SECRET_ENV", "app/A=kv/a#other"), ALL_DEFINITIONS], "a").err().unwrap();

    assert!(error.contains("add optional"), "{error}");
}

#[test]
fn reference_of_a_secret_is_never_the_fallback() {
    let with = |text: &[u8], value| {
        let description = "container app\nenv A\nsecret/a required key 0 k";
        resolved_with(ALL_DEFINITIONS, description, &[("secret/a/k", text)], value).map(|trees| own_lines(&trees))
    };

    assert!(with(b"vault:kv/a#k", "").unwrap_err().contains("would keep the text of the reference"));
    assert!(with(b"vault:kv/a#k optional", "a").unwrap_err().contains("it is optional"));
    assert_eq!(with(b"a=${vault:kv/a#k}${vault:kv/a#other optional}", "").unwrap(), "VAULT_KEY_0='a='\n");
}

#[test]
fn absent_part_of_a_text_is_defined_as_empty() {
    let text = ("POD_TEXT_0", "app variable A\na$(VAULT_REFERENCE_0_1)");
    let trees = written(&[("SECRET_ENV", "app/VAULT_REFERENCE_0_1=kv/a#other optional"), text, ALL_DEFINITIONS], "a");

    assert_eq!(own_lines(&trees.unwrap()), "VAULT_REFERENCE_0_1=''\n");
}

#[test]
fn optional_variable_must_not_be_expanded() {
    let text = ("POD_TEXT_0", "app argument 0\n--key=$(A)");
    let error = written(&[("SECRET_ENV", "app/A=kv/a#k optional"), text, ALL_DEFINITIONS], "a").err().unwrap();

    assert!(error.contains("would leave $(A) as text"), "{error}");
}

#[test]
fn env_from_must_not_show_through_an_optional_variable() {
    let with = |of_env_from: &[u8], value| {
        let description = "container app\nsecret/a required envFrom\nenv A";
        resolved_with(("SECRET_ENV", "app/A=kv/a#k optional"), description, &[("secret/a/A", of_env_from)], value)
    };

    assert!(with(b"vault:kv/a#k optional", "a").err().unwrap().contains("the reference in secret/a, key A"));
    assert!(with(b"default", "").err().unwrap().contains("would keep the value of envFrom"));
    assert!(with(b"default", "a").is_ok() && with(b"", "").is_ok());
}

#[test]
fn empty_value_must_not_drop_a_word_of_a_script() {
    let with = |script: &str| {
        let argument = format!("app argument 2\n{script}");
        written(&[LINE, ALL_DEFINITIONS, ("POD_TEXT_0", "app words\nsh\n-c\n_"), ("POD_TEXT_1", &argument)], "").is_ok()
    };

    for script in ["run --password $(A) --user b", "run $(A)$(A);", "run $(A)\\\n  --user b", "run $(A)#b"] {
        assert!(!with(script), "{script}");
    }
    for script in ["run \"$(A)\"", "run --password=$(A)", "export B=$(A); run", "B=$(A) run", "run $(A)/path"] {
        assert!(with(script), "{script}");
    }
}
