//! An empty value on each kubelet, and beside a webhook that keeps one definition of each variable.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::pages::OTHER;
use crate::injection::dry_run;
use crate::rotation::{NAMESPACE, SECRET, apply, list, template, wait_for_event, with_installation};

const SHOW: [&str; 3] =
    ["sh", "-c", r#"echo "$COLOUR [${VALUE-unset}] $TEXT ${ABSENT-unset}"; trap exit TERM; sleep 600 & wait"#];

const WITH_EMPTY: &str = "red [] a: unset";
const WITH_WORD: &str = "red [red] ared:red unset";

/// The kubelet names this variable if it does not find the last lines of the file.
const KUBELET_CHECK: &str = "VAULT_NEEDS_KUBELET_1_35";

pub(super) async fn each_kubelet(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        shell.one(&format!("vault kv patch {SECRET} empty= 'dollar=k3$Xy9z'")).await?;
        shell.one("kubectl -n rotation create configmap defaults --from-literal=VALUE=default").await?;

        let mut pods =
            vec![(pod("role", "role", "empty"), Ok(WITH_EMPTY)), (truncated(bed).await?, Err(KUBELET_CHECK))];
        for minor in [33, 34, 35, 37, 38] {
            let mut pod = pod(&format!("on-{minor}"), "approle", "empty");
            pod["metadata"]["annotations"]["testbed/kubelet-minor"] = json!(minor.to_string());
            pods.push((pod, if minor >= 35 { Ok(WITH_EMPTY) } else { Err(KUBELET_CHECK) }));
        }
        for minor in [34, 35] {
            pods.push((by_hand(bed, minor).await?, if minor >= 35 { Ok("[red]  unset") } else { Err(KUBELET_CHECK) }));
        }
        for kept in ["first", "last"] {
            for (lists, cause) in
                [(&["containers"][..], KUBELET_CHECK), (&["containers", "initContainers"], "a webhook")]
            {
                pods.push((merged(bed, "colour", kept, lists).await?, Ok(WITH_WORD)));
                pods.push((merged(bed, "empty", kept, lists).await?, Err(cause)));
            }
        }

        let mut unknown = pod("unknown-role", "approle", "colour");
        unknown["metadata"]["labels"]["pod.boostport.com/vault-approle"] = json!("rotation.other");
        pods.extend([(pod("missing", "approle", "other"), Err("#other")), (unknown, Err("rotation.other"))]);

        let mut in_script = pod("in-script", "approle", "dollar");
        in_script["spec"]["containers"][0]["command"] = json!(["sh", "-ce", "echo $(VALUE)"]);
        pods.push((in_script, Err("which it would change")));

        let mut with_default = pod("with-default", "approle", "empty");
        with_default["metadata"]["annotations"] = json!({
            "pod.boostport.com/vault-secret-env": format!("VALUE={SECRET}#empty optional"),
            "pod.boostport.com/vault-unresolved-references": "ignore",
        });
        pods.push((with_default, Err("would keep the value of envFrom")));

        apply(bed, &Vec::from_iter(pods.iter().map(|(pod, _)| pod.clone()))).await?;
        for (pod, expected) in &pods {
            let name = pod["metadata"]["name"].as_str().context("the pod has no name")?;
            let outcome = outcome(bed, name).await?;
            let is_expected = match &outcome {
                Ok(printed) => *expected == Ok(printed),
                Err(message) => expected.is_err_and(|cause| message.contains(cause)),
            };
            ensure!(is_expected, "{name} has the outcome {outcome:?}, and not {expected:?}");
        }

        wait_for_event(bed, "missing", "SecretsNotWritten", "#other").await?;
        wait_for_event(bed, "unknown-role", "RoleIdMissing", "rotation.other").await
    })
    .await
}

/// `envFrom` has another value for the variable `VALUE`, which reads this key.
fn pod(name: &str, login: &str, key: &str) -> Value {
    let mut pod = template(name, login, &SHOW);
    // An absent part of a text is an empty value too.
    let part = if key == "empty" { "absent" } else { key };
    let lines = format!(
        "VALUE={SECRET}#{key}\nTEXT=a${{vault:{SECRET}#{key}}}:${{vault:{SECRET}#{part} optional}}\n\
         ABSENT={SECRET}/absent#key optional"
    );

    pod["apiVersion"] = json!("v1");
    pod["kind"] = json!("Pod");
    pod["metadata"]["name"] = json!(name);
    pod["metadata"]["annotations"] = json!({"pod.boostport.com/vault-secret-env": lines});
    pod["spec"]["containers"][0]["envFrom"] = json!([{"configMapRef": {"name": "defaults"}}]);
    pod
}

/// The policy leaves such a pod alone when it gets it again.
async fn admitted(bed: &Testbed, name: &str, key: &str) -> Result<Value> {
    let stored = dry_run(bed, NAMESPACE, &pod(name, "approle", key)).await?.map_err(anyhow::Error::msg)?;
    let metadata = &stored["metadata"];
    let metadata = json!({"name": name, "labels": metadata["labels"], "annotations": metadata["annotations"]});

    Ok(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": stored["spec"]}))
}

/// The application reads its variable as the manual shows for manual injection.
async fn by_hand(bed: &Testbed, minor: u32) -> Result<Value> {
    let mut pod = admitted(bed, &format!("by-hand-on-{minor}"), "colour").await?;
    pod["metadata"]["annotations"]["testbed/kubelet-minor"] = json!(minor.to_string());

    let shown: Value = serde_yaml::from_str(&block(OTHER, "variable")?)?;
    for field in ["env", "volumeMounts"] {
        pod["spec"]["containers"][0][field] = shown[field].clone();
    }

    Ok(pod)
}

/// Each container of these lists keeps the first or the last definition of a name, at the place of the first.
async fn merged(bed: &Testbed, key: &str, kept: &str, lists: &[&str]) -> Result<Value> {
    let mut pod = admitted(bed, &format!("{key}-{kept}-{}", lists.len()), key).await?;

    for list in lists {
        for container in pod["spec"][list].as_array_mut().context("the pod has no such containers")? {
            let all = container["env"].as_array().cloned().unwrap_or_default();
            let mut seen = BTreeSet::new();
            let first = all.iter().filter(|one| seen.insert(one["name"].to_string()));
            let last_of = |first: &Value| all.iter().rfind(|one| one["name"] == first["name"]).cloned();

            container["env"] =
                first.map(|one| if kept == "first" { Some(one.clone()) } else { last_of(one) }).collect();
        }
    }

    Ok(pod)
}

/// The file of its variables loses all but its first line.
async fn truncated(bed: &Testbed) -> Result<Value> {
    let mut pod = admitted(bed, "truncated", "colour").await?;
    let script = "cd /env && head -n 1 app.env > cut && mv cut app.env";
    let mounts = json!([{"name": "vault-env", "mountPath": "/env"}]);

    let containers = pod["spec"]["initContainers"].as_array_mut().context("the pod has no init container")?;
    containers
        .push(json!({"name": "cut", "image": "busybox", "command": ["sh", "-c", script], "volumeMounts": mounts}));
    Ok(pod)
}

/// Returns what the application has printed, or the message with which our init container or the kubelet stops it.
async fn outcome(bed: &Testbed, name: &str) -> Result<Result<String, String>> {
    poll_until(&format!("the start or the failure of {name}"), LIMIT, || async {
        let pods = list(bed, &format!("/api/v1/{{}}/pods?fieldSelector=metadata.name={name}")).await?;
        let [init, app] = ["initContainerStatuses", "containerStatuses"].map(|list| &pods[0]["status"][list][0]);

        let states = [&init["state"]["waiting"], &app["state"]["waiting"], &init["lastState"]["terminated"]];
        let is_refusal = |state: &&Value| state["reason"] == "CreateContainerConfigError" || state["exitCode"] == 10;
        if let Some(refusal) = states.into_iter().find(is_refusal) {
            return Ok(Some(Err(refusal["message"].to_string())));
        }

        let log = bed.logs(NAMESPACE, name, "app").unwrap_or_default();
        Ok(log.ends_with('\n').then(|| Ok(log.trim().to_owned())))
    })
    .await
}
