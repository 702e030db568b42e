//! The Kustomize component for older clusters makes the same pods as the mutating policy.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::documents;
use support::pages::block;
use testbed::Testbed;

use super::Release;
use crate::helpers::clusters::deploy;

testbed::cases! {
    #[pages("docs/other-installations.md")]
    ApiServer: the_component_makes_the_policys_pods = same_pods,
    ApiServer: the_component_completes_pods_with_vault_role = with_role,
    ApiServer: the_component_changes_only_labelled_templates = kinds,
    ApiServer: the_component_refuses_what_it_cannot_do = refusals,
}

const LABEL: &str = "pod.boostport.com/vault-approle";
const FILES: &str = "a=secret/shop/db#a\n# \"$(NAME)\" stays text\nb/=secret/shop/b\n";

/// A labelled pod template with these annotations, which lack their prefix here.
fn template(options: &Value, spec: &Value) -> Value {
    let mut template = json!({"metadata": {"labels": {"app": "a", LABEL: "shop.db"}}, "spec": spec});
    // The name of that volume is random.
    template["spec"]["automountServiceAccountToken"] = json!(false);

    for (name, value) in options.as_object().into_iter().flatten() {
        template["metadata"]["annotations"][format!("pod.boostport.com/vault-{name}")] = value.clone();
    }

    template
}

fn bare() -> Value {
    json!({"containers": [{"name": "app", "image": "app"}]})
}

/// As charts render empty lists.
fn nulls() -> Value {
    json!({"containers": [{"name": "a", "image": "a", "volumeMounts": null}], "initContainers": null, "volumes": null})
}

/// Its names and paths contain those of the component.
fn crowded() -> Value {
    let mounts = json!([{"name": "my-vault-secrets", "mountPath": "/vault/secrets-old"}]);
    json!({
        "initContainers": [
            {"name": "vault-init-db", "image": "a"}, {"name": "b", "image": "b", "volumeMounts": mounts}],
        "containers": [{"name": "c", "image": "c", "volumeMounts": mounts}, {"name": "d", "image": "d"}],
        "volumes": [{"name": "my-vault-secrets", "emptyDir": {}}],
    })
}

fn pod(name: &str, template: &Value) -> Value {
    let mut pod =
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});
    pod["metadata"]["name"] = json!(name);
    pod
}

fn workload(api: &str, kind: &str, name: &str, template: &Value) -> Value {
    let spec = match kind {
        "CronJob" => json!({"schedule": "@daily", "jobTemplate": {"spec": {"template": template}}}),
        _ => json!({"template": template}),
    };
    let metadata = json!({"name": name, "labels": {LABEL: "shop.db"}, "annotations": {"own": "a"}});
    json!({"apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec})
}

/// What Kustomize builds from these objects, in their order. The component has its audience changed as the guide says.
async fn build(bed: &Testbed, namespace: &str, objects: &[Value]) -> Result<Vec<Value>> {
    let directory = tempfile::tempdir()?;
    let component = directory.path().join("injection");
    std::fs::create_dir(&component)?;

    for entry in std::fs::read_dir(deploy().join("components/injection"))? {
        let entry = entry?;
        let text = std::fs::read_to_string(entry.path())?.replace("://kubernetes-vault/", &format!("://{namespace}/"));
        std::fs::write(component.join(entry.file_name()), text)?;
    }

    std::fs::write(directory.path().join("objects.json"), list(objects))?;
    let kustomization = "resources: [objects.json]\ncomponents: [injection]\nsortOptions: {order: fifo}\n";
    std::fs::write(directory.path().join("kustomization.yaml"), kustomization)?;
    documents(&bed.kubectl(&["kustomize", &directory.path().display().to_string()]).await?)
}

fn list(objects: &[Value]) -> String {
    json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string()
}

/// The pod of a workload as the API server would store it, without what differs each time.
async fn admitted(release: &Release<'_>, workload: &Value) -> Result<Value> {
    let mut pod = release.accepted(&pod("a", &workload["spec"]["template"])).await?;
    // Kustomize cannot merge this list, so the guide asks for it.
    let annotations = pod["metadata"]["annotations"].as_object_mut().context("no annotations")?;
    annotations.remove("backup.velero.io/backup-volumes-excludes");
    Ok(json!([pod["metadata"]["labels"], pod["metadata"]["annotations"], pod["spec"]]))
}

async fn same_pods(bed: &Testbed) -> Result<()> {
    const NAMESPACE: &str = "component";
    let mut example: Value = serde_yaml::from_str(&block("docs/other-installations.md", "component")?)?;
    example["spec"]["template"]["spec"]["automountServiceAccountToken"] = json!(false);
    let mut workloads = vec![example];
    for (index, (options, spec)) in [
        (json!({}), bare()),
        (json!({}), crowded()),
        (json!({}), nulls()),
        (json!({"secret-files": FILES}), bare()),
        (json!({"secret-files": FILES, "credentials": "token"}), crowded()),
        (json!({"secret-files": FILES, "keep": "true", "refresh-interval": "30s"}), crowded()),
        (json!({"secret-files": FILES, "discard-token": "true", "credentials": "none", "keep": "false"}), bare()),
        (json!({"approle": "a".repeat(100), "keep": "true", "cpu": "1", "memory": "128Mi"}), bare()),
        (json!({"secret-files": FILES, "on-change": "http://127.0.0.1:9090/-/reload"}), bare()),
        (json!({"credentials": "secret-id"}), bare()),
        (json!({"credentials": "wrapped-secret-id"}), bare()),
    ]
    .iter()
    .enumerate()
    {
        workloads.push(workload("apps/v1", "Deployment", &format!("case-{index}"), &template(options, spec)));
    }

    let built = build(bed, NAMESPACE, &workloads).await?;
    // Otherwise the policy would complete them.
    let has_init = |one: &Value| one["spec"]["template"]["spec"]["initContainers"][0]["name"] == "vault-init";
    ensure!(built.len() == workloads.len() && built.iter().all(has_init), "{built:?}");
    let release = Release::install(bed, NAMESPACE, &["--set=calls.enabled=false"]).await?;
    let compared = async {
        for (workload, built) in workloads.iter().zip(&built) {
            let mut expected = admitted(&release, workload).await?;
            let found = admitted(&release, built).await?;
            // A patch cannot list containers or mounts, so only the policy has these.
            for container in expected[2]["initContainers"].as_array_mut().into_iter().flatten() {
                if let Some(env) = container.get_mut("env").and_then(Value::as_array_mut) {
                    let names = ["INIT_CONTAINERS", "WRITING_INIT_CONTAINERS", "POD_MOUNTS", "REVOKE_UNUSED_TOKEN"];
                    env.retain(|variable| names.iter().all(|name| variable["name"] != *name));
                }
            }
            ensure!(found == expected, "the component makes {found}\n\nand the policy {expected}");
        }
        Ok(())
    };
    compared.await.and(release.remove().await)
}

async fn with_role(bed: &Testbed) -> Result<()> {
    let labelled =
        workload("apps/v1", "Deployment", "a", &template(&json!({"secret-files": FILES, "keep": "true"}), &crowded()));
    let labelled: Value = serde_json::from_str(&labelled.to_string().replace(LABEL, "pod.boostport.com/vault-role"))?;
    let built = build(bed, "a", std::slice::from_ref(&labelled)).await?.remove(0);

    let values =
        "--set=serviceAccountLogin.enabled=true,serviceAccountLogin.method=kubernetes,vault.addr=https://vault";
    let release = Release::install(bed, "component-role", &[values]).await?;
    let compared = async {
        let (mut expected, found) = (admitted(&release, &labelled).await?, admitted(&release, &built).await?);
        // The component takes the chart's two settings from a ConfigMap.
        for container in &mut expected[2]["initContainers"].as_array_mut().context("no init container")?[..2] {
            let env = container["env"].as_array_mut().context("no variables")?;
            env.truncate(3);
            env.insert(1, json!({"name": "VAULT_AUTH_METHOD", "value": "kubernetes"}));
            container["envFrom"] = json!([{"configMapRef": {"name": "kubernetes-vault-login"}}]);
        }

        ensure!(found == expected, "the component makes {found}\n\nand the policy {expected}");
        Ok(())
    };
    compared.await.and(release.remove().await)
}

async fn kinds(bed: &Testbed) -> Result<()> {
    let all = |template: &Value| {
        let mut all = vec![pod("a", template), workload("batch/v1", "CronJob", "a", template)];
        all.push(workload("batch/v1", "Job", "a", template));
        all.extend(["Deployment", "StatefulSet", "DaemonSet"].map(|kind| workload("apps/v1", kind, "a", template)));
        all
    };

    let plain = template(&json!({}), &bare());
    let mut unlabelled = workload("apps/v1", "Deployment", "unlabelled", &json!({"spec": bare()}));
    unlabelled["metadata"] = json!({"name": "unlabelled"});

    let written_out = json!({"initContainers": [{"name": "own", "image": "a"}], "containers": bare()["containers"],
        "volumes": [{"name": "own", "emptyDir": {}}]});
    let written_out = template(&json!({"approle": "a", "init-container": "own"}), &written_out);
    let others = [
        unlabelled,
        pod("written-out", &written_out),
        workload("v1", "Service", "a", &plain),
        workload("other.example/v1", "Job", "a", &plain),
    ];

    let built = build(bed, "a", &[&all(&plain)[..], &others].concat()).await?;
    let changed = &built[2]["spec"]["template"];
    ensure!(changed["spec"]["initContainers"][0]["name"] == "vault-init", "{changed}");

    let expected = [&all(changed)[..], &others].concat();
    ensure!(built == expected, "the component makes {}\n\nnot {}", list(&built), list(&expected));
    // A base and its overlay may both have the component.
    ensure!(build(bed, "a", &built).await? == built, "a second build changes the objects");
    Ok(())
}

async fn refusals(bed: &Testbed) -> Result<()> {
    let with = |list: &str, value: &str| {
        let mut spec = bare();
        spec[list] = json!([{"name": "own", "env": [{"name": "A", "value": value}]}]);
        spec
    };
    for (options, value) in [(json!({}), "vault:8200/ui#a"), (json!({"literal-env": "true"}), "vault:secret/a#k")] {
        build(bed, "a", &[workload("batch/v1", "Job", "a", &template(&options, &with("containers", value)))]).await?;
    }

    for (template, words) in [
        (template(&json!({}), &with("containers", "vault:secret/a#k")), "a variable has a reference"),
        (template(&json!({}), &with("initContainers", "a://b:${vault:~/a#k}@c")), "a variable has a reference"),
        (json!({"spec": bare()}), "a pod template lacks the label"),
        (template(&json!({"containers": "app"}), &bare()), "does not support vault-containers"),
        (template(&json!({"run-as-user": "1"}), &bare()), "does not support vault-run-as-user"),
        (template(&json!({"resolve": "secret/a"}), &bare()), "does not support vault-resolve"),
        (template(&json!({"secret-env": "A=a/b#c"}), &bare()), "does not support vault-secret-env"),
        (template(&json!({"secrets-path": "/a"}), &bare()), "does not support vault-secrets-path"),
        (
            template(&json!({"unresolved-references": "refuse"}), &bare()),
            "does not support vault-unresolved-references",
        ),
        (template(&json!({"on-change": "restart"}), &bare()), "has no effect without vault-secret-files"),
        (template(&json!({"keep": "yes"}), &bare()), "vault-keep must be true or false"),
        (template(&json!({"discard-token": "yes"}), &bare()), "vault-discard-token must be true or false"),
        (template(&json!({"credentials": "all"}), &bare()), "vault-credentials must be token"),
    ] {
        let built = build(bed, "a", &[workload("batch/v1", "Job", "a", &template)]).await;
        let error = format!("{:#}", built.err().with_context(|| format!("{template} was accepted"))?);
        ensure!(error.contains(words), "{template}: {error}");
    }

    Ok(())
}
