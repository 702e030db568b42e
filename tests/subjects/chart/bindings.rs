//! The chart's bindings: no change of values removes them unnoticed, and the chart rejects what the controller would.

use anyhow::{Context as _, Result, ensure};
use config::BindingFiles;
use domain::binding::Rules;
use domain::ids::RoleName;
use serde_json::{Value, json};
use support::pages::block;
use testbed::Testbed;

use crate::helpers::helm::{ONE_NAMESPACE, PRODUCTION, done, helm_in, rendered, template};

testbed::cases! {
    NoServer: the_chart_mounts_the_bindings = bindings,
    NoServer: only_bindings_that_read_namespaces_get_the_right = namespace_rights,
    NoServer: bindings_by_name_merge = merged,
    #[pages("docs/bindings.md")]
    NoServer: example_of_a_binding_keeps_the_other_teams = examples,
    NoServer: chart_and_controller_reject_the_same_bindings = same_verdict,
    ApiServer: an_upgrade_does_not_drop_bindings_unasked = last_binding,
    ApiServer: the_notes_warn_without_enforced_bindings = notes,
}

const TEAMS: &str = "--values=values/team-bindings.yaml";
const ONE_BINDING: &str = "--set=bindings[0].name=a,bindings[0].approles={a},bindings[0].namespaces={a}";

fn bindings() -> Result<()> {
    let list = json!([{"name": "teams", "approles": ["{namespace}.*"], "namespaces": ["*"]}]);
    let value = format!("--set-json=bindings={list}");
    let objects = rendered("kubernetes-vault", &["--set=watchNamespace=default", &value])?;
    let find = |kind: &str, name: &str| {
        let found = objects.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name);
        found.with_context(|| format!("no {kind} {name}"))
    };

    let files = find("ConfigMap", "kubernetes-vault-bindings")?;
    let file: Value = serde_yaml::from_str(files["data"]["bindings.yaml"].as_str().context("no file")?)?;
    ensure!(file["bindings"] == list, "{file}");

    let map = find("ConfigMap", "kubernetes-vault")?;
    let configuration: Value = serde_yaml::from_str(map["data"]["kubernetes-vault.yml"].as_str().context("no file")?)?;

    let pod = &find("StatefulSet", "kubernetes-vault")?["spec"]["template"]["spec"];
    let named = |list: &Value| list.as_array().into_iter().flatten().find(|item| item["name"] == "bindings").cloned();
    let (volume, mount) = (named(&pod["volumes"]), named(&pod["containers"][0]["volumeMounts"]));
    let (volume, mount) = (volume.context("no volume")?, mount.context("no mount")?);
    ensure!(volume["configMap"]["name"] == files["metadata"]["name"], "{volume}");
    ensure!(configuration["bindings"]["path"] == mount["mountPath"], "{configuration} and {mount}");
    Ok(())
}

fn namespace_rights() -> Result<()> {
    for (binding, needed) in [
        (json!({"name": "a", "approles": ["a"], "namespaces": ["*"]}), false),
        (json!({"name": "a", "approles": ["{annotation}"], "namespaces": ["*"]}), true),
        (json!({"name": "a", "approles": ["a"], "namespaces": ["*"], "namespaceLabels": {"tier": "a"}}), true),
    ] {
        let value = format!("--set-json=bindings=[{binding}]");
        let objects = rendered("kubernetes-vault", &["--set=watchNamespace=default", &value])?;
        let granted = objects.iter().any(|role| role["rules"][0]["resources"] == json!(["namespaces"]));
        ensure!(granted == needed, "{binding}: granted is {granted}");
    }

    Ok(())
}

/// Reads a bindings file as the controller does.
fn load(file: &str) -> Result<Rules> {
    let directory = tempfile::tempdir()?;
    std::fs::write(directory.path().join("bindings.yaml"), file)?;
    Ok(BindingFiles { path: directory.path().to_owned(), enforce: true }.load()?)
}

/// The rules of a controller that is installed with these values.
fn rules(arguments: &[&str]) -> Result<Rules> {
    let objects = rendered("kubernetes-vault", arguments)?;
    let file = |key: &str| objects.iter().find_map(|object| object["data"][key].as_str());
    let configuration: Value = serde_yaml::from_str(file("kubernetes-vault.yml").context("no configuration")?)?;
    ensure!(configuration["bindings"]["path"].is_string(), "{arguments:?}: every pod may have every AppRole");
    load(file("bindings.yaml").context("no bindings")?)
}

fn allows(rules: &Rules, namespace: &str, role: &str) -> bool {
    RoleName::parse(role).is_ok_and(|role| rules.terms(namespace, "default", &role, &[]).is_some())
}

fn merged() -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, "bindings:\n  shop: {approles: [shop], namespaces: [team-shop]}\n")?;
    let rules = rules(&[PRODUCTION, TEAMS, &format!("--values={}", file.path().display())])?;
    ensure!(allows(&rules, "team-shop", "shop") && allows(&rules, "team-a", "team-a.web"));
    ensure!(!allows(&rules, "team-a", "shop") && !allows(&rules, "team-a", "team-b.web"));
    Ok(())
}

fn examples() -> Result<()> {
    const PAGE: &str = "docs/bindings.md";
    let file = tempfile::NamedTempFile::new()?;
    let own = format!("--values={}", file.path().display());
    let production = ["--set=installation.name=kubernetes-vault", "--set=injection.apiVersion=v1", &own];

    for name in ["tenants", "values"] {
        std::fs::write(&file, block(PAGE, name)?)?;
        ensure!(allows(&rules(&production)?, "shop", "shop.web"), "the example {name} locks the other teams out");
    }

    let billing = RoleName::parse("billing")?;
    ensure!(rules(&production)?.terms("billing", "web", &billing, &[]).is_some(), "the example has no effect");
    ensure!(allows(&load(&block(PAGE, "file")?)?, "team-a", "team-a.web"));
    Ok(())
}

fn same_verdict() -> Result<()> {
    let binding = |name: &str, change: &Value| {
        let mut binding = json!({"name": name, "approles": ["a"], "namespaces": ["a"]});
        for (key, value) in change.as_object().into_iter().flatten() {
            binding[key] = value.clone();
        }
        binding
    };

    let verdicts = |list: Value| -> Result<[bool; 2]> {
        let output = template("a", &["--set=watchNamespace=a", &format!("--set-json=bindings={list}")])?;
        Ok([output.status.success(), load(&json!({"bindings": list}).to_string()).is_ok()])
    };

    let valid = [
        json!({"approles": ["*", "A_b.c-*", "{annotation}", "{namespace}", "{namespace}_{serviceAccount}_*", 7]}),
        json!({"namespaces": ["team-*", 7], "serviceAccounts": ["a.b-*"], "namespaceLabels": {"a/b": "", "c": true}}),
        json!({"authenticated": "True", "secretID": {"ttl": "1m30s", "numUses": "1", "cidrs": ["pod", "fd00::/8"]}}),
        json!({"name": 7, "authenticated": false, "secretID": {"ttl": 60, "numUses": 2, "tokenCIDRs": ["10.0.0.0/8"]}}),
    ];
    let list = valid.iter().enumerate().map(|(index, change)| binding(&format!("b{index}"), change)).collect();
    let found = verdicts(list)?;
    ensure!(found == [true; 2], "chart and controller accept the valid bindings: {found:?}");

    for change in [
        json!({"appRoles": ["a"]}),
        json!({"name": "first"}),
        json!({"approles": []}),
        json!({"approles": "a"}),
        json!({"approles": ["{namespace}-*"]}),
        json!({"namespaces": ["~^team-"]}),
        json!({"serviceAccounts": [""]}),
        json!({"namespaceLabels": {}}),
        json!({"authenticated": "yes"}),
        json!({"secretID": {"uses": 1}}),
        json!({"secretID": {"ttl": "59s"}}),
        json!({"secretID": {"numUses": 0}}),
        json!({"secretID": {"cidrs": ["10.0.0.1"]}}),
    ] {
        let found = verdicts(json!([binding("first", &json!({})), binding("second", &change)]))?;
        ensure!(found == [false; 2], "chart and controller accept {change}: {found:?}");
    }

    Ok(())
}

async fn last_binding(bed: &Testbed) -> Result<()> {
    const NAMESPACE: &str = "--namespace=last-binding";

    let watch = "--set=watchNamespace=last-binding";
    done(bed, &["install", "release", ".", NAMESPACE, "--create-namespace", watch, ONE_BINDING, ONE_NAMESPACE]).await?;

    let upgrade = ["upgrade", "release", ".", NAMESPACE, "--reset-then-reuse-values", "--set-json=bindings=[]"];
    let error = String::from_utf8(helm_in(bed, &upgrade).await?.stderr)?;
    ensure!(error.contains("removes the last binding"), "{error}");

    done(bed, &["uninstall", "release", NAMESPACE]).await?;
    bed.kubectl(&["delete", "namespace", "last-binding", "--wait=false"]).await.map(drop)
}

async fn notes(bed: &Testbed) -> Result<()> {
    let install = ["install", "release", ".", "--dry-run=client", PRODUCTION, "--set=watchNamespace=a"];
    for (values, warning) in [
        (&[][..], Some("there are no bindings")),
        (&[TEAMS, "--set=config.bindings.enforce=false"], Some("the bindings are not enforced")),
        (&[TEAMS], None),
    ] {
        let output = done(bed, &[&install[..], values].concat()).await?;
        let found = output.lines().find_map(|line| line.strip_prefix("WARNING: ")?.split('.').next());
        ensure!(found == warning, "{values:?}: {found:?}");
    }

    Ok(())
}
