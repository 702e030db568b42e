//! The user's values file: what `install.sh` writes into it, what it says of an existing one, and what the chart notices.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::{is_refused, run, start_cluster};
use crate::helpers::clusters::deploy;
use crate::helpers::helm::{chart, helm_in, rendered};
use crate::helpers::shell::Shell;

const WANTED: &str = "vault:
  addr: 'https://a:8200'
  caCert: |
    -----BEGIN CERTIFICATE-----
config:
  vault:
    approleMount: 'staging'
watcher:
  enabled: true
  namespaces: ['a', 'b']
";

/// Runs a program of `deploy/vault` with this file, and this input.
fn awk(program: &str, file: &str, input: &str) -> Result<String> {
    let directory = tempfile::tempdir()?;
    std::fs::write(directory.path().join("file"), file)?;
    std::fs::write(directory.path().join("input"), input)?;

    let mut command = Command::new("awk");
    command.arg("-f").arg(deploy().join("vault").join(program)).arg("input");
    let output = command.env("FILE", "file").env("LC_ALL", "C").current_dir(&directory).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

pub(super) fn lacking() -> Result<()> {
    let parsed: Value = serde_yaml::from_str(WANTED)?;
    let flow = "vault: {addr: 'http://other', caCert: a}  # mine\nconfig:\n    vault: {\n approleMount: \"staging\" }\n\
                watcher: {enabled: true, namespaces: [a, b]}";
    let from_windows = format!("\u{feff}{}", WANTED.replace('\n', "\r\n"));

    for file in [WANTED, flow, &from_windows, &serde_yaml::to_string(&parsed)?, &serde_json::to_string_pretty(&parsed)?]
    {
        let printed = awk("missing-values.awk", file, WANTED)?;
        ensure!(printed.is_empty(), "{file}\nis said to lack\n{printed}");
    }

    for (file, expected) in [
        (String::new(), WANTED),
        (WANTED.replace("'staging'", "production"), "config:\n  vault:\n    approleMount: 'staging'\n"),
        (WANTED.replace("'b'", "c"), "watcher:\n  namespaces: ['a', 'c', 'b']\n"),
        (WANTED.replace("'b'", "c, b"), ""),
        (WANTED.replace("https://a:8200", ""), "vault:\n  addr: 'https://a:8200'\n"),
        (format!("{WANTED}watcher: {{refresh: false}}"), "watcher:\n  enabled: true\n  namespaces: ['a', 'b']\n"),
        (WANTED.replace("  enabled", "  # enabled"), "watcher:\n  enabled: true\n"),
        (WANTED.replace(", 'b'", ""), "watcher:\n  namespaces: ['a', 'b']\n"),
        (
            WANTED.replace("caCert: |", "other: |\n    caCert: a"),
            "vault:\n  caCert: |\n    -----BEGIN CERTIFICATE-----\n",
        ),
    ] {
        let printed = awk("missing-values.awk", &file, WANTED)?;
        ensure!(printed == expected, "{file}\nis said to lack\n{printed}");
    }
    Ok(())
}

pub(super) fn without_images() -> Result<()> {
    let image = json!({"digest": "sha256:0", "repository": "a", "tag": "1"});
    let own = json!({"digest": "", "pullPolicy": "Always"});
    let kept = json!({"pullPolicy": "Always"});

    for (values, expected) in [
        (json!({"image": image, "injection": {"image": image}, "z": {"tag": 1}}), json!({"z": {"tag": 1}})),
        (json!({"image": own, "injection": {"image": own}}), json!({"image": kept, "injection": {"image": kept}})),
        (
            json!({"injection": {"a": 1, "image": image, "z": {"tag": 1}}}),
            json!({"injection": {"a": 1, "z": {"tag": 1}}}),
        ),
        (
            json!({"bindings": {"a": {"namespaces": ["a"]}}}),
            json!({"bindings": {"a": {"namespaces": ["a"]}, "namespaces": null}}),
        ),
        (json!({"bindings": {}, "image": image, "z": 1}), json!({"bindings": {"namespaces": null}, "z": 1})),
        (json!({"bindings": {"namespaces": 1}}), json!({"bindings": {"namespaces": 1}})),
        (json!({"bindings": [{"namespaces": 1}]}), json!({"bindings": [{"namespaces": 1}]})),
        (json!({"injection": {"image": image, "z": 1}}), json!({"injection": {"z": 1}})),
    ] {
        let printed: Value = serde_yaml::from_str(&awk("release-values.awk", "", &serde_yaml::to_string(&values)?)?)?;
        ensure!(printed == expected, "{values} gives {printed}");
    }
    Ok(())
}

pub(super) async fn are_written(_: &Testbed) -> Result<()> {
    let bed = start_cluster(true).await?;
    let shell = Shell::new(&bed, true)?;

    for (command, words) in [
        ("VAULT_ADDR=https://127.0.0.1:1 run install --values values.yaml", "may be a port-forward"),
        ("POD_VAULT_ADDR=https://a:b@c run install --values values.yaml", "has a password"),
        ("run install --values missing/values.yaml", "cannot create"),
        ("run install --values values.yaml --watcher", "--watcher-namespaces shop,blog"),
        ("run install --values values.yaml --watcher-namespaces \"a,b'\"", "must be a Kubernetes name"),
    ] {
        is_refused(&shell, &[&bed], command, words).await?;
    }

    // The file of the CA has a key too, and pods cannot reach the address.
    shell.one(r#"{ cat "$VAULT_CACERT" && openssl genpkey -algorithm ed25519; } | sed 's/$/\r/' > both.pem"#).await?;
    let names = "INSTALLATION=staging KV_MOUNT=staging-secret NAMESPACE=2024 SERVICE=broker VAULT_CACERT=both.pem";
    let options =
        "--values values.yaml --trial --controller-account 007 --service-account-login --watcher-namespaces default";
    let install = format!("sh target/images/kubernetes-vault/vault/install.sh --apply {options}");
    let printed = shell.one(&format!("{names} POD_VAULT_ADDR=https://localhost:1 {install}")).await?;
    ensure!(printed.contains("is a loopback address"), "{printed}");
    ensure!(!printed.contains("rolesHaveAudience=true"), "it asks for a value that it has written:\n{printed}");
    let helm = crate::helpers::pages::printed_commands(&printed).into_iter().next().context("no Helm command")?;

    let written = shell.one("cat values.yaml").await?;
    let values: Value = serde_yaml::from_str(&written)?;
    ensure!(values["restarts"]["enabled"] == true && !written.contains("PRIVATE"), "{written}");
    ensure!(values["serviceAccountLogin"]["rolesHaveAudience"] == true, "{written}");
    ensure!(values["installation"] == json!({"name": "staging", "store": "staging-secret"}), "{written}");
    shell.one(&install).await?;
    ensure!(shell.one("cat values.yaml").await? == written, "a second run has changed the file");

    // The same command works after the address is corrected.
    shell.one(&format!("! {helm} --timeout 5s")).await?;
    shell.one(&format!(r#"sed -i "s|https://localhost:1|$VAULT_ADDR|" values.yaml && {helm}"#)).await?;
    let checked = shell.one("kubectl -n 2024 exec service/broker -- kubernetes-vault check").await?;
    ensure!(checked.contains("0 errors") && !checked.contains("restarts are off"), "{checked}");

    shell.one(&format!("sed -i '/^restarts:/,+1d' values.yaml && {helm}")).await?;
    let checked = shell.one("kubectl -n 2024 exec service/broker -- kubernetes-vault check").await?;
    ensure!(checked.contains("restarts are off"), "{checked}");

    let printed = run(&shell, "run install --values values.yaml").await?;
    ensure!(printed.contains("values.yaml has all values"), "{printed}");
    bed.stop().await;
    Ok(())
}

pub(super) async fn notes(bed: &Testbed) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let copy = directory.path().join("chart");
    ensure!(Command::new("cp").arg("-R").arg(chart()).arg(&copy).status()?.success());

    let digest = |digit: &str| format!("sha256:{}", digit.repeat(64));
    let image = |digit| json!({"repository": "built", "digest": digest(digit)});
    std::fs::write(
        copy.join("image.yaml"),
        json!({"image": image("1"), "injection": {"image": image("2")}}).to_string(),
    )?;
    let (copy, own) = (copy.display().to_string(), format!("--values={}/image.yaml", copy.display()));

    for (value, words) in [
        (
            format!("injection.image.digest={}", digest("3")),
            Some("injection.image.digest names an image that this chart was not built with"),
        ),
        (
            "image.digest=,image.tag=0.8.0".to_owned(),
            Some("image.tag names an image that this chart was not built with"),
        ),
        ("vault.addr=https://127.0.0.1:8200".to_owned(), Some("the pod itself")),
        (format!("image.repository=mirror,image.digest={}", digest("3")), None),
        ("image.digest=,image.tag=mine,vault.addr=https://localhost.example".to_owned(), None),
    ] {
        let install = ["install", "notes", &copy, "--dry-run=client", &own, "--set=watchNamespace=a", "--set", &value];
        let output = helm_in(bed, &install).await?;
        let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
        let said = printed.rsplit("\nNOTES:").next().unwrap_or_default();

        let is_fine = output.status.success() && !said.contains("the pod itself");
        ensure!(words.map_or(is_fine, |words| said.contains(words)), "{value}: {said}");
    }
    Ok(())
}

pub(super) fn digits() -> Result<()> {
    let values = "--set-string=watchNamespace=2024,serviceAccount.name=007,networkPolicy.prometheusNamespace=1";
    let objects = rendered("42", &[values, "--set=networkPolicy.enabled=true"])?;

    let text = serde_json::to_string(&objects)?;
    let as_number = regex::Regex::new(r#"(?i)(name|namespace)":\d"#)?;
    ensure!(text.contains(r#""namespace":"2024""#) && !as_number.is_match(&text), "{text}");
    Ok(())
}
