//! An installation without a record, and two teams from the manual of 0.8.0, are stored data. They go through each script,
//! while their pods keep working.

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::{objects, run, start_cluster};
use crate::helpers::pages::{INSTALLATION, steps};
use crate::helpers::shell::Shell;
use crate::helpers::upgrades::released_paths;

const COMMIT: &str = "2555a083";

/// `old PAGE MARKER` runs a block of that release's manual, with its chart. Its images have the name of today's.
const OLD: &str = r#"old() {
    (cd "$OLD" && eval "set -e; $(bash scripts/blocks "docs/$1.md" "$2")")
}"#;

const PREPARE: &str = r#"mkdir -p "$OLD/target/images" && cp -R "$OLD/charts/kubernetes-vault" "$OLD/target/images" &&
    CHART=target/images/kubernetes-vault &&
    sed -i "s/^appVersion:.*/$(grep ^appVersion: $CHART/Chart.yaml)/" "$OLD/$CHART/Chart.yaml" &&
    (cd "$OLD" && bash scripts/blocks docs/many-teams.md previews > previews.yaml)"#;

const SET_UP: [&str; 8] = [
    "old install vault && old install install && old install check",
    "old many-teams cluster && old many-teams cluster-service-account",
    "TEAM=red && old many-teams team && old many-teams team-service-account",
    "TEAM=blue && old many-teams team && old many-teams team-approle",
    "helm upgrade kubernetes-vault $OLD/$CHART -n kubernetes-vault --reuse-values --wait --set watchNamespace='~^(red|blue)'",
    "kubectl create namespace red--1 && kubectl -n red create serviceaccount web",
    "vault kv put secret/red/web password=of-red && vault kv put secret/red--previews/web password=of-previews",
    "vault kv put secret/blue/web password=of-blue",
];

/// The namespace, the label, the account, the directory of the secret, and its value.
const PODS: [[&str; 5]; 3] = [
    ["blue", "vault-approle=blue.apps", "default", "blue", "of-blue"],
    ["red", "vault-role=applications", "web", "red", "of-red"],
    ["red--1", "vault-role=red--previews", "default", "red--previews", "of-previews"],
];

pub(super) async fn takes_each_script(_: &Testbed) -> Result<()> {
    let Some(old) = released_paths(COMMIT, &["charts", "docs", "scripts"])? else { return Ok(()) };
    let bed = start_cluster(true).await?;
    let shell = Shell::new(&bed, true)?;
    shell.one(&format!("OLD='{}' && {PREPARE}", old.path().display())).await?;
    for command in SET_UP {
        shell.one(&format!("{OLD}\n{command}")).await?;
    }
    pods_start(&shell, &PODS).await?;

    takes_over(&bed, &shell).await?;
    keeps_the_values(&shell).await?;
    pods_start(&shell, &PODS).await?;

    run(&shell, "run add-application blue api").await?;
    run(&shell, "run prometheus-certificate && run lock-out blue api && run lock-out --account red other").await?;
    pods_start(&shell, &PODS).await?;

    run(&shell, "run remove-team red && kubectl delete --ignore-not-found namespace red red--1").await?;
    pods_start(&shell, &PODS[..1]).await?;

    shell.all(&[steps(INSTALLATION, "remove-release")?, steps(INSTALLATION, "uninstall")?].concat()).await?;
    shell.one("! { vault auth list && vault secrets list; } | grep ^kubernetes-vault").await?;
    bed.stop().await;
    Ok(())
}

async fn takes_over(bed: &Testbed, shell: &Shell) -> Result<()> {
    let before = objects::read(&[bed]).await?;
    let printed = run(shell, "run add-team --login service-account red && run add-team --login approle blue").await?;
    let mut changed = objects::changed(&before, &objects::read(&[bed]).await?);
    changed.remove("vault-0 tokens");
    ensure!(changed.is_empty() && !printed.contains("Not changed"), "it has changed {changed:?}:\n{printed}");

    let Some((_, remedy)) = printed.lines().find_map(|line| line.split_once("To add them: ")) else {
        anyhow::bail!("nothing warns of the role without claim_mappings:\n{printed}");
    };
    shell.one(remedy).await?;

    let printed = run(shell, "run install --service-account-login --values by-script.yaml").await?;
    ensure!(!printed.contains("claim_mappings"), "{printed}");
    ensure!(!printed.contains("  store: "), "it has guessed the store:\n{printed}");
    let record = bed.vault()?.read("sys/auth/kubernetes-vault").await?["data"]["options"].take();
    ensure!(record["controller_account"] == "kubernetes-vault" && record["kv_mount"].is_null(), "{record}");
    Ok(())
}

async fn keeps_the_values(shell: &Shell) -> Result<()> {
    let get = "helm get values kubernetes-vault -n kubernetes-vault -o json | jq -c 'del(.image, .injection.image)'";
    let before = shell.one(get).await?;
    ensure!(before.contains("blue--previews") && before.contains("red|blue"), "{before}");

    shell.all(&steps("docs/upgrading.md", "get-values")?).await?;
    shell.one("! grep repository: values.yaml && sed 1d by-script.yaml | cmp - values.yaml").await?;
    shell.one("sed -i /^bindingsRequired:/d values.yaml").await?;
    let before = before.replace(r#""bindingsRequired":true,"#, "");
    for _ in 0..2 {
        shell.all(&steps(INSTALLATION, "install")?).await?;
        let after = shell.one(get).await?;
        ensure!(after == before, "the values were\n{before}\nand are\n{after}");
    }
    Ok(())
}

pub(super) async fn pods_start(shell: &Shell, pods: &[[&str; 5]]) -> Result<()> {
    for [namespace, label, account, directory, password] in pods {
        let command = format!(
            r#"kubectl -n {namespace} run web --image=busybox --restart=Never --labels=pod.boostport.com/{label} \
              --overrides='{{"spec": {{"serviceAccountName": "{account}"}}}}' \
              --env='PASSWORD=vault:secret/{directory}/web#password' --command -- printenv PASSWORD &&
            kubectl -n {namespace} wait --for=jsonpath='{{.status.phase}}'=Succeeded --timeout=1m pod/web &&
            kubectl -n {namespace} logs web -c web && kubectl -n {namespace} delete pod web"#
        );

        let printed = shell.one(&command).await?;
        ensure!(printed.contains(password), "{namespace}: {printed}");
    }
    Ok(())
}
