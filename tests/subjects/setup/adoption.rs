//! The client takes over the installations of all releases, and `init` adopts one that has no file.
//!
//! To record that of the last release: `KV_RECORD=1 scripts/suite subjects adopts_the_recorded`.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::releases;
use testbed::Testbed;

use super::helpers::Site;
use super::{keys, objects, recording};
use crate::helpers::clusters::file;
use crate::helpers::pages::delete_value;

const RECORDINGS: &str = "installation";

/// `$RELEASED` is the client of the last release.
const SET_UP: [&str; 5] = [
    "kubectl create namespace shop",
    "$RELEASED init kubernetes-vault --context testbed --store secret --file values.yaml --yes \
       --service-account-login --watcher-namespaces shop --application shop.web",
    "add-values values.yaml <<< 'installation:
       applications: {shop: {orders: {read: [database/creds/orders, secret/shared/*], issue: [pki/issue/orders]}}}
       teams: {red: {login: service-account}, blue: {login: approle}}'",
    "$RELEASED apply values.yaml --yes",
    "cp values.yaml \"$FIXTURE\"",
];

/// The namespace, the label, and the account.
const PODS: [[&str; 3]; 3] = [
    ["shop", "vault-approle=shop.web", "default"],
    ["blue", "vault-approle=blue.apps", "default"],
    ["red", "vault-role=applications", "web"],
];

/// Runs `init`, which may add only the role of the proof, its entity and the administrator's policy. Returns `installation`.
async fn adopt(site: &Site, file: &str, arguments: &str) -> Result<Value> {
    let before = objects::read(&[&site.bed]).await?;
    let printed = site.run(&format!("k init {arguments} --context testbed --file {file}")).await?;
    let after = objects::read(&[&site.bed]).await?;

    for name in objects::changed(&before, &after) {
        let is_added = !before.contains_key(&name)
            && ["/role/proof", "-administrator", "identity/entity"].iter().any(|part| name.contains(part));
        ensure!(is_added, "it has changed {name}:\n{printed}");
    }
    site.says(&format!("kubernetes-vault apply {file}"), "Nothing to do.").await?;

    Ok(serde_yaml::from_str::<Value>(&site.run(&format!("cat {file}")).await?)?["installation"].take())
}

pub(super) async fn recorded(_: &Testbed) -> Result<()> {
    if let Some(fixture) = recording::wanted(RECORDINGS)? {
        let released = releases::last().controller().context("the release is not built: run scripts/released")?;
        let site = Site::start(false).await?;
        site.run(&format!("RELEASED='{}' FIXTURE='{}'", released.display(), fixture.display())).await?;
        recording::record(&site.bed, &site.shell, &SET_UP, &fixture).await?;
        site.bed.stop().await;
    }

    for fixture in recording::all(RECORDINGS)? {
        Box::pin(take_over(&fixture)).await.with_context(|| fixture.display().to_string())?;
    }
    Ok(())
}

async fn take_over(fixture: &Path) -> Result<()> {
    let site = Site::start(true).await?;
    let replacements = recording::restore(&site.bed, &site.shell, fixture).await?;
    let recorded = replacements.apply(&std::fs::read_to_string(fixture.join("values.yaml"))?);
    // The recorded values have the address and the CA of another Vault.
    let values = r#"sed -e "s|^  addr: .*|  addr: $VAULT_ADDR|" -e '/BEGIN CERT/,/END CERT/d' "$RECORDED" > rest &&
        sed 's/^/    /' vault-ca.crt > ca && sed '/caCert:/r ca' rest > values.yaml && cp values.yaml old.yaml"#;
    site.run(&format!("RECORDED='{}' && {values}", file(&site.bed, "recorded.yaml", &recorded)?)).await?;

    // The scripts of 0.9.0 wrote no `installation` into their file, so `init` must add that first.
    if !fixture.ends_with("0.9.0") {
        site.says("kubernetes-vault apply values.yaml", "Nothing to do.").await?;
    }

    let installation = adopt(&site, "values.yaml", "kubernetes-vault").await?;
    let orders = json!({"read": ["database/creds/orders", "secret/shared/*"], "issue": ["pki/issue/orders"]});
    ensure!(installation["applications"] == json!({"shop": {"orders": orders, "web": {}}}), "{installation}");
    ensure!(
        installation["teams"] == json!({"blue": {"login": "approle"}, "red": {"login": "service-account"}}),
        "{installation}"
    );
    ensure!(installation["store"] == "secret" && installation["unmanaged"].is_null(), "{installation}");
    site.run("! diff old.yaml values.yaml | grep '^<'").await?;

    site.run("helm upgrade --install kubernetes-vault target/images/kubernetes-vault -n kubernetes-vault --create-namespace --wait --values values.yaml").await?;
    site.run("kubectl -n red create serviceaccount web").await?;
    for [namespace, label, account] in PODS {
        let command = format!(
            r#"vault kv put secret/{namespace}/web password=of-{namespace} &&
            kubectl -n {namespace} run web --image=busybox --restart=Never --labels=pod.boostport.com/{label} \
              --overrides='{{"spec": {{"serviceAccountName": "{account}"}}}}' \
              --env='PASSWORD=vault:~/{namespace}/web#password' --command -- printenv PASSWORD &&
            kubectl -n {namespace} wait --for=jsonpath='{{.status.phase}}'=Succeeded --timeout=1m pod/web &&
            kubectl -n {namespace} logs web -c web"#
        );
        site.says(&command, &format!("of-{namespace}")).await?;
    }

    site.run("k lock-out values.yaml blue--previews || test $? = 3").await?;
    let noted = site.says("k apply values.yaml", "blue--previews is locked out").await;
    let written = write_lost_file(&site).await;

    site.bed.stop().await;
    ensure!(noted.is_ok() && written.is_ok(), "{noted:?}\n{written:?}");
    Ok(())
}

/// The release has the id, but not the applications of later edits, which need no run of Helm.
async fn write_lost_file(site: &Site) -> Result<()> {
    site.run("k let-in values.yaml blue--previews && add-application values.yaml shop later").await?;
    delete_value(&site.shell, "/installation/applications/shop", "orders").await?;
    site.run("k remove values.yaml shop.orders").await?;
    let before: Value = serde_yaml::from_str(&site.run("cat values.yaml && rm values.yaml").await?)?;

    let installation = adopt(site, "values.yaml", "kubernetes-vault").await?;
    ensure!(installation["applications"] == json!({"shop": {"later": {}, "web": {}}}), "{installation}");
    for key in ["id", "store", "teams"] {
        ensure!(installation[key] == before["installation"][key], "{installation}");
    }
    Ok(())
}

pub(super) async fn keeps_what_was_edited(other: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    let (url, _issuer) = keys::publish(&site.bed).await?;
    site.run(&format!("OTHER='{}'", other.kubeconfig().display())).await?;

    // Each name differs from its default, the keys are at a URL, and the store has version 1.
    site.run("vault secrets enable -path=old kv && echo \"serviceAccount: {name: '007'}\" > given.yaml").await?;
    let names = "--store old --namespace 2024 --service broker --file given.yaml";
    site.run(&format!("k init staging --context testbed {names} --jwks-url {url}")).await?;
    site.run("kubectl create namespace shop && for name in web edited; do add-application given.yaml shop $name secret/a; done").await?;
    site.run(r#"{ vault policy read staging_shop.edited && echo 'path "x" { capabilities = ["list"] }'; } | vault policy write staging_shop.edited -"#).await?;
    site.run("vault write auth/staging/role/shop.web token_period=1h").await?;

    // Like an installation from Terraform, it has neither a file nor a release with an id.
    site.run("sed -i '/^  id:/d' given.yaml").await?;
    let own = concat!(
        "--set bindings.own.approles[0]=a,bindings.own.namespaces[0]=a ",
        "--set injection.enabled=false,replicaCount=1,podLabels.mine=yes-really,image.tag=",
        env!("CARGO_PKG_VERSION")
    );
    site.run(&format!(
        "helm install named charts/kubernetes-vault -n 2024 --create-namespace --values given.yaml {own}"
    ))
    .await?;

    site.refuses("KUBECONFIG=$OTHER k init staging --context testbed", "belongs to another cluster").await?;
    site.refuses("k init staging --context testbed --store secret", "has recorded old").await?;
    site.refuses(
        "k init production --context testbed --store secret --file given.yaml",
        "belongs to the installation staging",
    )
    .await?;
    site.refuses("k init production --context testbed --store secret", "the cluster of the installation staging")
        .await?;

    let installation = adopt(&site, "staging.yaml", "staging").await?;
    ensure!(
        installation["unmanaged"] == json!(["auth/staging/role/shop.web", "sys/policies/acl/staging_shop.edited"]),
        "{installation}"
    );
    ensure!(
        installation["namespace"] == "2024"
            && installation["applications"]["shop"]["web"] == json!({"read": ["secret/a"]}),
        "{installation}"
    );
    site.run("grep yes-really staging.yaml && ! grep tag: staging.yaml").await?;
    let values: Value = serde_yaml::from_str(&site.run("cat staging.yaml").await?)?;
    let own_binding = json!({"own": {"approles": ["a"], "namespaces": ["a"]}});
    ensure!(values["bindings"] == own_binding, "the file does not keep the chart's default binding: {values}");
    site.says("k init staging --context testbed", "helm upgrade --install named ").await?;
    site.says("k init staging --context testbed", "--kube-context 'testbed'").await?;

    // The release has no id yet.
    let upgrade = "helm upgrade named charts/kubernetes-vault -n 2024 --values staging.yaml";
    site.refuses(&format!("{upgrade} --set installation.name=b,fullnameOverride=b"), "the installation staging")
        .await?;
    site.refuses(&format!("{upgrade} --set vault.addr=https://other.example"), "another vault.addr").await?;
    site.run(upgrade).await?;
    site.says("kubectl -n 2024 get statefulset broker -o jsonpath='{.spec.template.spec.serviceAccountName}'", "007")
        .await?;

    without_a_record(&site).await?;

    site.run("helm uninstall named -n 2024 && vault auth disable staging && vault auth disable staging-jwt").await?;
    site.run(
        "k init approle --static-token --context testbed --store secret --pki-mount team/pki --application default.web",
    )
    .await?;
    site.run(r#"rm approle.yaml && { vault policy read kubernetes-vault && echo 'path "x" { capabilities = ["list"] }'; } | vault policy write kubernetes-vault -"#).await?;
    site.run("vault auth tune -options=kv_mount= -options=controller_namespace= -options=controller_service= approle/")
        .await?;
    let installation = adopt(&site, "approle.yaml", "approle --static-token --store secret").await?;
    ensure!(installation["applications"] == json!({"default": {"web": {}}}), "{installation}");
    ensure!(installation["unmanaged"] == json!(["sys/policies/acl/kubernetes-vault"]), "{installation}");
    site.run("grep 'pkiMount: team/pki' approle.yaml").await?;

    site.bed.stop().await;
    with_edited_teams().await
}

/// An adoption gives back no access that an administrator has taken away.
async fn with_edited_teams() -> Result<()> {
    let site = Site::start(false).await?;
    site.run("k init kubernetes-vault --context testbed --store secret --file lost.yaml").await?;
    site.run("kubectl create namespace blue").await?;
    let teams = "installation: {teams: {red: {login: approle}, blue: {login: approle, takeOver: true}}}";
    site.run(&format!("add-values lost.yaml <<< '{teams}' && k apply lost.yaml")).await?;

    site.run("vault delete auth/kubernetes-vault/role/red.apps && vault policy delete red.apps").await?;
    site.run("kubectl -n red delete rolebinding team && kubectl -n blue delete rolebinding team").await?;
    site.run("kubectl -n blue create rolebinding team --clusterrole=view --group=people").await?;

    let installation = adopt(&site, "values.yaml", "kubernetes-vault").await?;
    let unmanaged = json!([
        "auth/kubernetes-vault/role/red.apps",
        "namespaces/blue/rolebindings/team",
        "namespaces/red/rolebindings/team",
        "sys/policies/acl/red.apps"
    ]);
    ensure!(installation["unmanaged"] == unmanaged, "{installation}");

    site.bed.stop().await;
    Ok(())
}

/// Some installations from the scripts of 0.9.0 have no record of their store.
async fn without_a_record(site: &Site) -> Result<()> {
    site.run("vault auth tune -options=kv_mount= -options=controller_namespace= -options=controller_service= staging/")
        .await?;
    site.run("sed -i '/^  store:/d' given.yaml").await?;
    let init = "k init staging --context testbed --file given.yaml";

    site.refuses(init, "name the KV store").await?;
    site.refuses(&format!("{init} --store secret"), "use the store old/").await?;
    site.refuses(
        "KUBECONFIG=$OTHER k init third --context testbed --store secret",
        "may be the store of the installation staging",
    )
    .await?;
    site.says(&format!("{init} --store old"), "change the record").await
}
