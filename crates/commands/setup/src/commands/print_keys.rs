//! `keys`.

use api_clients::USER_AGENT;
use api_clients::cluster::Cluster;
use api_clients::kubeconfig::{self, KubeconfigFlags};
use http::Method;
use serde_json::Value;
use util::output::{EXIT_OK, fail, print};

use crate::failure::Failure;
use crate::keys;

pub(crate) fn run(flags: &KubeconfigFlags) -> u8 {
    // Terraform makes Vault trust whatever this prints.
    if flags.context.as_deref().unwrap_or_default().is_empty() {
        return fail("Name the cluster with --context.", util::output::EXIT_USAGE);
    }

    let result = crate::block_on(async {
        let cluster = Cluster::new(&kubeconfig::client(flags, USER_AGENT).await?, None, None)?;
        let unknown = |why: String| Failure::unknown(format!("cannot read {}: {why}.", keys::PATH));

        match cluster.request(Method::GET, keys::PATH, &Value::Null).await {
            Ok(response) if response.status == 200 => keys::of_jwks(&response.body),
            Ok(response) => Err(unknown(format!("the cluster answers {}", response.status))),
            Err(error) => Err(unknown(error.to_string())),
        }
    });

    match result {
        Ok(keys) => print(&keys.concat(), EXIT_OK),
        Err(failure) => fail(&failure.message, failure.code),
    }
}
