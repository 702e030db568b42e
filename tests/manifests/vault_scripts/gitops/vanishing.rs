//! A namespace, a ConfigMap, an AppRole or a token vanishes while a script runs.

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::lifecycle::{REMOVE, RESTORE, is_valid, log_in};
use super::{ADD, INSTALL, fails, shell};
use crate::helpers::shell::Shell;

/// Stands in for kubectl and vault. It runs `$FAULT` just before the first command that contains `$BEFORE`.
pub(crate) const WRAPPER: &str = r#"mkdir faulty && cat > faulty/kubectl <<'EOF'
#!/bin/sh
PATH=${PATH#*:}
case $* in *"$BEFORE"*) mkdir fault-has-run 2> /dev/null && eval "$FAULT" > /dev/null ;; esac
exec "$(basename "$0")" "$@"
EOF
chmod +x faulty/kubectl && cp faulty/kubectl faulty/vault"#;

/// The command fails if the script fails, or if it has never reached the step `before`.
pub(crate) fn with_fault(script: &str, before: &str, fault: &str) -> String {
    let variables = format!("PATH=$PWD/faulty:$PATH BEFORE='{before}' FAULT='{fault}'");

    format!("{{ rm -rf fault-has-run && {variables} {script} && rmdir fault-has-run; }}")
}

pub(super) async fn scripts_go_on(bed: &Testbed) -> Result<()> {
    let shell = shell(bed).await?;
    shell.one(WRAPPER).await?;
    shell.one(&format!("{INSTALL} --apply")).await?;

    removal_revokes_the_tokens(bed, &shell).await?;
    restore_reaches_the_other_applications(&shell).await?;
    addition_needs_no_lock_at_its_end(&shell).await
}

async fn removal_revokes_the_tokens(bed: &Testbed, shell: &Shell) -> Result<()> {
    let remove = format!("{REMOVE} --apply leaving web");
    let bad_token = r#"printf "URL: POST /v1/auth/token/lookup-accessor\nCode: 403.\n* bad token\n" >&2; exit 2"#;
    shell.one("kubectl create namespace leaving").await?;

    for (fault, succeeds) in [
        ("kubectl -n leaving delete configmap kubernetes-vault-role-ids", true),
        ("echo connection refused >&2; exit 1", false),
        ("kubectl delete namespace leaving", true),
    ] {
        shell.one(&format!("{ADD} --apply leaving web")).await?;
        let token = log_in(bed, "kubernetes-vault", "leaving.web").await?;

        let result = shell.one(&with_fault(&remove, "patch configmap ", fault)).await;
        ensure!(!is_valid(bed, &token).await?, "the token stays after `{fault}`: {result:?}");
        ensure!(result.is_ok() == succeeds, "after `{fault}`: {result:?}");
    }

    shell.one(&with_fault(&remove, "token lookup", bad_token)).await.map(drop)
}

async fn restore_reaches_the_other_applications(shell: &Shell) -> Result<()> {
    for namespace in ["early-1", "early-2", "early-3", "late"] {
        shell.one(&format!("kubectl create namespace {namespace} && {ADD} --apply {namespace} web")).await?;
    }

    for (namespace, before, fault) in [
        ("early-1", "early-1 create configmap", "kubectl delete namespace early-1 --wait=false"),
        ("early-2", "early-2 patch configmap", "kubectl delete namespace early-2"),
        (
            "early-3",
            "=role_id auth/kubernetes-vault/role/early-3.web",
            "vault delete auth/kubernetes-vault/role/early-3.web",
        ),
    ] {
        let output = shell.one(&with_fault(&format!("{RESTORE} --apply"), before, fault)).await?;

        let skipped = format!("Skipped {namespace}.web");
        ensure!(output.contains(&skipped) && output.contains("Restored late.web"), "{output}");
    }

    Ok(())
}

async fn addition_needs_no_lock_at_its_end(shell: &Shell) -> Result<()> {
    let delete_lock = "kubectl -n late delete configmap kubernetes-vault-lock.db";
    shell.one(&with_fault(&format!("{ADD} --apply late db"), "patch configmap ", delete_lock)).await?;

    let add = with_fault(&format!("{ADD} --apply late cache"), "=role_id auth", "kubectl delete namespace late");
    fails(shell, &add, "late.cache is not ready, because its namespace was deleted").await
}
