//! The sample application of an installation with a static token. Its manifests have fixed names.

use crate::failure::{Result, refuse};
use crate::plan::{Action, Content};
use crate::run::{SAMPLE_MESSAGE, SAMPLE_SECRET};
use crate::wanted::{OBJECTS, POLICIES, Planner};
use crate::{objects, policy};

const NAME: &str = "sample-app";
const STORE: &str = "secret";
const NAMESPACE: &str = "default";

pub(super) fn add(planner: &mut Planner<'_>) -> Result<()> {
    let seen = planner.seen;
    let store = seen.secrets_mount(STORE)?;
    if &*planner.file.installation.store != STORE || store.is_some_and(|store| store["options"]["version"] != "2") {
        refuse!("the sample application needs --store {STORE}, with KV version 2. Leave out --sample.");
    }

    // The application prints its secret.
    let secret = if store.is_some() { seen.vault(SAMPLE_SECRET)?.map(|secret| &secret["data"]) } else { None };
    match secret {
        None => planner.plan.add(POLICIES, format!("write the secret {STORE}/sample"), Action::WriteSample),
        Some(secret) if *secret == serde_json::json!({"message": SAMPLE_MESSAGE}) => {}
        Some(_) => refuse!(
            "{STORE}/sample is not the sample application's secret, and that application would print it. Leave out --sample."
        ),
    }

    let before = planner.plan.overwritten.len();
    planner.approle(NAME, NAME, &policy::rule(SAMPLE_SECRET, &["read"]))?;
    if let Some(path) = planner.plan.overwritten.get(before) {
        refuse!("{path} is not that of the sample application. Leave out --sample.");
    }

    if seen.cluster(&objects::secret(NAMESPACE, NAME))?.is_none() {
        let namespace = NAMESPACE.to_owned();
        let name = NAME.to_owned();
        let action = Action::Publish { namespace, name, content: Content::SampleRoleId, is_in_new_namespace: false };
        planner.plan.add(OBJECTS, format!("create the Secret {NAMESPACE}/{NAME}, with its role_id"), action);
    }
    Ok(())
}
