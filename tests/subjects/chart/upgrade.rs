//! Each Helm command of the last release's manual gives the same installation or a safer one, or fails with its step.
//!
//! Only the API server takes part: it refuses changes of immutable fields.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use support::paths::repository;
use support::releases;
use testbed::Testbed;

use crate::helpers::helm::{done, helm_in, remove_policies};
use crate::helpers::upgrades::{Objects, ensure_rolled_back, ensure_upgraded, objects, released};

testbed::cases! {
    #[gate] ApiServer: the_released_chart_upgrades_and_rolls_back = there_and_back,
    #[gate] ApiServer: the_released_chart_without_a_controller_keeps_its_login = without_a_controller,
}

const KINDS: &str = "statefulset,deployment,service,configmap,serviceaccount,role,rolebinding,networkpolicy,\
                     poddisruptionbudget,clusterrole,clusterrolebinding,priorityclass";
const NAMESPACE: &str = "--namespace=released";
const INSTANCE: &str = "--selector=app.kubernetes.io/instance=released";
/// Other cases leave a PriorityClass with the usual name in the shared control plane.
const OWN: &str = "--set=persistence.enabled=true,priorityClassName=released,priorityClass.create=true";

async fn there_and_back(bed: &Testbed) -> Result<()> {
    let Some(released) = released()? else { return Ok(()) };
    let old = released.path().join("charts/kubernetes-vault").display().to_string();

    let recorded = format!("tests/fixtures/released/installation/{}/values.yaml", releases::last().version);
    let of_client = format!("--values={}", repository().join(recorded).display());
    let of_client = [&of_client, "--set=watcher.namespaces=released,installation.namespace=released"];
    let without_id = [
        "--set=installation.name=kubernetes-vault,vault.addr=https://vault",
        "--set=bindings.a.approles={a},bindings.a.namespaces={a},bindings.namespaces=null",
    ];

    for (files, values) in [
        (&["static-token-trial"][..], &[][..]),
        (&["static-token", "team-bindings"], &[]),
        (&[], &of_client),
        (&[], &without_id),
    ] {
        let in_chart = |chart: &str| files.iter().map(|file| format!("--values={chart}/values/{file}.yaml")).collect();
        let with = async |command: &[&str], files: Vec<String>| {
            let files: Vec<&str> = files.iter().map(String::as_str).collect();
            helm_in(bed, &[command, &[NAMESPACE, OWN], &files, values].concat()).await
        };

        let installed = with(&["install", "released", &old, "--create-namespace"], in_chart(&old)).await?;
        ensure!(installed.status.success(), "{files:?}: {}", String::from_utf8_lossy(&installed.stderr));
        let before = objects(bed, &[KINDS, NAMESPACE, INSTANCE]).await?;

        if values == without_id {
            let wrong_file =
                ["upgrade", "released", ".", NAMESPACE, "--set=watchNamespace=released,vault.addr=https://vault"];
            let refusal = String::from_utf8(helm_in(bed, &wrong_file).await?.stderr)?;
            ensure!(refusal.contains("would replace the controller's login"), "{refusal}");
        }

        let upgraded = with(&["upgrade", "released", "."], in_chart(".")).await?;
        ensure!(upgraded.status.success(), "{files:?} {values:?}: {}", String::from_utf8_lossy(&upgraded.stderr));

        let after = objects(bed, &[KINDS, NAMESPACE, INSTANCE]).await?;
        ensure_upgraded(&before, &after).context(format!("{files:?} {values:?}"))?;
        ensure_same_installation(&before, &after).context(format!("{files:?} {values:?}"))?;

        done(bed, &["rollback", "released", "1", NAMESPACE]).await?;
        ensure_rolled_back(&before, &objects(bed, &[KINDS, NAMESPACE, INSTANCE]).await?)?;

        done(bed, &["uninstall", "released", NAMESPACE]).await?;
        remove_policies(bed, INSTANCE).await?;
    }

    // The namespace stays, because the next case could not use it while it is being deleted.
    Ok(())
}

async fn without_a_controller(bed: &Testbed) -> Result<()> {
    let Some(released) = released()? else { return Ok(()) };
    let old = released.path().join("charts/kubernetes-vault").display().to_string();
    let login = "--set=vault.addr=https://vault,serviceAccountLogin.audience=own,serviceAccountLogin.method=jwt";
    let settings = async || {
        let path = r#"-o=jsonpath={.items[*].spec.variables[?(@.name=="env")]}{.items[*].spec.variables[?(@.name=="loginAudience")]}"#;
        bed.kubectl(&["get", "mutatingadmissionpolicy", INSTANCE, path]).await
    };

    let file = format!("--values={old}/values/no-controller.yaml");
    let image = format!("--set=injection.image.tag={}", releases::last().version);
    done(bed, &["install", "released", &old, "--create-namespace", NAMESPACE, &file, login, &image]).await?;
    let before = settings().await?;
    ensure!(before.contains("https://vault") && before.contains("own"), "{before}");

    let upgrade = ["upgrade", "released", ".", NAMESPACE];
    let refusal = String::from_utf8(helm_in(bed, &[&upgrade[..], &["--reuse-values"]].concat()).await?.stderr)?;
    ensure!(refusal.contains("injection.image.tag names an image"), "the old image stays: {refusal}");

    done(bed, &[&upgrade[..], &["--values=values/no-controller.yaml", login]].concat()).await?;
    let after = settings().await?;
    ensure!(after == before, "the pods got {before}\n\nand get {after}");

    done(bed, &["uninstall", "released", NAMESPACE]).await.map(drop)
}

/// The configuration, the permissions and the replicas are the same.
fn ensure_same_installation(before: &Objects, after: &Objects) -> Result<()> {
    let view = |object: &Value| -> Result<Value> {
        let file: Value = serde_yaml::from_str(object["data"]["kubernetes-vault.yml"].as_str().unwrap_or("{}"))?;
        let pod = &object["spec"]["template"]["spec"];
        let parts = [&file, &object["rules"], &object["spec"]["replicas"], &pod["volumes"], &pod["affinity"]];
        Ok(parts.into_iter().cloned().collect())
    };

    for (name, old) in before {
        let mut expected = view(old)?;
        // The changelog has the step for those who want to keep this former default.
        if let Some(restarts) = expected.pointer_mut("/0/restarts").and_then(Value::as_object_mut) {
            restarts.retain(|name, value| name != "inFlight" || *value != 10);
        }
        let found = view(&after[name])?;

        ensure!(found == expected, "{name} had {expected}\n\nand has {found}");
    }
    Ok(())
}
