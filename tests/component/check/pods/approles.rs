//! `check` on AppRoles and bindings before any pod exists.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use testbed::{ControllerPolicy, TokenRole};

use crate::helpers::commands::{Checked, Printed, found};
use crate::helpers::controller::program;
use crate::helpers::pods::namespace;
use crate::helpers::suite::Suite;

/// A configuration, and a function that replaces the rules for AppRoles in its policy.
async fn with_policy<'a>(
    suite: &'a Suite,
    watched: &str,
) -> Result<(Checked, impl AsyncFn(&str) -> Result<()> + use<'a>)> {
    let (vault, role) = (suite.vault()?, TokenRole { name: suite.name("policy"), period: "6h".into() });
    let token = vault.create_controller_token(ControllerPolicy::Full, &role).await?;
    let write = async move |rules: &str| {
        let own = format!("path \"auth/token/roles/{}\" {{ capabilities = [\"read\"] }}", role.name);
        vault.write_policy(&role.name, &format!("{own}\n{rules}")).await
    };
    Ok((Checked::new(suite, watched, &token)?, write))
}

pub(super) async fn check_tests_an_approle_before_a_pod_exists(suite: &Suite) -> Result<()> {
    let (namespace, role) = (namespace(suite, "planned").await?, suite.approle("planned").await?);
    let (checked, write_policy) = with_policy(suite, "~^planned-").await?;
    let binding = format!("{{name: web, approles: [{role}], namespaces: ['*'], serviceAccounts: [web]}}");
    let bindings = suite.file("bindings", format!("bindings: [{binding}]\n"))?;
    checked.add_section(&format!("bindings: {{path: {}}}\n", bindings.display()))?;
    let flags = ["--approle", &role, "-n", &namespace, "--service-account=web"];

    write_policy("").await?;
    let errors = checked.run_with(&flags).await?.findings("error")?;
    ensure!(errors.len() == 1, "{errors:?}");
    write_policy(errors[0].split_once("add to the policy: ").context("no rules")?.1).await?;
    let printed = checked.run_with(&flags).await?;
    found(&printed, 0, "ok", &[&role, "exists, and the policy allows it"])?;
    found(&printed, 0, "ok", &["the binding web", "allows the service account web"])?;
    found(&printed, 0, "ok", &["unused secret_ids may be destroyed"])?;
    found(&printed, 0, "ok", &["a dry run writes the ConfigMap", &namespace])?;
    ensure!(suite.secret_ids(&role).await?.is_empty(), "a secret_id was made");

    let printed = checked.run_with(&["--approle", &role, "-n", "elsewhere"]).await?;
    found(&printed, 1, "error", &["kubernetes.watchNamespace does not include the namespace elsewhere"])?;
    found(&printed, 1, "error", &["no binding allows the service account default", "except for the service account"])?;
    let without = json!({"bind_secret_id": false, "secret_id_bound_cidrs": ["192.0.2.0/24"]});
    suite.vault()?.write(&format!("auth/approle/role/{role}"), &without).await?;
    found(&checked.run_with(&flags).await?, 1, "error", &["has no secret_ids", "bind_secret_id=true"])
}

pub(super) async fn check_finds_the_last_of_many_approles(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "many").await?;
    let (checked, write_policy) = with_policy(suite, &namespace).await?;
    write_policy(r#"path "auth/approle/role/+/secret-id" { capabilities = ["update"] }"#).await?;

    let name = suite.name("many");
    let roles = Vec::from_iter((100..=201).map(|number| format!("{name}-{number}")));
    let (deleted, existing) = roles.split_last().context("no role")?;
    for role in existing {
        suite.vault()?.write(&format!("auth/approle/role/{role}"), &json!({"token_ttl": 60})).await?;
    }

    let flags = Vec::from_iter(roles.iter().flat_map(|role| ["--approle", role]));
    found(&checked.run_with(&flags).await?, 1, "error", &[deleted, "does not exist"])
}

pub(super) async fn check_warns_if_the_policy_changes_approles(suite: &Suite) -> Result<()> {
    let (checked, write_policy) = with_policy(suite, &namespace(suite, "broad").await?).await?;
    for (path, warns) in [
        ("auth/approle/role/team-*", true),
        ("auth/approle/role/team-a/*", true),
        ("auth/approle/role/team-a", true),
        ("auth/approle/role/+/policies", true),
        ("auth/*", true),
        ("auth/approle/role/+/secret-id", false),
        ("auth/approle/role/team-a/secret-id*", false),
    ] {
        write_policy(&format!("path \"{path}\" {{ capabilities = [\"update\"] }}")).await?;
        let printed = checked.run().await?;
        let warned = printed.findings("warning")?.join("\n").contains("lets the controller change AppRoles");
        ensure!(printed.code == Some(0) && warned == warns, "{path}: {}", printed.text);
    }

    Ok(())
}

pub(super) async fn check_finds_a_missing_pki_role(suite: &Suite) -> Result<()> {
    let (vault, mount) = (suite.vault()?, suite.name("pki"));
    vault.write(&format!("sys/mounts/{mount}"), &json!({"type": "pki"})).await?;
    vault.write(&format!("{mount}/root/generate/internal"), &json!({"common_name": "ca", "key_type": "ec"})).await?;

    let (checked, write_policy) = with_policy(suite, &namespace(suite, "pki").await?).await?;
    write_policy(&format!("path \"{mount}/issue/metrics\" {{ capabilities = [\"update\"] }}")).await?;
    checked.add_section(&format!("prometheus: {{tls: {{vaultCertBackend: {mount}, vaultCertRole: metrics}}}}\n"))?;
    found(&checked.run().await?, 1, "error", &["has no role \"metrics\"", "prometheus.tls.vaultCertRole"])?;

    let any = json!({"allow_any_name": true, "require_cn": false, "ttl": "1h"});
    vault.write(&format!("{mount}/roles/metrics"), &any).await?;
    found(&checked.run().await?, 0, "ok", &["certificates of prometheus.tls"])?;
    ensure!(vault.list(&format!("{mount}/certs")).await?.len() == 1, "a certificate was issued");
    Ok(())
}

pub(super) async fn check_reads_bindings_without_any_server(_: &Suite) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let check = async |more: &str, flags: &[&str]| {
        let binding = format!("{{name: web, approles: [web], namespaces: [shop]{more}}}");
        std::fs::write(directory.path().join("teams.yaml"), format!("bindings:\n  - {binding}\n"))?;
        let mut command = program()?;
        command.current_dir(directory.path()).env("HOME", "/nowhere").args(["check", "-o", "json"]).args(flags);
        Printed::of(command.output().await?)
    };

    let file = ["--bindings", "teams.yaml"];
    found(&check("", &file).await?, 0, "ok", &["bindings: 1"])?;
    found(&check(", serviceAcounts: [a]", &["--bindings=."]).await?, 2, "error", &["teams.yaml:2", "serviceAcounts"])?;
    found(&check(", secretID: {}", &file).await?, 0, "warning", &["teams.yaml", "secretID"])?;
    found(&check("", &["--bindings=none.yaml"]).await?, 2, "error", &["none.yaml"])?;
    found(&check("", &["--bindings=.", "--approle=web", "-n", "billing"]).await?, 1, "error", &["no binding allows"])?;
    found(&check("", &[]).await?, 2, "error", &["kubectl -n kubernetes-vault exec"])
}
