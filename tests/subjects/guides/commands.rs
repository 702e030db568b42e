//! Runs the commands of README.md and of the page for a static token as written: to install, to install again, and to
//! uninstall. Each case starts and ends with an empty cluster and an empty Vault.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use testbed::{Testbed, poll_until};

use super::{chart_pods, pods};
use crate::helpers::LIMIT;
use crate::helpers::clusters::IN_VAULT;
use crate::helpers::pages::{INSTALLATION, other_steps, replaced, steps};
use crate::helpers::shell::Shell;

/// The last line of the sample application's log starts with this.
pub(crate) const READ: &str = "hello from Vault";
pub(crate) const WAIT: &str = "kubectl -n kubernetes-vault rollout status --timeout=120s statefulset/kubernetes-vault";
const QUICK_START: &str = "kubectl apply -k deploy/quick-start";
const QUICK_START_BINDINGS: &str = "kubectl -n kubernetes-vault create configmap kubernetes-vault-quick-start-bindings --from-file=examples/bindings.yaml";
/// The markers of the commands that uninstall.
pub(crate) const REMOVE_RELEASE: [&str; 3] = ["before-removal", "remove-release", "remove-rest"];
pub(crate) const REMOVE_MANIFESTS: [&str; 3] = ["before-removal", "remove-manifests", "remove-rest"];
/// All kinds that an installation creates.
pub(crate) const KINDS: &str = "all,configmap,secret,serviceaccount,role,rolebinding,networkpolicy,poddisruptionbudget,\
                                clusterrole,clusterrolebinding,priorityclass";

testbed::cases! {
    #[pages("README.md", "docs/first-secret.md", INSTALLATION)]
    #[short] Cluster: the_readme_installs_and_uninstalls_everything = readme,
    #[pages("README.md", "docs/other-installations.md")]
    #[slow] Cluster: the_trial_without_the_label_installs_and_uninstalls = trial,
    #[pages("docs/other-installations.md")]
    #[slow] Cluster: production_replaces_the_quick_start = after_quick_start,
    #[pages("docs/other-installations.md")]
    #[slow] Cluster: uninstall_without_a_token_revokes_no_token = no_token,
    #[slow] Cluster: a_pod_shows_why_its_controller_ended = ended,
    #[pages("docs/other-installations.md")]
    #[slow] Cluster: one_replica_works_without_pods_behind_its_service = lone_service,
}

/// Runs `commands` and then cleans up Vault, in a shell that has the guide's variables. Checks that nothing is left,
/// and that the reader's token still works.
pub(crate) async fn uninstall(bed: &Testbed, shell: &Shell, commands: &[String]) -> Result<()> {
    let secret = "kubectl -n \"${NAMESPACE:?}\" get secret kubernetes-vault -o jsonpath='{.data.token}' | base64 -d";
    let token = shell.one(secret).await?;
    shell.all(commands).await?;

    let mut steps = other_steps(&["clean-up-vault"])?;
    let has_pki = bed.vault()?.read("sys/mounts/pki").await.is_ok();
    steps.retain(|step| has_pki || step != "vault secrets disable pki");
    shell.all(&steps).await?;

    let lookup = bed.vault()?.call(reqwest::Method::GET, "auth/token/lookup-self", Some(&token), None).await;
    ensure!(lookup.is_err(), "the controller's token is still valid");

    shell.one("vault token lookup").await.context("the reader's own token was revoked")?;
    nothing_is_left(shell).await?;

    for path in IN_VAULT.iter().filter(|path| !["sys/auth/approle", "sys/mounts/secret"].contains(path)) {
        ensure!(bed.vault()?.read(path).await.is_err(), "{path} is left in Vault");
    }

    Ok(())
}

async fn nothing_is_left(shell: &Shell) -> Result<()> {
    let left =
        shell.one(&format!("kubectl get -A -o name {KINDS} | grep -E 'kubernetes-vault|sample-app' || true")).await?;
    ensure!(left.is_empty(), "this is left in the cluster:\n{left}");
    Ok(())
}

async fn readme(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, false)?;
    let commands = [steps("README.md", "install")?, steps("README.md", "application")?].concat();
    ensure!(commands.iter().filter(|command| !command.starts_with("CHART=")).count() <= 6, "{commands:#?}");

    let printed = shell.all(&commands).await?;
    let password = "The password is swordfish";
    ensure!(printed.contains(password), "the pod has no password:\n{printed}");

    variable_and_file(bed, &shell).await?;
    chart_pods::run(bed, &shell).await?;

    let printed = shell.all(&steps("README.md", "replicas")?).await?;
    ensure!(printed.contains("kubernetes-vault-2"), "status does not show three replicas:\n{printed}");

    shell.one("kubectl apply -f $CHART/examples/hello.yaml").await.context("the example is applied again")?;
    shell.one("kubectl delete --cascade=foreground job/hello namespace/shop").await?;
    shell.one("helm uninstall kubernetes-vault -n kubernetes-vault").await?;
    shell.all(&steps(INSTALLATION, "uninstall")?).await?;
    shell.one("kubectl wait --for=delete --timeout=90s namespace/kubernetes-vault").await?;
    shell.one("! vault policy read default.hello && vault kv get secret/default/hello").await?;
    nothing_is_left(&shell).await
}

/// A Deployment whose file follows its secret. `make versions` relies on this.
async fn variable_and_file(bed: &Testbed, shell: &Shell) -> Result<()> {
    super::manual::start_example(shell).await?;
    let pod = shell.one("kubectl -n shop get pod -o jsonpath='{.items[0].metadata.name}'").await?;
    for file in ["first", "second"] {
        let line = format!("variable: first, file: {file}\n");
        poll_until(&line, LIMIT, || async { Ok(bed.logs("shop", &pod, "web")?.contains(&line).then_some(())) }).await?;
    }

    let checked = shell.one("kubernetes-vault check --injection -n shop").await?;
    ensure!(!checked.contains("node-1"), "check names a node that is new enough:\n{checked}");
    Ok(())
}

async fn trial(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, false)?;
    let printed = shell.all(&other_steps(&["trial", "trial-sample"])?).await?;
    ensure!(printed.contains(READ), "the sample has read no secret:\n{printed}");

    pods::run(bed, &shell).await?;
    let replicas =
        replaced(steps("README.md", "replicas")?, "--wait", "--wait -f $CHART/values/static-token-trial.yaml")?;
    let printed = shell.all(&replicas).await?;
    ensure!(printed.contains("kubernetes-vault-2"), "status does not show three replicas:\n{printed}");

    shell.all(&other_steps(&["variables"])?).await?;
    uninstall(bed, &shell, &other_steps(&REMOVE_RELEASE)?).await
}

/// The trial's commands, without Helm.
async fn set_up_static_token(shell: &Shell) -> Result<()> {
    let mut commands = other_steps(&["trial"])?;
    commands.retain(|command| !command.starts_with("helm "));

    shell.all(&commands).await.map(drop)
}

async fn after_quick_start(bed: &Testbed) -> Result<()> {
    let (http, https) = (Shell::new(bed, false)?, Shell::new(bed, true)?);
    set_up_static_token(&http).await?;
    http.all(&[QUICK_START_BINDINGS, QUICK_START].map(str::to_owned)).await?;
    http.one("kubectl -n kubernetes-vault rollout status --timeout=120s deployment/kubernetes-vault").await?;

    // `production` needs a Vault over https, and `init` keeps an existing Secret.
    https
        .one(r#"kubectl -n kubernetes-vault patch secret kubernetes-vault -p "stringData: {addr: '$VAULT_ADDR'}""#)
        .await?;
    https.all(&other_steps(&["variables", "vault", "secrets", "kustomize"])?).await?;

    http.one(QUICK_START).await?;
    https.one("kubectl -n kubernetes-vault delete pod kubernetes-vault-1").await?;
    https.one(WAIT).await.context("a replica of production does not come back beside the quick start")?;
    uninstall(bed, &https, &other_steps(&REMOVE_MANIFESTS)?).await
}

/// With Kubernetes auth the Secret has no token.
async fn no_token(bed: &Testbed) -> Result<()> {
    bed.kubectl(&["create", "namespace", "team-a"]).await?;
    let shell = Shell::new(bed, false)?;
    shell.all(&other_steps(&["variables"])?).await?;
    shell.one("PROFILE=one-namespace NAMESPACE=team-a").await?;
    shell.one("kubectl -n team-a create secret generic kubernetes-vault --from-literal=addr=x").await?;

    let mut removal = other_steps(&REMOVE_MANIFESTS)?;
    let revoke = removal.pop().filter(|step| step.contains("revoke")).context("nothing is revoked")?;
    shell.all(&removal).await?;

    let refused = shell.one(&revoke).await.err().with_context(|| format!("{revoke} takes an empty token"))?;
    ensure!(format!("{refused:#}").contains("TOKEN"), "{refused:#}");

    shell.one("vault token lookup").await.context("the reader's own token was revoked")?;
    shell.one("kubectl delete namespace team-a").await.map(drop)
}

/// The controller exits at each start with a root token, before it writes an Event.
async fn ended(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, false)?;
    let secret = "kubectl -n kubernetes-vault create secret generic kubernetes-vault \
                  --from-literal=addr=\"$VAULT_ADDR\" --from-literal=token=\"$VAULT_TOKEN\"";
    let apply = ["kubectl apply -f deploy/quick-start/namespace.yaml", secret, QUICK_START_BINDINGS, QUICK_START];
    shell.all(&apply.map(str::to_owned)).await?;

    let pods: Api<Pod> = Api::namespaced(bed.client(), "kubernetes-vault");
    poll_until("a controller that has ended", LIMIT, || async {
        let found = pods.list(&ListParams::default()).await?;
        let ended = found.iter().any(|pod| {
            let states = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
            states.into_iter().any(|state| state.restart_count > 0)
        });
        Ok(ended.then_some(()))
    })
    .await?;

    let descriptions = shell.one("kubectl -n kubernetes-vault describe pod").await?;
    ensure!(descriptions.contains("root token"), "the pod does not say why:\n{descriptions}");

    let pod = pods.list(&ListParams::default()).await?.items.first().context("no pod")?.name_any();
    ensure!(!descriptions.contains(testbed::ROOT_TOKEN), "{pod} shows the token");
    Ok(())
}

/// As in the Go version's public chart: one replica whose service selects no pod.
async fn lone_service(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, false)?;
    let chart = "kubernetes-vault manifests reference --vault-addr=\"$VAULT_ADDR\" |
        sed 's/replicas: 3/replicas: 1/; /^kind: Service$/,/^---/s/run: kubernetes-vault/run: another/' > chart.yaml";
    let secret = "kubectl create secret generic kubernetes-vault \
                  --from-literal=token=\"$(vault token create -role=kubernetes-vault -field=token)\"";
    set_up_static_token(&shell).await?;
    shell.all(&[chart, secret, "kubectl apply -f chart.yaml"].map(str::to_owned)).await?;

    // The chart's sample expects the controller in another namespace.
    let mut sample = other_steps(&["trial-sample"])?;
    sample[0] = "kubernetes-vault manifests sample-app --namespace=default | kubectl apply -f -".to_owned();

    let printed = shell.all(&sample).await;
    shell.one("kubectl delete -f chart.yaml && kubectl delete secret kubernetes-vault").await?;
    ensure!(printed?.contains(READ), "the sample has read no secret");
    Ok(())
}
