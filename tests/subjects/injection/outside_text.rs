//! A pipeline puts a commit message or a pull request's title into a variable. `lint` must agree with the policies.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::programs;
use testbed::Testbed;

use super::{Release, from_file, init_variable, named, pod, with_env};
use crate::helpers::clusters::file;

const SENTENCES: [&str; 8] = [
    "vault: raise the TTL (#412)",
    "Vault: fix auth/approle logins",
    "vault: secret/shop/db#password has leaked",
    "vault: auth/approle #412",
    "vault: #412",
    "vault: tidy\n\nCloses #412",
    "\"vault: raise the TTL (#412)\" is reverted",
    "vault:\n  address: https://vault.example/",
];
const MISSPELT: [&str; 5] = [
    "vault: secret/shop/db#password",
    "vault: secret/shop/db #password",
    "vault: secret/shop/db#password decode=base64",
    "vault: secret/shop/db",
    "vault:secret/shop/db password",
];
const HOSTILE: [&str; 6] = [
    "Use ${vault:secret/deploy#key} in the URL",
    "vault:secret/deploy#key",
    "vault::secret/deploy#key",
    "${vault:unclosed",
    "vault%3Asecret%2Fdeploy%23key",
    "vault:v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok4",
];
const LITERAL: [(&str, &str); 2] = [("literal-env", "true"), ("secret-env", "KEY=secret/shop/db#password")];

pub(super) async fn stays_text(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "outside").await?;

    let titled = |options, text| pod(options, with_env(&[("TITLE", text)]));
    let variable = |stored: &Value, name| named(&stored["spec"]["containers"][0]["env"], name).clone();
    let mut admitted = Vec::new();
    for text in SENTENCES {
        let stored = release.accepted(&titled(&[], text)).await?;
        ensure!(variable(&stored, "TITLE")["value"] == text, "{stored}");
        admitted.push(titled(&[], text));
    }

    for text in MISSPELT {
        release.refuses(&titled(&[], text), &["is not a valid reference"]).await?;
    }

    for text in MISSPELT.into_iter().chain(HOSTILE) {
        let stored = release.accepted(&titled(&LITERAL, text)).await?;
        ensure!(variable(&stored, "TITLE")["value"] == text, "{stored}");
        ensure!(variable(&stored, "KEY") == from_file("app", "KEY"), "{stored}");
        ensure!(init_variable(&stored, "SECRET_ENV")["value"] == "app/KEY=secret/shop/db#password", "{stored}");
        ensure!(!stored["spec"]["initContainers"].to_string().contains("TITLE"), "{stored}");
        admitted.push(titled(&LITERAL, text));
    }

    let copied = |options| pod(options, with_env(&[("ARGO_TEMPLATE", r#"{"value":"${vault:secret/a#k}"}"#)]));
    ensure!(init_variable(&release.accepted(&copied(&LITERAL)).await?, "POD_TEXT_0").is_null());

    release.refuses(&titled(&[("literal-env", "yes")], "text"), &["literal-env must be"]).await?;

    for (number, pod) in admitted.iter_mut().enumerate() {
        pod["metadata"]["name"] = json!(format!("pod-{number}"));
    }
    let path = file(bed, "outside.json", &json!(admitted).to_string())?;
    let lint = tokio::process::Command::new(programs::controller()?).args(["lint", "--strict", &path]).output().await?;
    ensure!(lint.status.success(), "{}", String::from_utf8_lossy(&lint.stdout));
    Ok(())
}
