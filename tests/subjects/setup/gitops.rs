//! Follows docs/gitops.md the way Argo CD and Flux work: `helm template`, and a server-side apply again and again.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use support::pages::block;
use testbed::{Testbed, poll_until};

use super::helpers::{fails, is_refused, log_in, start_cluster, token_with, write_kubeconfig};
use crate::guides::commands::{KINDS, WAIT};
use crate::helpers::LIMIT;
use crate::helpers::clusters::{IN_VAULT, file};
use crate::helpers::pages::{APPLICATIONS, INSTALLATION, RECOVERY, replaced, shows, steps};
use crate::helpers::shell::Shell;

pub(super) const PAGE: &str = "docs/gitops.md";
const VALIDATION: &str = "kubernetes-vault-kubernetes-vault-validation";
const POLICY_KINDS: &str =
    "mutatingadmissionpolicy,mutatingadmissionpolicybinding,validatingadmissionpolicy,validatingadmissionpolicybinding";

testbed::cases! {
    #[pages(PAGE, INSTALLATION, APPLICATIONS, RECOVERY)]
    #[slow] Cluster: gitops_guide_installs_serves_and_uninstalls = guide,
    #[pages(PAGE)]
    #[slow] ApiServer: gitops_pipeline_adds_an_application_with_narrow_permissions = pipeline,
}

async fn guide(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    shell.all(&[steps(INSTALLATION, "variables")?, steps(PAGE, "variables")?].concat()).await?;
    shell.all(&[steps(INSTALLATION, "vault")?, steps(PAGE, "chart")?].concat()).await?;
    // The other pages name the file without its directory.
    shell.one("ln -s \"$REPO/kubernetes-vault/values.yaml\"").await?;

    let images = file(bed, "images.yaml", &block(PAGE, "values")?.replace("registry.example/", "localhost/"))?;
    shell.one(&format!("add-values values.yaml < '{images}'")).await?;
    let policy = format!("/{}/Mutating", bed.control_plane().mutating_policy_version());
    let install = replaced(steps(PAGE, "install")?, "/v1/Mutating", &policy)?;
    let template = install.last().and_then(|command| command.split(" | ").next()).context("no helm template")?;
    tools_render_the_same(&shell, template).await?;

    shell.all(&install).await?;
    let used = use_installation(bed, &shell, &install, template).await;

    // Also after a failure, because the policies would affect other cases.
    shell.one("kubectl delete --ignore-not-found namespace shop team-a").await?;
    shell.all(&replaced(steps(PAGE, "remove-release")?, "/v1/Mutating", &policy)?).await?;
    shell.all(&steps(INSTALLATION, "uninstall")?).await?;
    shell.one("kubectl wait --for=delete --timeout=100s namespace/kubernetes-vault").await?;
    used?;

    let left = format!("kubectl get -A -o name {KINDS},{POLICY_KINDS} | grep kubernetes-vault || true");
    let left = shell.one(&left).await?;
    ensure!(left.is_empty(), "this is left in the cluster:\n{left}");

    for path in IN_VAULT.iter().filter(|path| path.contains("kubernetes-vault") && !path.ends_with("-administrator")) {
        ensure!(bed.vault()?.read(path).await.is_err(), "{path} is left in Vault");
    }

    Ok(())
}

/// The Application and the HelmRelease name the chart, the release and the values of the page's own command.
async fn tools_render_the_same(shell: &Shell, template: &str) -> Result<()> {
    let expected = shell.one(template).await?;
    let (_, api) = template.split_once("--api-versions").context("no --api-versions")?;
    let argo: Value = serde_yaml::from_str(&block(PAGE, "argo-cd")?)?;
    let (source, destination) = (&argo["spec"]["source"], &argo["spec"]["destination"]);
    let flux = &serde_yaml::from_str::<Value>(&block(PAGE, "flux")?)?["spec"];
    let chart = &flux["chart"]["spec"];

    // Argo CD's files are relative to the chart, and Flux's to the repository. A JSON string is a word of the shell.
    let (dot, argo_name) = (Value::from("."), &argo["metadata"]["name"]);
    for (directory, release, chart, namespace, files) in [
        (&source["path"], argo_name, &dot, &destination["namespace"], &source["helm"]["valueFiles"]),
        (&dot, &flux["releaseName"], &chart["chart"], &flux["targetNamespace"], &chart["valuesFiles"]),
    ] {
        let files: Vec<String> = files.as_array().context("no values")?.iter().map(Value::to_string).collect();
        let helm = format!("helm template {release} {chart} -n {namespace} -f {}", files.join(" -f "));
        let rendered = shell.one(&format!("(cd \"$REPO\"/{directory} && {helm} --api-versions{api})")).await?;
        ensure!(rendered == expected, "{helm} renders other objects");
    }

    Ok(())
}

async fn use_installation(bed: &Testbed, shell: &Shell, install: &[String], template: &str) -> Result<()> {
    shell.one(WAIT).await?;
    shell.all(&steps(INSTALLATION, "check")?).await?;
    let logins = bed.vault()?.list("sys/leases/lookup/auth/kubernetes-vault-jwt/login").await?;
    ensure!(logins.len() >= 3, "only {} replicas have logged in with JWT", logins.len());
    let secrets = shell.one("kubectl -n kubernetes-vault get secret -o name").await?;
    ensure!(secrets.is_empty(), "the installation has {secrets}");

    // A change of the status also changes the resourceVersion.
    for (object, status) in [
        ("statefulset/kubernetes-vault", "{.status.availableReplicas}=3"),
        ("poddisruptionbudget/kubernetes-vault", "{.status.currentHealthy}=3"),
        ("deployment/kubernetes-vault-watcher", "{.status.availableReplicas}=1"),
        ("validatingadmissionpolicy -l app.kubernetes.io/instance=kubernetes-vault", "{.status.observedGeneration}=1"),
    ] {
        shell.one(&format!("kubectl -n kubernetes-vault wait --for=jsonpath={status} {object}")).await?;
    }
    let columns = "KIND:.kind,NAME:.metadata.name,VERSION:.metadata.resourceVersion";
    let versions = format!("{template} | kubectl get -f - -o custom-columns={columns}");
    let before = shell.one(&versions).await?;
    ensure!(before.contains("MutatingAdmissionPolicy") && before.contains("StatefulSet"), "{before}");
    shell.all(install).await?;
    serves_only_its_namespace(bed, shell).await?;
    let after = shell.one(&versions).await?;
    ensure!(after == before, "the second apply or the application has changed\n{before}\nto\n{after}");

    // Argo CD reads Helm's annotation only when it deletes an Application.
    let policy = format!("validatingadmissionpolicy,validatingadmissionpolicybinding {VALIDATION}");
    let annotations = shell.one(&format!("kubectl get {policy} -o jsonpath='{{..annotations}}'")).await?;
    for annotation in ["\"helm.sh/resource-policy\":\"keep\"", "Prune=false", "IgnoreExtraneous"] {
        ensure!(annotations.matches(annotation).count() == 2, "no {annotation} in {annotations}");
    }

    shell.one("kubectl -n shop delete configmap kubernetes-vault-role-ids").await?;
    shell.all(&steps(RECOVERY, "restore")?).await?;
    shell.one("kubectl -n shop get configmap kubernetes-vault-role-ids").await?;

    log_in(bed, "kubernetes-vault", "shop.web").await?;
    shell.one("sed -i --follow-symlinks '/^    shop:/,+1d' values.yaml").await?;
    shows(APPLICATIONS, "remove-application-output", &shell.all(&steps(APPLICATIONS, "remove-application")?).await?)?;
    shell.all(&steps(APPLICATIONS, "retire")?).await?;
    shell.one("! vault kv get -version=1 secret/shop/web").await.map(drop)
}

async fn serves_only_its_namespace(bed: &Testbed, shell: &Shell) -> Result<()> {
    let output = shell.all(&steps(APPLICATIONS, "add-application")?).await?;
    shows(APPLICATIONS, "add-application-output", &output)?;

    let again = shell.all(&steps(APPLICATIONS, "add-application")?).await?;
    ensure!(again.contains("Nothing to do."), "{again}");

    let image = "busybox\n          command: [sh, -c, 'echo $PASSWORD; exec sleep 600']";
    let deployment = block(APPLICATIONS, "deployment")?
        .replace("registry.example/shop/web", image)
        .replace("      containers:", "      terminationGracePeriodSeconds: 1\n      containers:");
    let path = file(bed, "web.yaml", &deployment)?;
    shell.one(&format!("kubectl apply -f '{path}' && kubectl -n shop rollout status deployment/web")).await?;

    let pod = shell.one("kubectl -n shop get pod -l app=web -o jsonpath='{.items[0].metadata.name}'").await?;
    poll_until("the password in the application's log", LIMIT, || async {
        Ok((bed.logs("shop", &pod, "web")?.trim() == "correct-horse").then_some(()))
    })
    .await?;

    // Another namespace has the same manifest, and even the role_id.
    let role_id = &bed.vault()?.read("auth/kubernetes-vault/role/shop.web/role-id").await?["data"]["role_id"];
    let copy = [
        "kubectl create namespace team-a".to_owned(),
        format!("kubectl -n team-a create configmap kubernetes-vault-role-ids --from-literal=shop.web={role_id}"),
        format!("sed 's/namespace: shop/namespace: team-a/' '{path}' | kubectl apply -f -"),
    ];

    shell.all(&copy).await?;
    poll_until("the refusal of another namespace's AppRole", LIMIT, || async {
        Ok(bed.kubectl(&["-n", "team-a", "get", "events"]).await?.contains("AppRoleNotAllowed").then_some(()))
    })
    .await?;

    let phase = shell.one("kubectl -n team-a get pod -l app=web -o jsonpath='{.items[0].status.phase}'").await?;
    ensure!(phase == "Pending", "the other namespace's pod is {phase}");

    // The first pod has revoked its unused token.
    let tokens = bed.vault()?.list("sys/leases/lookup/auth/kubernetes-vault/login").await?;
    ensure!(tokens.is_empty(), "{} tokens are left", tokens.len());
    Ok(())
}

async fn pipeline(_: &Testbed) -> Result<()> {
    const FILE: &str = "kubernetes-vault/values.yaml";
    let bed = start_cluster(false).await?;
    let shell = Shell::new(&bed, true)?;
    let init = "kubernetes-vault init kubernetes-vault --context $CONTEXT --store secret --yes";
    shell.one(&format!("mkdir kubernetes-vault && {init} --file {FILE} && kubectl create namespace shop")).await?;
    shell.one("kubectl -n shop wait --for=create serviceaccount/default").await?;

    bed.kubectl(&["apply", "-f", &file(&bed, "pipeline.yaml", &block(PAGE, "pipeline-rbac")?)?]).await?;
    write_kubeconfig(&shell, &bed, "shop-pipeline").await?;
    let policy = block(PAGE, "pipeline-policy")?;
    let writer = token_with(&bed, "pipeline", &policy).await?;
    let reader = token_with(&bed, "pull-request", &policy.replace(r#", "create", "update""#, "")).await?;

    let job = |token: &str, marker| {
        anyhow::Ok(format!("(export KUBECONFIG=shop-pipeline.json VAULT_TOKEN={token}\n{})", block(PAGE, marker)?))
    };
    let (plan, apply) = (job(&reader, "pipeline-plan")?, job(&writer, "pipeline-apply")?);
    let drift = job(&reader, "pipeline-drift")?;
    let add = async |applications: &str| {
        shell.one(&format!("echo 'installation: {{applications: {applications}}}' | add-values {FILE}")).await
    };

    add("{shop: {web: {}}, default: {other: {}}}").await?;
    let printed = shell.one(&plan).await?;
    ensure!(printed.contains("create the policy shop.web") && !printed.contains("default.other"), "{printed}");
    is_refused(&shell, &[&bed], &job(&reader, "pipeline-apply")?, "the token lacks these rules").await?;
    shell.one(&apply).await?;
    shell.one(&drift).await?;

    // The ConfigMap exists now.
    add("{shop: {orders: {read: [secret/shared/*]}}}").await?;
    shell.one(&apply).await?;
    let published = shell.one("kubectl -n shop get configmap kubernetes-vault-role-ids -o jsonpath='{.data}'").await?;
    let published: Value = serde_json::from_str(&published)?;
    for approle in ["shop.web", "shop.orders"] {
        let role = bed.vault()?.read(&format!("auth/kubernetes-vault/role/{approle}/role-id")).await?;
        ensure!(published[approle] == role["data"]["role_id"], "the ConfigMap has {published}");
    }

    bed.vault()?.write_policy("shop.web", r#"path "secret/*" { capabilities = ["read"] }"#).await?;
    fails(&shell, &drift, "- read secret/*").await?;
    shell.one(&apply).await?;

    for scope in ["", "-n default"] {
        is_refused(&shell, &[&bed], &apply.replace("-n shop", scope), "cannot prove").await?;
    }

    shell.one(&format!("sed -i '/^      web:/d' {FILE}")).await?;
    let printed = shell.one(&drift).await?;
    ensure!(printed.contains("Only Vault has the application shop.web"), "{printed}");

    bed.stop().await;
    Ok(())
}
