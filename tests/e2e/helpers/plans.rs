//! Installations that several cases use.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::NAME;
use support::installation::setup::Plan;

pub(crate) const EXTERNAL_CA_SCRIPT: &str = include_str!("../../../examples/external-ca.sh");
pub(crate) const EXTERNAL_CA: &str = include_str!("../../../deploy/external-ca/configmap.yaml");

/// A plan with the configuration in a ConfigMap. `kubernetes`, Vault's address and the token are the case's own.
pub(crate) fn configured(name: &'static str, config_map: &str) -> Result<Plan> {
    let config_map: Value = serde_yaml::from_str(config_map)?;
    let mut example: Value =
        serde_yaml::from_str(config_map["data"]["kubernetes-vault.yml"].as_str().context("no file")?)?;
    let mut plan = Plan::new(name);
    plan.vault = example["vault"].take();
    ensure!(plan.vault["token"] == "$VAULT_TOKEN", "the example takes its token from somewhere else");

    (plan.raft, plan.prometheus) = (example["raft"].take(), example["prometheus"].take());
    Ok(plan)
}

/// A plan in which an init container writes the token to a shared volume, as Vault Agent does.
pub(crate) fn with_token_file(name: &'static str) -> Plan {
    let variable = json!({"name": "VAULT_TOKEN", "valueFrom": {"secretKeyRef": {"name": NAME, "key": "token"}}});
    let mount = json!({"name": "token", "mountPath": "/token"});
    let agent = json!({
        "name": "agent", "image": "shell:1", "env": [variable], "volumeMounts": [mount],
        "command": ["/bin/sh", "-c", "printf '%s\\n' \"$VAULT_TOKEN\" > /token/vault-token"],
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
    });

    Plan {
        vault: json!({"tokenFile": "/token/vault-token"}),
        volumes: vec![json!({"name": "token", "emptyDir": {"medium": "Memory"}})],
        mounts: vec![mount],
        init_containers: vec![agent],
        ..Plan::new(name)
    }
}
