//! Fuzz targets for references, for Vault's JSON, and for the values of variables.

use serde_json::Value;

use super::line::Target;
use super::plan::tests::plan;
use super::reference::{self, Reference, encode};
use super::{Values, env_file};

#[test]
fn reference() {
    fuzzing::text(&["secret/a%20b/c?version=3&namespace=t/u#k%23", "pki/issue/a?ttl=1h&common_name=*.a#key"], |text| {
        let source = reference::parse(text).ok()?.source;
        assert_eq!(reference::parse(&source.to_string()), Ok(Reference { source: source.clone(), key: None }));
        let url = format!("/v1/{}{}{}", source.namespace(), encode(&source.path), source.query());
        let url: hyper::Uri = url.parse().unwrap();
        assert!(url.path().split('/').skip(1).all(|segment| !matches!(segment, "" | "." | "..")));
        assert!(!url.path().starts_with("/v1/sys/") && !url.path().starts_with("/v1/auth/"));
        Some(())
    });
}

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
            assert!(super::line::is_file_name(&env_file::file_name(&container)) && entry.key.is_some());
            assert!(!name.contains(|c: char| "='#".contains(c) || !c.is_ascii_graphic()));
        }
        Some(())
    });
}

#[test]
fn values_agree_with_serde() {
    fuzzing::text(&[r#"{"a":"x\n\"\u00e9\ud83d\ude00\\", "b\t" : [1,{"c":null}],"d":-1.5e3,"e":true}"#], |text| {
        let values = Values::parse(text);
        let expected: serde_json::Map<String, Value> = serde_json::from_str(text).ok()?;
        let values = values.unwrap();
        assert_eq!(values.keys.len(), expected.len());
        for (key, value) in expected {
            match value {
                Value::String(text) => assert_eq!(*values.keys[&key], text),
                other => assert_eq!(serde_json::from_str::<Value>(&values.keys[&key]).unwrap(), other),
            }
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
