//! `vault-resolve`, and the volumes through which the init container checks all other Secrets and ConfigMaps.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{
    Release, container, create_namespace, dry_run, from_file, from_secret, init_variable, named, names, pod, with_env,
};
use crate::helpers::LIMIT;

const RESOLVE: (&str, &str) = ("resolve", "Secret/db, configmap/web");

pub(super) async fn resolved(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "objects").await?;

    named_objects(release).await.context("named objects")?;
    other_objects(release).await.context("other objects")?;
    owners(release).await.context("owners of copies")?;
    open_shift(release).await.context("OpenShift")?;
    encoded_variable(release).await.context("urlquery")?;
    large(release).await.context("large pods")?;
    refused(release).await.context("refusals")
}

/// The `spec` of a pod that reads objects in each way.
fn chart() -> Value {
    let mut app = container("app", &[]);
    let optional =
        json!({"name": "B", "valueFrom": {"configMapKeyRef": {"name": "web", "key": "b", "optional": true}}});
    app["env"] = json!([from_secret("A", "db"), from_secret("OTHER", "other"), optional]);
    app["envFrom"] = json!([{"configMapRef": {"name": "all"}, "prefix": "P_"}]);
    app["volumeMounts"] = json!([{"name": "password", "mountPath": "/password"}, {"name": "config", "mountPath": "/c", "subPath": "a$(A)"}]);

    let item = json!({"key": "a", "path": "a$(A)", "mode": 0o555});
    let volumes = json!([
        {"name": "password", "secret": {"secretName": "db"}},
        {"name": "config", "projected": {"sources": [{"configMap": {"name": "web", "optional": true, "items": [item]}}]}},
    ]);
    json!({"containers": [app], "volumes": volumes, "automountServiceAccountToken": true})
}

/// What the policy adds after a variable from a named object.
fn second_definition(name: &str, key: &str) -> Value {
    let mut variable = from_file("app", key);
    variable["name"] = json!(name);
    variable["valueFrom"]["fileKeyRef"]["optional"] = json!(true);
    variable
}

async fn named_objects(release: &Release<'_>) -> Result<()> {
    let given = chart();
    let stored = release.accepted(&pod(&[RESOLVE], given.clone())).await?;
    let (spec, own) = (&stored["spec"], &given["containers"][0]["env"]);
    let env =
        json!([own[0], second_definition("A", "VAULT_KEY_0"), own[1], own[2], second_definition("B", "VAULT_KEY_2")]);
    ensure!(spec["containers"][0]["env"] == env, "{spec}");

    let mounts = &spec["containers"][0]["volumeMounts"];
    ensure!(named(mounts, "vault-credentials").is_null(), "the container sees the token: {mounts}");

    for name in ["password", "config"] {
        ensure!(named(&spec["volumes"], name)["emptyDir"]["medium"] == "Memory", "{spec}");
        ensure!(named(mounts, name)["readOnly"] == true, "{mounts}");
        let ours = named(&spec["initContainers"][0]["volumeMounts"], name);
        ensure!(*ours == json!({"name": name, "mountPath": format!("/vault/objects/copy/{name}")}), "{spec}");
    }

    let excludes = &stored["metadata"]["annotations"]["backup.velero.io/backup-volumes-excludes"];
    ensure!(*excludes == "vault-credentials,vault-env,password,config,vault-kubelet", "{excludes}");

    let description = "secret/db required volume password 420\nconfigmap/web optional volume config 365 a a$$(A)\n\
                       container app\nmount password \nmount config a$$(A)\nconfigmap/all required envFrom P_\n\
                       env A\nenv OTHER\nenv B\n\
                       secret/db required key 0 k\nsecret/other required key 1 k\nconfigmap/web optional key 2 b";
    ensure!(init_variable(&stored, "POD_OBJECTS")["value"] == description, "{spec}");
    ensure!(init_variable(&stored, "SECRET_RESOLVE")["value"] == "secret/db,configmap/web", "{spec}");

    let expected = [("secret/db", false), ("configmap/web", true), ("configmap/all", true), ("secret/other", true)];
    ensure!(mounted_objects(&stored)? == expected, "{spec}");

    // A source of envFrom stays, because it may override a key of a resolved object.
    let stored = release.accepted(&pod(&[RESOLVE, ("unresolved-references", "ignore")], given)).await?;
    ensure!(mounted_objects(&stored)? == expected[..3], "{stored}");
    Ok(())
}

/// The objects that the init container can read, and whether each is optional.
fn mounted_objects(stored: &Value) -> Result<Vec<(&str, bool)>> {
    let mut objects = Vec::new();
    for mount in stored["spec"]["initContainers"][0]["volumeMounts"].as_array().context("no mounts")? {
        let name = mount["name"].as_str().context("no name")?;
        let Some(object) = mount["mountPath"].as_str().and_then(|path| path.strip_prefix("/vault/objects/")) else {
            continue;
        };

        let volume = named(&stored["spec"]["volumes"], name);
        let (source, name) = match object.split_once('/') {
            Some(("secret", name)) => (&volume["secret"], json!({"secretName": name})),
            Some(("configmap", name)) => (&volume["configMap"], json!({"name": name})),
            _ => continue,
        };
        let is_same = ["secretName", "name"].iter().all(|field| source[field] == name[field]);
        ensure!(is_same && source["defaultMode"] == 0o444, "{volume}");

        objects.push((object, source["optional"] == true));
    }

    Ok(objects)
}

async fn other_objects(release: &Release<'_>) -> Result<()> {
    let given = chart();
    let stored = release.accepted(&pod(&[], given.clone())).await?;
    let objects = mounted_objects(&stored)?;
    ensure!(objects.len() == 4 && objects.iter().all(|(_, is_optional)| *is_optional), "{stored}");
    ensure!(init_variable(&stored, "UNRESOLVED_REFERENCES").is_null(), "the default must refuse: {stored}");
    ensure!(stored["spec"]["containers"][0]["env"] == given["containers"][0]["env"], "{stored}");
    ensure!(stored["spec"]["volumes"][0]["secret"]["secretName"] == "db", "{stored}");
    ensure!(names(&stored["spec"]["containers"][0]["volumeMounts"]).contains(&"vault-credentials"), "{stored}");

    let stored = release.accepted(&pod(&[("unresolved-references", "ignore")], given)).await?;
    ensure!(mounted_objects(&stored)?.is_empty() && init_variable(&stored, "POD_OBJECTS").is_null(), "{stored}");
    Ok(())
}

async fn owners(release: &Release<'_>) -> Result<()> {
    for (mode, context, user, group) in [
        (0o644, json!({}), None, None),
        (0o440, json!({}), None, Some(0)),
        (0o400, json!({}), Some(0), Some(0)),
        (0o400, json!({"runAsNonRoot": true}), None, Some(0)),
        (0o400, json!({"fsGroup": 1001}), None, None),
    ] {
        let mut spec = chart();
        spec["volumes"][0]["secret"]["defaultMode"] = json!(mode);
        spec["securityContext"] = context;
        let stored = release.accepted(&pod(&[RESOLVE], spec)).await?;
        let ours = &stored["spec"]["initContainers"][0]["securityContext"];
        ensure!(ours["runAsUser"] == json!(user) && ours["runAsGroup"] == json!(group), "{mode:o}: {ours}");
    }

    // The testbed turns the feature on where Kubernetes has it.
    if release.bed.control_plane().is_at_least(37) {
        for (item_user, owner) in [(json!(null), json!(999)), (json!(999), json!(999)), (json!(7), json!(null))] {
            let mut spec = chart();
            spec["volumes"][0]["secret"]["defaultUser"] = json!(999);
            spec["volumes"][1]["projected"]["sources"][0]["configMap"]["items"][0]["user"] = item_user;
            let stored = release.accepted(&pod(&[RESOLVE], spec)).await?;
            ensure!(stored["spec"]["initContainers"][0]["securityContext"]["runAsUser"] == owner, "{stored}");
        }
    }

    Ok(())
}

async fn open_shift(release: &Release<'_>) -> Result<()> {
    let namespace = "shared-objects-openshift";
    create_namespace(release.bed, namespace).await?;
    release.bed.kubectl(&["annotate", "namespace", namespace, "openshift.io/sa.scc.uid-range=1000/10"]).await?;

    let has_profile = async |spec: Value| {
        let stored = dry_run(release.bed, namespace, &pod(&[], spec)).await?.map_err(anyhow::Error::msg)?;
        anyhow::Ok(!stored["spec"]["initContainers"][0]["securityContext"]["seccompProfile"].is_null())
    };
    poll_until("the annotation", LIMIT, || async { Ok((!has_profile(json!({})).await?).then_some(())) }).await?;

    let context = json!({"seccompProfile": {"type": "RuntimeDefault"}});
    ensure!(has_profile(json!({"securityContext": context})).await?);
    ensure!(has_profile(json!({"containers": [{"name": "app", "image": "a", "securityContext": context}]})).await?);
    Ok(())
}

async fn encoded_variable(release: &Release<'_>) -> Result<()> {
    let spec = with_env(&[("URL", "redis://:%24%7Bvault%3Asecret%2Fa%23k%7D@cache"), ("UI", "vault%3A8200%2Fui%23a")]);
    let stored = release.accepted(&pod(&[], spec)).await?;
    let text = &init_variable(&stored, "POD_TEXT_0")["value"];
    ensure!(text.as_str().is_some_and(|text| text.starts_with("app variable URL\nredis:")), "{stored}");
    ensure!(init_variable(&stored, "POD_TEXT_1").is_null(), "{stored}");
    Ok(())
}

async fn large(release: &Release<'_>) -> Result<()> {
    let with = |containers: usize, variables: usize, options: &[(&str, &str)]| {
        let variable = |n| from_secret(&format!("A_VARIABLE_WITH_A_LONG_NAME_{n}"), ["db", "other"][n % 2]);
        let env: Vec<Value> = (0..variables).map(variable).collect();
        let all: Vec<Value> =
            (0..containers).map(|n| json!({"name": format!("c{n}"), "image": "a", "env": env})).collect();
        pod(options, json!({"containers": all}))
    };
    let stored = release.accepted(&with(50, 10, &[("resolve", "secret/db")])).await?;
    ensure!(names(&stored["spec"]["containers"][49]["env"]).len() == 15 && mounted_objects(&stored)?.len() == 2);

    release.accepted(&with(1, 501, &[("unresolved-references", "ignore")])).await?;
    release.refuses(&with(1, 501, &[]), &["too many variables and volumes"]).await
}

async fn refused(release: &Release<'_>) -> Result<()> {
    let choose = "names secret/typo, which the pod does not read: remove it, or choose from secret/db, configmap/web";
    release.refuses(&pod(&[("resolve", "secret/typo")], chart()), &[choose]).await?;

    for (source, remedy) in [
        (json!({"secret": {"name": "tls"}}), "no updates: add secret/tls to vault-resolve, or move them"),
        (json!({"serviceAccountToken": {"path": "token"}}), "no updates: move them to a volume of their own"),
    ] {
        let mut spec = chart();
        spec["volumes"][1]["projected"]["sources"].as_array_mut().context("no sources")?.push(source);
        release.refuses(&pod(&[RESOLVE], spec), &["The projected volume config", remedy]).await?;
    }

    Ok(())
}
