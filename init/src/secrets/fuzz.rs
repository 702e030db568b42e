//! Fuzz targets for the lines of a plan, the keys of a secret, and the values of variables.

use std::collections::BTreeMap;

use references::line::{Target, is_file_name};
use serde_json::value::RawValue;

use super::certificates::pkcs12;
use super::plan::tests::lines::plan;
use super::read_vault::values::Values;
use super::write_files::env_file;

#[test]
fn secret_files() {
    let seeds = ["a=kv/a#k mode=0440\r\n\tb/c=kv/a format=json # d\n\nb/d/=kv/b decode=base64\n"];
    fuzzing::text(&seeds, |text| {
        let plan = plan(text, "").ok()?;
        let name = |target: &Target| match target {
            Target::File(name) | Target::Directory(name) => std::path::PathBuf::from(name),
            Target::Variable { .. } | Target::Part { .. } => unreachable!(),
        };

        let names: Vec<_> = plan.entries.iter().map(|entry| name(&entry.target)).collect();
        for name in &names {
            assert!(name.is_relative() && name.iter().all(|part| !part.as_encoded_bytes().starts_with(b"..")));
            assert_eq!(names.iter().filter(|other| other.starts_with(name)).count(), 1);
        }

        assert!((0..plan.sources.len()).all(|source| plan.entries.iter().any(|entry| entry.source == source)));
        Some(())
    });
}

#[test]
fn secret_env() {
    fuzzing::text(&["app/A_b.c-1=kv/a#k decode=base64\nweb-2/_=kv/b?version=1#k\n"], |text| {
        for entry in plan("", text).ok()?.entries {
            let Target::Variable { container, name } = entry.target else { unreachable!() };
            assert!(is_file_name(&env_file::file_name(&container)) && entry.key.is_some());
            assert!(!name.contains(|c: char| "='#".contains(c) || !c.is_ascii_graphic()));
        }
        Some(())
    });
}

#[test]
fn keys_of_a_secret() {
    fn members(json: &str) -> Option<BTreeMap<String, &str>> {
        let members: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
        Some(members.into_iter().map(|(name, value)| (name, value.get())).collect())
    }

    let seed = r#"{"z":1.10, "a\u003c" : "\\\":{","o":{"n":null,"p":{"a.b":"}"}},"l":[{"z":2}],"n":null,"z":"null"}"#;
    fuzzing::text(&[seed], |text| {
        let values = Values::parse(text)?;
        let expected = members(text.trim_ascii()).unwrap();
        let with_value = expected.iter().filter(|(_, json)| **json != "null").map(|(name, _)| name.as_str());
        assert!(values.keys.names().eq(with_value));

        for key in expected.keys().map(String::as_str).chain(["o.n", "o.p", "o.p.a.b", "o.z", "l.z"]) {
            let json = references::key::find(text.trim_ascii(), key, |object, name| members(object)?.remove(name));
            let as_written = |json: &str| serde_json::from_str(json).unwrap_or_else(|_| json.to_owned());
            assert_eq!(values.get(key).as_deref(), json.filter(|json| *json != "null").map(as_written).as_ref());
            assert_eq!(values.keys.is_null(key), json == Some("null"));
        }
        Some(())
    });
}

#[test]
fn value_defines_one_variable() {
    fuzzing::bytes(&["a\nB=\"b\" $(C) # d\r"], |value| {
        let definition = env_file::definition("A", value).ok()?;
        assert_eq!(env_file::variables(&definition).collect::<Vec<_>>(), [(&b"A"[..], value)]);
        Some(())
    });
}

#[test]
fn truststore() {
    let root = "-----BEGIN CERTIFICATE-----
MIIBMjCB5aADAgECAhRmgsBGcUJu+oO7uiN1GkPf/gf8qDAFBgMrZXAwDzENMAsG
A1UEAwwEcm9vdDAeFw0yNjEyMzEwMzMzMDlaFw0yNzAxMzAwMzMzMDlaMA8xDTAL
BgNVBAMMBHJvb3QwKjAFBgMrZXADIQBdjzUwi+f9LGtoDFTenGr5YRrb8V/FUTXN
McIrMW92oaNTMFEwHQYDVR0OBBYEFGnK+2CyWBW0gnU0StgodH9N09ODMB8GA1Ud
IwQYMBaAFGnK+2CyWBW0gnU0StgodH9N09ODMA8GA1UdEwEB/wQFMAMBAf8wBQYD
K2VwA0EAntqPKrNX5MLilhtYPTIRPbLCMhkfwGx+6ddpBTlieNaPhHn43YETpG8q
Kt+uKS6OZ2YwJhrZB2iXpOAu3QtxCA==
-----END CERTIFICATE-----";
    fuzzing::text(&[root], |text| {
        let store = pkcs12::truststore(text.as_bytes()).ok()?;
        assert!(pkcs12::certificates_in(&store).is_some_and(|certificates| !certificates.is_empty()));
        Some(())
    });
}
