//! The policies of a Helm release: with other settings, beside another release, and after `helm uninstall`.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::{Release, container, init_variable, named, names, pod, with_env, with_release};
use crate::helpers::clusters::file;

/// Syntax of CEL, YAML and Helm's templates, and characters that need an escape.
const TEXT: &str = "\"'] + ['\\ \\n {{ .Values }} #: <&>\n\t\u{7f}\u{85}\u{2028}é😀";

pub(super) async fn settings(bed: &Testbed) -> Result<()> {
    let proxy =
        json!({"name": "HTTPS_PROXY", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b", "optional": true}}});
    let values = json!({"global": {"imageRegistry": "mirror.example"}, "fullnameOverride": "other", "injection": {
        "image": {"repository": "registry.example/init", "tag": "1", "pullPolicy": "Always"},
        "imagePullSecrets": [{"name": "both"}, {"name": "ours"}],
        "roleIdConfigMap": "123",
        "resources": {"requests": {"cpu": 0.5, "ephemeral-storage": "1Mi"}, "limits": {"cpu": null}},
        "env": [{"name": "TEXT", "value": TEXT}, proxy, {"name": "SECRET_REFRESH_INTERVAL", "value": "1h"}],
    }});
    let values = file(bed, "injection.yaml", &serde_yaml::to_string(&values)?)?;

    // The second branch is text of the pattern. As CEL, it would match every namespace.
    let watched = r#"--set-literal=watchNamespace=~^SETTINGS-\w+|x("\) \|\| true \|\| \(")"#;
    let release = Release::apply(bed, "settings", &["--values", &values, watched, "--set=calls.enabled=false"]).await?;
    let result = with_settings(&release, &proxy).await;
    result.and(release.remove().await)
}

async fn with_settings(release: &Release<'_>, proxy: &Value) -> Result<()> {
    release.wait_until_injected().await?;
    let spec = json!({"imagePullSecrets": [{"name": "own"}, {"name": "both"}], "hostNetwork": true,
        "dnsPolicy": "ClusterFirstWithHostNet"});
    let stored = release.accepted(&pod(&[("keep", "true"), ("refresh-interval", "1m")], spec)).await?;
    let init = &stored["spec"]["initContainers"][0];
    ensure!(init["image"] == "mirror.example/init:1" && init["imagePullPolicy"] == "Always", "{init}");

    let requests = json!({"cpu": "500m", "memory": "8Mi", "ephemeral-storage": "1Mi"});
    ensure!(init["resources"] == json!({"requests": requests, "limits": {"memory": "64Mi"}}), "{init}");

    // Calls are off, so there is no CALL_AFTER.
    let variables = ["VAULT_ROLE_ID", "BARE_TOKEN", "SECRET_REFRESH_INTERVAL", "TEXT", "HTTPS_PROXY"];
    ensure!(names(&init["env"]) == variables, "{init}");
    ensure!(init_variable(&stored, "VAULT_ROLE_ID")["valueFrom"]["configMapKeyRef"]["name"] == "123", "{init}");
    ensure!(init["env"][2]["value"] == "1m" && init["env"][3]["value"] == TEXT && init["env"][4] == *proxy, "{init}");
    ensure!(names(&stored["spec"]["imagePullSecrets"]) == ["own", "both", "ours"], "{stored}");

    let identity = &named(&stored["spec"]["volumes"], "vault-identity")["projected"]["sources"];
    ensure!(identity[0]["serviceAccountToken"]["audience"] == "kubernetes-vault://settings/other", "{identity}");
    ensure!(identity[1]["configMap"]["name"] == "other-ca", "{identity}");

    release
        .wait_for_refusal(&pod(&[], with_env(&[("A", "vault:secret/x")])), "is not a valid reference: write")
        .await?;
    let elsewhere = Release { namespace: "settings".to_owned(), ..*release };
    super::create_namespace(release.bed, &elsewhere.namespace).await?;
    elsewhere.refuses(&pod(&[], json!({})), &["does not serve"]).await
}

pub(super) async fn two(bed: &Testbed) -> Result<()> {
    with_release(bed, "left", &[], async |left| {
        with_release(bed, "right", &["--set-string=watchNamespace=right-apps"], async |right| {
            for release in [left, right] {
                let env = with_env(&[("A", "vault:secret/a#b"), ("B", "vault::secret/a#b")]);
                let stored = release.accepted(&pod(&[], env)).await?;
                let identity = &named(&stored["spec"]["volumes"], "vault-identity")["projected"]["sources"][0];
                let audience = wire::proof::audience(release.name, "kubernetes-vault");
                ensure!(identity["serviceAccountToken"]["audience"] == audience, "{stored}");

                // Either policy may answer first.
                release.refuses(&pod(&[("keep", "yes")], json!({})), &["vault-keep must be"]).await?;
            }

            Ok(())
        })
        .await
    })
    .await
}

pub(super) async fn reinstalled(bed: &Testbed) -> Result<()> {
    with_release(bed, "again", &[], async |release| {
        let (bed, labelled) = (release.bed, pod(&[], json!({})));
        let not_active = "MutatingAdmissionPolicy is not active. Install it with injection.enabled=true";
        let uid =
            ["get", "validatingadmissionpolicy", "again-kubernetes-vault-validation", "-o=jsonpath={.metadata.uid}"];
        let before = bed.kubectl(&uid).await?;
        release.uninstall().await?;
        release.wait_for_refusal(&labelled, not_active).await?;

        // As on a cluster before 1.36, with the Kustomize component.
        Release::apply(bed, "again", &["--set=injection.enabled=false"]).await?;
        release.refuses(&labelled, &[not_active]).await?;
        let own = json!({"initContainers": [container("install", &[])]});
        release.accepted(&pod(&[("approle", "a"), ("init-container", "install")], own)).await?;

        Release::install(bed, "again", &[]).await?;
        ensure!(bed.kubectl(&uid).await? == before, "the validating policy was replaced");
        Ok(())
    })
    .await
}
