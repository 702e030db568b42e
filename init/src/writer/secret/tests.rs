use super::*;

fn secret(take_over: bool) -> Secret {
    let definition = json!({"type": "Opaque", "owner": "of-web", "labels": {"a": "b"}, "annotations": {}, "takeOver": take_over, "checksum": "ab", "keep": false, "stores": {}});

    Secret::new("web".to_owned(), serde_json::from_value(definition).unwrap())
}

fn data(value: &str) -> Data {
    Data::from_iter([("key".to_owned(), value.into())])
}

fn ours(value: &str, revision: u64) -> Value {
    json!({"type": "Opaque", "data": data(value), "metadata": {
        "uid": "1", "resourceVersion": "7", "labels": {"a": "b"}, "annotations": {REVISION: revision.to_string(), SOURCES: "ab 5"},
        "ownerReferences": [{"kind": "ConfigMap", "name": "of-web"}],
    }})
}

fn patch(secret: &mut Secret, value: &str, found: &Value) -> Result<Option<Value>, String> {
    Ok(secret.decide(&data(value), found)?.map(|write| write.body))
}

/// It has written the value `old` as revision 3.
fn running() -> Secret {
    let mut secret = secret(false);
    secret.record(&data("old"), ours("old", 3));
    secret
}

#[test]
fn equal_secret_is_not_written_after_a_restart() {
    let mut found = ours("old", 3);
    found["metadata"]["labels"]["of-others"] = json!("stays");

    assert_eq!(patch(&mut secret(false), "old", &found), Ok(None));
}

#[test]
fn edit_is_undone_in_one_write() {
    let mut found = ours("edited", 3);
    found["data"]["added"] = json!("x");
    let patch = patch(&mut running(), "old", &found).unwrap().unwrap();

    assert_eq!(patch["data"], json!({"key": "old", "added": null}));
    assert_eq!(patch["metadata"]["annotations"], json!({REVISION: "4", SOURCES: "ab 5"}));
    assert_eq!(patch["metadata"]["resourceVersion"], "7");
}

#[test]
fn other_references_lose_the_time_and_kubectls_copy_goes() {
    let mut found = ours("old", 3);
    found["metadata"]["annotations"][SOURCES] = json!("cd 5");
    found["metadata"]["annotations"][LAST_APPLIED] = json!("an old password");
    let patch = patch(&mut secret(false), "old", &found).unwrap().unwrap();

    assert_eq!(patch["metadata"]["annotations"], json!({SOURCES: "ab", LAST_APPLIED: null}));
}

#[test]
fn next_write_keeps_the_time_of_the_references() {
    let mut found = ours("old", 3);
    found["metadata"]["annotations"][SOURCES] = json!("ab");
    found["metadata"]["managedFields"] = json!([{"manager": MANAGER, "time": "1970-01-01T00:00:07Z"}]);

    assert_eq!(patch(&mut running(), "old", &found), Ok(None));
    assert_eq!(patch(&mut running(), "new", &found).unwrap().unwrap()["metadata"]["annotations"][SOURCES], "ab 7");
}

#[test]
fn label_goes_when_its_entry_drops_it() {
    let mut found = ours("old", 3);
    found["metadata"]["labels"] = json!({"a": "b", "dropped": "x", "of-others": "x"});
    found["metadata"]["managedFields"] = json!([
        {"manager": MANAGER, "fieldsV1": {"f:metadata": {"f:labels": {".": {}, "f:a": {}, "f:dropped": {}}}}},
        {"manager": "other", "fieldsV1": {"f:metadata": {"f:labels": {"f:of-others": {}}}}},
    ]);

    assert_eq!(patch(&mut running(), "old", &found).unwrap().unwrap()["metadata"]["labels"], json!({"dropped": null}));
}

#[test]
fn values_of_a_later_writer_stay_until_ours_change() {
    let mut secret = running();

    for _ in 0..2 {
        assert!(patch(&mut secret, "old", &ours("of-other", 4)).unwrap_err().contains("Another pod"));
    }
    assert!(patch(&mut secret, "new", &ours("of-other", 4)).unwrap().is_some());
    assert!(patch(&mut secret, "old", &ours("edited", 4)).unwrap().is_some());
    assert!(patch(&mut running(), "old", &ours("from-a-backup", 2)).unwrap().is_some());
}

#[test]
fn secret_of_others_needs_take_over() {
    let of_operator = json!([{"kind": "VaultStaticSecret", "name": "web"}]);

    for (owners, annotations, is_ours) in [
        (json!(null), json!({}), false),
        (of_operator.clone(), json!({}), false),
        (of_operator, json!({REVISION: "3"}), false),
        (json!(null), json!({REVISION: "3"}), true),
    ] {
        let found =
            json!({"type": "Opaque", "metadata": {"uid": "2", "ownerReferences": owners, "annotations": annotations}});

        assert_eq!(secret(false).decide(&data("a"), &found).is_ok(), is_ours, "{found}");
        assert!(secret(true).decide(&data("a"), &found).unwrap().unwrap().needs_owner);
    }
}

#[test]
fn values_date_from_their_last_writer() {
    let manager = |name: &str, field: &str, second: u8| json!({"manager": name, "fieldsV1": {field: {}}, "time": format!("1970-01-01T00:00:{second}Z")});
    let mut object = ours("old", 3);
    assert_eq!(running().record(&data("old"), object.clone()).values_seconds, i64::MAX);

    object["metadata"]["managedFields"] =
        json!([manager(MANAGER, "f:type", 10), manager("editor", "f:data", 20), manager("labeller", "f:metadata", 30)]);
    assert_eq!(running().record(&data("old"), object), Since { values_seconds: 20, sources_seconds: 5 });
}
