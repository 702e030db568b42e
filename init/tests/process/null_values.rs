//! A key that is `null` in Vault never reaches the application as that word.

use crate::support::fake_vault::{Answer, FakeVault};
use crate::support::harness::{names, sandboxed_test};
use crate::support::rig::{ACCEPTED, KV_FILE, OFTEN, Rig, answer};
use crate::support::secrets::{SecretVolumes, engines};

const WITH_NULL: &str = r#"{"k":null,"object":{"k":null},"word":"null"}"#;

fn secret(data: &str) -> Answer {
    Answer::Json(200, format!(r#"{{"data":{{"data":{data},"metadata":{{"version":2}}}}}}"#))
}

async fn vault_with(data: &'static str) -> FakeVault {
    FakeVault::start(move |path, _| if path == "kv/data/a" { secret(data) } else { engines(path) }).await
}

sandboxed_test!(reference_to_a_null_key_stops_the_pod, async {
    let vault = vault_with(WITH_NULL).await;

    for (variable, line, key) in [
        ("SECRET_FILES", "a=kv/a#k", "k"),
        ("SECRET_FILES", "a=kv/a#object.k", "object.k"),
        ("SECRET_ENV", "app/A=kv/a#k encode=url", "k"),
    ] {
        let volumes = SecretVolumes::new();
        let end = volumes.pushed(&vault, &[(variable, line)]).await.end().await;
        let message = format!("kv/a#{key}: the key is null in Vault. Give it a value, or remove the reference.");
        volumes.assert_failed(&end, 10, &message);
    }
});

sandboxed_test!(whole_secret_has_a_null_key_only_in_json, async {
    let vault = vault_with(WITH_NULL).await;
    let volumes = SecretVolumes::new();
    let formats = ["json", "env", "export", "properties"];
    let lines = formats.map(|format| format!("{format}=kv/a format={format}\n")).concat();

    let end = volumes.deliver(&vault, &format!("{lines}all/=kv/a\nword=kv/a#word")).await;
    assert_eq!((end.code, end.message.contains("null")), (Some(0), false), "{}", end.log);
    assert_eq!(names(&volumes.path("all")), ["object", "word"]);
    assert_eq!(volumes.file("word"), "null");
    assert_eq!(
        formats.map(|format| volumes.file(format)),
        [
            WITH_NULL,
            "object='{\"k\":null}'\nword='null'\n",
            "export object='{\"k\":null}'\nexport word='null'\n",
            "object={\"k\"\\:null}\nword=null\n",
        ]
    );
});

sandboxed_test!(null_key_is_missing_where_a_value_is_needed, async {
    let vault = vault_with(r#"{"certificate":null,"private_key":null}"#).await;

    for (line, message) in [
        ("a/=kv/a format=tls", "it lacks the key certificate"),
        ("a=kv/a format=pkcs12", "it lacks the key certificate"),
        ("a/=kv/a", "the secret has no keys, or all are null"),
    ] {
        let volumes = SecretVolumes::new();
        volumes.assert_failed(&volumes.deliver(&vault, line).await, 10, message);
    }
});

sandboxed_test!(last_files_stay_when_a_key_becomes_null, async {
    let rig = Rig::with(
        |path, n, value| if path == "kv/data/a" && n > 0 { secret(WITH_NULL) } else { answer(path, n, value) },
    )
    .await;
    let mut keep = rig.start(&[KV_FILE, OFTEN]).await;

    while rig.controller.report(ACCEPTED).await != "failure=not-written&refused-value=other:k" {}
    assert!(keep.wait_for_log("kv/a#k: the key is null in Vault").await.contains("The last files stay."));
    assert_eq!(rig.volumes.file("a"), "CANARY-0");
});
