//! The chart's defaults are the safe installation, and no slip in the values turns a protection off.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::ensure_refused;
use super::values::{configuration, object};
use crate::helpers::helm::{chart, rendered, template};

testbed::cases! {
    NoServer: the_installation_names_mounts_login_and_binding = installation,
    NoServer: required_values_alone_give_each_policy = policies,
    NoServer: a_key_with_nothing_below_it_is_named = empty_keys,
    NoServer: unsafe_values_get_their_remedy = unsafe_values,
    NoServer: values_stay_text = stay_text,
}

const STAGING: &str = "--set=installation.name=staging,vault.addr=https://vault";

fn installation() -> Result<()> {
    let objects = rendered("a", &[STAGING])?;
    let found = configuration(&objects)?;

    for (path, value) in [
        ("/vault/approleMount", json!("staging")),
        ("/vault/kubernetesAuth/mount", json!("staging-jwt")),
        ("/vault/tls/required", json!(true)),
        ("/raft/tls/vaultCertBackend", json!("staging-pki")),
        ("/prometheus/tls/vaultCABackends", json!(["staging-pki"])),
        ("/kubernetes/watchNamespace", json!("~.*")),
    ] {
        ensure!(found.pointer(path) == Some(&value), "{path}: {found}");
    }
    ensure!(found["vault"]["token"].is_null(), "{found}");

    let mut binding = json!({"name": "namespaces", "approles": ["{namespace}.*"], "namespaces": ["*"]});
    for is_authenticated in [true, false] {
        let own = ["--set=bindings.namespaces.authenticated=false"].into_iter().filter(|_| !is_authenticated);
        let objects = rendered("a", &[STAGING].into_iter().chain(own).collect::<Vec<_>>())?;
        let file = objects.iter().find_map(|object| object["data"]["bindings.yaml"].as_str()).context("no bindings")?;

        binding["authenticated"] = json!(is_authenticated);
        ensure!(serde_yaml::from_str::<Value>(file)? == json!({"bindings": [binding]}), "{file}");
    }
    Ok(())
}

fn policies() -> Result<()> {
    let policies = |values: &[&str]| -> Result<Vec<String>> {
        let mut objects = rendered("a", values)?;
        objects.retain(|object| object["kind"].as_str().is_some_and(|kind| kind.ends_with("AdmissionPolicy")));

        let name =
            |object: &Value| object["metadata"]["name"].as_str().unwrap_or_default().replace("a-kubernetes-vault-", "");
        let mut names: Vec<String> = objects.iter().map(name).collect();
        names.sort();
        Ok(names)
    };

    for values in [STAGING, "--set=watchNamespace=shop"] {
        let found = policies(&[values])?;
        ensure!(
            found
                == [
                    "helm-objects",
                    "injection",
                    "restore",
                    "secret-readers",
                    "templates",
                    "tokens",
                    "validation",
                    "warnings",
                    "workloads"
                ],
            "{found:?}"
        );
    }

    let found = policies(&[STAGING, "--set=injection.missingLabel=ignore"])?;
    ensure!(found == ["injection", "restore", "templates", "tokens", "validation", "workloads"], "{found:?}");
    Ok(())
}

fn empty_keys() -> Result<()> {
    let values: Value = serde_yaml::from_str(&std::fs::read_to_string(chart().join("values.yaml"))?)?;
    let has_keys = |value: &Value| value.as_object().is_some_and(|keys| !keys.is_empty());
    let sections = values.as_object().context("no values")?.iter().filter(|(_, value)| has_keys(value));
    let nested = [
        "config",
        "config.vault",
        "config.vault.tls",
        "config.raft",
        "injection.validation",
        "restarts.enabled",
        "securityContext.capabilities",
        "serviceAccountLogin.enabled",
        "vault.addr",
        "vault.caCert",
        "watchNamespace",
    ];

    for path in sections.map(|(key, _)| key.as_str()).chain(nested) {
        let lines: String =
            path.split('.').enumerate().map(|(depth, key)| format!("{:1$}{key}:\n", "", 2 * depth)).collect();
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, lines)?;

        let pods = if path == "watchNamespace" { "--set=installation.name=a" } else { "--set=watchNamespace=a" };
        let output = template("a", &[pods, &format!("--values={}", file.path().display())])?;
        let error = String::from_utf8(output.stderr)?;
        let key = path.rsplit('.').next().unwrap_or(path);
        ensure!(!output.status.success() && error.contains(key), "{path}: {error}");
    }
    Ok(())
}

fn unsafe_values() -> Result<()> {
    const NO_CONTROLLER: &str =
        "controller.enabled=false,serviceAccountLogin.enabled=true,serviceAccountLogin.method=kubernetes";

    for (values, words) in [
        ("watchNamespace=~^team-", "teams: {approles:"),
        ("installation.name=a,bindings.namespaces=null", "teams: {approles:"),
        ("bindings.namespaces.authenticated=true", "needs approles and namespaces"),
        ("vault.addr=http://vault", "tls: {required: false}"),
        (&format!("{NO_CONTROLLER},vault.addr=http://vault"), "tls: {required: false}"),
        (&format!("{NO_CONTROLLER},injection.env[0].name=VAULT_ADDR,injection.env[0].value=HTTP://a"), "Use https://"),
        ("config.vault.tls.vaultCABackends={pki}", "needs caFingerprint"),
        (
            "config.vault.approleMount=approle,config.vault.kubernetesAuth.mount=staging-jwt",
            "kubernetes-vault init staging --context",
        ),
        (&format!("{NO_CONTROLLER},watcher.enabled=true,watcher.namespaces=a"), "watcher.vault.mount"),
        ("injection.validation.enabled=false", "set both to true"),
        ("injection.image.tag=0.10.0", "injection.image.tag names an image"),
        ("installation=null", "installation is missing"),
        ("injection.unresolvedReferences=warn", "unresolvedReferences"),
    ] {
        ensure_refused(&["--set", values], words)?;
    }
    Ok(())
}

fn stay_text() -> Result<()> {
    const TEXT: &str = "a: b\nc: d #";

    let size = format!("--set-literal=persistence.size={TEXT}");
    let set = object("StatefulSet", &["--set=persistence.enabled=true", &size])?;
    ensure!(
        set["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"] == json!({"storage": TEXT}),
        "{set}"
    );

    let mount = format!("--set-literal=config.vault.kubernetesAuth.mount={TEXT}");
    let issuer = object("Issuer", &[STAGING, "--values=values/cert-manager.yaml", &mount])?;
    ensure!(issuer["spec"]["vault"]["auth"]["kubernetes"]["mountPath"] == format!("/v1/auth/{TEXT}"), "{issuer}");
    Ok(())
}
