//! Evaluates the files of the real admission policies. This module has none of their rules.
//!
//! An error of the evaluator may quote a value of the pod, so its text never leaves this module.

mod functions;
mod program;
mod request;
pub(crate) mod threads;
mod validation;

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, LazyLock};

use admission_policies::{APPROLE_LOGIN, MUTATING_END, MUTATING_START, ROLE_LOGIN, ROLE_MATCH, VALIDATING};
use cel::{Context, Deadline, Env, RuntimeOptions};
use serde_json::{Value as Json, json};

use self::program::{Policy, Spec};
pub(crate) use self::request::Request;
pub(crate) use self::validation::unquoted_option;
use crate::error::{Failure, TIME_MAX};
use crate::object::PREFIX;

/// etcd stores no larger object by default.
const POD_BYTES_MAX: usize = 1_500_000;

/// The API server allows an expression a cost of a million, and an iteration of ours costs about 20.
const ITERATIONS_MAX: u64 = 50_000;

static FOR_APPROLE: LazyLock<Result<Policies, Failure>> =
    LazyLock::new(|| Policies::compile(&mutating(APPROLE_LOGIN)?, settings("vault-approle", "vault-init-container")));

static FOR_ROLE: LazyLock<Result<Policies, Failure>> = LazyLock::new(|| {
    let mut overrides: HashMap<String, Spec> = serde_yaml::from_str(ROLE_MATCH).map_err(Failure::evaluator)?;
    let mut spec = mutating(ROLE_LOGIN)?;
    spec.match_conditions = overrides.remove("mutating").ok_or(Failure::Evaluator)?.match_conditions;
    Policies::compile(&spec, settings("vault-role", "vault-login-container"))
});

#[derive(Clone)]
pub(crate) enum Verdict {
    Admitted {
        /// What the init container gets.
        secret_env: String,
        /// With most images, this container would not start.
        path_conflict: Option<String>,
    },
    Refused(String),
    /// The policies complete the pod, and the API server then refuses it.
    Invalid(String),
    /// The pod is admitted only if its service account has `automountServiceAccountToken: false`.
    RefusedWithToken(String),
}

/// The policies for one label.
struct Policies {
    env: Arc<Env>,
    settings: Json,
    mutating: Policy,
    validating: Policy,
}

/// Returns one result for each request.
pub(crate) fn review(requests: &[&Request]) -> Vec<Result<Verdict, Failure>> {
    let deadline = Deadline::after(TIME_MAX);
    let review_one = |request: &&Request| {
        catch_unwind(AssertUnwindSafe(|| verdict(request, &deadline))).map_err(Failure::evaluator)?
    };
    threads::map(requests, review_one).unwrap_or_else(|| vec![Err(Failure::Evaluator); requests.len()])
}

fn verdict(request: &Request, deadline: &Deadline) -> Result<Verdict, Failure> {
    let mut pod = request.pod(request.mounts_token.unwrap_or(true))?;
    Ok(match (admit(&mut pod, deadline)?, request.mounts_token) {
        (None, _) => match validation::error_in_completed(&pod) {
            Some(words) => Verdict::Invalid(words),
            None => Verdict::Admitted {
                secret_env: init_variable(&pod, "SECRET_ENV").unwrap_or_default(),
                path_conflict: init_variable(&pod, "SECRETS_PATH_CONFLICT"),
            },
        },
        (Some(message), Some(_)) => Verdict::Refused(message),
        (Some(message), None) => {
            admit(&mut request.pod(false)?, deadline)?.map_or(Verdict::RefusedWithToken(message), Verdict::Refused)
        }
    })
}

fn init_variable(pod: &Json, name: &str) -> Option<String> {
    let variables = pod["spec"]["initContainers"][0]["env"].as_array()?;

    variables.iter().find(|variable| variable["name"] == name)?["value"].as_str().map(str::to_owned)
}

/// Completes a labelled pod. Returns the message of its refusal.
pub(crate) fn admit(pod: &mut Json, deadline: &Deadline) -> Result<Option<String>, Failure> {
    let has_approle = pod["metadata"]["labels"].get(format!("{PREFIX}approle")).is_some();
    let policies = if has_approle { &FOR_APPROLE } else { &FOR_ROLE };
    let policies = policies.as_ref().map_err(|failure| *failure)?;
    let mut context = Context::with_env(Arc::clone(&policies.env));
    context.set_interrupt(deadline);
    context.add_variable("variables", &policies.settings).map_err(Failure::evaluator)?;
    context.add_variable("namespaceObject", json!({"metadata": {}})).map_err(Failure::evaluator)?;
    policies.mutating.apply(&context, pod)?;
    policies.validating.apply(&context, pod)
}

fn mutating(login: &str) -> Result<Spec, Failure> {
    serde_yaml::from_str(&[MUTATING_START, login, MUTATING_END].concat()).map_err(Failure::evaluator)
}

/// The settings of the installation that admits the most pods.
fn settings(label: &str, marker: &str) -> Json {
    json!({
        "audience": "kubernetes-vault",
        "caConfigMap": "kubernetes-vault-ca",
        "calls": true,
        "env": [{"name": references::STORE_VARIABLE, "value": "~"}],
        "image": "init",
        "imagePullPolicy": "IfNotPresent",
        "imagePullSecrets": [],
        "inPlace": false,
        "label": label,
        "isKubernetesAuth": false,
        "loginAudience": "",
        "marker": marker,
        "resources": {},
        "roleIdConfigMap": "kubernetes-vault-role-ids",
        "securityContext": {},
        "unresolvedReferences": "refuse",
        "vaultCaSources": [],
        "watched": true,
    })
}

impl Policies {
    fn compile(mutating: &Spec, settings: Json) -> Result<Self, Failure> {
        let mut env = Env::stdlib().with_optional_support(true);
        env.set_options(RuntimeOptions::default().with_max_iterations(ITERATIONS_MAX));
        functions::add(&mut env).map_err(Failure::evaluator)?;
        let mutating = Policy::compile(&env, mutating)?;
        let validating = Policy::compile(&env, &serde_yaml::from_str(VALIDATING).map_err(Failure::evaluator)?)?;
        Ok(Self { env: Arc::new(env), settings, mutating, validating })
    }
}
