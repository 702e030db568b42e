//! `lock-out`.
//!
//! Must never happen: a success while a token of the name still works, or a lock-out that hits another client.

use serde_json::Value;

use crate::failure::{Failure, Result, refuse};
use crate::file::{File, Login};
use crate::flags::{Client, ClientName};
use crate::names::split_application;
use crate::observed::{Observed, strings, text};
use crate::plan::{Action, Logins, Plan, Stage};
use crate::report::Report;
use crate::session::Session;
use crate::wanted::service_accounts::{ACCOUNT_CLAIM, NAMESPACE_CLAIM, subject};
use crate::wanted::teams;
use crate::{objects, proofs};

pub(super) const ENTITIES: Stage = 0;
pub(super) const TOKENS: Stage = 4;

pub(super) struct Auth<'a> {
    pub(super) path: &'a str,
    pub(super) kind: &'a str,
    pub(super) accessor: &'a str,
}

/// The steps for one name, and the logins whose tokens they revoke.
#[derive(Default)]
pub(super) struct LockOut {
    pub(super) plan: Plan,
    pub(super) logins: Vec<Logins>,
}

pub(crate) async fn run(flags: &Client, report: &mut Report) -> Result<()> {
    let file = File::read(&flags.file)?;
    let mut session = Session::in_vault_of(&file, report).await?;

    // Only the cluster knows the UID of an account. If it is down, the tokens are revoked all the same.
    let mut without_cluster = None;
    if session.decide(|seen| Ok(auth_of(&file, seen, flags)?.kind == "kubernetes")).await? {
        match session.prove_cluster(&file, &flags.common, None).await {
            Err(failure) if failure.code != util::output::EXIT_FAILURE => without_cluster = Some(failure),
            result => result?,
        }
    }

    let plan = session.decide(|seen| plan(&file, seen, flags, without_cluster.is_none())).await?;
    session.propose_and_apply(&plan).await?;

    let revoked = session.report.revoked_tokens;
    if let Some(failure) = without_cluster {
        return Err(Failure::unknown(format!(
            "it may still log in, because its UID is unknown. Revoked tokens: {revoked}. The cause: {}",
            failure.message
        )));
    }
    // Without a login to stop, only its tokens show that the name is right.
    let name = flags.name.to_string();
    if session.report.is_confirmed && revoked == 0 && !plan.stages.contains_key(&ENTITIES) {
        session.report.has_started = false;
        return Err(no_login(&file, &name));
    }

    session.report.is_unproven = plan.is_unproven && revoked == 0;
    session.report.outcome = if session.report.is_unproven {
        format!(
            "{name} cannot log in now. But it has never logged in, so no token was stopped. Check the name, and its pods' label."
        )
    } else {
        format!(
            "It is locked out. Revoked tokens: {revoked}. It still knows the static secrets that it has read, so change them."
        )
    };
    Ok(())
}

pub(super) fn auth_of<'a>(file: &File, seen: &'a Observed, flags: &Client) -> Result<Auth<'a>> {
    let (own, kinds, example): (String, &[&str], &str) = match flags.name {
        ClientName::AppRole(_) => (file.name().to_owned(), &["approle"], "A service account is NAMESPACE/NAME"),
        ClientName::Account(..) => {
            (file.jwt_mount(), &["jwt", "oidc", "kubernetes"], "An AppRole has no slash in its name")
        }
    };
    let path = flags.mount.as_deref().unwrap_or(&own);

    match auth_at(seen, path)? {
        Some(auth) if kinds.contains(&auth.kind) => Ok(auth),
        _ => {
            refuse!("Vault has no auth method of the type {} at {path}/. Check --mount. {example}.", kinds.join(" or "))
        }
    }
}

pub(super) fn auth_at<'a>(seen: &'a Observed, path: &str) -> Result<Option<Auth<'a>>> {
    let found = seen.auth_mounts()?.find(|(one, _)| *one == path);

    Ok(found.map(|(path, mount)| Auth { path, kind: text(&mount["type"]), accessor: text(&mount["accessor"]) }))
}

pub(super) fn plan(file: &File, seen: &Observed, flags: &Client, has_cluster: bool) -> Result<Plan> {
    let mut lock_out = LockOut::default();

    match &flags.name {
        ClientName::AppRole(name) if flags.mount.is_none() => lock_out.application(file, seen, name)?,
        ClientName::AppRole(name) => {
            lock_out.approle(seen, &auth_of(file, seen, flags)?, name)?;
        }
        ClientName::Account(namespace, account) => {
            let auth = auth_of(file, seen, flags)?;
            if auth.kind == "kubernetes" {
                lock_out.kubernetes_account(seen, &auth, namespace, account, has_cluster)?;
            } else {
                if flags.mount.is_none() {
                    check_account_is_alone(file, seen, namespace, account)?;
                }
                lock_out.named_account(seen, &auth, namespace, account)?;
            }
        }
    }

    Ok(lock_out.finish())
}

impl LockOut {
    pub(super) fn finish(mut self) -> Plan {
        self.plan.add(TOKENS, "revoke its tokens and their leases".to_owned(), Action::Revoke(self.logins));
        self.plan
    }

    /// The service account with the application's name can read the same secrets, so it counts as one of its logins.
    fn application(&mut self, file: &File, seen: &Observed, name: &str) -> Result<()> {
        let has_approle = match auth_at(seen, file.name())? {
            Some(auth) => self.approle(seen, &auth, name)?,
            None => false,
        };
        let Some((namespace, account)) = split_application(name) else { return Ok(()) };

        let shared = shared_approle(file, seen, &namespace)?.filter(|shared| shared != name);
        match shared {
            Some(shared) if has_approle => self
                .plan
                .notes
                .push(format!("Each pod in {namespace} can also log in with {shared}, which still works.")),
            Some(shared) => return Err(shares_a_login(name, &shared)),
            None => {}
        }

        let jwt_mount = file.jwt_mount();
        let Some(auth) = auth_at(seen, &jwt_mount)?.filter(|_| file.has_jwt_mount()) else { return Ok(()) };
        let has_role = has_role_for(seen, &auth, &namespace, &account).map_err(|failure| {
            let alone = format!(" To stop only the AppRole now, add --mount {}.", file.name());
            Failure { message: failure.message + if has_approle { &alone } else { "" }, ..failure }
        })?;

        // A name with a typo must not count as locked out.
        if has_approle && has_role || has_logged_in(seen, &auth, &namespace, &account)? {
            self.jwt_account(seen, &auth, &namespace, &account)?;
        }
        Ok(())
    }

    /// Returns whether the AppRole exists. Its tokens are revoked in any case.
    pub(super) fn approle(&mut self, seen: &Observed, auth: &Auth<'_>, name: &str) -> Result<bool> {
        self.logins.push(Logins {
            mount: auth.path.to_owned(),
            metadata: vec![vec![("role_name", name.to_owned())]],
            checked_roles: None,
        });

        let Some(role_id) = seen.role_id(&format!("auth/{}/role/{name}", auth.path))? else { return Ok(false) };
        self.disable(seen, auth, role_id, &format!("the AppRole {name}"))?;
        Ok(true)
    }

    fn named_account(&mut self, seen: &Observed, auth: &Auth<'_>, namespace: &str, account: &str) -> Result<()> {
        let has_role = has_role_for(seen, auth, namespace, account)?;

        self.plan.is_unproven = !has_logged_in(seen, auth, namespace, account)?;
        if self.plan.is_unproven && !has_role {
            refuse!(
                "no role of auth/{} accepts {namespace}/{account}. Name the AppRole of its pods, or check --mount.",
                auth.path
            );
        }
        self.jwt_account(seen, auth, namespace, account)
    }

    fn jwt_account(&mut self, seen: &Observed, auth: &Auth<'_>, namespace: &str, account: &str) -> Result<()> {
        let metadata = vec![vec![("namespace", namespace.to_owned()), ("service_account", account.to_owned())]];
        let roles = seen.list(&format!("auth/{}/role", auth.path))?.into_iter().map(str::to_owned).collect();
        self.logins.push(Logins { mount: auth.path.to_owned(), metadata, checked_roles: Some(roles) });
        self.plan.notes.push(format!(
            "`let-in` cannot let the service account {namespace}/{account} in at auth/{} again.",
            auth.path
        ));

        self.disable(seen, auth, &subject(namespace, account), &format!("the service account {namespace}/{account}"))
    }

    /// Each role of Kubernetes auth chooses the account's name or its UID as the alias.
    fn kubernetes_account(
        &mut self,
        seen: &Observed,
        auth: &Auth<'_>,
        namespace: &str,
        account: &str,
        has_cluster: bool,
    ) -> Result<()> {
        self.logins.push(kubernetes_logins(auth, namespace, account));

        let name = format!("{namespace}/{account}");
        self.disable(seen, auth, &name, &format!("the service account {name}"))?;
        if !has_cluster {
            return Ok(());
        }

        match uid_of(seen, namespace, account)? {
            Some(uid) => self.disable(seen, auth, uid, &format!("the UID of {name}"))?,
            None => self.plan.notes.push(format!("The cluster has no service account {name}. Check the name.")),
        }
        Ok(())
    }

    fn disable(&mut self, seen: &Observed, auth: &Auth<'_>, alias: &str, who: &str) -> Result<()> {
        let entity = seen.entity(auth.accessor, alias)?;
        let id = entity.map(|entity| text(&entity["id"]).to_owned());

        let is_shared = |entity: &Value| {
            entity["aliases"].as_array().is_some_and(|all| all.len() > 1) && entity["disabled"] != true
        };
        if let Some(id) = id.as_ref().filter(|_| entity.is_some_and(is_shared)) {
            refuse!(
                "{who} shares the entity {id} with clients of other auth methods. To lock them all out, run `vault write \
                 identity/entity/id/{id} disabled=true`, and then this command again."
            );
        }

        let action = Action::Disable { accessor: auth.accessor.to_owned(), alias: alias.to_owned(), entity: id };
        self.plan.add(ENTITIES, format!("stop the logins and the tokens of {who} at auth/{}", auth.path), action);
        Ok(())
    }
}

/// The entity of a deleted account has a UID that is no longer known.
pub(super) fn kubernetes_logins(auth: &Auth<'_>, namespace: &str, account: &str) -> Logins {
    let entries =
        vec![("service_account_namespace", namespace.to_owned()), ("service_account_name", account.to_owned())];

    Logins { mount: auth.path.to_owned(), metadata: vec![entries], checked_roles: None }
}

pub(super) fn uid_of<'a>(seen: &'a Observed, namespace: &str, account: &str) -> Result<Option<&'a str>> {
    let found = seen.cluster(&format!("{}/serviceaccounts/{account}", objects::namespace(namespace)))?;

    Ok(found.map(|found| text(&found["metadata"]["uid"])))
}

/// The alias that a lock-out creates has no metadata.
fn has_logged_in(seen: &Observed, auth: &Auth<'_>, namespace: &str, account: &str) -> Result<bool> {
    let aliases =
        seen.entity(auth.accessor, &subject(namespace, account))?.and_then(|entity| entity["aliases"].as_array());

    Ok(aliases
        .into_iter()
        .flatten()
        .any(|alias| alias["metadata"].as_object().is_some_and(|metadata| !metadata.is_empty())))
}

/// Refuses if the pods of this account may have an AppRole's token, which would read on.
fn check_account_is_alone(file: &File, seen: &Observed, namespace: &str, account: &str) -> Result<()> {
    let only_account = format!("To stop only the service account, add --mount {}.", file.jwt_mount());

    let approle = format!("{namespace}.{account}");
    if file.has_approle_mount() && seen.vault(&file.approle_path(&approle))?.is_some() {
        refuse!("its pods may log in with the AppRole {approle}. To stop both logins, name {approle}. {only_account}");
    }
    if let Some(shared) = shared_approle(file, seen, namespace)? {
        refuse!("{} {only_account}", shares_a_login(&format!("{namespace}/{account}"), &shared).message);
    }
    Ok(())
}

/// Returns the AppRole that a team's pods in this namespace share. Vault knows it also if the file is old.
fn shared_approle(file: &File, seen: &Observed, namespace: &str) -> Result<Option<String>> {
    let (team, shared) = match namespace.split_once("--") {
        Some((team, _)) => (team, teams::previews(team)),
        None => (namespace, format!("{namespace}.{}", teams::APPLICATION)),
    };

    let is_listed = file.installation.teams.get(team).is_some_and(|team| team.login == Login::Approle);
    let is_in_vault = file.has_approle_mount() && seen.vault(&file.approle_path(&teams::previews(team)))?.is_some();
    Ok((is_listed || is_in_vault).then_some(shared))
}

/// Refuses if a role would give the account another alias than its subject.
fn has_role_for(seen: &Observed, auth: &Auth<'_>, namespace: &str, account: &str) -> Result<bool> {
    let mut has_role = false;

    for name in seen.list(&format!("auth/{}/role", auth.path))? {
        let path = format!("auth/{}/role/{name}", auth.path);
        let Some(role) = seen.vault(&path)?.filter(|role| may_accept(role, namespace, account)) else { continue };
        if name == proofs::ROLE && strings(&role["token_policies"]).is_empty() {
            continue;
        }

        if role["user_claim"] != "sub" && role["user_claim"] != "/sub" {
            refuse!(
                "{path} accepts {namespace}/{account}, and has the user_claim {}, so its tokens cannot be told from those of other \
                 accounts. Only all of them can be stopped: delete that role, or give it the user_claim sub. Then run `vault token \
                 revoke -mode=path auth/{}/login`, which ends each login there, and this command again.",
                role["user_claim"],
                auth.path
            );
        }
        has_role = true;
    }
    Ok(has_role)
}

/// A claim that this does not know counts as a match.
fn may_accept(role: &Value, namespace: &str, account: &str) -> bool {
    let subject = subject(namespace, account);
    let matches = |claim: &str, value: &str| {
        let bound = &role["bound_claims"][claim];
        let patterns = bound.as_str().map_or_else(|| strings(bound), |pattern| vec![pattern]);
        patterns.is_empty()
            || patterns
                .iter()
                .any(|pattern| pattern.split_once('*').map_or(*pattern == value, |(start, _)| value.starts_with(start)))
    };

    role["role_type"] != "oidc"
        && ["", &subject].contains(&text(&role["bound_subject"]))
        && matches("sub", &subject)
        && matches(NAMESPACE_CLAIM, namespace)
        && matches(ACCOUNT_CLAIM, account)
}

fn no_login(file: &File, name: &str) -> Failure {
    Failure::refused(format!(
        "{name} has no login of its own in the installation {}, and no token. Name the AppRole in its pods' label, or their service \
         account as NAMESPACE/NAME.",
        file.name()
    ))
}

fn shares_a_login(name: &str, shared: &str) -> Failure {
    Failure::refused(format!(
        "{name} has no login of its own, because the pods of its team share the AppRole {shared}. Only all of them can be locked out: name {shared}."
    ))
}
