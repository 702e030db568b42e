//! Kubeconfigs for service accounts.

use std::path::Path;

use anyhow::Result;
use serde_json::json;
use testbed::Testbed;

/// Writes a kubeconfig that sends `token` to `server`, and trusts the CA of the testbed's API server.
pub fn write(path: &Path, bed: &Testbed, server: &str, token: &str) -> Result<()> {
    let ca = wire::base64_encode(bed.control_plane().ca().as_bytes());
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "it",
        "clusters": [{"name": "it", "cluster": {"server": server, "certificate-authority-data": ca.as_str()}}],
        "users": [{"name": "it", "user": {"token": token.trim()}}],
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
    });
    Ok(std::fs::write(path, config.to_string())?)
}
