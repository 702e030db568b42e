//! Runs the commands of the tutorials and of the how-to pages for a running installation, and compares their output.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use support::postgres::{ADMIN, ADMIN_PASSWORD, Postgres};
use testbed::network::BRIDGE_IP;
use testbed::{Testbed, poll_until};

use super::scrape;
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::helm::remove_release;
use crate::helpers::pages::{
    APPLICATIONS, FIRST_SECRET, INSTALLATION, MONITORING, RECOVERY, delete_value, replaced, shows, steps,
    wait_until_printed, wait_until_shown,
};
use crate::helpers::shell::Shell;

testbed::cases! {
    #[pages("README.md", FIRST_SECRET, "docs/init-container.md", TROUBLESHOOTING)]
    #[slow] Cluster: manual_shows_a_first_secret_and_its_errors = first_secret,
    #[pages("README.md", FIRST_SECRET, INSTALLATION, "docs/rotating-credentials.md")]
    #[slow] Cluster: manual_rotates_database_credentials = trial_to_production,
    #[pages(
        INSTALLATION, APPLICATIONS, CERTIFICATES, COMMANDS, FILE, MONITORING, RECOVERY, SERVICE_ACCOUNT_LOGIN,
        "docs/rotation.md", "docs/several-clusters.md"
    )]
    #[slow] Cluster: manual_has_the_events_of_a_second_month = second_month,
}

const CERTIFICATES: &str = "docs/operations.md";
const COMMANDS: &str = "docs/commands.md";
const FILE: &str = "docs/installation-file.md";
const SERVICE_ACCOUNT_LOGIN: &str = "docs/service-account-login.md";
const TROUBLESHOOTING: &str = "docs/troubleshooting.md";

/// A case has one cluster, so this makes the first installation that of another one.
const TRUST_ANOTHER_CLUSTER: &str = "openssl genpkey -quiet -algorithm RSA | openssl pkey -pubout |
    vault write auth/kubernetes-vault-jwt/config jwt_validation_pubkeys=-";

/// Runs `case`, and removes what it has installed.
pub(crate) async fn with_shell(bed: &Testbed, case: impl AsyncFnOnce(&Shell) -> Result<()>) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    let result = Box::pin(case(&shell)).await;
    bed.kubectl(&["delete", "--ignore-not-found", "namespace", "shop"]).await?;

    for path in ["auth/staging", "auth/staging-jwt", "mounts/staging-pki", "mounts/staging-secret", "mounts/database"] {
        bed.vault()?.delete(&format!("sys/{path}")).await?;
    }

    shell.one("vault policy list | grep -E 'shop|staging|hello' | xargs -r -n 1 vault policy delete || true").await?;
    result.and(remove_release(bed).await)
}

async fn first_secret(bed: &Testbed) -> Result<()> {
    let result = with_shell(bed, async |shell| {
        let follow = async |marker| shell.all(&steps(FIRST_SECRET, marker)?).await;
        shell.all(&[steps("README.md", "install")?, steps("README.md", "application")?].concat()).await?;
        follow("platform").await?;
        start_and_change(shell, str::to_owned).await?;

        for marker in ["other-namespace", "other-role-id"] {
            follow(marker).await?;
            wait_until_shown(shell, "kubectl describe pod guest", FIRST_SECRET, &format!("{marker}-output")).await?;
        }

        credential_files(shell).await?;
        debug_as_developer(bed).await?;

        wait_until_shown(shell, &block(TROUBLESHOOTING, "explain")?, TROUBLESHOOTING, "explain-output").await?;
        let check = "kubectl -n kubernetes-vault exec service/kubernetes-vault -- kubernetes-vault check";
        let warning = "warning default/guest gets no token: no binding allows ... 0 errors, 1 warning";
        wait_until_printed(shell, check, warning).await?;

        follow("clean-up").await.map(drop)
    })
    .await;

    let left = ["job/hello", "pod/guest", "configmap/kubernetes-vault-role-ids", "configmap/kubernetes-vault-ca"];
    bed.kubectl(&[&["delete", "--ignore-not-found", "--cascade=foreground"][..], &left].concat()).await?;
    result
}

/// Starts the chart's example with a variable and a file, and changes its password.
pub(super) async fn start_example(shell: &Shell) -> Result<()> {
    const START: &str = "vault kv put secret/shop/web password=first && kubectl apply -f $CHART/examples/web.yaml &&
        kubectl -n shop rollout status deployment/web && vault kv put secret/shop/web password=second";

    shell.all(&steps(FIRST_SECRET, "platform")?).await?;
    shell.one(START).await.map(drop)
}

/// Follows the first tutorial. `adapt` makes the changes that another page asks for.
pub(crate) async fn start_and_change(shell: &Shell, adapt: impl Fn(&str) -> String) -> Result<()> {
    let manifest = adapt(&block(FIRST_SECRET, "manifest")?);
    let log = adapt(&block(FIRST_SECRET, "log")?);
    shell.one(&format!("cat > web.yaml <<'EOF'\n{manifest}EOF")).await?;

    for marker in ["start", "change"] {
        for command in steps(FIRST_SECRET, marker)? {
            shell.one(&adapt(&command)).await?;
        }
        wait_until_shown(shell, &log, FIRST_SECRET, &format!("{marker}-output")).await?;
    }
    Ok(())
}

/// This user has the role `edit` in one namespace, and no token for Vault.
async fn debug_as_developer(bed: &Testbed) -> Result<()> {
    const BECOME_DEVELOPER: &str = r#"kubectl -n shop create serviceaccount developer &&
        kubectl -n shop create rolebinding developer --clusterrole=edit --serviceaccount=shop:developer &&
        kubectl config view --minify --flatten -o json |
          jq --arg token "$(kubectl -n shop create token developer)" '.users[0].user = {$token}' > developer.json &&
        KUBECONFIG=developer.json VAULT_TOKEN="#;
    const WITHOUT_LABEL: &str = "kubectl -n shop run no-label --image=busybox:1.37 \
        --env='PASSWORD=vault:secret/shop/web#password' --command -- sh -c 'trap exit TERM; sleep 600 & wait'";
    const INVALID_ANNOTATION: &str = "kubectl -n shop run refused --image=busybox:1.37 \
        --labels=pod.boostport.com/vault-approle=shop.web --annotations=pod.boostport.com/vault-keep=yes";

    let shell = Shell::new(bed, true)?;
    shell.one(BECOME_DEVELOPER).await?;
    ensure!(shell.one("! kubectl -n kubernetes-vault get pods").await?.contains("Forbidden"));

    shell.all(&steps(TROUBLESHOOTING, "typo")?).await?;
    wait_until_shown(&shell, &block(TROUBLESHOOTING, "describe")?, TROUBLESHOOTING, "describe-output").await?;

    shell.one(WITHOUT_LABEL).await?;
    for (command, excerpt) in [
        (INVALID_ANNOTATION, "is invalid: ... denied request: ... vault-keep"),
        ("kubernetes-vault secrets -n shop -l run=no-label", "1/1 unresolved secret/shop/web the pod has no label"),
        ("kubectl -n shop get pod no-label -o yaml | kubernetes-vault lint", "error[no-label]: The pod has no label"),
    ] {
        wait_until_printed(&shell, command, excerpt).await?;
    }

    shell.one("kubectl -n shop delete pod no-label").await.map(drop)
}

async fn credential_files(shell: &Shell) -> Result<()> {
    const USE_DEFAULT_TOKEN: &str = "kubectl -n shop run sample --restart=Never \
        --labels=pod.boostport.com/vault-approle=shop.web --image=localhost/kubernetes-vault/sample-app \
        --env=SECRET_PATH=secret/data/shop/web --env=EXIT_AFTER_SHOW=true";

    for mode in ["token", "secret-id", "wrapped-secret-id"] {
        let run = format!(
            "kubectl -n shop run {mode} --restart=Never --image=busybox --labels=pod.boostport.com/vault-approle=shop.web \
             --annotations=pod.boostport.com/vault-credentials={mode} --command -- \
             cat /var/run/secrets/boostport.com/vault-{mode}"
        );
        shell.one(&run).await?;
        wait_until_shown(shell, &format!("kubectl -n shop logs {mode}"), "docs/init-container.md", mode).await?;
    }

    shell.one(USE_DEFAULT_TOKEN).await?;
    wait_until_printed(shell, "kubectl -n shop logs sample -c sample", "Read secret/data/shop/web: password").await
}

/// Each page starts where the one before has ended.
async fn trial_to_production(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    with_shell(bed, async |shell| {
        let port = postgres.port;
        shell.one(&format!("PGHOST={BRIDGE_IP} PGPORT={port} PGUSER={ADMIN} PGPASSWORD={ADMIN_PASSWORD}")).await?;
        shell.all(&steps("README.md", "install")?).await?;
        // Our stand-in for an editor drops comments, so this comes first. Only Helm reads these lines.
        shell.one("sed -i '/# for a trial/d' values.yaml").await?;
        start_example(shell).await?;
        let printed = shell.all(&steps("docs/rotating-credentials.md", "tutorial")?).await?;
        let users: Vec<&str> =
            printed.lines().filter(|line| line.starts_with("logged in as v-kubernet-orders-")).collect();
        ensure!(users.iter().any(|user| *user != users[0]) && printed.contains("WorkloadRestarted"), "{printed}");
        ensure!(!printed.contains("psql: error"), "{printed}");
        shows("docs/rotating-credentials.md", "output", &printed)?;

        for marker in ["variables", "vault", "install"] {
            shell.all(&steps(INSTALLATION, marker)?).await?;
        }
        shows(INSTALLATION, "check-output", &shell.all(&steps(INSTALLATION, "check")?).await?)?;
        let nodes = "kubectl -n kubernetes-vault get pods -o json | jq '[.items[].spec.nodeName] | unique | length'";
        ensure!(shell.one(nodes).await?.trim() == "3", "the replicas share a node");
        shell.one("kubectl -n shop rollout restart deployment/web").await?;
        wait_for_log(shell, "variable: second").await
    })
    .await
}

async fn second_month(bed: &Testbed) -> Result<()> {
    with_shell(bed, async |shell| {
        let follow = async |page, marker| shell.all(&steps(page, marker)?).await;
        let compare = async |page, marker| shows(page, &format!("{marker}-output"), &follow(page, marker).await?);
        install_for_production(bed, shell).await?;
        compare(APPLICATIONS, "add-application").await?;
        // So that the lock-out has a token to revoke.
        deploy(bed, "secret", &json!({"pod.boostport.com/vault-discard-token": "false"}), "echo $PASSWORD").await?;
        wait_for_log(shell, "correct-horse").await?;
        monitor(bed, shell).await?;

        compare(RECOVERY, "lock-out").await?;
        ensure!(
            bed.vault()?.list("sys/leases/lookup/auth/kubernetes-vault/login").await?.is_empty(),
            "a token is left"
        );
        follow(RECOVERY, "let-in").await?;
        wait_for_log(shell, "a-new-one").await?;

        follow("docs/rotation.md", "enable").await?;
        follow(RECOVERY, "rebuild").await?;
        // What a restored Vault has forgotten.
        shell.one("vault token revoke -mode=path auth/kubernetes-vault-jwt/login").await?;
        follow(RECOVERY, "restore-vault").await?;
        certificate(bed, shell).await?;
        delete_value(shell, "/installation/applications/shop/web", "issue").await?;
        let changed = follow(APPLICATIONS, "change").await?
            + &shell.one("vault policy read shop.web | grep -c pki || true").await?;
        ensure!(changed.ends_with("\n0\n"), "{changed}");
        shows(APPLICATIONS, "change-output", &changed)?;

        follow(INSTALLATION, "remove-release").await?;
        shell.one("kubectl delete namespace shop kubernetes-vault").await?;
        shell.one(TRUST_ANOTHER_CLUSTER).await?;
        compare("docs/several-clusters.md", "second").await?;
        deploy(bed, "~", &json!({}), "echo $PASSWORD").await?;
        wait_for_log(shell, "only-for-staging").await?;

        use_only_the_second_installation(shell).await
    })
    .await
}

/// From built images to a first application takes at most seven commands, and one run of Helm.
async fn install_for_production(bed: &Testbed, shell: &Shell) -> Result<()> {
    let kinds = file(bed, "kinds.yaml", include_str!("../helpers/operator-kinds.yaml"))?;
    bed.kubectl(&["apply", "--server-side", "-f", &kinds]).await?;
    bed.kubectl(&["wait", "--for=condition=Established", "--timeout=60s", "-f", &kinds]).await?;

    let mut commands = Vec::new();
    for marker in ["variables", "vault", "alerts", "install", "certificate", "check", "application"] {
        commands.extend(steps(INSTALLATION, marker)?);
    }
    let runs_of_helm = commands.iter().filter(|command| command.starts_with("helm ")).count();
    ensure!(
        commands.iter().filter(|command| !command.starts_with("CHART=")).count() <= 7 && runs_of_helm == 1,
        "{commands:#?}"
    );
    shows(INSTALLATION, "check-output", &shell.all(&commands).await?)?;

    shell
        .one("kubectl -n kubernetes-vault get deployment/kubernetes-vault-watcher prometheusrule/kubernetes-vault")
        .await?;
    let printed =
        shell.one("kubectl wait --for=condition=Complete job/hello && kubectl logs job/hello -c hello").await?;
    ensure!(printed.contains("swordfish"), "{printed}");
    shell.one("kubectl delete job hello").await?;

    let printed = shell.all(&steps(COMMANDS, "check-in-pod")?).await?;
    ensure!(printed.contains("0 errors"), "{printed}");

    let printed = shell.all(&steps(FILE, "administrator")?).await?;
    let written = shell.one("vault policy read kubernetes-vault-administrator").await?;
    ensure!(printed.trim() == written.trim(), "`init` prints:\n{printed}\nbut has written:\n{written}");
    Ok(())
}

/// The first installation is in the same Vault, so a command with its names would succeed, and change the wrong cluster.
async fn use_only_the_second_installation(shell: &Shell) -> Result<()> {
    let read_first = "vault auth list | grep ^kubernetes-vault && vault policy list | grep ^kubernetes-vault &&
        vault list auth/kubernetes-vault-jwt/role && vault list kubernetes-vault-pki/certs";
    let first = shell.one(read_first).await?;

    let follow = async |page, marker| shell.all(&replaced(steps(page, marker)?, "values.yaml", "staging.yaml")?).await;

    follow(MONITORING, "certificate").await?;
    shell.all(&steps(MONITORING, "files")?).await?;
    shell.one("vault read -field=certificate staging-pki/cert/ca | diff --ignore-trailing-space - ca.crt").await?;

    shell.all(&replaced(steps(CERTIFICATES, "prometheus")?, "NAME=kubernetes-vault", "NAME=staging")?).await?;
    shell.one("vault read auth/staging-jwt/role/kubernetes-vault-scraper | grep staging-scraper").await?;
    shell.one("vault policy read staging-scraper | grep staging-pki/sign").await?;

    // The reader forgets to name the second cluster's file.
    for (page, marker, words) in [
        (SERVICE_ACCOUNT_LOGIN, "all-applications", "this is not the cluster of values.yaml"),
        (INSTALLATION, "uninstall", "this is not the cluster of values.yaml"),
        (INSTALLATION, "install", "this release belongs to the installation staging"),
    ] {
        let refusal = shell.one(&format!("! {}", steps(page, marker)?[0])).await?;
        ensure!(refusal.contains(words), "{marker}: {refusal}");
    }

    let init = steps(SERVICE_ACCOUNT_LOGIN, "all-applications")?.remove(0);
    let init = init.replace("init kubernetes-vault", "init staging").replace("store secret", "store staging-secret");
    shell.one(&init.replace("values.yaml", "staging.yaml")).await?;
    shell.one("vault policy read staging-applications | grep staging-secret/data/").await?;

    let login = "vault write auth/staging-jwt/login role=applications \
        jwt=$(kubectl -n shop create token web --audience=kubernetes-vault-applications)";
    shell.one(&format!("kubectl -n shop create serviceaccount web; {login}")).await?;
    // This account also has an AppRole, which would go on reading.
    let lock_out = replaced(steps(SERVICE_ACCOUNT_LOGIN, "disable-entity")?, "values.yaml", "staging.yaml")?.remove(0);
    let refusal = shell.one(&format!("! {lock_out}")).await?;
    ensure!(refusal.contains("name shop.web"), "{refusal}");

    shell.one(&format!("{lock_out} --mount staging-jwt")).await?;
    shell.one(&format!("! {login}")).await?;

    shell.all(&steps(INSTALLATION, "remove-release")?).await?;
    follow(INSTALLATION, "uninstall").await?;
    shell.one("! vault auth list | grep ^staging && ! vault secrets list | grep ^staging-pki").await?;

    let after = shell.one(read_first).await?;
    ensure!(after == first, "the first installation had:\n{first}\nand now has:\n{after}");
    Ok(())
}

/// Applies the page's Deployment, with a shell that runs `script`.
async fn deploy(bed: &Testbed, kv_mount: &str, annotations: &Value, script: &str) -> Result<()> {
    let text = block(APPLICATIONS, "deployment")?.replace("vault:secret/", &format!("vault:{kv_mount}/"));
    let mut deployment: Value = serde_yaml::from_str(&text)?;
    let template = &mut deployment["spec"]["template"];
    template["metadata"]["annotations"] = annotations.clone();
    template["spec"]["containers"][0]["image"] = json!("busybox");
    template["spec"]["containers"][0]["command"] =
        json!(["sh", "-c", format!("trap exit TERM; {script}; sleep 600 & wait")]);
    bed.kubectl(&["apply", "-f", &file(bed, "web.json", &deployment.to_string())?]).await.map(drop)
}

async fn wait_for_log(shell: &Shell, text: &str) -> Result<()> {
    poll_until(text, LIMIT, || async {
        Ok(shell
            .one("kubectl -n shop logs deployment/web -c web")
            .await
            .ok()
            .filter(|log| log.contains(text))
            .map(drop))
    })
    .await
}

async fn monitor(bed: &Testbed, shell: &Shell) -> Result<()> {
    let printed = shell.all(&[steps(MONITORING, "certificate")?, steps(MONITORING, "enable")?].concat()).await?;
    shows(MONITORING, "enable-output", &printed)?;

    shell.all(&steps(MONITORING, "files")?).await?;
    scrape::with_the_example(bed, shell).await
}

async fn certificate(bed: &Testbed, shell: &Shell) -> Result<()> {
    let allow = "add-application values.yaml shop web pki/issue/web";
    let printed = shell.one(allow).await?;
    ensure!(printed.contains("no mount for pki/issue/web"), "{printed}");

    let pki = "vault secrets enable pki && vault write pki/root/generate/internal common_name=root key_type=ec &&
        vault write pki/roles/web allow_any_name=true key_type=ec ttl=1h";
    shell.one(pki).await?;

    let annotations = json!({
        "pod.boostport.com/vault-keep": "true",
        "pod.boostport.com/vault-secret-files": "tls/=pki/issue/web?common_name=web format=tls",
    });
    deploy(bed, "secret", &annotations, "head -qn 1 /vault/secrets/tls/tls.crt /vault/secrets/tls/tls.key").await?;
    wait_for_log(shell, "BEGIN CERTIFICATE-----\n-----BEGIN EC PRIVATE KEY").await
}
