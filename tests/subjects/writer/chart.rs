//! What Helm renders and refuses, without a cluster.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::documents;

use crate::helpers::helm::helm;

/// Returns the objects, or Helm's error.
fn render(values: &Value) -> Result<Result<Vec<Value>, String>> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, values.to_string().replace('\u{85}', r"\u0085"))?;
    let output =
        helm(&["template", "secrets", "../kubernetes-vault-secrets", "--values", &file.path().to_string_lossy()])?;

    if !output.status.success() {
        return Ok(Err(String::from_utf8(output.stderr)?));
    }
    Ok(Ok(documents(std::str::from_utf8(&output.stdout)?)?.into_iter().filter(|object| !object.is_null()).collect()))
}

fn with(entry: &Value) -> Value {
    json!({"approle": "shop.secrets", "secrets": {"web": entry}})
}

pub(super) fn refusals() -> Result<()> {
    let whole = json!({"from": "~/shop/web"});
    let keys = |count: usize, name: &str| Value::from_iter((0..count).map(|n| (format!("{name}{n}"), "text")));

    for (values, words) in [
        (json!({"secrets": {"web": whole}}), "Name one login"),
        (json!({"role": "a", "secrets": {"Web": whole}}), "is not the name of a Secret"),
        (json!({"role": "a", "secrets": {"web": whole}, "serviceAccount": {"name": "default"}}), "most pods"),
        (with(&json!({})), "has no values"),
        (with(&json!({"form": "~/shop/web"})), "form"),
        (with(&json!({"data": {"port": 80}})), "port"),
        (with(&json!({"from": "~/shop/web#key"})), "one whole secret"),
        (with(&json!({"from": "~/shop/web\nother/from/=~/a"})), "one whole secret"),
        (with(&json!({"data": {"a/b": "text"}})), "has the key"),
        (with(&json!({"data": {"a": "vault:~/shop/web"}})), "without a key"),
        (with(&json!({"data": {"a": "b ${vault:~/shop/web}"}})), "without a key"),
        (with(&json!({"data": {"a": "b ${vault:~/shop/web#a"}})), "without its closing }"),
        (with(&json!({"data": {"a": "vault:~/shop/web#a optinal"}})), "unknown option"),
        (with(&json!({"data": {"a": "b:${vault:~/shop/web#a}${vault:~/shop/web#b encoding=url}"}})), "unknown option"),
        (with(&json!({"data": keys(1_025, "")})), "too many keys"),
        (with(&json!({"data": keys(600, &"a".repeat(60))})), "too many keys"),
        (with(&json!({"from": "/secret/shop/web"})), "remove the first /"),
        (with(&json!({"from": "~/shop/web", "labels": {"a": "b c"}})), "not the value of a label"),
        (with(&json!({"from": "~/shop/web", "annotations": {"a": "${vault:~/shop/web#a}"}})), "would stay text"),
        (with(&json!({"from": "~/shop/web", "annotations": {"a": "b".repeat(120_000)}})), "more than 120 kB"),
        (with(&json!({"from": "database/creds/web"})), "has a lease"),
        (with(&json!({"data": {"a": "b:${vault:aws/sts/web#key}"}})), "has a lease"),
        (with(&json!({"from": "~/shop/web", "type": "kubernetes.io/service-account-token"})), "cannot have the type"),
        (with(&json!({"from": "pki/issue/web?common_name=a", "type": "kubernetes.io/tls"})), "format=tls"),
        (
            with(&json!({"data": {"a": "b"}, "type": "kubernetes.io/dockerconfigjson"})),
            "needs the key .dockerconfigjson",
        ),
    ] {
        let error = render(&values)?.err().unwrap_or_default();
        ensure!(error.contains(words), "{values}: {error}");
    }

    for entry in [
        json!({"from": "~/shop/creds/web"}),
        json!({"from": "~/shop/web", "type": "kubernetes.io/tls"}),
        json!({"data": {"username": "a"}, "type": "kubernetes.io/basic-auth"}),
        json!({"data": {"a": "vault:~/a#b optional encode=url\n", "b": "${vault:~/a#b decode=base64} c $${vault:~/a#b c"}}),
        json!({"data": {"a": "vault::secret/a#b is text", "b": "vault://host/a#b c", "c": "${vault:/secret/a:b}"}}),
        json!({"data": {"a": "text", "removed": null}, "labels": {"removed": null}}),
        json!({"data": {"a": "vault:8200/v1", "b": "$${vault:secret/a}", "c": "https://example/creds/a"}}),
    ] {
        render(&with(&entry))?.map_err(anyhow::Error::msg)?;
    }

    let objects = render(&with(&json!({"data": {"a": "b\u{85}c"}})))?.map_err(anyhow::Error::msg)?;
    ensure!(objects.iter().any(|object| object["data"]["web_a"] == "b\u{85}c"), "a text has changed");
    Ok(())
}

pub(super) fn permissions() -> Result<()> {
    for secrets in [json!({}), json!({"web": null})] {
        ensure!(render(&json!({"approle": "a.b", "secrets": secrets}))? == Ok(Vec::new()), "{secrets}");
    }

    let objects = render(&with(&json!({"from": "~/shop/web"})))?.map_err(anyhow::Error::msg)?;
    let roles = objects.iter().filter(|object| object["rules"].is_array());
    let rules = roles.flat_map(|role| role["rules"].as_array().into_iter().flatten());
    let rules =
        json!(Vec::from_iter(rules.map(|rule| json!([rule["resources"], rule["resourceNames"], rule["verbs"]]))));

    let expected = json!([
        [["secrets"], ["web"], ["create", "list", "patch", "watch"]],
        [["configmaps"], ["vault-secret-web"], ["get"]],
        [["configmaps"], ["kubernetes-vault-written-secrets"], ["create", "get", "patch"]],
        [["events"], null, ["create"]],
    ]);
    ensure!(rules == expected, "{rules}");
    Ok(())
}
