//! `deploy/vault/setup.sh`: what it creates with `--apply`, what it leaves alone, and what it says when it stops.

mod pki;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::pages::printed_commands;
use crate::helpers::shell::Shell;

/// Folders with nothing but what the script needs to find a missing command.
const FEW_COMMANDS: &str = "mkdir none only-vault
    for command in sh dirname basename; do ln -s \"$(command -v $command)\" none; done
    cp -P none/* only-vault && ln -s \"$(command -v vault)\" only-vault";
/// What stops the script, its option, and a part of the line that it prints.
const STOPS: [(&str, &str, &str); 9] = [
    ("-u VAULT_ADDR", "", "VAULT_ADDR is not set. Set it to"),
    ("PATH=none", "", "the vault command is missing. Install it"),
    ("PATH=only-vault", "--apply", "the kubectl command is missing. Install it"),
    ("-u VAULT_CACERT", "", "certificate signed by unknown authority). Set VAULT_CACERT to"),
    ("VAULT_TOKEN=x VAULT_NAMESPACE=team", "", "Use a VAULT_TOKEN that may administer Vault, and a VAULT_NAMESPACE"),
    ("BAO_ADDR=https://localhost", "", "BAO_ADDR and VAULT_ADDR name different servers"),
    ("NAMESPACE=Team", "", "NAMESPACE must be a Kubernetes name"),
    ("KUBECONFIG=missing", "--apply", "Check the cluster in your kubeconfig"),
    ("POD_VAULT_ADDR=https://localhost", "--apply", "Set POD_VAULT_ADDR to the address that they can reach"),
];
/// Records the arguments of `vault` and `kubectl`.
const RECORD: &str = "mkdir recorded
    for command in vault kubectl; do
        printf '#!/bin/sh\\necho \"$*\" >> arguments\\nexec %s \"$@\"\\n' \"$(command -v $command)\" > recorded/$command
    done
    chmod +x recorded/*";

testbed::cases! {
    Cluster: setup_keeps_existing_objects_in_vault = vault_in_use,
    Cluster: setup_creates_secrets_and_passes_no_token_as_argument = apply,
    Cluster: setup_stops_with_one_line_that_names_the_remedy = stops,
    Cluster: setup_takes_a_namespace_bao_and_no_sample = options,
    #[gate] Cluster: pki_changes_a_foreign_mount_only_when_told = pki::foreign_mount,
}

/// Existing objects under the names that setup.sh uses.
async fn vault_in_use(bed: &Testbed) -> Result<()> {
    let vault = bed.vault()?;
    let shell = Shell::new(bed, false)?;
    vault.enable_approle().await?;
    vault.write("sys/auth/approle/tune", &json!({"audit_non_hmac_request_keys": ["role_id", "it's"]})).await?;
    vault.write("auth/approle/role/sample-app", &json!({"token_policies": "existing", "token_period": "1h"})).await?;
    vault.write("auth/token/roles/kubernetes-vault", &json!({"allowed_policies": "existing", "period": "1h"})).await?;

    for name in ["sample-app", "kubernetes-vault"] {
        vault.write_policy(name, "path \"existing/*\" { capabilities = [\"read\"] }").await?;
    }

    let mut last_output = String::new();
    let mut paths = vec![
        "sys/auth/approle/tune",
        "auth/approle/role/sample-app",
        "auth/token/roles/kubernetes-vault",
        "sys/policies/acl/sample-app",
        "sys/policies/acl/kubernetes-vault",
    ];

    // Without Vault Enterprise, Vault ignores the namespace.
    for (version, secret, environment, next_step, remedy) in [
        (
            "1",
            "secret/sample",
            "VAULT_NAMESPACE=team",
            "vault: {namespace: team}",
            "vault kv enable-versioning secret/",
        ),
        ("2", "secret/data/sample", "", "Leave the sample application out", "vault kv put secret/sample "),
    ] {
        paths.push(secret);
        vault.write("sys/mounts/secret", &json!({"type": "kv", "options": {"version": version}})).await?;

        let existing = json!({"message": "existing", "data": {"message": "existing"}});
        poll_until("the KV store", LIMIT, || async { Ok(vault.write(secret, &existing).await.ok()) }).await?;

        let before = read(bed, &paths).await?;
        let output = shell.one(&format!("{environment} sh deploy/vault/setup.sh")).await?;
        ensure!(read(bed, &paths).await? == before, "setup.sh has changed what was there:\n{output}");

        let mut kept: Vec<&str> = output.lines().filter(|line| line.starts_with("Not changed: ")).collect();
        for remedy in [
            "vault auth tune -user-lockout-disable=true approle/",
            "vault auth tune -audit-non-hmac-request-keys=",
            remedy,
            "vault policy write sample-app deploy/vault/sample-app.hcl",
            "vault write auth/approle/role/sample-app token_policies=sample-app ",
            "vault policy write kubernetes-vault deploy/vault/kubernetes-vault.hcl",
            "vault write auth/token/roles/kubernetes-vault allowed_policies=kubernetes-vault,",
        ] {
            let count = kept.len();
            kept.retain(|line| !line.contains(&format!(". To change that: {remedy}")));
            ensure!(kept.len() + 1 == count, "it does not say {remedy:?} once:\n{output}");
        }

        ensure!(kept.is_empty(), "it also says {kept:?}");
        ensure!(output.contains(next_step), "it does not say {next_step:?}:\n{output}");
        ensure!(!output.contains("kubectl apply -k deploy/sample-app"), "it would print their secret:\n{output}");

        vault.delete("sys/mounts/secret").await?;
        paths.pop();
        last_output = output;
    }

    let advice = last_output.lines().find_map(|line| line.split_once("pod's namespace. To change that: "));
    shell.one(advice.context("no advice for the audit log")?.1).await?;

    let keys = vault.read("sys/auth/approle/tune").await?["data"]["audit_non_hmac_request_keys"].clone();
    ensure!(keys == json!(["role_id", "it's", "metadata"]), "the advice leaves the audit keys {keys}");
    Ok(())
}

async fn read(bed: &Testbed, paths: &[&str]) -> Result<Vec<Value>> {
    let mut found = Vec::new();
    for path in paths {
        found.push(bed.vault()?.read(path).await?["data"].clone());
    }
    Ok(found)
}

/// With a Vault whose certificate is from its own CA, in a file with a relative path.
async fn apply(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    shell.one(RECORD).await?;

    let setup =
        "PATH=\"$PWD/recorded:$PATH\" VAULT_CACERT=vault-ca.crt sh target/images/kubernetes-vault/vault/setup.sh";
    let output = shell.one(&format!("{setup} --apply")).await?;
    let [install, _] = &printed_commands(&output)[..] else { anyhow::bail!("it prints not two commands:\n{output}") };
    let has_ca =
        install.ends_with("/kubernetes-vault/values/static-token-trial.yaml --set-file vault.caCert=vault-ca.crt");
    ensure!(install.starts_with("helm install kubernetes-vault /") && has_ca, "{install}");

    let value = async |namespace: &str, name: &str, key: &str| {
        let get = format!("kubectl -n {namespace} get secret {name} -o jsonpath='{{.data.{key}}}' | base64 -d");
        shell.one(&get).await
    };
    let token = value("kubernetes-vault", "kubernetes-vault", "token").await?;
    let lookup = bed.vault()?.call(reqwest::Method::GET, "auth/token/lookup-self", Some(&token), None).await?;
    ensure!(lookup["data"]["role"] == "kubernetes-vault", "the controller's token is {}", lookup["data"]);
    ensure!(value("kubernetes-vault", "kubernetes-vault", "addr").await? == bed.vault()?.address());

    let role = bed.vault()?.read("auth/approle/role/sample-app/role-id").await?;
    ensure!(role["data"]["role_id"] == value("default", "sample-app", "role-id").await?);

    let arguments = shell.one("cat arguments").await?;
    ensure!(arguments.contains("token create -role") && !arguments.contains(&token), "an argument has the token");

    // The same labels as in the quick start.
    shell.one("kubectl diff --server-side -f deploy/quick-start/namespace.yaml").await?;

    let output = shell.one("POD_VAULT_ADDR='https://[::1]:8200' sh deploy/vault/setup.sh").await?;
    ensure!(output.contains("POD_VAULT_ADDR=https://ADDRESS") && !output.contains("kubectl"), "{output}");
    ensure!(!output.contains("Not changed"), "the second run finds differences:\n{output}");
    Ok(())
}

/// The command `bao` is Vault's own here, which ignores the variables of OpenBao.
async fn options(bed: &Testbed) -> Result<()> {
    let (vault, shell) = (bed.vault()?, Shell::new(bed, false)?);
    // An earlier release wrote the same rules with other comments.
    let policy = shell.one("sed 's/^# /# Once: /' deploy/vault/kubernetes-vault.hcl").await?;
    vault.write_policy("kubernetes-vault", &policy).await?;
    shell.one("mv bin/vault bin/bao").await?;

    let bao = "env -u VAULT_ADDR -u VAULT_TOKEN BAO_ADDR=$VAULT_ADDR BAO_TOKEN=$VAULT_TOKEN";
    let output =
        shell.one(&format!("{bao} NAMESPACE=vault-system sh deploy/vault/setup.sh --apply --no-sample")).await?;
    ensure!(output.contains("manifests quick-start --namespace=vault-system |"), "{output}");
    ensure!(output.contains("`bao policy write") && !output.contains("Not changed"), "{output}");

    let secrets = shell.one("kubectl get secret -A --no-headers | grep -E 'kubernetes-vault|sample-app'").await?;
    ensure!(secrets.lines().count() == 1 && secrets.starts_with("vault-system "), "{secrets}");

    for path in ["sys/mounts/secret", "sys/policies/acl/sample-app", "auth/approle/role/sample-app"] {
        ensure!(vault.read(path).await.is_err(), "--no-sample has written {path}");
    }

    Ok(())
}

async fn stops(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    shell.one(FEW_COMMANDS).await?;

    let run = async |environment: &str, option: &str| {
        let script = format!("env {environment} sh deploy/vault/setup.sh {option}");
        shell.one(&format!("{script} 2>&1 || echo \"exit code $?\"")).await
    };
    let usage = run("", "--aply").await?;
    ensure!(usage.contains("unknown option --aply\nusage: ") && usage.ends_with("exit code 2\n"), "{usage}");

    let mut said = Vec::new();
    for (environment, option, part) in STOPS {
        said.push((run(environment, option).await?, part));
    }

    bed.vault()?.seal().await?;
    let sealed = run("VAULT_MAX_RETRIES=0", "").await;
    bed.vault()?.unseal().await.context("the other cases need this Vault")?;
    said.push((sealed?, "is sealed. Unseal it: vault operator unseal"));

    for (output, part) in said {
        let is_one_line = output.lines().count() == 2 && output.ends_with("\nexit code 1\n");
        ensure!(is_one_line && output.contains(part), "not one line with {part:?}:\n{output}");
    }

    Ok(())
}
