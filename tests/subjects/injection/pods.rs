//! What the mutating policy adds to pods of all shapes, and what it leaves alone.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{PREFIX, Release, container, create_namespace, from_file, init_variable, named, names, pod, with_env};
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;

const PASSWORD: (&str, &str) = ("PASSWORD", "vault:secret/shop/db#password");
const FILES: (&str, &str) = ("secret-files", "a=secret/shop/db#a\n");

pub(super) async fn completed(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "pods").await?;

    token(release).await.context("a token")?;
    roles(release).await.context("names of AppRoles")?;
    variables(release).await.context("variables")?;
    text(release).await.context("values that are not references")?;
    files(release).await.context("files")?;

    options(release).await.context("options")?;
    users(release).await.context("users")?;
    host_network(release).await.context("hostNetwork")?;
    large(release).await.context("twenty containers")?;
    left_alone(release).await.context("pods that are left alone")?;
    restricted(release).await.context("restricted, with a quota")?;
    jobs(release).await.context("a Job and a CronJob")
}

async fn token(release: &Release<'_>) -> Result<()> {
    let mut plain = pod(&[], json!({}));
    let stored = release.accepted(&plain).await?;
    let annotations = json!({format!("{PREFIX}approle"): "shop.db", format!("{PREFIX}init-container"): "vault-init", "backup.velero.io/backup-volumes-excludes": "vault-credentials"});
    ensure!(stored["metadata"]["annotations"] == annotations, "{stored}");

    plain["metadata"]["labels"] = json!({});
    let mut expected = release.accepted(&plain).await?["spec"].take();
    let added = include_str!("token-pod.yaml").replace("VERSION", env!("CARGO_PKG_VERSION"));
    let added: serde_json::Map<String, Value> = serde_yaml::from_str(&added)?;
    expected.as_object_mut().context("no spec")?.extend(added);
    ensure!(stored["spec"] == expected, "{}\n\ninstead of {expected}", stored["spec"]);
    Ok(())
}

async fn roles(release: &Release<'_>) -> Result<()> {
    let long = "a".repeat(253);
    for (label, annotation) in [("123", None), ("a..b", None), ("true", None), ("", Some("b")), ("a", Some(&*long))] {
        let mut given = pod(annotation.map(|role| ("approle", role)).as_slice(), json!({}));
        given["metadata"]["labels"][format!("{PREFIX}approle")] = json!(label);
        let stored = release.accepted(&given).await?;
        let role = annotation.unwrap_or(label);
        ensure!(stored["metadata"]["annotations"][format!("{PREFIX}approle")] == role, "{stored}");
        ensure!(init_variable(&stored, "VAULT_ROLE_ID")["valueFrom"]["configMapKeyRef"]["key"] == role, "{stored}");
    }

    Ok(())
}

async fn variables(release: &Release<'_>) -> Result<()> {
    let url = ("URL", "postgres://app:$(PASSWORD)@db");
    let mut app =
        container("app", &[("EMPTY", ""), PASSWORD, url, ("a.b-c", "vault:kv/it's\"$$?version=3#k decode=base64")]);
    let node = json!({"name": "NODE", "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "spec.nodeName"}}});
    app["env"].as_array_mut().context("no variables")?.push(node.clone());
    let mut proxy = container("proxy", &[]);
    proxy["restartPolicy"] = json!("Always");
    let own = json!([proxy, container("migrate", &[("PASSWORD", "vault:2024/admin#password")])]);
    let stored = release.accepted(&pod(&[], json!({"initContainers": own, "containers": [app]}))).await?;

    let spec = &stored["spec"];
    ensure!(names(&spec["initContainers"]) == ["vault-init", "proxy", "migrate"], "{spec}");

    let lines = "migrate/PASSWORD=2024/admin#password\napp/PASSWORD=secret/shop/db#password\n\
                 app/a.b-c=kv/it's\"%24%24?version=3#k decode=base64";
    ensure!(init_variable(&stored, "SECRET_ENV")["value"] == lines, "{spec}");

    let url = json!({"name": url.0, "value": url.1});
    let expected = json!([{"name": "EMPTY"}, from_file("app", "PASSWORD"), url, from_file("app", "a.b-c"), node]);
    ensure!(spec["containers"][0]["env"] == expected, "{spec}");
    ensure!(spec["initContainers"][2]["env"] == json!([from_file("migrate", "PASSWORD")]), "{spec}");
    // No container of the application sees the token, or the variables of another.
    ensure!(names(&spec["volumes"]) == ["vault-credentials", "vault-identity", "vault-env"], "{spec}");
    ensure!(names(&spec["initContainers"][0]["volumeMounts"]) == names(&spec["volumes"]), "{spec}");

    let own = [&spec["containers"][0], &spec["initContainers"][1], &spec["initContainers"][2]];
    ensure!(own.iter().all(|container| container["volumeMounts"].is_null()), "{spec}");
    Ok(())
}

async fn text(release: &Release<'_>) -> Result<()> {
    let same = [
        "vault:8200",
        "vault:8200/v1/x",
        "vault:8200,http://b",
        "vault:1.19",
        "vault://a/b",
        "vault:",
        "a vault:a/b#c",
    ];

    let escaped =
        [("vault::a/b#c", "vault:a/b#c"), ("vault:::a::b", "vault::a::b"), ("vault::a/\n$(B)", "vault:a/\n$(B)")];
    for (given, expected) in same.map(|value| (value, value)).into_iter().chain(escaped) {
        let stored = release.accepted(&pod(&[], with_env(&[("A", given)]))).await?;
        ensure!(stored["spec"]["containers"][0]["env"][0]["value"] == expected, "{given}: {stored}");
        ensure!(init_variable(&stored, "SECRET_ENV").is_null(), "{given}: {stored}");
    }

    Ok(())
}

async fn files(release: &Release<'_>) -> Result<()> {
    let lines = "# \"quotes\"\r\na=secret/$(VAULT_ROLE_ID)#a\nb/=secret/b\n";
    let mut moved = container("moved", &[]);
    moved["volumeMounts"] = json!([{"name": "vault-secrets", "mountPath": "/etc/tls"}]);

    let mut app = container("app", &[]);
    app["volumeMounts"] =
        json!([{"name": "data", "mountPath": "/vault"}, {"name": "data", "mountPath": "/vault/secrets2"}]);

    let spec = json!({
        "initContainers": [container("setup", &[])],
        "containers": [app, moved, container("other", &[])],
        "volumes": [{"name": "data", "configMap": {"name": "data", "defaultMode": 0o400}}, {"name": "vault-secrets", "emptyDir": {}}],
    });

    let options = [("secret-files", lines), ("containers", "app, moved,setup"), ("credentials", "token")];
    let stored = release.accepted(&pod(&options, spec.clone())).await?;
    let field = &init_variable(&stored, "SECRET_FILES")["valueFrom"]["fieldRef"]["fieldPath"];
    ensure!(*field == format!("metadata.annotations['{PREFIX}secret-files']"), "{stored}");
    ensure!(stored["metadata"]["annotations"][format!("{PREFIX}secret-files")] == lines, "{stored}");
    ensure!(stored["spec"]["volumes"][0] == spec["volumes"][0], "{stored}");

    let mounts = |list: &str, name: &str| &named(&stored["spec"][list], name)["volumeMounts"];
    ensure!(names(mounts("containers", "app")) == ["data", "data", "vault-credentials", "vault-secrets"], "{stored}");
    ensure!(names(mounts("containers", "moved")) == ["vault-secrets", "vault-credentials"], "{stored}");
    ensure!(mounts("containers", "other").is_null(), "{stored}");

    let secrets = json!({"name": "vault-secrets", "mountPath": "/vault/secrets", "readOnly": true});
    ensure!(mounts("initContainers", "setup")[1] == secrets, "{stored}");

    for (lines, mount) in [(FILES.1, "vault-secrets"), (" # none yet\n\n", "vault-credentials")] {
        let stored = release.accepted(&pod(&[("secret-files", lines)], json!({}))).await?;
        ensure!(names(&stored["spec"]["containers"][0]["volumeMounts"]) == [mount], "{stored}");
    }
    Ok(())
}

async fn options(release: &Release<'_>) -> Result<()> {
    for (options, expected) in [
        (&[("credentials", "secret-id")][..], json!({"RETRIEVE_TOKEN": "false"})),
        (&[("credentials", "wrapped-secret-id")], json!({"RETRIEVE_TOKEN": "false", "UNWRAP_SECRET": "false"})),
        (&[FILES, ("discard-token", "true"), ("keep", "false")], json!({"DISCARD_TOKEN": "true"})),
        (&[FILES, ("keep", "true"), ("refresh-interval", "1h30m")], json!({"SECRET_REFRESH_INTERVAL": "1h30m"})),
        (&[("init-container", "vault-init"), ("discard-token", "false")], json!({"BARE_TOKEN": "true"})),
    ] {
        let stored = release.accepted(&pod(options, json!({}))).await?;
        let env = stored["spec"]["initContainers"][0]["env"].as_array().context("no variables")?;
        let of_options = env.iter().filter(|e| e["name"] != "CALL_AFTER" && e["name"] != "SETTINGS_FROM_LABEL");
        let values: Value = of_options.filter_map(|e| Some((e["name"].as_str()?, e["value"].as_str()?))).collect();
        ensure!(values == expected, "{options:?}: {values}");
    }

    let options = [FILES, ("keep", "true"), ("cpu", "0.1"), ("memory", "32Mi")];
    let spec = json!({"initContainers": [container("own", &[PASSWORD])], "terminationGracePeriodSeconds": 3600});
    let stored = release.accepted(&pod(&options, spec)).await?;
    let added = &stored["spec"]["initContainers"];
    ensure!(names(added) == ["vault-init", "vault-keep", "own"], "{added}");

    let resources = json!({"cpu": "100m", "memory": "32Mi"});
    ensure!(added[0]["resources"] == json!({"requests": resources, "limits": resources}), "{added}");

    let mut keep = added[0].clone();
    (keep["name"], keep["args"], keep["restartPolicy"]) = (json!("vault-keep"), json!(["keep"]), json!("Always"));
    ensure!(added[1] == keep, "{added}");

    let identity = &named(&stored["spec"]["volumes"], "vault-identity")["projected"]["sources"][0];
    ensure!(identity["serviceAccountToken"]["expirationSeconds"] == 18000, "{identity}");
    Ok(())
}

async fn users(release: &Release<'_>) -> Result<()> {
    for (of_pod, annotation, is_non_root) in [
        (Some(1000), None, true),
        (Some(0), None, false),
        (Some(0), Some("2147483647"), true),
        (None, Some("0"), false),
    ] {
        let spec = json!({"securityContext": {"runAsUser": of_pod}});
        let stored = release.accepted(&pod(annotation.map(|user| ("run-as-user", user)).as_slice(), spec)).await?;
        let context = &stored["spec"]["initContainers"][0]["securityContext"];
        ensure!(context["runAsNonRoot"] == is_non_root, "{of_pod:?} {annotation:?}: {context}");
        ensure!(context["runAsUser"].as_u64() == annotation.map(str::parse).transpose()?, "{annotation:?}: {context}");
    }

    Ok(())
}

async fn host_network(release: &Release<'_>) -> Result<()> {
    for (dns, call_after) in [("ClusterFirstWithHostNet", json!("2s")), ("ClusterFirst", Value::Null)] {
        let stored = release.accepted(&pod(&[], json!({"hostNetwork": true, "dnsPolicy": dns}))).await?;
        ensure!(!stored["spec"].to_string().contains("hostPort"), "{stored}");
        ensure!(init_variable(&stored, "CALL_AFTER")["value"] == call_after, "{stored}");
    }
    Ok(())
}

/// The most references that a pod may have: spread over twenty containers, and in one.
async fn large(release: &Release<'_>) -> Result<()> {
    for (containers, references, others) in [(20, 12, 100), (1, 256, 500)] {
        let variable = |index| {
            let value = if index < references { PASSWORD.1.to_owned() } else { "text ".repeat(20) };
            json!({"name": format!("A_VARIABLE_WITH_A_LONG_NAME_{index}"), "value": value})
        };

        let env: Vec<Value> = (0..references + others).map(variable).collect();
        let all: Vec<Value> =
            (0..containers).map(|i| json!({"name": format!("c{i}"), "image": "a", "env": env})).collect();
        let stored = release.accepted(&pod(&[FILES, ("keep", "true")], json!({"containers": all}))).await?;
        let lines = init_variable(&stored, "SECRET_ENV")["value"].as_str().context("no SECRET_ENV")?;
        ensure!(lines.lines().count() == containers * references, "{lines}");
        ensure!(names(&stored["spec"]["containers"][containers - 1]["volumeMounts"]) == ["vault-secrets"]);
    }

    Ok(())
}

async fn left_alone(release: &Release<'_>) -> Result<()> {
    // A second run of the policy sees the same pod as the creation of a copy.
    let mut spec = with_env(&[PASSWORD, ("A", "vault::a/b#c"), ("B", "vault:::a/b#c")]);
    spec["automountServiceAccountToken"] = json!(true);
    let first = release.accepted(&pod(&[FILES, ("keep", "true")], spec)).await?;
    let mut copy = pod(&[], first["spec"].clone());
    copy["metadata"]["annotations"] = first["metadata"]["annotations"].clone();
    let second = release.accepted(&copy).await?;
    ensure!(second["spec"] == first["spec"] && second["metadata"]["annotations"] == first["metadata"]["annotations"]);

    let own = json!({"initContainers": [container("install", &[])]});
    let written_out = release.accepted(&pod(&[("approle", "a"), ("init-container", "install")], own)).await?;
    ensure!(names(&written_out["spec"]["initContainers"]) == ["install"] && written_out["spec"]["volumes"].is_null());

    let mut unlabelled = pod(&[("approle", "a"), ("kep", "yes"), ("error", "a")], with_env(&[PASSWORD]));
    unlabelled["metadata"]["labels"] = json!({"pod.boostport.com/vault-aprole": "a"});
    let stored = release.accepted(&unlabelled).await?;
    ensure!(
        stored["spec"]["initContainers"].is_null() && stored["spec"]["containers"][0]["env"][0]["value"] == PASSWORD.1
    );
    ensure!(stored["metadata"]["annotations"] == unlabelled["metadata"]["annotations"], "{stored}");
    Ok(())
}

async fn restricted(release: &Release<'_>) -> Result<()> {
    let (bed, namespace) = (release.bed, "shared-restricted");
    create_namespace(bed, namespace).await?;
    bed.kubectl(&["label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted"]).await?;
    let hard = "--hard=requests.cpu=1,requests.memory=1Gi,limits.cpu=1,limits.memory=1Gi";
    bed.kubectl(&["create", "quota", "quota", "--namespace", namespace, hard]).await?;
    let release = Release { namespace: namespace.to_owned(), ..*release };

    // All settings are the container's own, so that our containers inherit none.
    let mut app = container("app", &[PASSWORD]);
    app["securityContext"] = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]},
        "runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}});
    let with = |app: &Value| pod(&[FILES, ("keep", "true")], json!({"containers": [app]}));
    release.wait_for_refusal(&with(&app), "must specify limits.cpu for: app;").await?;
    app["resources"] = json!({"limits": {"cpu": "100m", "memory": "32Mi"}});
    release.accepted(&with(&app)).await?;
    release.refuses(&pod(&[("run-as-user", "0")], json!({"containers": [app]})), &["restricted", "vault-init"]).await
}

async fn jobs(release: &Release<'_>) -> Result<()> {
    let (bed, namespace) = (release.bed, release.namespace.as_str());
    let mut spec = with_env(&[PASSWORD]);
    spec["restartPolicy"] = json!("Never");

    let given = pod(&[("keep", "true")], spec);
    let job = json!({"template": {"metadata": given["metadata"], "spec": given["spec"]}});
    let cron = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "cron", "namespace": namespace},
        "spec": {"schedule": "0 0 1 1 *", "suspend": true, "jobTemplate": {"spec": job}}});
    bed.kubectl(&["create", "-f", &file(bed, "cron.json", &cron.to_string())?]).await?;
    bed.kubectl(&["create", "job", "job", "--from=cronjob/cron", "--namespace", namespace]).await?;

    let stored = poll_until("the Job's pod", LIMIT, || async {
        let list: Value = serde_json::from_str(&bed.kubectl(&["get", "pods", "-o=json", "-n", namespace]).await?)?;
        Ok(list["items"].get(0).cloned())
    })
    .await?;

    // As a native sidecar, `keep` does not prevent the Job's completion.
    ensure!(named(&stored["spec"]["initContainers"], "vault-keep")["restartPolicy"] == "Always", "{stored}");
    bed.kubectl(&["delete", "cronjob,job", "--all", "--namespace", namespace]).await.map(drop)
}
