//! What Vault and the cluster have. A decision reads only this, so it needs no server.
//!
//! A decision may ask for an object that has not been read yet. It then gets "absent", and [`Observed::decide`] reads all such
//! objects at once and runs the decision again. So only the decision says which objects it needs.
//!
//! Must never happen: a result that rests on such a provisional answer, or a denial that counts as "absent".

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use http::Method;
use serde_json::{Value, json};

use crate::failure::{Failure, Result};
use crate::policy;
use crate::progress::Progress;
use crate::servers::{Answer, LIST, REQUESTS_AT_ONCE, Servers};

/// Each round reads what the answers of the last one have named. A decision needs about ten.
const ROUNDS_MAX: usize = 100;

pub(crate) const ENTITY_LOOKUP: &str = "identity/lookup/entity";

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Question {
    Vault(String),
    Cluster(String),
    /// The accessor of an auth method, and the name of an alias there.
    Entity(String, String),
}

#[derive(Default)]
pub(crate) struct Observed {
    answers: BTreeMap<Question, Answer>,
    open: RefCell<BTreeSet<Question>>,
    pub(crate) now_seconds: i64,
}

impl Observed {
    pub(crate) fn new() -> Self {
        Self { now_seconds: api_clients::clock::now_millis() / 1_000, ..Self::default() }
    }

    pub(crate) async fn decide<T>(&mut self, servers: &Servers, decision: impl Fn(&Self) -> Result<T>) -> Result<T> {
        for _ in 0..ROUNDS_MAX {
            let result = decision(self);
            let open = self.open.take();
            if open.is_empty() {
                return result;
            }

            let mut progress = Progress::new("Read", open.len(), "objects");
            let ask = async |question: Question| (question.ask(servers).await, question);
            let mut answers = stream::iter(open).map(ask).buffer_unordered(REQUESTS_AT_ONCE);
            while let Some((answer, question)) = answers.next().await {
                self.answers.insert(question, answer?);
                progress.step();
            }
        }

        Err(Failure::unknown(format!(
            "the plan is not complete after {ROUNDS_MAX} rounds of requests. Report this as a bug."
        )))
    }

    /// The decision then runs again. A refusal in a loop would end it early, and so cost a round for each item.
    pub(crate) fn has_open_questions(&self) -> bool {
        !self.open.borrow().is_empty()
    }

    /// Runs a decision on fixed answers. Each other object is absent.
    #[cfg(test)]
    pub(crate) fn with(answers: impl IntoIterator<Item = (Question, Answer)>) -> Self {
        Self { answers: answers.into_iter().collect(), ..Self::default() }
    }

    fn get(&self, question: Question) -> Result<Option<&Value>> {
        let Some(answer) = self.answers.get(&question) else {
            self.open.borrow_mut().insert(question);
            return Ok(None);
        };

        match (answer, &question) {
            (Answer::Found(document), Question::Cluster(_)) => Ok(Some(document)),
            (Answer::Found(document), _) => Ok(Some(&document["data"]).filter(|data| !data.is_null())),
            (Answer::Absent, _) => Ok(None),
            // Vault's words for a PKI mount without a CA.
            (Answer::Rejected(cause), _) if cause.contains("no default issuer") => Ok(None),
            (Answer::Denied(cause) | Answer::Rejected(cause), Question::Cluster(_)) => {
                Err(Failure::unknown(format!("the cluster refuses a question: {cause}.")))
            }
            (Answer::Rejected(cause), _) => {
                Err(Failure::unknown(format!("Vault refuses {}: {cause}.", question.rule().0)))
            }
            (Answer::Denied(cause), _) => {
                let (path, capability) = question.rule();
                Err(Failure::unknown(format!(
                    "Vault refuses the token: {cause}. Check VAULT_TOKEN and VAULT_NAMESPACE. The token needs this rule: \
                     path \"{path}\" {{ capabilities = [\"{capability}\"] }}"
                )))
            }
        }
    }

    /// Returns the `data` of the response.
    pub(crate) fn vault(&self, path: &str) -> Result<Option<&Value>> {
        self.get(Question::Vault(path.to_owned()))
    }

    pub(crate) fn list(&self, directory: &str) -> Result<Vec<&str>> {
        let listed = self.vault(&format!("{directory}{LIST}"))?;

        Ok(listed.map_or_default(|data| strings(&data["keys"])))
    }

    pub(crate) fn policy(&self, name: &str) -> Result<Option<&str>> {
        Ok(self.vault(&policy::path(name))?.map(|data| text(&data["policy"])))
    }

    pub(crate) fn role_id(&self, approle_path: &str) -> Result<Option<&str>> {
        Ok(self.vault(&format!("{approle_path}/role-id"))?.map(|data| text(&data["role_id"])))
    }

    /// Returns each path without its last slash.
    fn mounts(&self, table: &str) -> Result<impl Iterator<Item = (&str, &Value)>> {
        let mounts = self.vault(table)?.and_then(Value::as_object).into_iter().flatten();

        Ok(mounts.map(|(path, mount)| (path.trim_end_matches('/'), mount)))
    }

    pub(crate) fn auth_mounts(&self) -> Result<impl Iterator<Item = (&str, &Value)>> {
        self.mounts("sys/auth")
    }

    pub(crate) fn secrets_mounts(&self) -> Result<impl Iterator<Item = (&str, &Value)>> {
        self.mounts("sys/mounts")
    }

    pub(crate) fn auth_mount(&self, path: &str) -> Result<Option<&Value>> {
        Ok(self.vault("sys/auth")?.and_then(|all| all.get(format!("{path}/"))))
    }

    pub(crate) fn secrets_mount(&self, path: &str) -> Result<Option<&Value>> {
        Ok(self.vault("sys/mounts")?.and_then(|all| all.get(format!("{path}/"))))
    }

    pub(crate) fn entity(&self, accessor: &str, alias: &str) -> Result<Option<&Value>> {
        self.get(Question::Entity(accessor.to_owned(), alias.to_owned()))
    }

    pub(crate) fn cluster(&self, path: &str) -> Result<Option<&Value>> {
        self.get(Question::Cluster(path.to_owned()))
    }

    pub(crate) fn items(&self, path: &str) -> Result<&[Value]> {
        Ok(self.cluster(path)?.and_then(|list| list["items"].as_array()).map_or_default(Vec::as_slice))
    }
}

impl Question {
    async fn ask(&self, servers: &Servers) -> Result<Answer> {
        match self {
            Self::Vault(path) => servers.ask_vault(Method::GET, path, &Value::Null).await,
            Self::Cluster(path) => servers.ask_cluster(Method::GET, path, &Value::Null).await,
            Self::Entity(accessor, alias) => {
                let body = json!({"alias_mount_accessor": accessor, "alias_name": alias});
                servers.ask_vault(Method::POST, ENTITY_LOOKUP, &body).await
            }
        }
    }

    /// The path and the capability that allow it.
    fn rule(&self) -> (&str, &str) {
        match self {
            Self::Vault(path) | Self::Cluster(path) => {
                path.strip_suffix(LIST).map_or((path, "read"), |path| (path, "list"))
            }
            Self::Entity(..) => (ENTITY_LOOKUP, "update"),
        }
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn strings(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

pub(crate) fn has_policy(role: &Value, name: &str) -> bool {
    strings(&role["token_policies"]).contains(&name)
}
