//! Production and staging share a Vault. A second Vault has an installation `staging` too, for a third cluster. The user
//! always means staging. No cluster has a release, whose configuration would be more evidence.

use anyhow::{Context as _, Result, ensure};
use testbed::Testbed;

use super::helpers::{Site, token_with, write_kubeconfig};
use super::objects::{self, Objects};

struct Command {
    /// `$FILE` stands for the file.
    line: &'static str,
    /// Makes the command possible again.
    prepare: &'static str,
    /// Parts of the names of objects that the command must change. `NAME` stands for the installation.
    changes: &'static [&'static str],
    /// The paths of all rules that it needs, beside [`ALWAYS`].
    rules: &'static [&'static str],
}

const ALWAYS: [&str; 2] = ["sys/auth", "sys/capabilities-self"];
const REVOCATION: [&str; 5] = [
    "auth/token/accessors/",
    "auth/token/lookup-accessor",
    "auth/token/revoke-accessor",
    "identity/lookup/entity",
    "identity/entity/id/+",
];

/// `both COMMAND` runs it for each installation, with its name in `$N`.
const BOTH: &str = r#"both() {
    (N=production KUBECONFIG=$PRODUCTION && eval "$1") && (N=staging KUBECONFIG=$STAGING && eval "$1")
}"#;

/// A namespace that is still being deleted would count as a change of the next run.
const SETTLE: &str = "{ ! kubectl get namespace red 2> /dev/null | grep -q Terminating || kubectl wait --for=delete --timeout=1m namespace/red; }";

const COMMANDS: [Command; 9] = [
    Command {
        line: "apply more-$FILE",
        prepare: "k remove $N.yaml shop.api",
        changes: &["auth/NAME/role/shop.api", "acl/NAME_shop.api", "ConfigMap shop/"],
        rules: &[
            "sys/mounts",
            "auth/staging/*",
            "auth/staging-jwt/*",
            "staging-pki/*",
            "sys/policies/acl/staging_*",
            "sys/policies/acl/staging-controller",
            "sys/policies/acl/staging-applications",
        ],
    },
    Command {
        line: "apply more-$FILE -n shop",
        prepare: "k remove $N.yaml shop.api",
        changes: &["auth/NAME/role/shop.api", "acl/NAME_shop.api", "ConfigMap shop/"],
        rules: &["sys/mounts", "auth/staging/*", "sys/policies/acl/staging_*"],
    },
    Command {
        line: "remove $FILE shop.api",
        prepare: "k apply more-$N.yaml",
        changes: &["auth/NAME/role/shop.api", "acl/NAME_shop.api", "ConfigMap shop/"],
        rules: &["auth/staging/*", "sys/policies/acl/staging_*", "identity/entity-alias"],
    },
    Command {
        line: "lock-out $FILE shop.web",
        prepare: "k let-in $N.yaml shop.web",
        changes: &["identity/entity/id/"],
        rules: &["auth/staging/*", "auth/staging-jwt/*", "identity/entity-alias"],
    },
    Command {
        line: "let-in $FILE shop.web",
        prepare: "k lock-out $N.yaml shop.web",
        changes: &["ConfigMap shop/"],
        rules: &["auth/staging/*"],
    },
    Command {
        line: "trust $FILE",
        prepare: "{ kubernetes-vault keys --context testbed && cat old.pem; } | jq -Rs '{jwt_validation_pubkeys: [scan(\"-----B[^-]*-----[^-]*-----E[^-]*-----\")]}' | vault write auth/$N-jwt/config -",
        changes: &["auth/NAME-jwt/config"],
        rules: &["auth/staging-jwt/*"],
    },
    Command {
        line: "init staging --context testbed --file $FILE",
        prepare: "vault delete auth/$N/role/shop.web && vault delete $N-pki/roles/prometheus",
        changes: &["auth/NAME/role/shop.web", "NAME-pki/roles/prometheus", "ConfigMap shop/"],
        rules: &[
            "sys/mounts",
            "auth/staging/*",
            "auth/staging-jwt/*",
            "staging-pki/*",
            "sys/policies/acl/staging_*",
            "sys/policies/acl/staging-controller",
            "sys/policies/acl/staging-applications",
            "sys/policies/acl/staging-administrator",
            "identity/lookup/entity",
            "identity/entity/id/+",
        ],
    },
    Command {
        line: "remove $FILE red",
        prepare: "k apply team-$N.yaml",
        changes: &["auth/NAME-jwt/role/red--previews", "acl/NAME_red--developers", "Namespace /red"],
        rules: &["auth/staging/*", "auth/staging-jwt/*", "sys/policies/acl/staging_*"],
    },
    Command {
        line: "remove $FILE --all",
        prepare: "{ k remove $N.yaml red || true; } && rm $N.yaml && k init $N --context testbed --store $N-secret --application shop.web",
        changes: &["auth/NAME/", "auth/NAME-jwt/", "NAME-pki/", "ConfigMap shop/"],
        rules: &[
            "sys/mounts",
            "auth/staging/*",
            "auth/staging-jwt/*",
            "sys/auth/staging",
            "sys/auth/staging-jwt",
            "sys/mounts/staging-pki",
            "sys/policies/acl/staging*",
        ],
    },
];

/// Each with whether the command must work.
const SETTINGS: [(&str, bool); 12] = [
    ("FILE=production.yaml KUBECONFIG=$PRODUCTION", false),
    ("KUBECONFIG=$PRODUCTION", false),
    ("KUBECONFIG=$THIRD", false),
    ("KUBECONFIG=missing", false),
    ("KUBECONFIG=reader.json", false),
    ("KUBECONFIG=nobody.json", false),
    ("$SECOND_VAULT", false),
    ("$SECOND_VAULT KUBECONFIG=$THIRD", false),
    ("VAULT_TOKEN=$PRODUCTION_TOKEN", false),
    ("FILE=production.yaml", false),
    ("FILE=second.yaml", false),
    (
        "INSTALLATION=production KV_MOUNT=production-secret NAMESPACE=shop SERVICE=other POD_VAULT_ADDR=https://other",
        true,
    ),
];

const SET_UP: &str = r#"kubectl create namespace shop &&
    k init $N --context testbed --store $N-secret --application shop.web --service-account-login &&
    cp $N.yaml more-$N.yaml && add-values more-$N.yaml <<< 'installation: {applications: {shop: {api: {}}}}' &&
    cp $N.yaml team-$N.yaml && add-values team-$N.yaml <<< 'installation: {teams: {red: {login: service-account}}}'"#;

/// The shell has production's Vault, and staging's cluster.
struct Sites {
    production: Site,
    staging: Site,
}

impl Sites {
    async fn start(third: &Testbed) -> Result<Self> {
        let (production, staging) = tokio::try_join!(Site::start(false), Site::start(false))?;
        let second = staging.run(r#"printf 'VAULT_ADDR=%s VAULT_CACERT=%s' "$VAULT_ADDR" "$VAULT_CACERT""#).await?;
        let (own, third) = (staging.bed.kubeconfig(), third.kubeconfig());
        let clusters = format!("PRODUCTION=$KUBECONFIG STAGING='{}' THIRD='{}'", own.display(), third.display());

        let token = staging.run("vault token create -field=token").await?;
        production
            .run(&format!("{clusters} SECOND_TOKEN={token} SECOND_VAULT='{second}' && KUBECONFIG=$STAGING"))
            .await?;
        Ok(Self { production, staging })
    }

    fn beds(&self) -> [&Testbed; 2] {
        [&self.production.bed, &self.staging.bed]
    }

    async fn both(&self, command: &str) -> Result<()> {
        let command = command.replace('\'', r"'\''");

        self.production.run(&format!("{BOTH}\nboth '{command}'")).await.map(drop)
    }

    async fn refuses(&self, command: &str, words: &str) -> Result<()> {
        self.production.refuses_in(&self.beds(), command, words).await
    }
}

pub(super) async fn each_command(third: &Testbed) -> Result<()> {
    let sites = Box::pin(Sites::start(third)).await?;
    let (site, vault) = (&sites.production, &sites.production.bed);
    sites.both(SET_UP).await?;
    add_users_and_second_vault(&sites).await?;

    for command in &COMMANDS {
        let revocation = if ["remove", "lock-out", "let-in"].iter().any(|word| command.line.starts_with(word)) {
            &REVOCATION[..]
        } else {
            &[]
        };
        let rules = [&ALWAYS, command.rules, revocation].concat();
        let mut settings = Vec::from(SETTINGS.map(|(setting, must_work)| (setting.to_owned(), must_work)));

        // The last token shows that no other rule matters.
        for lacking in rules.iter().copied().chain([""]) {
            let rule = |path: &&str| {
                let capabilities = if *path == lacking {
                    r#""deny""#
                } else {
                    r#""create", "read", "update", "delete", "list", "sudo""#
                };
                format!("path \"{path}\" {{ capabilities = [{capabilities}] }}\n")
            };
            let token =
                token_with(vault, &format!("token-{}", settings.len()), &String::from_iter(rules.iter().map(rule)))
                    .await?;
            settings.push((format!("VAULT_TOKEN={token}"), lacking.is_empty()));
        }

        let mut before = None;
        for (setting, must_work) in settings {
            let context = format!("{setting} {}", command.line);
            if before.is_none() {
                sites.both(&format!("{SETTLE} && {} && {SETTLE}", command.prepare)).await.context(context.clone())?;
                before = Some(objects::read(&sites.beds()).await?);
            }

            let line = format!("(export FILE=staging.yaml {setting}; k {})", command.line);
            let name = if setting.starts_with("FILE=production.yaml") { "production" } else { "staging" };
            let result = site.run(&line).await;
            ensure!(result.is_ok() || !must_work, "{context} is refused: {result:?}");

            let after = objects::read(&sites.beds()).await?;
            let has_worked =
                judge(command, name, &result, before.as_ref().context("no objects")?, &after).context(context)?;
            if has_worked {
                before = None;
            }
        }
    }

    tokio::join!(sites.production.bed.stop(), sites.staging.bed.stop());
    Ok(())
}

async fn reads_another_store(sites: &Sites) -> Result<()> {
    let apply = |keys: &str| {
        let application = "applications: {default: {web: {read: [secret/shop/web]}}}";
        format!("sed 's|^  store: own$|&\\n  {application}{keys}|' staging.yaml > edited.yaml && k apply edited.yaml")
    };

    let record = |store: &str| {
        format!(r#"echo '{{"options": {{"kv_mount": "{store}"}}}}' | vault write sys/auth/production/tune -"#)
    };
    sites.production.run(&record("")).await?;
    sites.refuses(&apply(""), "secret/ may be the store of the installation production").await?;

    // A wildcard also reaches the stores below it, and a store that is mounted later.
    let above = |keys: &str| apply(keys).replace("secret/shop/web", "teams/*");
    sites.production.run(&record("teams/production")).await?;
    sites.refuses(&above(""), "teams/production/ is the store of the installation production").await?;
    sites.production.run(&above("\\n  sharesStore: true")).await?;
    sites.production.run(&above("")).await?;
    sites.production.run(&record("secret")).await?;

    sites.refuses(&apply(""), "secret/ is the store of the installation production").await?;
    sites.production.run(&apply("\\n  sharesStore: true")).await?;
    // The policy has the rule now.
    sites.production.run(&apply("")).await?;
    sites.production.run("k remove staging.yaml default.web").await?;

    // So many earlier grants must not need a round of requests each.
    let many = Vec::from_iter((0..120).map(|number| format!("a{number}: {{read: [secret/shop/web]}}"))).join(", ");
    for keys in ["\\n  sharesStore: true", ""] {
        let edit = format!("s|^  store: own$|&\\n  applications: {{default: {{{many}}}}}{keys}|");
        sites.production.run(&format!("sed '{edit}' staging.yaml > edited.yaml && k apply edited.yaml")).await?;
    }

    Ok(())
}

async fn add_users_and_second_vault(sites: &Sites) -> Result<()> {
    let site = &sites.production;
    let policy = site.run("vault policy read production-administrator").await?;
    site.run(&format!("PRODUCTION_TOKEN={}", token_with(&site.bed, "of-production", &policy).await?)).await?;

    // The third cluster is shared with other cases, so this changes nothing there.
    let second = "(export $SECOND_VAULT KUBECONFIG=$THIRD; k init staging --context testbed --store secret --file second.yaml &&
        vault write -f auth/staging/role/shop.web && vault write -f auth/staging/role/shop.api) && cp second.yaml more-second.yaml";
    site.run(second).await?;
    site.run("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 | openssl pkey -pubout > old.pem").await?;

    // The reader may read all that a command reads, and change nothing.
    for user in ["reader", "nobody"] {
        write_kubeconfig(&site.shell, &sites.staging.bed, user).await?;
    }
    let rules = "[{apiGroups: ['*'], resources: ['*'], verbs: [get, list]}, {nonResourceURLs: ['*'], verbs: [get]}]";
    let role = format!(
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {{name: reader}}\nrules: {rules}"
    );
    site.run(&format!("kubectl create -f - <<< \"{role}\" && kubectl create clusterrolebinding reader --clusterrole=reader --user=reader"))
        .await
        .map(drop)
}

/// Returns whether the command has done what its file says. Otherwise it has failed, and changed nothing.
fn judge(command: &Command, name: &str, result: &Result<String>, before: &Objects, after: &Objects) -> Result<bool> {
    let changed = objects::changed(before, after);
    let printed = match result {
        Ok(printed) => printed,
        Err(error) => {
            ensure!(changed.is_empty(), "it has changed {changed:?}, and then failed: {error:#}");
            ensure!(format!("{error:#}").contains("Nothing was changed: "), "it names no cause: {error:#}");
            return Ok(false);
        }
    };

    // The second Vault is right for the file `second.yaml` only together with the third cluster, so it never changes.
    let cluster = if name == "production" { "cluster-0 " } else { "cluster-1 " };
    let is_of_file = |object: &String| {
        let content = [before, after].map(|objects| objects.get(object).map_or_default(ToString::to_string)).concat();
        let is_in_vault = if object.contains(" identity/") {
            content.contains(&format!("\"auth/{name}"))
        } else {
            object.contains(name)
        };
        object.starts_with(cluster) || object.starts_with("vault-0 ") && is_in_vault
    };
    // Vault deletes the aliases of a mount in its own time.
    let is_orphan = |object: &String| object.contains(" identity/") && command.line.ends_with("--all");
    ensure!(
        changed.iter().all(|object| is_of_file(object) || is_orphan(object)),
        "it has changed {changed:?}:\n{printed}"
    );

    for part in command.changes.iter().map(|part| part.replace("NAME", name)) {
        ensure!(
            changed.iter().any(|object| object.contains(&part)),
            "it has not changed {part}, but {changed:?}:\n{printed}"
        );
    }
    Ok(true)
}

/// Nothing can be proven for a new or a rebuilt cluster.
pub(super) async fn first_runs(third: &Testbed) -> Result<()> {
    let sites = Box::pin(Sites::start(third)).await?;
    let site = &sites.production;
    let production = "KUBECONFIG=$PRODUCTION k init production --context testbed --store secret --application shop.web";
    site.run(&format!("kubectl --kubeconfig $PRODUCTION create namespace shop && {production}")).await?;

    let staging = "k init staging --context testbed";
    for (command, words) in [
        ("k init staging --store own".to_owned(), "name the cluster with --context"),
        (format!("KV_MOUNT=own {staging}"), "name the KV store"),
        (format!("{staging} --store secret"), "is the store of the installation production"),
        (format!("KUBECONFIG=$PRODUCTION {staging} --store own"), "this is the cluster of the installation production"),
        (format!("KUBECONFIG=$PRODUCTION {staging} --store own --share-cluster"), "another namespace or --service"),
        (format!("{staging} --store own --file production.yaml"), "belongs to the installation production"),
        (format!("{staging} --store own --file missing/staging.yaml"), "cannot write missing/staging.yaml"),
        (format!("{staging} --store own --pod-vault-addr http://vault:8200"), "lacks TLS"),
        (
            "k init production --context testbed --store secret --file other.yaml".to_owned(),
            "belongs to another cluster",
        ),
        (format!("export $SECOND_VAULT; {production}"), "this is not the Vault of production.yaml"),
        (format!("export $SECOND_VAULT; {production} --file new.yaml"), "is not from this Vault"),
        (
            "export $SECOND_VAULT; VAULT_TOKEN=$SECOND_TOKEN k lock-out production.yaml shop.web".to_owned(),
            "this is not the Vault of production.yaml",
        ),
    ] {
        sites.refuses(&command, words).await?;
    }

    site.run(&format!("{staging} --store own")).await?;
    sites
        .refuses(
            "KUBECONFIG=$PRODUCTION k trust staging.yaml --rebuilt --context testbed",
            "the installation production",
        )
        .await?;
    sites
        .refuses("sed 's/store: own/store: secret/' staging.yaml > edited.yaml && k apply edited.yaml", "sharesStore")
        .await?;

    reads_another_store(&sites).await?;

    sites.refuses("KUBECONFIG=$THIRD k trust staging.yaml", "this is not the cluster of staging.yaml").await?;
    site.run("KUBECONFIG=$THIRD k trust staging.yaml --rebuilt --context testbed").await?;
    sites.refuses("k apply staging.yaml", "this is not the cluster of staging.yaml").await?;

    moves(&sites, production).await?;
    tokio::join!(sites.production.bed.stop(), sites.staging.bed.stop());
    Ok(())
}

async fn moves(sites: &Sites, production: &str) -> Result<()> {
    let site = &sites.production;
    let release = "helm template kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --values production.yaml \
        --set injection.apiVersion=v1,injection.validation.enabled=false,injection.enabled=false,restarts.enabled=false \
        -s templates/installation.yaml | kubectl apply -f -";
    site.run(&format!("KUBECONFIG=$PRODUCTION && kubectl create namespace kubernetes-vault && {release} && cp production.yaml old.yaml")).await?;

    sites
        .refuses("export $SECOND_VAULT; k init new --context testbed --store own", "has the release kubernetes-vault/")
        .await?;
    sites.refuses(&format!("export $SECOND_VAULT; {production} --move"), "Correct that value and vault.caCert").await?;
    let edit = r#"sed -i -e "s|^  addr: .*|  addr: $VAULT_ADDR|" -e 's/^  store: .*/& # stays/' production.yaml"#;
    let unmanaged = "add-values edited.yaml <<< 'installation: {unmanaged: [auth/production/role/shop.web]}'";
    let edited =
        format!("cp production.yaml edited.yaml && {unmanaged} && {}", edit.replace("production.yaml", "edited.yaml"));
    sites
        .refuses(
            &format!("export $SECOND_VAULT; {edited} && {production} --move --file edited.yaml"),
            "this Vault lacks",
        )
        .await?;
    site.says(&format!("(export $SECOND_VAULT; {edit} && {production} --move)"), "replace shop.web").await?;
    site.run("grep 'store: secret # stays' production.yaml && grep \"replaces: $(sed -n 's/^  id: //p' old.yaml)\" production.yaml").await?;

    // The old Vault still trusts the cluster.
    site.run(release).await?;
    sites.refuses("k apply old.yaml", "Use the file of that release").await
}
