use super::{Contents, MOUNTED, Mounted};
use crate::secrets::plan::read;
use crate::variables::Command;

const REFERENCE: &[u8] = b"vault:kv/a#k";
const VARIABLE: &str = "container app\nenv A\nsecret/a required key 0 k";
const ENV_FROM: &str = "container app\nsecret/a required envFrom P_";

/// The warning, or the message of the refusal.
fn checked(mode: &str, description: &str, contents: Contents<'_>) -> Result<Option<String>, String> {
    let variables = [("UNRESOLVED_REFERENCES", mode), ("POD_OBJECTS", description), ("SECRET_RESOLVE", "secret/named")];
    read(&Mounted::new(contents).get(&variables), Command::Init).map(|wanted| wanted.unresolved).map_err(|e| e.what)
}

#[test]
fn mode_chooses_between_refusal_and_warning() {
    let result = |mode| checked(mode, MOUNTED, &[("secret/a/k", b"CANARY\n${vault:kv/a#k}")]);
    let message = result("refuse").unwrap_err();

    let expected = "The pod reads a vault: reference as text, from secret/a, key k, line 2. Add the annotation \
                    `pod.boostport.com/vault-resolve: secret/named,secret/a`. If the application resolves references \
                    itself, add the annotation pod.boostport.com/vault-unresolved-references: ignore.";
    assert_eq!(message, expected);
    assert_eq!(result("warn"), Ok(Some(message)));
    assert_eq!(result("ignore"), Ok(None));
    assert!(result("yes").unwrap_err().starts_with("Invalid UNRESOLVED_REFERENCES"));
}

#[test]
fn reference_is_found_however_it_is_saved() {
    let utf16: Vec<u8> = "\u{feff}vault:kv/a#k\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for value in [REFERENCE, b"\"vault:kv/a#k\"\r\n", b"\xe9=${vault:kv/a#k}", b"password: vault:kv/a#k", &utf16] {
        for description in [MOUNTED, VARIABLE, ENV_FROM] {
            assert!(checked("refuse", description, &[("secret/a/k", value)]).is_err(), "{description}: {value:?}");
        }
    }
}

#[test]
fn only_a_well_formed_reference_counts() {
    let values: [&[u8]; 6] =
        [b"vault:kv/a", b"vault::kv/a#k", b"$${vault:kv/a#k}", b"${vault:kv/a:k}", b"${vault:", b"\xff\0vault"];
    for value in values {
        assert_eq!(checked("refuse", MOUNTED, &[("secret/a/k", value)]), Ok(None), "{value:?}");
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
        assert_eq!(checked("refuse", description, &contents), Ok(None), "{description}");
    }
}

#[test]
fn missing_optional_key_overrides_nothing() {
    let description = "container app\nenv A\nenv A\nsecret/a required key 0 k\nsecret/a optional key 1 missing";
    assert!(checked("refuse", description, &[("secret/a/k", REFERENCE)]).is_err());
}

#[test]
fn env_from_gets_the_line_for_the_annotation() {
    let contents: Contents<'_> =
        &[("secret/a/k", b"vault:kv/a#k CANARY encode=url"), ("secret/a/u", b"CANARY${vault:kv/a#k}")];
    let message = checked("refuse", ENV_FROM, contents).unwrap_err();
    let lines = "vault-secret-env the line `app/P_k=kv/a#k encode=url`; `app/P_u=TEXT${vault:PATH#KEY}TEXT`.";
    assert!(message.contains(lines) && !message.contains("CANARY") && !message.contains("vault-resolve"), "{message}");
}

#[test]
fn env_from_gets_all_its_lines() {
    let names: Vec<String> = (0..40).map(|n| format!("secret/a/{n}")).collect();
    let contents: Vec<(&str, &[u8])> = names.iter().map(|name| (name.as_str(), REFERENCE)).collect();
    assert_eq!(checked("refuse", ENV_FROM, &contents[..5]).unwrap_err().matches("=kv/a#k`").count(), 5);
    assert!(checked("refuse", ENV_FROM, &contents).unwrap_err().contains("the 40 lines in the log"));
}

#[test]
fn url_encoded_reference_counts() {
    assert!(checked("refuse", VARIABLE, &[("secret/a/k", b"r://:%24%7Bvault%3Akv%2Fa%23k%7D@b")]).is_err());
    let variables = [("UNRESOLVED_REFERENCES", "refuse"), ("ENCODED_VARIABLES", "app/URL")];
    let error = read(&Mounted::new(&[]).get(&variables), Command::Init).err().unwrap();
    assert!(error.what.contains("the variable app/URL") && error.what.contains("encode=url"), "{}", error.what);
}

#[test]
fn check_that_only_warns_never_fails() {
    let variables = [("UNRESOLVED_REFERENCES", "warn"), ("POD_OBJECTS", "secret/../a required envFrom")];
    assert!(read(&Mounted::new(&[]).get(&variables), Command::Init).is_ok());
    assert!(checked("refuse", "secret/../a required envFrom", &[]).unwrap_err().starts_with("Invalid POD_OBJECTS"));
}
