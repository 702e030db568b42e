//! A value that would not reach the application as it is stops the pod, or stays out of its files.

use crate::objects::Objects;
use crate::support::fake_vault::{Answer, FakeVault, denied};
use crate::support::harness::{Init, sandboxed_test};
use crate::support::rig::{ACCEPTED, KV_FILE, OFTEN, Rig, answer};
use crate::support::secrets::{SecretVolumes, engines, kv};

sandboxed_test!(keep_leaves_the_files_and_names_the_key, async {
    let rig = Rig::with(
        |path, n, value| if path == "kv/data/a" && value == 1 { kv("CANARY$X") } else { answer(path, n, value) },
    )
    .await;
    let objects = Objects::new("PASSWORD=${vault:kv/a#k}\n");
    let env = objects.variables(&[("SECRET_RESOLVE", "secret/a"), KV_FILE, ("ON_CHANGE", "restart"), OFTEN]);
    let mut keep = rig.start(&env).await;

    rig.set(1);
    keep.wait_for_log("${vault:kv/a#k encode=shell}").await;
    for report in ["refused-value=other:k", "failure=not-written&refused-value=other:k"] {
        assert_eq!(rig.controller.report(ACCEPTED).await, report, "no restart may be requested");
    }
    assert_eq!([objects.copy("config"), rig.volumes.file("a")], ["PASSWORD=CANARY-0\n", "CANARY-0"]);
});

sandboxed_test!(missing_token_file_gets_a_warning, async {
    let end = Rig::new().await.pod.init(&[("TOKEN_FILE_CONFLICT", "proxy")]).end().await;
    assert_eq!((end.code, end.message.as_str()), (Some(0), "no-token-file=the container proxy"));
    assert!(end.log.contains("vault-credentials: token"), "{}", end.log);
});

sandboxed_test!(advice_for_a_denial_starts_with_the_spelling, async {
    let vault = FakeVault::start(|path, _| if path == "kv/data/typo" { denied() } else { engines(path) }).await;
    for line in ["a=kv/typo#k", "a=typo/a#k"] {
        let message = SecretVolumes::new().deliver(&vault, line).await.message;
        assert_eq!(message.split(". ").nth(1), Some("Check the spelling of the path"), "{message}");
    }
});

sandboxed_test!(key_with_dots_follows_objects, async {
    const DATA: &str = r#"{"a.b":"whole","a":{"b":"hidden","c":{"tls.crt":"x\ny"},"n":12345678901234567890123},
        "text":"{\"b\":1}","list":[{"b":1}]}"#;
    let secret = || Answer::Json(200, format!(r#"{{"data":{DATA}}}"#));
    let vault = FakeVault::start(move |path, _| if path == "old/a" { secret() } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let end = volumes.deliver(&vault, "1=old/a#a.b\n2=old/a#a.c.tls.crt\n3=old/a#a.n").await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(["1", "2", "3"].map(|name| volumes.file(name)), ["whole", "x\ny", "12345678901234567890123"]);
    for key in ["a.typo", "text.b", "list.0.b"] {
        let volumes = SecretVolumes::new();
        volumes.assert_failed(&volumes.deliver(&vault, &format!("a=old/a#{key}")).await, 10, "after the dot");
    }
});

sandboxed_test!(error_names_the_variable_around_a_reference, async {
    let vault = FakeVault::start(|path, _| if path == "kv/data/a" { kv("CANARY's") } else { engines(path) }).await;
    let quote = "from kv/a#k: the value has a character that the kubelet cannot put into a variable";

    for (reference, expected) in [
        ("kv/a#k # in URL", format!("Cannot write a part of the variable app/URL {quote}")),
        ("kv/a#typo # in URL", "a part of the variable app/URL from kv/a#typo: the secret has no such key".to_owned()),
        ("kv/a#k", format!("app/VAULT_REFERENCE_0_1 {quote}")),
    ] {
        let volumes = SecretVolumes::new();
        let line = format!("app/VAULT_REFERENCE_0_1={reference}");
        let end = volumes.pushed(&vault, &[("SECRET_ENV", &line)]).await.end().await;
        volumes.assert_failed(&end, 10, &expected);
    }

    let invalid = ("SECRET_ENV", "app/VAULT_REFERENCE_0_1=kv/a#k encode=uri # in URL");
    let message = Rig::new().await.pod.init(&[invalid]).end().await.message;
    assert!(message.contains("in a part of the variable app/URL (kv/a#k encode=uri): the encoding is"), "{message}");
});

sandboxed_test!(keep_reports_the_key_that_no_variable_can_hold, async {
    let rig = Rig::with(
        |path, n, value| if path == "kv/data/a" && value == 1 { kv("CANARY's") } else { answer(path, n, value) },
    )
    .await;
    let _keep = rig.start(&[("SECRET_ENV", "app/A=kv/a#k"), OFTEN]).await;

    rig.set(1);
    while rig.controller.report(ACCEPTED).await != "failure=not-written&refused-value=other:k" {}

    rig.set(2);
    while rig.controller.report(ACCEPTED).await != "recovered" {}
});

sandboxed_test!(quote_in_the_text_of_a_secret_does_not_blame_the_value, async {
    let vault = FakeVault::start(|path, _| if path == "kv/data/a" { kv("CANARY's") } else { engines(path) }).await;

    let only_a_variable = ("POD_OBJECTS", "container app\nenv A\nsecret/a required key 0 config");
    let settings = [("SECRET_RESOLVE", "secret/a"), ("SETTINGS_FROM_LABEL", "true"), only_a_variable];

    let quoted = Objects::new("password='${vault:kv/b#k encode=url}'");
    let end = Init::start(&SecretVolumes::new().variables(&quoted.variables(&settings))).end().await;
    assert!(end.code == Some(2) && end.message.contains("the text around its references has"), "{}", end.message);

    let plain = Objects::new("password=${vault:kv/a#k}");
    let end = SecretVolumes::new().pushed(&vault, &plain.variables(&settings)).await.end().await;
    assert!(end.code == Some(10) && end.message.contains("or use a file (vault-secret-files)"), "{}", end.message);
});
