//! Production and staging share a Vault, and a third cluster has a second Vault. The user always means staging, and runs each
//! script with each wrong or missing setting. No cluster has a controller, whose configuration would be more evidence.

use anyhow::{Context as _, Result, ensure};
use testbed::Testbed;

use super::objects::{self, Objects};
use super::{run, start_cluster, token_with, with_run, write_kubeconfig};
use crate::helpers::shell::Shell;

struct Script {
    command: &'static str,
    /// Undoes the command in staging.
    undo: &'static str,
    /// Parts of the names of objects that the command must change.
    changes: &'static [&'static str],
    /// The path of a rule that the command needs only after its first change.
    late_rule: &'static str,
}

const SCRIPTS: [Script; 11] = [
    Script {
        command: "install --service-account-login --watcher",
        undo: "vault delete auth/staging-jwt/role/kubernetes-vault-watcher && vault policy delete staging-applications",
        changes: &["auth/staging-jwt/role/kubernetes-vault-watcher", "acl/staging-applications"],
        late_rule: "auth/staging-jwt/role/+",
    },
    Script {
        command: "add-application shop api",
        undo: "run remove-application shop api",
        changes: &["auth/staging/role/shop.api", "acl/staging_shop.api", "cluster-1 ConfigMap shop/"],
        late_rule: "auth/staging/role/+",
    },
    Script {
        command: "remove-application shop db",
        undo: "run add-application shop db",
        changes: &["auth/staging/role/shop.db", "acl/staging_shop.db", "cluster-1 ConfigMap shop/"],
        late_rule: "auth/token/lookup-accessor",
    },
    Script {
        command: "restore-role-ids",
        undo: r#"kubectl -n shop patch configmap kubernetes-vault-role-ids -p '{"data": {"shop.db": null}}'"#,
        changes: &["cluster-1 ConfigMap shop/"],
        late_rule: "auth/staging/role/+/role-id",
    },
    Script {
        command: "add-team --login approle blue",
        undo: "run remove-team blue && kubectl delete --ignore-not-found namespace blue",
        changes: &["auth/staging/role/blue.apps", "acl/staging_blue--developers", "cluster-1 RoleBinding blue/team"],
        late_rule: "auth/staging/role/+",
    },
    Script {
        command: "remove-team red",
        undo: "run add-team --login service-account red",
        changes: &["auth/staging-jwt/role/red--previews", "acl/staging_red--developers", "cluster-1 Namespace /red"],
        late_rule: "auth/token/revoke-accessor",
    },
    Script {
        command: "lock-out shop db",
        undo: "run add-application shop db",
        changes: &["auth/staging/role/shop.db", "acl/staging_shop.db"],
        late_rule: "auth/token/revoke-accessor",
    },
    Script {
        command: "lock-out --account shop web",
        undo: DELETE_ENTITIES,
        changes: &["identity/entity/id/"],
        late_rule: "identity/entity-alias",
    },
    Script {
        command: "lock-out --approle shop.db",
        undo: DELETE_ENTITIES,
        changes: &["identity/entity/id/"],
        late_rule: "auth/staging/role/+/secret-id-accessor/destroy",
    },
    Script {
        command: "prometheus-certificate",
        undo: "true",
        changes: &["staging-pki/certs/", "cluster-1 Secret kubernetes-vault/kubernetes-vault-scraper"],
        late_rule: "staging-pki/issue/prometheus",
    },
    Script {
        command: "uninstall",
        undo: "INSTALLATION=staging KV_MOUNT=staging-secret run install && run add-application --replace shop web",
        changes: &["auth/staging/", "auth/staging-jwt/", "staging-pki/", "cluster-1 ConfigMap shop/"],
        late_rule: "sys/auth/staging-jwt",
    },
];

const DELETE_ENTITIES: &str =
    "{ vault list identity/entity/id || true; } | sed 1,2d | xargs -r -I ID vault delete identity/entity/id/ID";

/// The last two must work.
const SETTINGS: [&str; 10] = [
    "KUBECONFIG=$PRODUCTION INSTALLATION=staging KV_MOUNT=staging-secret",
    "KUBECONFIG=missing",
    "KUBECONFIG=reader.json",
    "VAULT_ADDR=$SECOND_ADDR VAULT_CACERT=$SECOND_CACERT VAULT_TOKEN=$SECOND_TOKEN",
    "VAULT_ADDR=$SECOND_ADDR VAULT_CACERT=$SECOND_CACERT VAULT_TOKEN=$SECOND_TOKEN INSTALLATION=kubernetes-vault",
    "INSTALLATION=kubernetes-vault VAULT_TOKEN=$PRODUCTION_TOKEN",
    "KV_MOUNT=secret",
    "VAULT_TOKEN=$LACKING_TOKEN",
    "INSTALLATION=staging",
    "",
];

const APPLICATIONS: &str = "kubectl create namespace shop && kubectl create namespace kubernetes-vault &&
    run add-application shop web && run add-application shop db && run add-team --login service-account red";

/// The second Vault has the default names too. Its cluster is shared with other cases, so this only reads its keys.
const IN_SECOND_VAULT: &str =
    "run install --service-account-login && vault write -f auth/kubernetes-vault/role/shop.web &&
    vault write -f auth/kubernetes-vault/role/shop.db && echo '#' | vault policy write red--developers -";

pub(super) async fn changes_nothing_else(third: &Testbed) -> Result<()> {
    let (production, staging) = tokio::try_join!(start_cluster(false), start_cluster(false))?;
    let shell = set_up(&production, &staging, third).await?;
    let policy =
        shell.one("INSTALLATION=staging KV_MOUNT=staging-secret sh deploy/vault/administrator-policy.sh").await?;
    let token = token_with(&production, "staging-administrator", &policy).await?;

    for script in &SCRIPTS {
        let lacking = token_with(&production, "lacking", &without_changes(&policy, script.late_rule)?).await?;
        shell.one(&format!("LACKING_TOKEN={lacking}")).await?;

        let mut needs_undo = true;
        for (index, setting) in SETTINGS.iter().enumerate() {
            if needs_undo {
                undo(&shell, script).await?;
            }

            let command = format!("(export VAULT_TOKEN={token} {setting}; run {})", script.command);
            let context = format!("{setting} {}", script.command);
            needs_undo = try_once(&shell, &[&production, &staging], &command, script).await.context(context.clone())?;
            ensure!(needs_undo || index < SETTINGS.len() - 2, "{context} is refused");
        }

        // The later scripts need what this one has removed.
        if script.command.starts_with("lock-out") || script.command.starts_with("remove-application") {
            undo(&shell, script).await?;
        }
    }

    tokio::join!(production.stop(), staging.stop());
    Ok(())
}

async fn set_up(production: &Testbed, staging: &Testbed, third: &Testbed) -> Result<Shell> {
    let shell = Shell::new(production, true)?;
    run(&shell, &format!("run install --service-account-login && {APPLICATIONS}")).await?;

    let policy = shell.one("sh deploy/vault/administrator-policy.sh").await?;
    let production_token = token_with(production, "administrator", &policy).await?;
    let second_token = token_with(staging, "administrator", &policy).await?;

    let second = Shell::new(staging, true)?;
    run(&second, &format!("KUBECONFIG='{}' && {IN_SECOND_VAULT}", third.kubeconfig().display())).await?;
    let address = second.one("printf 'SECOND_ADDR=%s SECOND_CACERT=%s' $VAULT_ADDR $VAULT_CACERT").await?;

    let tokens = format!("PRODUCTION_TOKEN={production_token} SECOND_TOKEN={second_token}");
    shell
        .one(&format!("{address} {tokens} PRODUCTION=$KUBECONFIG KUBECONFIG='{}'", staging.kubeconfig().display()))
        .await?;
    let install = "INSTALLATION=staging KV_MOUNT=staging-secret run install --service-account-login";
    run(&shell, &format!("{install} && {APPLICATIONS}")).await?;

    // This user may read all that a script reads, and change nothing.
    write_kubeconfig(&shell, staging, "reader").await?;
    let rules = "[{apiGroups: ['*'], resources: ['*'], verbs: [get, list]}, {nonResourceURLs: ['*'], verbs: [get]}]";
    let role = format!(
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {{name: reader}}\nrules: {rules}"
    );
    shell.one(&format!("kubectl create -f - <<< \"{role}\"")).await?;
    shell.one("kubectl create clusterrolebinding reader --clusterrole=reader --user=reader").await?;
    Ok(shell)
}

async fn undo(shell: &Shell, script: &Script) -> Result<()> {
    run(shell, script.undo).await.map(drop)
}

/// The rule for this path keeps no capability that changes something, or else none at all.
fn without_changes(policy: &str, path: &str) -> Result<String> {
    let rule = policy.lines().find(|line| line.starts_with(&format!("path \"{path}\""))).context("no such rule")?;
    let capability = if rule.contains("create") { "read" } else { "deny" };

    Ok(policy.replace(rule, &format!("path \"{path}\" {{ capabilities = [\"{capability}\"] }}")))
}

/// Returns whether the command has done what the user meant. Otherwise it has failed, and changed nothing.
async fn try_once(shell: &Shell, beds: &[&Testbed], command: &str, script: &Script) -> Result<bool> {
    let before = objects::read(beds).await?;
    let result = shell.one(&with_run(command)).await;
    let after = objects::read(beds).await?;
    let changed = objects::changed(&before, &after);

    let printed = match result {
        Ok(printed) => printed,
        Err(error) => {
            ensure!(changed.is_empty(), "it has changed {changed:?}, and then failed: {error:#}");
            return Ok(false);
        }
    };

    ensure!(printed.contains("Installation: staging"), "it has not named staging:\n{printed}");
    for part in script.changes {
        ensure!(
            changed.iter().any(|name| name.contains(part)),
            "it has not changed {part}, but {changed:?}:\n{printed}"
        );
    }
    for name in &changed {
        ensure!(is_of_staging(name, &after), "it has changed {name}:\n{printed}");
    }

    // A namespace that is still being deleted would count as a change of the next run.
    let deleted = r#"kubectl get namespaces -o jsonpath='{.items[?(@.status.phase=="Terminating")].metadata.name}'"#;
    shell.one(&format!("{deleted} | xargs -r kubectl delete --ignore-not-found namespace")).await?;
    Ok(true)
}

fn is_of_staging(name: &str, after: &Objects) -> bool {
    if name.starts_with("cluster-1 ") {
        return true;
    }

    let content = after.get(name).map(ToString::to_string).unwrap_or_default();
    if name.starts_with("vault-0 identity/") {
        return content.contains("\"auth/staging") && content.contains("\"disabled\":true");
    }
    name.starts_with("vault-0 ") && name.contains("staging") && !content.contains("\\\"secret/data")
}
