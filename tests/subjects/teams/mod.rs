//! Three teams follow the page for many teams, each with only its own permissions. One name starts with another.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use regex::Regex;
use support::pages::block;
use testbed::{Testbed, poll_until};

use crate::guides::manual::start_and_change;
use crate::helpers::LIMIT;
use crate::helpers::helm::remove_release;
use crate::helpers::pages::{FIRST_SECRET, INSTALLATION, delete_value, steps};
use crate::helpers::shell::Shell;

testbed::cases! {
    #[pages(FIRST_SECRET, INSTALLATION, PAGE, OTHER_LOGIN)]
    #[slow] Cluster: teams_serve_themselves_with_service_accounts = with_service_accounts,
    #[pages(FIRST_SECRET, INSTALLATION, PAGE)]
    #[slow] Cluster: teams_serve_themselves_with_approles = with_approles,
}

const PAGE: &str = "docs/many-teams.md";
const OTHER_LOGIN: &str = "docs/service-account-login.md";
const TEAMS: [&str; 3] = ["red", "red-pr", "blue"];
const DENIED: &str = "permission denied";
const WRONG_NAME: &str = "must start with your team's name";

const CLEAN_UP: &str = r"kubectl delete --ignore-not-found clusterrole/previews \
      validatingadmissionpolicybinding/previews validatingadmissionpolicy/previews &&
    kubectl delete --ignore-not-found clusterrolebinding {red,red-pr,blue,stranger}--previews &&
    kubectl delete --ignore-not-found namespace {red,red-pr,blue}{,--pr-7} &&
    printf '%s\n' browse {red,red-pr,blue}{--previews,--developers,.apps} | xargs -n 1 vault policy delete";

#[derive(Clone, Copy, PartialEq)]
enum Login {
    ServiceAccount,
    AppRole,
}

impl Login {
    /// The end of the markers on the page.
    fn suffix(self) -> &'static str {
        match self {
            Self::ServiceAccount => "service-account",
            Self::AppRole => "approle",
        }
    }
}

struct Team {
    name: &'static str,
    developer: Shell,
    pipeline: Shell,
}

async fn with_service_accounts(bed: &Testbed) -> Result<()> {
    serve_themselves(bed, Login::ServiceAccount).await
}

async fn with_approles(bed: &Testbed) -> Result<()> {
    serve_themselves(bed, Login::AppRole).await
}

async fn serve_themselves(bed: &Testbed, login: Login) -> Result<()> {
    let administrator = Shell::new(bed, true)?;

    let result = async {
        set_up_cluster(&administrator, login).await?;
        let mut teams = Vec::new();
        for name in TEAMS {
            teams.push(add_team(bed, &administrator, name, login).await?);
        }

        try_join_all(teams.iter().map(|team| start_applications(team, login))).await?;

        for (team, other) in [(0, 1), (1, 0), (2, 0)] {
            check_people(&teams[team], teams[other].name).await?;
        }
        for (team, other) in [(0, 1), (1, 0)] {
            check_pods(&teams[team], &teams[other], login).await?;
        }

        check_without_group(&administrator).await?;
        restart_on_a_change(&teams[2], login).await?;

        follow(&teams[2].pipeline, "preview-end").await?;
        remove_team(&administrator, &teams[0], &teams[1], login).await
    };
    let result = Box::pin(result).await;

    administrator.one(CLEAN_UP).await?;
    result.and(remove_release(bed).await)
}

fn commands(marker: &str) -> Result<String> {
    block(if marker.ends_with(Login::ServiceAccount.suffix()) { OTHER_LOGIN } else { PAGE }, marker)
}

async fn follow(shell: &Shell, marker: &str) -> Result<String> {
    shell.one(&format!("set -e\n{}", commands(marker)?)).await
}

async fn set_up_cluster(administrator: &Shell, login: Login) -> Result<()> {
    for marker in ["variables", "vault", "install", "check"] {
        administrator.all(&steps(INSTALLATION, marker)?).await?;
    }

    follow(administrator, "variables").await?;
    follow(administrator, "cluster").await?;

    // Many companies let all users browse. That must not hide a team's own rules.
    administrator.one(r#"echo 'path "secret/*" { capabilities = ["list"] }' | vault policy write browse -"#).await?;

    if login == Login::ServiceAccount {
        follow(administrator, "cluster-service-account").await?;
    }
    Ok(())
}

/// The page's commands are for the team `red`.
fn for_team(commands: &str, name: &str) -> Result<String> {
    Ok(Regex::new(r"\bred\b")?.replace_all(commands, name).into_owned())
}

async fn add_team(bed: &Testbed, administrator: &Shell, name: &'static str, login: Login) -> Result<Team> {
    let commands = commands(&format!("team-{}", login.suffix()))?;
    administrator.one(&format!("set -e\n{}", for_team(&commands, name)?)).await?;

    let create_token = for_team(&block(PAGE, "team-token")?, name)?;
    let token = administrator.one(&create_token.replace("create", "create -policy=browse")).await?;

    let developer = user(bed, name, &format!(r#""team:{name}", "previews:{name}""#), &token, login).await?;
    let pipeline = user(bed, name, &format!(r#""previews:{name}""#), "", login).await?;
    Ok(Team { name, developer, pipeline })
}

/// The API server gives an impersonated user only the permissions of these groups.
async fn user(bed: &Testbed, team: &str, groups: &str, vault_token: &str, login: Login) -> Result<Shell> {
    let shell = Shell::new(bed, true)?;
    let become_user = format!(
        r#"kubectl config view --minify --flatten -o json |
          jq '.users[0].user += {{"as": "of-{team}", "as-groups": [{groups}]}}' > user.json &&
        KUBECONFIG=user.json VAULT_TOKEN='{vault_token}' TEAM={team}"#
    );

    shell.one(&become_user).await?;
    follow(&shell, &format!("labels-{}", login.suffix())).await?;
    Ok(shell)
}

async fn start_applications(team: &Team, login: Login) -> Result<()> {
    let printed = follow(&team.developer, "application").await?;
    ensure!(printed.lines().any(|line| line == format!("production-of-{}", team.name)), "{printed}");

    if login == Login::AppRole {
        let role_id = follow(&team.developer, "role-id").await?;
        team.pipeline.one(&format!("ROLE_ID={role_id}")).await?;
    }

    let marker = if login == Login::AppRole { "preview" } else { "preview-service-account" };
    for _push in 0..2 {
        follow(&team.pipeline, marker).await?;
    }

    start_preview_application(team).await
}

async fn start_preview_application(team: &Team) -> Result<()> {
    let printed = follow(&team.pipeline, "preview-application").await?;
    ensure!(printed.lines().any(|line| line == format!("preview-of-{}", team.name)), "{printed}");
    Ok(())
}

async fn check_people(team: &Team, other: &str) -> Result<()> {
    let name = team.name;

    for (command, words) in [
        (format!("vault kv get secret/{other}/web"), DENIED),
        (format!("vault kv put secret/{other}/web password=wrong"), DENIED),
        (format!("vault kv get secret/{other}--previews/web"), DENIED),
        (format!("vault policy delete {name}--previews"), DENIED),
        (format!("kubectl -n {other} get pods"), "Forbidden"),
        (format!("kubectl -n {other} create rolebinding a --clusterrole=edit --user=a"), WRONG_NAME),
    ] {
        ensure_refused(&team.developer, &command, words).await?;
    }

    let create = |name: &str, labels: &str| {
        let metadata = format!("{{name: {name}, labels: {{pod-security.kubernetes.io/enforce: baseline, {labels}}}}}");
        format!("kubectl create -f - <<< 'apiVersion: v1\nkind: Namespace\nmetadata: {metadata}'")
    };
    for (command, words) in [
        (create(&format!("{other}--pr-8"), ""), WRONG_NAME),
        (create(&format!("{name}-new"), ""), WRONG_NAME),
        (create(&format!("{name}--old"), "pod-security.kubernetes.io/enforce-version: v1.0"), "needs the label"),
        (format!("kubectl create namespace {name}--privileged"), "needs the label"),
        (format!("kubectl label namespace {name}--pr-7 pod-security.kubernetes.io/enforce-"), "Forbidden"),
        (format!("kubectl delete namespace {other}--pr-7"), WRONG_NAME),
        (format!("kubectl delete namespace {name}"), WRONG_NAME),
        (format!("kubectl -n {name} create rolebinding a --clusterrole=edit --user=a"), WRONG_NAME),
        (format!("kubectl -n {name} create token web"), "forbidden"),
    ] {
        ensure_refused(&team.pipeline, &command, words).await?;
    }
    Ok(())
}

/// An administrator may bind the ClusterRole to a group with another prefix.
async fn check_without_group(administrator: &Shell) -> Result<()> {
    administrator.one("kubectl create clusterrolebinding stranger--previews --clusterrole=previews --user=a").await?;

    let may_delete = "kubectl --as=a auth can-i delete namespaces";
    poll_until("permission", LIMIT, async || Ok(administrator.one(may_delete).await.ok())).await?;

    ensure_refused(administrator, "kubectl --as=a delete namespace blue", WRONG_NAME).await
}

async fn restart_on_a_change(team: &Team, login: Login) -> Result<()> {
    let label = match login {
        Login::ServiceAccount => "vault-role: applications",
        Login::AppRole => "vault-approle: shop.apps",
    };

    let adapt = |text: &str| {
        let text = text.replace("vault-approle: shop.web", label).replace("shop", team.name);

        // The page's output has the database's name.
        text.replace(&format!("@db/{}", team.name), "@db/shop")
    };

    start_and_change(&team.developer, adapt).await
}

/// The other team's name starts with that of the removed team.
async fn remove_team(administrator: &Shell, team: &Team, other: &Team, login: Login) -> Result<()> {
    let name = team.name;
    delete_value(administrator, "/installation/teams", name).await?;
    follow(administrator, "remove").await?;
    administrator
        .one(&format!("kubectl wait --for=delete namespace/{name} namespace/{name}--pr-7 --timeout=90s"))
        .await?;

    if login == Login::AppRole {
        administrator.all(&steps(INSTALLATION, "install")?).await?;
    }

    let everything = "kubectl get namespaces,clusterrolebindings -o name && vault policy list &&
        vault list auth/kubernetes-vault-jwt/role && { vault list auth/kubernetes-vault/role || true; } &&
        helm get manifest kubernetes-vault -n kubernetes-vault";
    let left = administrator.one(everything).await?;
    let of_the_team = Regex::new(&format!(r"(?m)\b{name}(--|\.|$).*"))?;
    let found: Vec<&str> = of_the_team.find_iter(&left).map(|found| found.as_str()).collect();
    ensure!(found.is_empty(), "the team has left {found:?}");
    ensure_refused(&team.developer, &format!("vault kv get secret/{name}/web"), DENIED).await?;

    other.pipeline.one("kubectl -n $PREVIEW delete pod web").await?;
    start_preview_application(other).await?;
    other.developer.one("kubectl -n $TEAM get serviceaccount web && vault kv get secret/$TEAM/web").await.map(drop)
}

async fn ensure_refused(shell: &Shell, command: &str, words: &str) -> Result<()> {
    let printed = shell.one(&format!("! {command}")).await?;

    ensure!(printed.contains(words), "{command}: no {words:?} in {printed}");
    Ok(())
}

async fn check_pods(team: &Team, other: &Team, login: Login) -> Result<()> {
    let own = team.name;
    let foreign = other.name;
    let preview = format!("{own}--pr-7");
    let foreign_label = other.pipeline.one("printf %s $PREVIEW_LABEL").await?;

    // The most that a dishonest team could know and set up.
    team.pipeline.one(&format!("kubectl -n {preview} create serviceaccount web")).await?;
    if login == Login::AppRole {
        let foreign_id = follow(&other.developer, "role-id").await?;
        let copy = format!(
            r#"OWN=$(kubectl -n {own} get configmap kubernetes-vault-role-ids -o jsonpath='{{.data.{own}\.apps}}') &&
            for namespace in {own} {preview}; do
                kubectl -n $namespace patch configmap kubernetes-vault-role-ids \
                  --patch "data: {{{own}.apps: $OWN, {foreign}--previews: {foreign_id}}}" || exit
            done"#
        );
        team.developer.one(&copy).await?;
    }

    let (production_role, foreign_role) = match login {
        Login::ServiceAccount => (DENIED, "does not match"),
        Login::AppRole => ("AppRoleNotAllowed", "AppRoleNotAllowed"),
    };
    let attempts = [
        (preview.as_str(), "$PREVIEW_LABEL", own.to_owned(), DENIED),
        (&preview, "$PREVIEW_LABEL", format!("{foreign}--previews"), DENIED),
        (&preview, "$PRODUCTION_LABEL", own.to_owned(), production_role),
        (&preview, &foreign_label, format!("{foreign}--previews"), foreign_role),
        (own, "$PRODUCTION_LABEL", foreign.to_owned(), DENIED),
        (own, &foreign_label, format!("{foreign}--previews"), foreign_role),
    ];

    for (index, (namespace, label, directory, _)) in attempts.iter().enumerate() {
        let run = format!(
            r#"kubectl -n {namespace} run try-{index} --image=busybox --restart=Never --labels={label} \
              --overrides='{{"spec": {{"serviceAccountName": "web"}}}}' \
              --env='PASSWORD=vault:secret/{directory}/web#password' --command -- printenv PASSWORD"#
        );
        team.developer.one(&run).await?;
    }

    for (index, (namespace, _, _, words)) in attempts.iter().enumerate() {
        wait_for_refusal(&team.developer, &format!("kubectl -n {namespace} describe pod try-{index}"), words).await?;
    }
    Ok(())
}

async fn wait_for_refusal(shell: &Shell, describe: &str, words: &str) -> Result<()> {
    let description = poll_until(words, LIMIT, async || {
        let description = shell.one(describe).await?;
        let has_ended = description.contains("Succeeded") || description.contains("Failed\n");
        Ok((has_ended || description.contains(words)).then_some(description))
    })
    .await?;

    ensure!(description.contains(words) && !description.contains("Succeeded"), "no {words:?} in {description}");
    Ok(())
}
