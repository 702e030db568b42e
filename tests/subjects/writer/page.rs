//! The page's example through its life: a change, an edit, a deletion, a proof, a restart, and its removal.

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::{PAGE, REPLACE_POD, field, install, install_without_waiting, wait_for, with_values};
use crate::helpers::pages::{delete_value_in, shows, steps, wait_until_printed, wait_until_shown};
use crate::helpers::shell::Shell;

const FIRST: &str = r#"{"PASSWORD":"correct-horse","SENTRY_DSN":""}"#;

const START_READER: &str = r#"kubectl -n shop create deployment web --image=busybox --dry-run=client -o json -- sh -c 'trap exit TERM; sleep 3600 & wait' |
    jq '.spec.template.spec.containers[0].envFrom = [{secretRef: {name: "web"}}]' | kubectl create -f - &&
    kubectl -n shop rollout status deployment/web"#;

/// The role `view` cannot read a Secret.
const AS_VIEWER: &str = "kubectl -n shop create serviceaccount viewer &&
    kubectl -n shop create rolebinding viewer --clusterrole=view --serviceaccount=shop:viewer &&
    kubectl config view --raw --flatten -o json |
    jq --arg token \"$(kubectl -n shop create token viewer)\" '.users[0].user = {token: $token}' > viewer.json";

const RECORD: &str = "kubernetes-vault-written-secrets";

const PROVE: &str = "kubernetes-vault secrets -n shop secret/shop/web --prove --kubeconfig viewer.json";

pub(super) async fn follow(bed: &Testbed) -> Result<()> {
    with_values(bed, async |shell| {
        shell.one("echo 'secrets: {other: {data: {plain: text}}}' | add-values secrets.yaml").await?;
        shows(PAGE, "output", &install(shell).await?)?;
        ensure!(field(shell, "web", ".data").await? == FIRST);

        for damage in [
            r#"patch secret web -p '{"stringData": {"PASSWORD": "edited", "added": "key"}}'"#,
            r#"patch secret web -p '{"data": {"SENTRY_DSN": null}}'"#,
            "delete secret web",
        ] {
            shell.one(&format!("kubectl -n shop {damage}")).await?;
            wait_for(shell, "web", ".data", FIRST).await?;
        }

        // The next look at a Secret records its name again.
        shell.one(&format!("kubectl -n shop delete configmap {RECORD} && kubectl -n shop delete secret web")).await?;
        wait_until_printed(shell, &format!("kubectl -n shop get configmap {RECORD} -o yaml"), "web:").await?;

        proof(shell).await?;

        let version = field(shell, "web", ".metadata.resourceVersion").await?;
        shell.one(REPLACE_POD).await?;
        delete_value_in(shell, "secrets.yaml", "/secrets", "other").await?;
        install(shell).await?;
        wait_until_printed(shell, "kubectl -n shop get secret other", "NotFound").await?;
        ensure!(field(shell, "web", ".metadata.resourceVersion").await? == version, "an equal Secret was written");
        let events = shell.all(&steps(PAGE, "events")?).await?;
        ensure!(!events.contains("forbidden"), "{events}");

        shell.one("kubectl -n shop scale deployment/secrets-writer --replicas=0").await?;
        wait_until_printed(shell, PROVE, "Deployment/web 1/1 unproven - it reads the Secret web, which may be old Secret/web 0/0 unknown - no pod writes it ... Not proven.").await?;

        proof_after_removal(shell).await
    })
    .await
}

async fn proof(shell: &Shell) -> Result<()> {
    shell.one(&format!("{START_READER} && {AS_VIEWER}")).await?;

    let commands = steps(PAGE, "prove")?;
    shell.one(&commands[0]).await?;
    let printed = shell.one(&format!("! {PROVE} -l app=web")).await?;
    ensure!(printed.contains("outdated") && printed.contains("for the Secret web"), "{printed}");

    shell.one(&commands[1]).await?;
    wait_for(shell, "web", ".data.PASSWORD", "not-leaked").await?;
    wait_until_shown(shell, &steps(PAGE, "prove-check")?.concat(), PAGE, "prove-output").await?;

    // A pod from the same second as the change does not count.
    let restart =
        format!("kubectl -n shop delete pod -l app=web && kubectl -n shop rollout status deployment/web && {PROVE}");
    wait_until_printed(shell, &restart, "Deployment/web 1/1 current Proven").await
}

/// Another Secret has the same path, so the proof has something that is current.
async fn proof_after_removal(shell: &Shell) -> Result<()> {
    shell.one("helm -n shop uninstall secrets").await?;
    delete_value_in(shell, "secrets.yaml", "/secrets", "web").await?;
    shell.one("echo 'secrets: {renamed: {from: secret/shop/web}}' | add-values secrets.yaml").await?;
    install_without_waiting(shell).await?;
    wait_until_printed(shell, "kubectl -n shop get secret web", "NotFound").await?;

    let expected =
        "secrets-writer 1/1 current Deployment/web 1/1 unproven - it may have values of the removed Secret web";
    wait_until_printed(shell, PROVE, &format!("{expected} ... Not proven.")).await?;

    shell.all(&steps(PAGE, "forget")?).await?;
    shell.one(PROVE).await.map(drop)
}
