//! `apply`.

use crate::failure::{Result, refuse};
use crate::file::File;
use crate::flags::Apply;
use crate::report::Report;
use crate::session::Session;
use crate::wanted;

pub(crate) async fn run(flags: &Apply, namespace: Option<&str>, report: &mut Report) -> Result<()> {
    let file = File::read(&flags.file)?;
    let mut session = Session::in_vault_of(&file, report).await?;
    session.prove_cluster(&file, &flags.common, namespace).await?;

    let plan = session.decide(|seen| {
        let store = &file.installation.store;
        if seen.secrets_mount(store)?.is_none() {
            refuse!("Vault has no KV store at {store}/. Correct installation.store, or run `vault secrets enable -path={store} kv-v2`.");
        }
        wanted::plan(&file, seen, namespace)
    });

    let plan = plan.await?;
    session.propose_and_apply(&plan).await
}
