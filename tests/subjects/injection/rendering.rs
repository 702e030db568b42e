//! What the chart and the command render, without a cluster.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::documents;

use crate::helpers::clusters::printed;
use crate::helpers::helm::{BINDING, PRODUCTION, rendered, template};

const GROUP: &str = "admissionregistration.k8s.io";
const ENABLED: &str = "--set=watchNamespace=a,injection.enabled=true";

/// The policies and their bindings, without Helm's labels and annotations.
fn policies(mut objects: Vec<Value>) -> Vec<Value> {
    objects.retain(|object| object["apiVersion"].as_str().is_some_and(|version| version.starts_with(GROUP)));
    for object in &mut objects {
        object["metadata"] = json!({"name": object["metadata"]["name"], "namespace": object["metadata"]["namespace"]});
    }
    objects.sort_by_key(|object| format!("{} {}", object["kind"], object["metadata"]));
    objects
}

pub(super) fn same_objects() -> Result<()> {
    for (flags, values, count) in [
        (
            &["production", "--injection", "--watch-namespace=~^a\\d\"<"][..],
            &[PRODUCTION, BINDING, ENABLED, "--set=injection.apiVersion=v1", "--set-literal=watchNamespace=~^a\\d\"<"]
                [..],
            9,
        ),
        (
            &[
                "quick-start",
                "--injection",
                "--injection-api-version=v1beta1",
                "--image=init=a:b",
                "--watch-namespace=a",
            ],
            &[
                ENABLED,
                "--set=injection.apiVersion=v1beta1,injection.image.repository=a,injection.image.tag=b,calls.enabled=false",
            ],
            9,
        ),
        (
            &["replicated", "--validation", "--watch-namespace=a"],
            &["--set=watchNamespace=a,injection.enabled=false"],
            7,
        ),
    ] {
        let command = policies(documents(&printed(&[flags, &["--namespace=vault"]].concat())?)?);

        // Only the chart has these policies.
        let mut chart = policies(rendered("vault", values)?);
        chart.retain(|object| {
            !["-restore", "-secret-readers", "-templates", "-tokens", "-warnings"]
                .iter()
                .any(|part| object["metadata"].to_string().contains(part))
        });
        ensure!(command.len() == count && chart.len() == count, "{flags:?}: {} and {}", command.len(), chart.len());

        for (command, chart) in command.iter().zip(&chart) {
            ensure!(command == chart, "{flags:?}: the chart makes {chart}\n\nnot {command}");
        }
    }

    Ok(())
}

/// `--api-versions` with kinds is what Helm learns from a cluster, and what Argo CD passes.
pub(super) fn versions() -> Result<()> {
    let mutating = |version: &str| format!("{GROUP}/{version}/MutatingAdmissionPolicy");
    let old = "--api-versions=v1/Pod".to_owned();
    let plain = format!("{old},{GROUP}/v1/ValidatingAdmissionPolicy");
    let beta = format!("{plain},{}", mutating("v1beta1"));
    let both = format!("{beta},{}", mutating("v1"));
    for (arguments, version) in [(&*beta, "v1beta1"), (&both, "v1"), ("--kube-version=1.36.0", "v1")] {
        let found = &policies(rendered("a", &[ENABLED, arguments])?)[0]["apiVersion"];
        ensure!(*found == format!("{GROUP}/{version}"), "{arguments}: {found}");
    }

    for (arguments, words) in [
        (&[&*plain][..], "this cluster has no MutatingAdmissionPolicy API. v1 needs Kubernetes 1.36"),
        (&[&beta, "--set=injection.apiVersion=v1"], "this cluster has no MutatingAdmissionPolicy v1."),
        (&["--kube-version=1.35.0"], "injection.apiVersion is missing"),
        (&[&old, "--set=injection.enabled=false,injection.validation.enabled=true"], "needs Kubernetes 1.30"),
        (
            &[&both, "--set=config.vault.kubernetesAuth.role=a,replicaCount=1"],
            "set config.raft.secrets or config.raft.tls",
        ),
    ] {
        let error = String::from_utf8(template("a", &[&[ENABLED], arguments].concat())?.stderr)?;
        ensure!(error.contains(words), "{arguments:?}: {error}");
    }

    Ok(())
}

/// A key without a value removes its default. A policy with such a gap would refuse each labelled pod.
pub(super) fn removed_defaults() -> Result<()> {
    let enabled = [ENABLED, "--set=injection.apiVersion=v1"];

    let empty = "--set=injection.imagePullSecrets=null,injection.env=null";
    ensure!(policies(rendered("a", &[&enabled[..], &[empty]].concat())?) == policies(rendered("a", &enabled)?));

    for (parent, key) in [
        ("", "restarts"),
        ("controller.", "enabled"),
        ("injection.", "resources"),
        ("injection.", "roleIdConfigMap"),
        ("injection.", "unresolvedReferences"),
        ("injection.image.", "repository"),
        ("serviceAccountLogin.", "mount"),
        ("watcher.vault.", "role"),
    ] {
        let removed = format!("--set={parent}{key}=null");
        let error = String::from_utf8(template("a", &[&enabled[..], &[&removed]].concat())?.stderr)?;
        ensure!(error.contains(&format!("missing property '{key}'")), "{removed}: {error}");
    }

    for parent in ["injection", "watcher"] {
        let removed = format!("--set={parent}.resources.requests=null,{parent}.resources.limits=null");
        let error = String::from_utf8(template("a", &[ENABLED, &removed])?.stderr)?;
        ensure!(error.contains(&format!("/{parent}/resources")), "{removed}: {error}");
    }

    Ok(())
}

pub(super) fn key_exchange() -> Result<()> {
    const EVERYTHING: &str = "--set=injection.apiVersion=v1,serviceAccountLogin.enabled=true,vault.addr=https://a,\
                              serviceAccountLogin.method=kubernetes,\
                              watcher.enabled=true,watcher.namespaces=a,watcher.vault.mount=a";

    let with_variable = |value: &str| -> Result<Vec<Value>> {
        let mut objects = rendered("a", &[ENABLED, EVERYTHING, &format!("--set=vault.keyExchange={value}")])?;
        objects.retain(|object| object.to_string().contains("VAULT_TLS_KEY_EXCHANGE"));
        Ok(objects.iter().map(|object| object["kind"].clone()).collect())
    };

    let mut kinds = with_variable("classical")?;
    kinds.sort_by_key(Value::to_string);
    let policy = "MutatingAdmissionPolicy";
    let for_templates = "ValidatingAdmissionPolicy";
    ensure!(kinds == ["Deployment", policy, policy, "StatefulSet", for_templates, for_templates], "{kinds:?}");

    ensure!(with_variable("null")?.is_empty() && with_variable("post-quantum")?.is_empty());
    ensure!(with_variable("classic").is_err_and(|error| error.to_string().contains("'classical'")));
    Ok(())
}

pub(super) fn refused_values() -> Result<()> {
    const LOGIN: &str = "serviceAccountLogin.enabled=true,injection.apiVersion=v1";

    for (values, words) in [
        ("restarts.enabled=true,calls.enabled=false".to_owned(), "set calls.enabled=true"),
        ("controller.enabled=false".to_owned(), "leaves nothing to install"),
        (LOGIN.to_owned(), "vault.addr is missing"),
        (
            format!(
                "{LOGIN},vault.addr=https://a,serviceAccountLogin.method=jwt,\
                 controller.enabled=false,restarts.enabled=true"
            ),
            "restarts.enabled needs the controller",
        ),
        (format!("{LOGIN},vault.addr=https://a"), "serviceAccountLogin.method is missing"),
        (
            format!(
                "{LOGIN},vault.addr=https://a,serviceAccountLogin.mount=jwt,\
                 injection.env[0].name=VAULT_AUTH_MOUNT,injection.env[0].value=a"
            ),
            "method is missing",
        ),
        (
            format!(
                "{LOGIN},vault.addr=https://a,serviceAccountLogin.method=kubernetes,serviceAccountLogin.audience=kubernetes-vault-applications"
            ),
            "belongs to JWT auth",
        ),
        (format!("{LOGIN},serviceAccountLogin.audience=kubernetes-vault://a/kubernetes-vault"), "use another one"),
    ] {
        let error = String::from_utf8(template("a", &[&format!("--set=watchNamespace=a,{values}")])?.stderr)?;
        ensure!(error.contains(words), "{values}: {error}");
    }

    Ok(())
}
