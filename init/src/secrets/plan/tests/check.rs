use super::{Contents, MOUNTED, Mounted};
use crate::secrets::plan::read;
use crate::variables::Command;

const REFERENCE: &[u8] = b"vault:kv/a#k";
const VARIABLE: &str = "container app\nenv A\nsecret/a required key 0 k";
const ENV_FROM: &str = "container app\nsecret/a required envFrom P_";

/// The message of the refusal.
fn checked(description: &str, contents: Contents<'_>) -> Result<(), String> {
    checked_with(&[], description, contents)
}

fn checked_with(more: &[(&str, &str)], description: &str, contents: Contents<'_>) -> Result<(), String> {
    let variables = [more, &[("POD_OBJECTS", description), ("SECRET_RESOLVE", "secret/named")]].concat();

    read(&Mounted::new(contents).get(&variables), Command::Init).map(drop).map_err(|e| e.what)
}

const IGNORE: (&str, &str) = ("UNRESOLVED_REFERENCES", "ignore");

#[test]
fn reference_as_text_is_refused_unless_ignored() {
    let contents: Contents<'_> = &[("secret/a/k", b"CANARY\n${vault:kv/a#k}")];

    let expected = "The pod reads a vault: reference as text, from secret/a, key k, line 2. Add the annotation \
                    `pod.boostport.com/vault-resolve: secret/named,secret/a`. If the application resolves references \
                    itself, add the annotation pod.boostport.com/vault-unresolved-references: ignore.";
    assert_eq!(checked(MOUNTED, contents).unwrap_err(), expected);
    assert_eq!(checked_with(&[IGNORE], MOUNTED, contents), Ok(()));
}

#[test]
fn reference_without_a_key_is_refused() {
    for (object, value) in [("a", "vault:kv/a"), ("a", "b=${vault:kv/a}"), ("named", "b=${vault:~/a encode=json}")] {
        let (path, description) =
            (format!("secret/{object}/k"), MOUNTED.replace("secret/a", &format!("secret/{object}")));
        let contents = [(path.as_str(), value.as_bytes())];

        assert!(checked(&description, &contents).unwrap_err().contains("#KEY"), "{value}");
        assert_eq!(checked_with(&[IGNORE], &description, &contents), Ok(()));
    }
}

#[test]
fn text_of_the_pod_with_a_reference_is_refused() {
    for (text, expected) in [
        ("app variable A\nCANARY:vault:kv/a#k@db", "the variable app/A. Inside a text, write it as ${vault:PATH#KEY}"),
        ("app variable A\nCANARY ${vault:kv/a}", "the variable app/A. It has no key"),
        ("app variable A\nCANARY://:%24%7Bvault%3Akv%2Fa%23k%7D@b", "encode=url"),
        ("app argument 0\n--CANARY=${vault:kv/a#k}", "an argument of the container app. Give a variable"),
        ("app argument 0\nvault:~/a#k", "write $(NAME) in the argument"),
    ] {
        let error = checked_with(&[("POD_TEXT_0", "app argument 0\na"), ("POD_TEXT_1", text)], "", &[]).unwrap_err();

        assert!(error.contains(expected) && !error.contains("CANARY"), "{error}");
        assert_eq!(checked_with(&[IGNORE, ("POD_TEXT_0", text)], "", &[]), Ok(()));
    }
}

#[test]
fn text_of_other_programs_stays() {
    for text in [
        "${vault:kv/a:k}",
        "$${vault:kv/a#k}",
        "http://vault:8200/ui/#login",
        "--image=hashicorp/vault:1.19",
        "vault:v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok4",
        "vault::kv/a#k",
    ] {
        assert_eq!(checked_with(&[("POD_TEXT_0", &format!("app argument 0\n{text}"))], "", &[]), Ok(()), "{text}");
    }
}

#[test]
fn key_of_another_certificate_is_refused() {
    let files = |name| format!("a=pki/issue/a?common_name=a#certificate\nb=pki/issue/a?common_name={name}#private_key");

    assert!(checked_with(&[("SECRET_FILES", &files("b"))], "", &[]).unwrap_err().contains("differ in common_name"));
    assert_eq!(checked_with(&[("SECRET_FILES", &files("a"))], "", &[]), Ok(()));
}

#[test]
fn line_must_not_hide_another_reference() {
    let with = |line, value: &[u8]| {
        let variables = [("SECRET_ENV", line), ("ADDED_VARIABLES", "app/P_k"), ("SECRET_STORE", "kv")];
        checked_with(&variables, &format!("{ENV_FROM}\nenv P_k"), &[("secret/a/k", value)])
    };

    assert!(with("app/P_k=kv/old#k", REFERENCE).unwrap_err().contains("hides another reference in secret/a, key k"));
    assert_eq!(with("app/P_k=~/a#k", REFERENCE), Ok(()));
    assert_eq!(with("app/P_k=kv/old#k", b"default of a chart"), Ok(()));
}

#[test]
fn reference_is_found_however_it_is_saved() {
    let utf16: Vec<u8> = "\u{feff}vault:kv/a#k\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for value in [REFERENCE, b"\"vault:kv/a#k\"\r\n", b"\xe9=${vault:kv/a#k}", b"password: vault:kv/a#k", &utf16] {
        for description in [MOUNTED, VARIABLE, ENV_FROM] {
            assert!(checked(description, &[("secret/a/k", value)]).is_err(), "{description}: {value:?}");
        }
    }
}

#[test]
fn only_a_well_formed_reference_counts() {
    let values: [&[u8]; 6] =
        [b"vault:8200/v1", b"vault::kv/a#k", b"$${vault:kv/a#k}", b"${vault:kv/a:k}", b"${vault:", b"\xff\0vault"];
    for value in values {
        assert_eq!(checked(MOUNTED, &[("secret/a/k", value)]), Ok(()), "{value:?}");
    }
}

#[test]
fn key_that_reaches_no_container_is_ignored() {
    let contents =
        [("secret/a/k", REFERENCE), ("secret/a/other", b"a"), ("secret/b/k", b"b"), ("secret/named/k", REFERENCE)];
    for description in [
        "secret/a required volume v 420",
        "secret/a required volume v 420\nmount v other",
        "secret/a required volume v 420 other k\nmount v",
        "secret/a required volume v 420\nsecret/b required volume v 420\nmount v",
        "secret/missing required volume v 420\nsecret/named required volume v 420\nmount v",
        "container app\nenv A\nsecret/a required key 0 other",
        "container app\nenv A\nsecret/a required key 0 missing",
        "container app\nenv A\nenv A\nsecret/a required key 0 k",
        "container app\nsecret/a required envFrom P_\nenv P_k",
        "container app\nsecret/a required envFrom\nsecret/b required envFrom",
    ] {
        assert_eq!(checked(description, &contents), Ok(()), "{description}");
    }
}

#[test]
fn missing_optional_key_overrides_nothing() {
    let description = "container app\nenv A\nenv A\nsecret/a required key 0 k\nsecret/a optional key 1 missing";
    assert!(checked(description, &[("secret/a/k", REFERENCE)]).is_err());
}

#[test]
fn env_from_gets_an_optional_variable() {
    let message = checked(ENV_FROM, &[("secret/a/k", b"CANARY${vault:kv/a#k}")]).unwrap_err();

    let variable = "`app: {name: P_k, valueFrom: {secretKeyRef: {name: a, key: k, optional: true}}}`";
    assert!(message.contains(variable) && message.contains("secret/named,secret/a"), "{message}");
    assert!(!message.contains("CANARY"), "{message}");
}

#[test]
fn env_from_gets_all_its_variables() {
    let names: Vec<String> = (0..40).map(|n| format!("secret/a/{n}")).collect();
    let contents: Vec<(&str, &[u8])> = names.iter().map(|name| (name.as_str(), REFERENCE)).collect();
    assert_eq!(checked(ENV_FROM, &contents[..4]).unwrap_err().matches("secretKeyRef").count(), 4);
    assert!(checked(ENV_FROM, &contents).unwrap_err().contains("the 40 variables in the log"));
}

#[test]
fn url_encoded_reference_counts() {
    assert!(checked(VARIABLE, &[("secret/a/k", b"r://:%24%7Bvault%3Akv%2Fa%23k%7D@b")]).is_err());
}

#[test]
fn invalid_description_is_refused() {
    assert!(checked("secret/../a required envFrom", &[]).unwrap_err().starts_with("Invalid POD_OBJECTS"));
}
