//! The label `vault-role`, without a controller, on a real Vault: the pages for it, and the errors that people make.

mod migrations;
pub(crate) mod several_vaults;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use testbed::{Image, Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::helm::remove_release;
use crate::helpers::pages::{delete_value, page, steps};
use crate::helpers::shell::Shell;

testbed::cases! {
    #[pages(PAGE, "docs/several-clusters.md")]
    OpenBao: service_account_uses_vault_namespaces = several_vaults::namespaces,
    #[pages(MIGRATION, PAGE)]
    #[short] Cluster: service_account_serves_the_injectors_tutorial = tutorial,
    #[pages(PAGE)]
    #[slow] Cluster: service_account_errors_name_their_remedy = errors,
    #[pages(PAGE)]
    #[slow] Cluster: service_account_reads_only_its_own_path = own_path,
    #[pages(PAGE)]
    #[slow] Cluster: service_account_serves_a_stock_vault_agent = stock_agent,
    #[pages(PAGE, "docs/several-clusters.md")]
    #[slow] Cluster: service_account_uses_several_vaults_and_mounts = several_vaults::vaults_and_mounts,
    #[pages("README.md", MIGRATION, PAGE)]
    #[slow] Cluster: migration_pages_give_pods_their_secrets = migrations::follow,
}

const PAGE: &str = "docs/service-account-login.md";
const MIGRATION: &str = "docs/migrate.md";
const UPGRADE: &str = "helm upgrade kubernetes-vault target/images/kubernetes-vault -n kubernetes-vault --reuse-values";
const PASSWORD: &str = "vault:internal/database/config#password";

/// What HashiCorp's tutorial for the Agent Injector leaves. The reviewer token stands for that of Vault's own pod.
const EXISTING: &str = r#"vault secrets enable -path=internal kv-v2 &&
    vault kv put internal/database/config username=db-readonly-username password=db-secret-password &&
    kubectl create serviceaccount vault && kubectl create serviceaccount internal-app &&
    kubectl create clusterrolebinding tutorial-vault --clusterrole=system:auth-delegator --serviceaccount=default:vault &&
    vault auth enable kubernetes &&
    vault write auth/kubernetes/config kubernetes_host="$API" kubernetes_ca_cert="$API_CA" \
      token_reviewer_jwt="$(kubectl create token vault)" &&
    echo 'path "internal/data/database/config" { capabilities = ["read"] }' | vault policy write internal-app - &&
    vault write auth/kubernetes/role/internal-app bound_service_account_names=internal-app \
      bound_service_account_namespaces=default policies=internal-app ttl=24h"#;
const CLEAN_UP: &str = "vault secrets disable internal && vault auth disable kubernetes && vault policy delete internal-app &&
    kubectl delete --ignore-not-found --wait=false deployment/orgchart configmap/orgchart configmap/vault-ca configmap/shop-agent sa/vault sa/internal-app \
      clusterrolebinding/tutorial-vault clusterrolebinding/default-internal-app-vault &&
    kubectl delete pods --selector=pod.boostport.com/vault-role && kubectl delete --ignore-not-found namespace data shop";

async fn with_existing_vault(bed: &Testbed, case: impl AsyncFnOnce(&Shell) -> Result<()>) -> Result<()> {
    let (shell, api) = (Shell::new(bed, true)?, bed.control_plane());
    shell.one(&format!("API='{}' API_CA='{}'", api.url(), api.ca())).await?;

    let result = async {
        shell.one(EXISTING).await?;
        shell.all(&steps(PAGE, "install")?).await?;
        wait_for_policy(bed, "VAULT_AUTH_ROLE").await?;
        Box::pin(case(&shell)).await
    };
    let result = result.await;
    shell.one(CLEAN_UP).await?;
    result.and(remove_release(bed).await)
}

fn pod(role: &str, account: &str, reference: &str) -> Value {
    let env = json!([{"name": "PASSWORD", "value": reference}]);
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"generateName": "try-", "labels": {"pod.boostport.com/vault-role": role}},
        "spec": {"serviceAccountName": account, "restartPolicy": "Never", "automountServiceAccountToken": false,
            "containers": [{"name": "app", "image": "busybox", "command": ["printenv", "PASSWORD"], "env": env}]},
    })
}

/// Until the policy writes `text` into a pod.
async fn wait_for_policy(bed: &Testbed, text: &str) -> Result<()> {
    let path = file(bed, "dry-run.json", &pod("a", "default", PASSWORD).to_string())?;
    poll_until(text, LIMIT, || async {
        let stored = bed.kubectl(&["create", "--dry-run=server", "-o=json", "-f", &path]).await;
        Ok(stored.ok().filter(|stored| stored.contains(text)).map(drop))
    })
    .await
}

/// Runs a pod, whose output or termination message must contain `words`. Returns that text.
async fn expect(bed: &Testbed, namespace: &str, pod: &Value, words: &str) -> Result<String> {
    let path = file(bed, "pod.json", &pod.to_string())?;
    let name = bed.kubectl(&["-n", namespace, "create", "-o=jsonpath={.metadata.name}", "-f", &path]).await?;
    let text = poll_until(words, LIMIT, || async {
        let stored: Value =
            serde_json::from_str(&bed.kubectl(&["-n", namespace, "get", "pod", &name, "-o=json"]).await?)?;
        let message = &stored["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"];
        Ok(match stored["status"]["phase"].as_str() {
            Some("Succeeded") => Some(bed.logs(namespace, &name, "app")?),
            Some("Failed") => Some(message.as_str().unwrap_or_default().to_owned()),
            _ => None,
        })
    })
    .await?;

    ensure!(text.contains(words), "no {words:?} in: {text}");
    Ok(text)
}

async fn tutorial(bed: &Testbed) -> Result<()> {
    with_existing_vault(bed, async |shell| {
        let controller = shell.one("kubectl -n kubernetes-vault get all,configmap,serviceaccount -o name").await?;
        ensure!(!controller.contains("kubernetes-vault"), "the installation has {controller}");

        let image = "busybox\n          command: [sh, -c, 'trap exit TERM; cat /vault/secrets/database-config.txt; echo; sleep 600 & wait']";
        let objects = block(MIGRATION, "orgchart")?.replace("registry.example/orgchart", image);
        let path = file(bed, "orgchart.yaml", &objects)?;
        shell.one(&format!("kubectl apply -f '{path}' && kubectl rollout status deployment/orgchart")).await?;

        let expected = block(MIGRATION, "orgchart-output")?;
        poll_until(&expected, LIMIT, || async {
            Ok((shell.one("kubectl logs deployment/orgchart -c orgchart").await? == expected).then_some(()))
        })
        .await?;

        exports_all_keys(bed).await
    })
    .await
}

/// Both ways to get each key of a secret as a variable.
async fn exports_all_keys(bed: &Testbed) -> Result<()> {
    let mut sourced = pod("internal-app", "internal-app", "");
    let files = "env=internal/database/config format=export";
    ensure!(block(MIGRATION, "export")?.contains(files), "the page has another line");
    sourced["metadata"]["annotations"] = json!({"pod.boostport.com/vault-secret-files": files});
    sourced["spec"]["containers"][0]["command"] = json!(["sh", "-c", ". /vault/secrets/env && printenv password"]);
    expect(bed, "default", &sourced, "db-secret-password").await?;

    let mut listed = pod("internal-app", "internal-app", "");
    let lines = "password=vault:internal/database/config#password\nusername=vault:internal/database/config#username";
    listed["metadata"]["annotations"] = json!({"pod.boostport.com/vault-secret-env": lines});
    listed["spec"]["containers"][0]["command"] = json!(["printenv", "username", "password"]);
    expect(bed, "default", &listed, "db-readonly-username\ndb-secret-password").await.map(drop)
}

async fn stock_agent(bed: &Testbed) -> Result<()> {
    with_existing_vault(bed, async |shell| {
        let vault = bed.vault()?;
        for node in bed.nodes() {
            let image = Image::new(vault.program()).at("/app/vault").env("PATH", "/app:/usr/bin:/bin");
            node.add_image("hashicorp/vault", image)?;
        }

        let example = page("examples/vault-agent.yaml")?.replace("https://vault.example:8200", vault.address());
        let path = file(bed, "agent.yaml", &example)?;
        shell.one(&format!("kubectl apply -f '{path}' && kubectl wait --for=condition=Ready pod/shop")).await?;

        let rendered = shell.one("kubectl exec shop -c app -- cat /vault/secrets/database.ini").await?;
        ensure!(
            rendered == "[database]\npassword = db-secret-password\nusername = db-readonly-username\n",
            "{rendered}"
        );
        Ok(())
    })
    .await
}

const OWN_JWT_AUTH: &str = r#"vault auth enable -path=own-jwt jwt &&
    kubectl create clusterrolebinding own-jwt --clusterrole=system:service-account-issuer-discovery --group=system:unauthenticated &&
    vault write auth/own-jwt/config jwks_url="$API/openid/v1/jwks" jwks_ca_pem="$API_CA" &&
    vault write auth/own-jwt/role/internal-app role_type=jwt user_claim=sub bound_audiences=only-vault token_policies=internal-app"#;

async fn errors(bed: &Testbed) -> Result<()> {
    with_existing_vault(bed, async |shell| {
        let good = pod("internal-app", "internal-app", PASSWORD);
        let works = async || expect(bed, "default", &good, "db-secret-password").await;
        let fails = async |words| expect(bed, "default", &good, words).await;
        let set = async |values: &str, text: &str| {
            shell.one(&format!("{UPGRADE} --set {values}")).await?;
            wait_for_policy(bed, text).await
        };
        // Otherwise each refusal without a cause is tried again for half a minute.
        set("injection.env[0].name=TIMEOUT,injection.env[0].value=8s", "\"8s\"").await?;
        works().await?;
        expect(bed, "default", &pod("other", "internal-app", PASSWORD), "`vault list auth/kubernetes/role`").await?;
        expect(bed, "default", &pod("internal-app", "default", PASSWORD), "account_names=OTHERS,default").await?;
        shell.one("kubectl create namespace shop && kubectl -n shop create serviceaccount internal-app").await?;
        expect(bed, "shop", &good, "bound_service_account_namespaces=OTHERS,shop").await?;

        // Without a reviewer token, the pod's own token reviews itself.
        let config = r#"vault write auth/kubernetes/config kubernetes_ca_cert="$API_CA" disable_local_ca_jwt=true"#;
        shell.one(&format!(r#"{config} kubernetes_host="$API""#)).await?;
        let advice = fails("--clusterrole=system:auth-delegator").await?;
        shell.one(advice.split('`').find(|part| part.starts_with("kubectl")).context("no command")?).await?;
        works().await?;
        shell.one(&format!("{config} kubernetes_host=https://127.0.0.1:1")).await?;
        fails("see kubernetes_host").await?;

        shell
            .one(&format!(r#"{config} kubernetes_host="$API" token_reviewer_jwt="$(kubectl create token vault)""#))
            .await?;
        let selector = "vault write auth/kubernetes/role/internal-app bound_service_account_namespace_selector";
        shell.one(&format!(r#"{selector}='{{"matchLabels": {{"team": "shop"}}}}'"#)).await?;
        expect(bed, "shop", &good, "the permission `get` on namespaces").await?;

        shell.one("vault write auth/kubernetes/role/internal-app audience=only-vault").await?;
        fails("Set the chart's serviceAccountLogin.audience").await?;
        set("serviceAccountLogin.audience=only-vault", "only-vault").await?;
        works().await?;

        shell.one(r#"kubectl create configmap vault-ca --from-file=ca.crt="$VAULT_CACERT""#).await?;
        set("vault.caCert=,serviceAccountLogin.caConfigMap.name=vault-ca", "vault-ca.crt").await?;
        works().await?;

        // JWT auth would accept the token for Kubernetes auth after the pod is deleted.
        shell.one(OWN_JWT_AUTH).await?;
        set("serviceAccountLogin.mount=own-jwt,serviceAccountLogin.method=kubernetes", "own-jwt").await?;
        fails("serviceAccountLogin.method to jwt").await?;
        set("serviceAccountLogin.method=jwt,injection.env[0].name=TIMEOUT,injection.env[0].value=9s", "\"9s\"").await?;
        works().await?;
        shell.one("kubectl delete clusterrolebinding own-jwt").await?;

        set("serviceAccountLogin.mount=misspelt,serviceAccountLogin.method=kubernetes", "misspelt").await?;
        fails("`vault auth list` must show misspelt/").await.map(drop)
    })
    .await
}

async fn own_path(bed: &Testbed) -> Result<()> {
    with_existing_vault(bed, async |shell| {
        delete_value(shell, "", "serviceAccountLogin").await?;
        let commands = steps(PAGE, "all-applications")?;

        shell.one("vault secrets enable -path=secret -version=1 kv").await?;
        let refusal = shell.one(&format!("! {}", commands[0])).await?;
        ensure!(refusal.contains("needs KV version 2"), "{refusal}");

        shell.one("vault secrets disable secret").await?;
        // A second run finds nothing to change.
        shell.all(&[&commands[..1], &commands].concat()).await?;
        wait_for_policy(bed, "kubernetes-vault-applications").await?;

        for (namespace, account) in [("shop", "web"), ("shop", "we"), ("data", "shop")] {
            shell
                .one(&format!("kubectl create namespace {namespace}; kubectl -n {namespace} create sa {account}"))
                .await?;
        }

        shell.one("vault kv put secret/shop/web/below password=lower").await?;
        for (namespace, account, path, words) in [
            ("shop", "web", "secret/shop/web", "correct-horse"),
            ("shop", "web", "secret/shop/web/below", "lower"),
            ("shop", "we", "secret/shop/web", "permission denied"),
            ("data", "shop", "secret/data/shop/web", "permission denied"),
        ] {
            expect(bed, namespace, &pod("applications", account, &format!("vault:{path}#password")), words).await?;
        }

        locks_out(bed, shell).await
    })
    .await
}

async fn locks_out(bed: &Testbed, shell: &Shell) -> Result<()> {
    let mut running = pod("applications", "web", "");
    running["metadata"]["name"] = json!("running");
    running["metadata"]["annotations"] = json!({
        "pod.boostport.com/vault-secret-files": "password=secret/shop/web#password",
        "pod.boostport.com/vault-keep": "true",
        "pod.boostport.com/vault-refresh-interval": "1s",
    });
    running["spec"]["containers"][0]["command"] = json!(["sh", "-c", "trap exit TERM; sleep 600 & wait"]);

    let path = file(bed, "running.json", &running.to_string())?;
    shell
        .one(&format!("kubectl -n shop create -f '{path}' && kubectl -n shop wait --for=condition=Ready pod/running"))
        .await?;

    let log_in = "vault write auth/kubernetes-vault-jwt/login role=applications jwt=$KEPT";
    shell
        .one("KEPT=$(kubectl -n shop create token web --duration=120h --audience=kubernetes-vault-applications)")
        .await?;
    shell.one(log_in).await?;
    shell.all(&steps(PAGE, "disable-entity")?).await?;

    let refusal = shell.one(&format!("! {log_in}")).await?;
    ensure!(refusal.contains("permission denied"), "{refusal}");

    shell.one("vault kv put secret/shop/web password=a-new-one").await?;
    poll_until("a refused login", LIMIT, || async {
        Ok(bed.logs("shop", "running", "vault-keep")?.contains("Cannot log in").then_some(()))
    })
    .await?;

    let known = shell.one("kubectl -n shop exec running -c app -- cat /vault/secrets/password").await?;
    ensure!(known == "correct-horse", "the pod has read {known}");
    Ok(())
}
