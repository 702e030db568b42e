//! `init`. It creates the mounts, writes the file with their id, and then does what `apply` does.
//!
//! Must never happen: a cluster or a store of another installation that the user has not asked for.

use serde_json::{Value, json};
use util::output::{EXIT_OK, fail, print};

use super::free_cluster::{self, Claim};
use super::values::{self, Source};
use super::{adopt, guard, sample, trust};
use crate::failure::{Failure, Result, refuse};
use crate::file::{Application, Draft, File, Installation, PRODUCT, STATIC_MOUNT, write};
use crate::flags::Init;
use crate::observed::{Observed, text};
use crate::plan::{Action, Plan, Stage};
use crate::proofs::{self, Trust};
use crate::release;
use crate::report::Report;
use crate::session::Session;
use crate::wanted::{self, DESCRIPTION, Planner, administrator, record};

/// Once Vault has the keys, a second run adopts the installation. It then needs the store, and the role for its proof.
const FIRST_MOUNTS: Stage = trust::KEYS - 2;
const PROOF_ROLE: Stage = trust::KEYS - 1;
const APPROLE_MOUNT: Stage = trust::KEYS + 1;
const FILE: Stage = APPROLE_MOUNT + 2;

/// These stand for the id until the mount exists.
const NEW_APPROLE_MOUNT: &str = "auth_approle_new";
const NEW_JWT_MOUNT: &str = "auth_jwt_new";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Vault trusts no cluster under this name yet.
    New,
    /// Vault has the installation, and the file lacks its id.
    Adoption,
    /// The file has the id of this Vault.
    Repetition,
}

/// What `init` has decided before it plans.
struct Start<'a> {
    flags: &'a Init,
    kind: Kind,
    /// The file without this run's `installation`.
    draft: Draft,
    file: File,
    address: String,
    notes: Vec<String>,
}

pub(crate) fn print_policy(flags: &Init) -> u8 {
    let mut installation = Installation { id: NEW_APPROLE_MOUNT.to_owned(), ..Installation::default() };
    add_flags(&mut installation, flags, None);
    if !flags.has_jwt_mount() {
        "any".clone_into(&mut installation.cluster);
    }

    let values = json!({"vault": {"pkiMount": flags.own.pki_mount}});
    match (Draft { installation, values, text: String::new() }).finish("the command line") {
        Ok(file) => print(&administrator::rules(&file), EXIT_OK),
        Err(failure) => fail(&failure.message, failure.code),
    }
}

pub(crate) async fn run(flags: &Init, namespace: Option<&str>, report: &mut Report) -> Result<()> {
    let path = flags.file.clone().unwrap_or_else(|| format!("{}.yaml", flags.name));
    let old = std::fs::symlink_metadata(&path).is_ok().then(|| Draft::read(&path)).transpose()?;
    check_command_line(flags, namespace, old.as_ref(), &path)?;
    if flags.common.yes {
        write::check_writable(&path)?;
    }

    let mut session = Session::start(&flags.name, report).await?;
    session.connect_cluster(&flags.common).await;
    let mut start = Start::decide(flags, namespace, old.as_ref(), &path, &mut session).await?;

    // The first plan has all steps, so that all permissions are checked before the first change.
    let old_text = old.map_or_default(|old| old.text);
    let mut plan = session.decide(|seen| start.plan(seen)).await?;
    if start.text()? != old_text {
        plan.add(FILE, format!("write {path}"), Action::WriteFile);
    }
    plan.notes.append(&mut start.notes);
    if !session.propose(&plan).await? {
        return Ok(());
    }

    plan.stages.retain(|stage, _| *stage < FILE);
    session.apply(&plan).await?;
    let id_mount = start.file.id_mount();
    let accessor =
        session.decide(|seen| Ok(seen.auth_mount(&id_mount)?.map(|mount| text(&mount["accessor"]).to_owned()))).await?;
    start.file.installation.id = accessor.ok_or_else(|| Failure::unknown(format!("auth/{id_mount} has vanished.")))?;

    let new_text = start.text()?;
    if new_text != old_text {
        write::save(&path, &new_text)?;
    }
    let rest = session.decide(|seen| start.rest(seen)).await?;
    session.apply(&rest).await?;
    proofs::cluster(&start.file, &session.servers, &mut session.seen, proofs::DEFAULT).await?;

    session.report.count_all_as_done();
    session.report.outcome = session.decide(|seen| Ok(outcome(&start.file, flags, seen))).await?;
    Ok(())
}

fn outcome(file: &File, flags: &Init, seen: &Observed) -> String {
    let path = &file.path;
    let namespace = &file.installation.namespace;

    // Helm refuses a second release with the same objects. A user who may not read its Secrets cannot run it either.
    let installed = release::helm_values(seen, namespace, &file.service).ok().flatten();
    let release = installed.map_or_else(|| file.service.to_string(), |(name, _)| name);

    let context = flags.common.kubeconfig.context.as_deref().unwrap_or_default().replace('\'', r"'\''");
    let next = if file.has_jwt_mount() {
        format!(
            "This installs or upgrades the chart:\n\n  helm upgrade --install {release} \"$CHART\" -n {namespace} --create-namespace --wait --values {path} \
             --kube-context '{context}'"
        )
    } else {
        "docs/other-installations.md says how to install the controller.".to_owned()
    };

    format!("Vault is ready. Keep {path} in Git, and make each later change there. {next}")
}

fn check_command_line(flags: &Init, namespace: Option<&str>, old: Option<&Draft>, path: &str) -> Result<()> {
    if flags.common.kubeconfig.context.as_deref().unwrap_or_default().is_empty() {
        return Err(Failure::invalid(
            "name the cluster with --context. `kubectl config get-contexts` lists the names.",
        ));
    }
    if flags.own.static_token && &*flags.name != STATIC_MOUNT {
        return Err(Failure::invalid(
            "with --static-token, the name is that of the manifests' AppRole mount: approle.",
        ));
    }
    let Some(Draft { installation, values, .. }) = old else { return Ok(()) };

    let jwt_owner = |mount: &Value| text(mount).strip_suffix("-jwt").unwrap_or_default().to_owned();
    let vault = &values["config"]["vault"];
    let owners = [
        installation.name.to_string(),
        text(&vault["approleMount"]).to_owned(),
        jwt_owner(&values["serviceAccountLogin"]["mount"]),
    ];
    if let Some(owner) = owners.iter().find(|owner| !owner.is_empty()).filter(|owner| **owner != *flags.name) {
        refuse!("{path} belongs to the installation {owner}. Name another file with --file.");
    }

    for (key, stated, in_file) in
        [("store", flags.store.as_deref(), &*installation.store), ("namespace", namespace, &installation.namespace)]
    {
        if stated.is_some_and(|stated| !in_file.is_empty() && stated != in_file) {
            refuse!("{path} has the {key} {in_file}. To change that, edit the file, and run `apply`.");
        }
    }
    if !installation.id.is_empty() && installation.cluster.is_empty() && !flags.has_jwt_mount() {
        refuse!("the installation of {path} has a JWT mount. Name another file with --file.");
    }
    Ok(())
}

fn add_flags(installation: &mut Installation, flags: &Init, namespace: Option<&str>) {
    installation.name = flags.name.clone();
    if installation.namespace.is_empty() {
        installation.namespace = namespace.unwrap_or(PRODUCT).parse().unwrap_or_default();
    }
    if let Some(store) = &flags.store {
        installation.store = store.clone();
    }

    installation.shares_store |= flags.wishes.share_store;
    installation.static_token |= flags.own.static_token;
    installation.service_account_login |= flags.service_account_login || flags.no_controller;
    for (namespace, name) in &flags.application {
        installation.add(namespace.clone(), name.clone(), Application::default());
    }
    if let Some(pki) = flags.own.pki_mount.as_ref().filter(|_| flags.own.use_existing_pki) {
        installation.unmanaged.insert(format!("sys/mounts/{pki}"));
    }
}

impl<'a> Start<'a> {
    async fn decide(
        flags: &'a Init,
        namespace: Option<&str>,
        old: Option<&Draft>,
        path: &str,
        session: &mut Session<'_>,
    ) -> Result<Self> {
        let address = flags.pod_vault_addr.clone().unwrap_or_else(|| session.servers.vault.address().to_owned());
        let source = Source {
            flags,
            address: &address,
            vault_namespace: session.servers.vault.namespace().trim_matches('/').to_owned(),
        };

        let (kind, draft, file, notes) = session.decide(|seen| first_file(&source, namespace, old, path, seen)).await?;
        let mut start = Self { flags, kind, draft, file, address, notes };

        start.check_cluster(session).await?;
        if kind == Kind::Adoption {
            let (installation, notes) = session.decide(|seen| adopt::complete(&start.file, seen)).await?;
            start.file.installation = installation;
            start.notes.extend(notes);
        }
        Ok(start)
    }

    async fn check_cluster(&self, session: &mut Session<'_>) -> Result<()> {
        let file = &self.file;
        let wishes = &self.flags.wishes;
        if self.kind == Kind::Repetition && !wishes.rebuilt {
            return proofs::cluster(file, &session.servers, &mut session.seen, proofs::DEFAULT).await;
        }

        if self.kind == Kind::New || wishes.rebuilt || wishes.share_approles {
            let claim =
                Claim { file, address: &self.address, may_share: wishes.share_cluster, is_move: wishes.is_move };
            return free_cluster::check(&claim, session).await;
        }
        if !file.has_jwt_mount() {
            return session.decide(|seen| adopt::check_evidence(file, seen, &self.address)).await;
        }

        match proofs::trust_of(&file.jwt_mount(), &session.servers, &mut session.seen, proofs::DEFAULT).await? {
            Trust::ThisCluster => session.decide(|seen| adopt::check_release(file, seen)).await,
            Trust::OtherCluster => refuse!(
                "the installation {} in this Vault belongs to another cluster. Check --context. A second cluster needs another name \
                 and its own store. Only if this cluster replaces the old one, pass --rebuilt.",
                file.name()
            ),
            Trust::Unknown(why) => {
                Err(Failure::unknown(format!("cannot prove that this is the cluster of {}: {why}", file.name())))
            }
        }
    }

    fn text(&self) -> Result<String> {
        write::with_installation(&self.draft, &self.file.installation, &self.file.path)
    }

    fn plan(&self, seen: &Observed) -> Result<Plan> {
        let file = &self.file;
        let mut plan = Plan::default();

        if file.has_jwt_mount() {
            if self.kind == Kind::New || self.flags.wishes.rebuilt {
                plan = trust::plan(file, seen, &self.flags.keys, true)?;
            } else if self.flags.keys.jwks_url.is_some() || self.flags.keys.copy_keys {
                plan.notes
                    .push(format!("The keys stay as they are. To change them: kubernetes-vault trust {}", file.path));
            }

            let mount = file.jwt_mount();
            if seen.auth_mount(&mount)?.is_none() {
                let mut body = json!({"type": "jwt", "description": DESCRIPTION});
                if file.id_mount() == mount {
                    body["options"] = record::of(file).into();
                }
                plan.add(FIRST_MOUNTS, format!("enable JWT auth at auth/{mount}"), wanted::enable_auth(&mount, body));
            }
        }
        if self.flags.wishes.rebuilt {
            guard::add(file, seen, trust::KEYS, &mut plan);
        }
        if file.id_mount() == file.name() && seen.auth_mount(file.name())?.is_none() {
            wanted::approle_mount(file, &mut plan, APPROLE_MOUNT);
        }

        let store = &file.installation.store;
        if seen.secrets_mount(store)?.is_none() && self.kind != Kind::Adoption {
            Planner::new(file, seen).check_free_path(store)?;
            let body = json!({"type": "kv", "options": {"version": "2"}});
            plan.add(
                FIRST_MOUNTS,
                format!("enable a KV store of version 2 at {store}/"),
                Action::update(format!("sys/mounts/{store}"), body),
            );
        }

        let mut rest = self.rest(seen)?;
        self.check_role_ids(&rest)?;
        if self.flags.wishes.is_move {
            if !rest.missing.is_empty() {
                refuse!(
                    "this Vault lacks {}. Delete each in installation.unmanaged, and edit it again after the move.",
                    rest.missing.join(", ")
                );
            }
            plan.notes.push("No lock-out moves with the cluster. Repeat each one in this Vault.".to_owned());
        }
        let proof_role = file.jwt_role_path(proofs::ROLE);
        for (stage, step) in
            rest.stages.into_iter().flat_map(|(stage, steps)| steps.into_iter().map(move |step| (stage, step)))
        {
            let is_proof_role = matches!(&step.action, Action::Write { path, .. } if *path == proof_role);
            plan.stages.entry(if is_proof_role { PROOF_ROLE } else { stage }).or_default().push(step);
        }
        plan.notes.append(&mut rest.notes);
        Ok(Plan { left_to_do: rest.left_to_do, ..plan })
    }

    fn rest(&self, seen: &Observed) -> Result<Plan> {
        let mut planner = Planner::new(&self.file, seen);
        planner.add_all(None)?;
        planner.administrator()?;

        if self.file.installation.static_token {
            let used = release::address_in_secret(seen, &self.file.installation.namespace)?;
            let used = used.filter(|used| !release::is_same_address(used, &self.address));
            if let Some(used) = used.as_ref().filter(|_| self.kind == Kind::New && !self.flags.wishes.is_move) {
                refuse!(
                    "the controller's Secret has a token for {used}. Check --context and VAULT_ADDR. A move to this Vault needs --move."
                );
            }
            planner.token_secret(used.is_some() && self.flags.wishes.is_move, || {
                values::checked_address(self.flags, &self.address)
            })?;
        }
        if self.flags.own.sample {
            sample::add(&mut planner)?;
        }

        // The chart comes after `init`, and brings the namespace.
        let mut plan = planner.plan;
        let waits_for_chart = plan.left_to_do.extract_if(.., |item| item.ends_with(wanted::INSTALL_THE_CHART));
        plan.notes.extend(waits_for_chart.map(|item| format!("{item} Then run `apply`.")));
        Ok(plan)
    }

    /// The cluster's own role_ids show that it uses another Vault, also if it has no release at the moment.
    fn check_role_ids(&self, plan: &Plan) -> Result<()> {
        let wishes = &self.flags.wishes;
        if self.kind == Kind::Repetition || wishes.is_move || wishes.rebuilt {
            return Ok(());
        }

        if let Some(approle) = plan.replaced_role_ids.first() {
            refuse!(
                "the cluster has a role_id for {approle} that is not from this Vault. Check VAULT_ADDR and --context. Only to move \
                 the cluster to this Vault, pass --move."
            );
        }
        Ok(())
    }
}

/// Returns the file as far as the command line and the mounts tell it.
fn first_file(
    source: &Source<'_>,
    namespace: Option<&str>,
    old: Option<&Draft>,
    path: &str,
    seen: &Observed,
) -> Result<(Kind, Draft, File, Vec<String>)> {
    let flags = source.flags;
    let has_jwt_mount = flags.has_jwt_mount() && old.is_none_or(|old| old.installation.cluster.is_empty());
    let accessors = [seen.auth_mount(&flags.name)?, seen.auth_mount(&format!("{}-jwt", flags.name))?];
    let [approle_id, jwt_id] = accessors.map(|mount| mount.map(|mount| text(&mount["accessor"])));
    let is_of_this_vault = |id: &str| [approle_id, jwt_id].contains(&Some(id));
    let is_proven = old.is_some_and(|old| is_of_this_vault(&old.installation.id));
    let exists = is_proven || exists_in_vault(flags, has_jwt_mount, seen)?;

    let controller = adopt::controller(flags, namespace, old, has_jwt_mount && exists, seen)?;
    let (draft, notes) = values::draft(source, old, &controller, exists, seen)?;
    let mut installation = draft.installation.clone();
    add_flags(&mut installation, flags, Some(&controller.namespace));

    let kind = match installation.id.as_str() {
        "" if exists => Kind::Adoption,
        "" => Kind::New,
        _ if is_proven => Kind::Repetition,
        // The file is lost, and the id comes from the release.
        id if is_of_this_vault(id) => Kind::Adoption,
        _ if !flags.wishes.is_move => {
            refuse!(
                "this is not the Vault of {path}: no mount has its id. Check VAULT_ADDR and VAULT_NAMESPACE. A move to another Vault needs --move."
            );
        }
        _ => {
            installation.replaces = installation.id.clone();
            if exists { Kind::Adoption } else { Kind::New }
        }
    };

    if kind != Kind::Repetition {
        let wants_approles = draft.values["controller"]["enabled"] != false;
        let id = approle_id.or(wants_approles.then_some(NEW_APPROLE_MOUNT)).or(jwt_id);
        id.unwrap_or(NEW_JWT_MOUNT).clone_into(&mut installation.id);
        if !has_jwt_mount {
            installation.cluster = proofs::cluster_uid(seen)?;
        }

        check_address(source, &draft, kind, path)?;
        choose_store(&mut installation, kind, seen)?;
    }

    let file = Draft { installation, ..draft.clone() }.finish(path)?;
    Ok((kind, draft, file, notes))
}

/// The controller can use each AppRole of its mount, so a mount with our name must not belong to others.
fn exists_in_vault(flags: &Init, has_jwt_mount: bool, seen: &Observed) -> Result<bool> {
    let name = &*flags.name;
    if !has_jwt_mount {
        return match seen.auth_mount(name)? {
            Some(mount) if mount["type"] != "approle" => refuse!("auth/{name} is not AppRole auth."),
            Some(_) if flags.own.own_login => Ok(true),
            None if flags.own.own_login => {
                refuse!("Vault has no AppRole mount {name}/. Check the name and VAULT_ADDR.")
            }
            Some(_) => Ok(seen.vault(wanted::TOKEN_ROLE)?.is_some()),
            None => Ok(false),
        };
    }

    let jwt_mount = format!("{name}-jwt");
    for (path, kind) in [(name, "approle"), (&jwt_mount, "jwt")] {
        if seen.auth_mount(path)?.is_some_and(|mount| mount["description"] != DESCRIPTION || mount["type"] != kind) {
            refuse!(
                "auth/{path} belongs to others. Choose another name. To manage the applications of your own AppRole mount, pass --own-login."
            );
        }
    }
    Ok(seen.auth_mount(&jwt_mount)?.is_some() && seen.vault(&format!("auth/{jwt_mount}/config"))?.is_some())
}

/// Pods would log in at another Vault than the one that is set up here.
fn check_address(source: &Source<'_>, draft: &Draft, kind: Kind, path: &str) -> Result<()> {
    let in_file = text(&draft.values["vault"]["addr"]);
    let is_stated = kind == Kind::New || source.flags.wishes.is_move;

    if is_stated && !in_file.is_empty() && !release::is_same_address(in_file, source.address) {
        refuse!(
            "vault.addr in {path} is {in_file}, and this Vault is {}. Correct that value and vault.caCert, or VAULT_ADDR. If both \
             addresses are the same Vault, pass the first one as --pod-vault-addr.",
            source.address
        );
    }
    Ok(())
}

fn choose_store(installation: &mut Installation, kind: Kind, seen: &Observed) -> Result<()> {
    let name = installation.name.clone();
    let recorded = record::recorded(seen, &name, record::STORE)?;
    if installation.store.is_empty() {
        let missing = || {
            Failure::invalid("name the KV store of this cluster's applications with --store, such as --store secret.")
        };
        installation.store = recorded.parse().map_err(|_| missing())?;
    }

    let store = &*installation.store;
    if kind == Kind::Adoption && !recorded.is_empty() && recorded != store {
        refuse!(
            "Vault has recorded {recorded} as the store of {name}. Adopt it with that store. Then you can edit the file, and run `apply`."
        );
    }
    if installation.shares_store {
        return Ok(());
    }

    let remedy = "so namespaces with the same name would read the same secrets. Name another store. If you want to share it, pass --share-store.";
    if let Some(other) = record::other_user(seen, &name, store)? {
        refuse!("{store}/ is the store of the installation {other}, {remedy}");
    }
    if let Some(other) = record::unrecorded_user(seen, &name, store)?.filter(|_| kind == Kind::New)
        && seen.secrets_mount(store)?.is_some()
    {
        refuse!("{store}/ may be the store of the installation {other}, {remedy}");
    }
    Ok(())
}
