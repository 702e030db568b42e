//! Today's scripts and modules accept the installations that those of 0.9.0 have made.
//!
//! To record them again in `tests/fixtures/released`: `KV_RECORD=1 scripts/suite manifests a_recorded_`.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use support::paths::repository;
use testbed::Testbed;

use super::recording::{self, PRINT_KEYS};
use super::released::pods_start;
use super::{objects, start_cluster};
use crate::helpers::clusters::file;
use crate::helpers::pages::{INSTALLATION, steps};
use crate::helpers::shell::Shell;
use crate::helpers::upgrades::released_paths;
use crate::vault_scripts::gitops::terraform::use_tofu;

const COMMIT: &str = "e82b5a50";
const RECORD: &str = "KV_RECORD";

/// `$DEPLOY` is the directory of that release, or today's.
const SCRIPTS: [&str; 5] = [
    "sh $DEPLOY/vault/install.sh --apply --values values.yaml --service-account-login --watcher-namespaces shop",
    "sh $DEPLOY/vault/add-application.sh --apply shop web",
    "sh $DEPLOY/vault/add-application.sh --apply --read database/creds/orders --read 'secret/shared/*' \
     --issue pki/issue/orders shop orders",
    "sh $DEPLOY/vault/add-team.sh --apply --login service-account red",
    "sh $DEPLOY/vault/add-team.sh --apply --login approle blue",
];

/// As in `released.rs`.
const PODS: [[&str; 5]; 3] = [
    ["shop", "vault-approle=shop.web", "default", "shop", "of-shop"],
    ["blue", "vault-approle=blue.apps", "default", "blue", "of-blue"],
    ["red", "vault-role=applications", "web", "red", "of-red"],
];

const CREATE_SHOP: &str = "kubectl create namespace shop";

fn fixture(name: &str) -> PathBuf {
    repository().join("tests/fixtures/released").join(name)
}

pub(super) async fn scripts_change_nothing(_: &Testbed) -> Result<()> {
    let fixture = fixture("scripts");
    record_if_asked(&fixture, &[&[CREATE_SHOP], &SCRIPTS[..], &["cp values.yaml \"$FIXTURE\""]].concat()).await?;

    let bed = start_cluster(true).await?;
    let shell = shell(&bed, &repository(), &fixture).await?;
    recording::restore(&bed, &shell, &fixture).await?;
    install_chart(&shell).await?;
    pods_start(&shell, &PODS).await?;

    let before = objects::read(&[&bed]).await?;
    let printed = shell.all(&SCRIPTS.map(str::to_owned)).await?;
    let mut changed = objects::changed(&before, &objects::read(&[&bed]).await?);
    // The controller logs in and out in its own time.
    changed.remove("vault-0 tokens");
    ensure!(changed.is_empty() && !printed.contains("Not changed"), "they have changed {changed:?}:\n{printed}");

    pods_start(&shell, &PODS).await?;
    bed.stop().await;
    Ok(())
}

async fn install_chart(shell: &Shell) -> Result<()> {
    // The recorded values have the address and the CA of another Vault.
    let values = r#"sed -e "s|^  addr: .*|  addr: $VAULT_ADDR|" -e '/BEGIN CERT/,/END CERT/d' "$FIXTURE/values.yaml" > rest &&
        sed 's/^/    /' vault-ca.crt > ca && sed '/caCert:/r ca' rest > values.yaml"#;
    shell.one(values).await?;
    // The upgrade step of the changelog.
    shell.one("printf 'installation:\\n  name: kubernetes-vault\\n' >> values.yaml").await?;
    shell.all(&steps(INSTALLATION, "variables")?).await?;
    shell.all(&steps(INSTALLATION, "install")?).await?;

    shell.one("kubectl -n red create serviceaccount web").await?;
    for [.., directory, password] in PODS {
        shell.one(&format!("vault kv put secret/{directory}/web password={password}")).await?;
    }
    Ok(())
}

pub(super) async fn modules_plan_nothing(_: &Testbed) -> Result<()> {
    let fixture = fixture("terraform");
    let init = format!(
        r#"cp -R "$DEPLOY/terraform" . && mkdir terraform/recorded && cp "$FIXTURE/main.tf" terraform/recorded &&
        {PRINT_KEYS} > terraform/recorded/cluster-keys.pem && tofu -chdir=terraform/recorded init"#
    );
    let apply = [
        &init,
        CREATE_SHOP,
        "vault secrets enable -path=secret kv-v2 && tofu -chdir=terraform/recorded apply",
        "tofu -chdir=terraform/recorded output -raw manifests | kubectl create -f -",
        "jq . terraform/recorded/terraform.tfstate > \"$FIXTURE/terraform.tfstate\"",
    ];
    record_if_asked(&fixture, &apply).await?;

    let bed = start_cluster(false).await?;
    let shell = shell(&bed, &repository(), &fixture).await?;
    use_tofu(&bed, &shell).await?;
    let replacements = recording::restore(&bed, &shell, &fixture).await?;

    let state = replacements.apply(&std::fs::read_to_string(fixture.join("terraform.tfstate"))?);
    let state = file(&bed, "terraform.tfstate", &state)?;
    shell.one(&format!("{init} && cp '{state}' terraform/recorded")).await?;

    shell.one("tofu -chdir=terraform/recorded plan -detailed-exitcode").await.context("the plan is not empty")?;
    bed.stop().await;
    Ok(())
}

/// `root` has the directory `deploy`.
async fn shell(bed: &Testbed, root: &Path, fixture: &Path) -> Result<Shell> {
    let shell = Shell::new(bed, true)?;

    shell.one(&format!("DEPLOY='{}/deploy' FIXTURE='{}'", root.display(), fixture.display())).await?;
    Ok(shell)
}

async fn record_if_asked(fixture: &Path, commands: &[&str]) -> Result<()> {
    if std::env::var_os(RECORD).is_none() {
        return Ok(());
    }

    let release =
        released_paths(COMMIT, &["deploy"])?.context("this clone lacks the release: git fetch --unshallow")?;
    let bed = start_cluster(false).await?;
    let shell = shell(&bed, release.path(), fixture).await?;
    use_tofu(&bed, &shell).await?;

    recording::record(&bed, &shell, commands, fixture).await?;
    bed.stop().await;
    Ok(())
}
