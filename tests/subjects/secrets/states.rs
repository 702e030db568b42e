//! The page on `secrets`, as a user with the role `view`, an exec plugin, and a token that may read only subkeys.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use support::postgres::Postgres;
use testbed::Testbed;

use crate::helpers::pages::wait_until_shown;
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, SECRET, STAY, apply, template, with_installation, workload};

const PAGE: &str = "docs/find-old-secrets.md";

pub(super) const AS_VIEWER: &str = "KUBECONFIG=viewer.json VAULT_TOKEN=$VIEWER";

const ADD_VIEWER: &str = r#"kubectl -n rotation create serviceaccount viewer &&
    kubectl -n rotation create rolebinding viewer --clusterrole=view --serviceaccount=rotation:viewer &&
    kubectl config view --minify --flatten -o json | jq --arg token "$(kubectl -n rotation create token viewer)" '
      {apiVersion: "client.authentication.k8s.io/v1beta1"} as $version | .contexts[0].context.namespace = "rotation"
      | ($version + {kind: "ExecCredential", status: {token: $token}} | tojson) as $credential
      | .users[0].user = {exec: ($version + {command: "echo", args: [$credential]})}' > viewer.json &&
    VIEWER=$(vault token create -policy=viewer -no-default-policy -field=token)"#;

pub(super) async fn add_viewer(shell: &Shell) -> Result<()> {
    let policy = block(PAGE, "policy")?.replace("shop", NAMESPACE);
    shell.one(&format!("echo '{policy}' | vault policy write viewer - && {ADD_VIEWER}")).await.map(drop)
}

pub(super) async fn each(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 2, 2).await?;

    let result = with_installation(bed, async |shell| {
        add_viewer(shell).await?;
        shell.one(&format!("for name in api db; do vault kv put {SECRET}/$name password=one || exit; done")).await?;
        apply(bed, &workloads()).await?;

        let secrets = async |arguments: &str, code: u8| {
            shell.one(&format!("{AS_VIEWER} kubectl vault-secrets {arguments}; test $? = {code}")).await
        };
        secrets("-l 'app in (api,web)' --wait 100s", 0).await?;
        shell
            .one(&format!(
                "kubectl -n {NAMESPACE} rollout status deployment/web && vault kv put {SECRET}/db password=two"
            ))
            .await?;

        let table = format!("{AS_VIEWER} kubernetes-vault secrets | sed 's|{SECRET}|secret/shop|'");
        wait_until_shown(shell, &table, PAGE, "output").await?;
        secrets("", 1).await?;

        for (arguments, code, words) in [
            ("secret/data/rotation/default/api --strict", 0, "Deployment/api"),
            ("secret/rotation/typo --wait 1s", 3, "No selected pod"),
            ("-l app=web --wait 1s", 1, "0 of 2 pods are current"),
            ("-l app=api --prove", 0, "Proven"),
            ("secret/rotation/typo --strict", 0, "nothing was checked"),
            ("secret/rotation/typo --prove", 1, "Not proven"),
            ("--prove --changed-at=yesterday", 2, "date +%s"),
            ("-A", 3, "cannot list the pods"),
            ("--context=typo", 2, "cannot use the kubeconfig"),
        ] {
            let printed = secrets(arguments, code).await?;
            ensure!(printed.contains(words) && !printed.contains("blog"), "{arguments}: {printed}");
        }

        for (token, words) in [("", "you have no token"), ("invalid", "(403)")] {
            let command = format!("VAULT_TOKEN={token} kubernetes-vault secrets -n {NAMESPACE} -l app=api");
            let printed = shell.one(&format!("! {command} && ! {command} --strict && ! {command} --wait 1h")).await?;
            ensure!(printed.contains("PASSWORD has version 1, but") && printed.contains(words), "{printed}");
        }

        works_with_the_usual_policy(shell).await?;
        proves_a_release(shell).await?;
        names_this_command(shell).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} rollout restart deployment/web")).await?;
        secrets(&format!("{SECRET}/db --prove --wait 100s"), 0).await.map(drop)
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

async fn works_with_the_usual_policy(shell: &Shell) -> Result<()> {
    let command = r#"echo 'path "secret/metadata/*" { capabilities = ["read"] }' | vault policy write team - &&
        TEAM=$(vault token create -policy=team -field=token) &&
        VAULT_TOKEN=$TEAM kubernetes-vault secrets -n rotation -l app=api --prove &&
        ! VAULT_TOKEN=$TEAM kubernetes-vault secrets -n rotation -l app=web"#;

    let printed = shell.one(command).await?;
    ensure!(printed.contains("PASSWORD has version 1, and Vault has 2"), "{printed}");
    Ok(())
}

/// Only the last two rows fail without `--prove` too.
async fn proves_a_release(shell: &Shell) -> Result<()> {
    for (token, path, codes, words) in [
        ("$VIEWER", format!("{SECRET}/db?version=2"), "0 0", "Proven"),
        ("$VIEWER", format!("{SECRET}/db?version=1"), "0 1", "version 1 is pinned, and Vault has 2"),
        ("$VIEWER", "database/creds/app".to_owned(), "0 1", "nothing was checked"),
        ("expired", format!("{SECRET}/creds/db"), "1 1", "Not checked: secret/rotation/default/creds/db"),
        ("$TEAM", format!("{SECRET}/db"), "1 1", "its keys are not checked"),
    ] {
        let render = "kubectl run a --image=a -l pod.boostport.com/vault-approle=a --dry-run=client -o yaml";
        shell.one(&format!("{render} '--env=A=vault:{path}#password' > release.yaml")).await?;

        let check = format!("VAULT_TOKEN={token} kubernetes-vault secrets -f release.yaml");
        let printed = shell.one(&format!("{check} --strict; strict=$?; {check} --prove; echo $strict $?")).await?;
        ensure!(printed.contains(words) && printed.trim_end().ends_with(codes), "{path}: {printed}");
    }
    Ok(())
}

async fn names_this_command(shell: &Shell) -> Result<()> {
    for command in ["check --all-pods", "explain pod rotation/queue-0"] {
        let exec = "kubectl -n kubernetes-vault exec kubernetes-vault-0 -- kubernetes-vault";
        let printed = shell.one(&format!("{exec} {command} | tr -s ' \n' ' '")).await?;
        ensure!(printed.contains("run kubernetes-vault secrets"), "{printed}");
    }
    Ok(())
}

fn workloads() -> [Value; 4] {
    [
        ("Deployment", "api", "role", format!("{SECRET}/api"), 1),
        ("Deployment", "blog", "none", format!("{SECRET}/blog"), 1),
        ("Deployment", "web", "approle", format!("{SECRET}/db"), 2),
        ("StatefulSet", "queue", "approle", "database/creds/app".to_owned(), 1),
    ]
    .map(|(kind, name, login, path, replicas)| {
        let mut template = template(name, login, &STAY);
        template["metadata"]["annotations"] = json!({});
        template["spec"]["containers"][0]["env"] =
            json!([{"name": "PASSWORD", "value": format!("vault:{path}#password")}]);
        workload(kind, &template, json!({"replicas": replicas}))
    })
}
