//! Pods as others' charts and operators write them. Each case is tried as a pod, and as the template of a Deployment.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::{Release, container, dry_run, environment, init_variable, named, names, pod, with_env};

const FILES: (&str, &str) = ("secret-files", "a=secret/a#k");
const BACKUP: &str = "backup.velero.io/backup-volumes";

pub(super) async fn completed(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "charts").await?;

    environment::replaced(release).await.context("vault-secret-env")?;
    environment::doubtful_texts(release).await.context("doubtful texts")?;
    environment::inside_values(release).await.context("references inside values")?;

    environment::certificates(release).await.context("certificates for the pod")?;
    secrets_path(release).await.context("vault-secrets-path")?;
    own_mount(release).await.context("a mount at another path")?;
    pod_resources(release).await.context("pod-level resources")?;
    owners(release).await.context("owners of files")?;
    backups(release).await.context("Velero")?;
    references(release).await.context("the table of references")?;

    let stored = release.accepted(&pod(&[], json!({}))).await?;
    ensure!(init_variable(&stored, "CALL_AFTER")["value"] == "2s", "a blocked push leads to no call: {stored}");

    for windows in [json!({"os": {"name": "windows"}}), json!({"nodeSelector": {"kubernetes.io/os": "windows"}})] {
        release.refuses(&pod(&[], windows), &["needs Linux"]).await?;
    }

    Ok(())
}

async fn secrets_path(release: &Release<'_>) -> Result<()> {
    let stored = release.accepted(&pod(&[FILES, ("secrets-path", "/etc/my secrets/")], json!({}))).await?;
    let path = |list: &str| &named(&stored["spec"][list][0]["volumeMounts"], "vault-secrets")["mountPath"];
    ensure!(*path("containers") == "/etc/my secrets" && *path("initContainers") == "/vault/secrets", "{stored}");
    Ok(())
}

async fn own_mount(release: &Release<'_>) -> Result<()> {
    let mut app = container("app", &[]);
    app["volumeMounts"] = json!([{"name": "vault-secrets", "mountPath": "/etc/tls"}]);

    let volumes = json!([{"name": "data", "emptyDir": {}}, {"name": "vault-secrets", "emptyDir": {}}]);
    let stored = release.accepted(&pod(&[FILES], json!({"containers": [app], "volumes": volumes}))).await?;
    let volumes = &stored["spec"]["volumes"];
    ensure!(names(volumes) == ["data", "vault-secrets", "vault-credentials", "vault-identity"], "{volumes}");
    ensure!(named(volumes, "vault-secrets")["emptyDir"]["medium"] == "Memory", "{volumes}");
    Ok(())
}

async fn pod_resources(release: &Release<'_>) -> Result<()> {
    let small = json!({"cpu": "200m", "memory": "48Mi"});
    let mut app = container("app", &[]);
    app["resources"] = json!({"requests": small});

    for resources in [json!({"limits": small}), json!({"requests": small}), json!({"limits": {"cpu": "1"}})] {
        release.accepted(&pod(&[("keep", "true")], json!({"containers": [app], "resources": resources}))).await?;
    }

    Ok(())
}

async fn owners(release: &Release<'_>) -> Result<()> {
    let with = |option: &str, users: &[Option<u32>], group: Option<u32>| {
        let with_user =
            |(index, user)| json!({"name": format!("c{index}"), "image": "a", "securityContext": {"runAsUser": user}});
        let containers: Vec<Value> = users.iter().enumerate().map(with_user).collect();
        let lines = format!("a=secret/a#k\nkey=secret/a#key {option}\n");
        pod(&[("secret-files", &lines)], json!({"containers": containers, "securityContext": {"fsGroup": group}}))
    };

    for (option, users, group, owner) in [
        ("mode=0600", &[Some(999), Some(999)][..], Some(1), Some(999)),
        ("decode=base64 mode=440", &[Some(999)], None, Some(999)),
        ("mode=0440", &[Some(999)], Some(1), None),
        ("# mode=0600", &[Some(999)], None, None),
        ("mode=0600", &[Some(999), None], None, None),
    ] {
        let stored = release.accepted(&with(option, users, group)).await?;
        let context = &stored["spec"]["initContainers"][0]["securityContext"];
        ensure!(context["runAsUser"] == json!(owner), "{option} for {users:?}: {context}");
    }

    release.refuses(&with("mode=0600", &[Some(1), Some(2)], None), &["name the owner in vault-run-as-user"]).await
}

async fn backups(release: &Release<'_>) -> Result<()> {
    let excludes = format!("{BACKUP}-excludes");
    let mut given = pod(&[FILES], with_env(&[("A", "vault:secret/a#k")]));
    given["metadata"]["annotations"][&excludes] = json!("cache,vault-env");
    given["metadata"]["annotations"][BACKUP] = json!("data,vault-secrets");

    let stored = release.accepted(&given).await?;
    ensure!(
        stored["metadata"]["annotations"][&excludes] == "cache,vault-env,vault-credentials,vault-kubelet",
        "{stored}"
    );
    Ok(())
}

async fn references(release: &Release<'_>) -> Result<()> {
    let table = include_str!("../../../crates/references/cases.tsv");
    for row in table.lines().filter(|line| !line.starts_with('#')) {
        let [mutating, validating, .., value] = row.split('\t').collect::<Vec<_>>()[..] else { bail!("{row}") };
        let labelled = pod(&[], with_env(&[("A", value)]));
        let mut injected = pod(&[("approle", "a"), ("init-container", "install")], with_env(&[("A", value)]));
        injected["spec"]["initContainers"] = json!([container("install", &[])]);
        let found = [verdict(release, &labelled).await?, verdict(release, &injected).await?];
        ensure!(found == [mutating, validating], "{value}: {found:?}");
    }

    Ok(())
}

async fn verdict(release: &Release<'_>, pod: &Value) -> Result<&'static str> {
    let variable = |pod: &Value| named(&pod["spec"]["containers"][0]["env"], "A").clone();
    Ok(match dry_run(release.bed, &release.namespace, pod).await? {
        Ok(stored) if !init_variable(&stored, "SECRET_ENV").is_null() => "reference",
        Ok(stored) if variable(&stored) == variable(pod) => "text",
        Ok(_) => "escaped",
        Err(message) if message.contains("The variable A of the container app") => "refused",
        Err(message) => bail!("{pod}: {message}"),
    })
}
