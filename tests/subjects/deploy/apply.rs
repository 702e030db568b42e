//! A real API server accepts each object of each profile: with strict validation, unchanged when applied twice, and in a
//! namespace that enforces `restricted`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::documents;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::{DOCUMENTED, deploy, file, printed};

/// The Prometheus operator's kinds, as far as the manifests use them.
const KINDS: &str = include_str!("../helpers/operator-kinds.yaml");
const RESTRICTED: &str = "pod-security.kubernetes.io/enforce=restricted";
/// Namespaces of the profiles, in addition to those that their manifests create.
const NAMESPACES: [&str; 2] = ["default", "team-a"];

testbed::cases! {
    #[slow] ApiServer: every_profile_applies_strictly_and_unchanged_twice = twice,
    #[slow] ApiServer: our_pods_pass_the_restricted_profile = restricted,
    ApiServer: a_field_that_does_not_exist_is_refused = strict,
}

/// Name and manifest of each profile, and of its variants with flags.
fn manifests() -> Result<Vec<(String, String)>> {
    let digest = format!("--image=controller=registry.example/controller@sha256:{}", "0".repeat(64));
    let more: [&[&str]; 6] = [
        &["production", "--bindings"],
        &["production", "--watch-namespace=team-a", &digest, "--replicas=5", "--vault-addr=https://vault.example:8200"],
        // kubectl reads YAML 1.1: without quotes and escapes, these are booleans, numbers and line breaks.
        &[
            "production",
            "--namespace=no",
            "--secret=1e3",
            "--tls-secret=on",
            "--watch-namespace=~a\u{85}b\u{2028}c: 'd",
        ],
        &["external-ca", "--namespace=team-a", "--watch-namespace=team-a"],
        &["replicated", "--namespace=vault-system", "--watch-namespace=~^team-"],
        &["sample-app", "--namespace=team-a", "--vault-addr=https://vault.example:8200"],
    ];

    let all = DOCUMENTED.iter().map(|(_, arguments)| *arguments).chain(more);
    let by_hand = "sample-app/network-policy.yaml";
    let by_hand = (by_hand.to_owned(), std::fs::read_to_string(deploy().join(by_hand))?);
    all.map(|arguments| Ok((arguments.join(" "), printed(arguments)?))).chain([Ok(by_hand)]).collect()
}

async fn prepare(bed: &Testbed) -> Result<()> {
    let kinds = file(bed, "kinds.yaml", KINDS)?;
    bed.kubectl(&["apply", "--server-side", "-f", &kinds]).await?;
    bed.kubectl(&["wait", "--for=condition=Established", "--timeout=60s", "-f", &kinds]).await?;

    for namespace in NAMESPACES {
        let made = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}).to_string();
        bed.kubectl(&["apply", "--server-side", "-f", &file(bed, "namespace.json", &made)?]).await?;
        bed.kubectl(&["label", "--overwrite", "namespace", namespace, RESTRICTED]).await?;
    }

    Ok(())
}

async fn twice(bed: &Testbed) -> Result<()> {
    prepare(bed).await?;
    for (name, manifest) in manifests()? {
        let path = file(bed, "profile.yaml", &manifest)?;
        let apply = ["apply", "--server-side", "--validate=strict", "-f", &path];
        bed.kubectl(&apply).await.with_context(|| name.clone())?;

        let before = state(bed, &path).await?;
        bed.kubectl(&apply).await.with_context(|| name.clone())?;

        let after = state(bed, &path).await?;
        ensure!(before == after, "{name} was changed by the second time:\n{before:?}\n{after:?}");

        // `kubectl diff` exits with 1, and so returns an error, if there is a difference.
        bed.kubectl(&["diff", "--server-side", "-f", &path]).await.with_context(|| name.clone())?;
        clear(bed, &path, &manifest).await?;
    }

    Ok(())
}

/// What changes when an object is written: its generation, or its version if it has none, and the owners of its fields.
async fn state(bed: &Testbed, path: &str) -> Result<BTreeMap<String, Value>> {
    let list = bed.kubectl(&["get", "-f", path, "-o", "json", "--show-managed-fields"]).await?;
    let list: Value = serde_json::from_str(&list)?;

    // kubectl prints a single object without a list.
    let items = list["items"].as_array().cloned().unwrap_or_else(|| vec![list.clone()]);
    let seen = items.into_iter().map(|object| {
        let metadata = &object["metadata"];
        let name = format!("{} {}/{}", object["kind"], metadata["namespace"], metadata["name"]);
        let applied =
            metadata["managedFields"].as_array().into_iter().flatten().filter(|one| one["operation"] == "Apply");

        // Controllers that write the status raise the version as well.
        let version = metadata.get("generation").unwrap_or(&metadata["resourceVersion"]);
        let has_status = object.get("status").is_some() && metadata.get("generation").is_none();
        let version = if has_status { &Value::Null } else { version };
        (name, json!([metadata["uid"], version, applied.collect::<Vec<_>>()]))
    });
    Ok(seen.collect())
}

/// Deletes a profile's objects. Its namespace stays, because deleting one takes long.
async fn clear(bed: &Testbed, path: &str, manifest: &str) -> Result<()> {
    let rest: Vec<String> = documents(manifest)?
        .into_iter()
        .filter(|object| object["kind"] != "Namespace")
        .map(|object| object.to_string())
        .collect();
    std::fs::write(path, rest.join("\n---\n"))?;
    bed.kubectl(&["delete", "--wait=false", "--ignore-not-found", "-f", path]).await.map(drop)
}

/// For a Deployment, Pod Security only warns. So this creates the pod itself.
async fn restricted(bed: &Testbed) -> Result<()> {
    prepare(bed).await?;
    let accounts = || bed.kubectl(&["get", "serviceaccount", "default", "-n", "team-a", "-o", "name"]);
    poll_until("service account", LIMIT, || async { Ok(accounts().await.ok()) }).await?;

    for (name, manifest) in manifests()? {
        for object in documents(&manifest)? {
            let Some(template) = object.pointer("/spec/template") else { continue };
            let mut pod =
                json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});
            pod["metadata"]["name"] = json!("tried");
            pod["metadata"]["namespace"] = json!("team-a");

            // Only Pod Security is under test: the service account and the PriorityClass do not exist.
            if let Some(spec) = pod["spec"].as_object_mut() {
                spec.remove("serviceAccountName");
                spec.remove("priorityClassName");
            }

            let path = file(bed, "pod.json", &pod.to_string())?;
            let tried = bed.kubectl(&["create", "--dry-run=server", "--validate=strict", "-f", &path]).await;
            match (name.as_str(), tried) {
                // The Go version's manifest is kept as it is, without a security context.
                ("reference", Err(error)) => {
                    ensure!(format!("{error:#}").contains("violates PodSecurity"), "{error:#}");
                }
                ("reference", Ok(_)) => {
                    anyhow::bail!("the pod of the Go version passes: its comment says that it does not")
                }
                (_, tried) => drop(tried.with_context(|| name.clone())?),
            }
        }
    }

    Ok(())
}

/// Shows that validation is strict: the same objects with a misspelt field are refused.
async fn strict(bed: &Testbed) -> Result<()> {
    prepare(bed).await?;
    for (arguments, right, wrong) in [
        (&["quick-start"][..], "publishNotReadyAddresses", "publishNotReadyAdresses"),
        (&["monitoring", "--tls-secret=x"], "keySecret", "keySecrets"),
        (&["monitoring"], "expr:", "expression:"),
    ] {
        let manifest = printed(arguments)?;
        ensure!(manifest.contains(right), "{arguments:?} has no {right}");

        let path = file(bed, "wrong.yaml", &manifest.replace(right, wrong))?;
        let tried =
            bed.kubectl(&["apply", "--server-side", "--validate=strict", "--dry-run=server", "-f", &path]).await;
        let error = tried.err().with_context(|| format!("{wrong} was taken"))?;
        ensure!(format!("{error:#}").contains(wrong.trim_end_matches(':')), "{error:#}");
    }

    Ok(())
}
