//! Static secrets in all forms. `make versions` runs the `main_job` cases with each version of Vault and OpenBao.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::cluster::Cluster;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::INIT;
use support::programs::controller_image;
use support::releases;

use crate::helpers::secret_pod::{SecretPod, allow};

testbed::cases! {
    #[short] Testbed: main_job_delivers_kv_secrets,
    OpenBao: main_job_reads_from_a_vault_namespace,
    #[updates] Released: released_controller_serves_pods_with_secrets,
}

/// Only a file can hold this.
const ANY_TEXT: &str = "it's \"quoted\"\r\n$(HOME) `id` \\n \0 пароль 密码 🔑\n";
const VARIABLE_TEXT: &str = "\"quoted\"\n# $(HOME) `id` \\n\nOTHER=пароль\n";
const BINARY: [u8; 4] = [0, 0xff, 0xfe, b'\n'];
/// As pasted from an editor on Windows.
const FILES: &str = "# The database\r\n\
    \r\n\
    password=secret/kv/db#password\t\r\n\
    \twith-data=secret/data/kv/db#password  # the same secret\r\n\
    pinned=secret/kv/db?version=1#password mode=0440 \r\n\
    db.json=secret/kv/db\tformat=json\r\n\
    odd/=secret/kv/odd\r\n\
    binary=secret/kv/odd#base64 decode=base64\r\n\
    large=secret/kv/large#value\r\n\
    encoded=secret/kv/with%20space#a%23b\r\n\
    v1=teams/kv1/db#password\r\n\
    v1-data=teams/kv1/data/db#password\r\n\
    v1.json=teams/kv1/db format=json\r\n\
    v1-all/=teams/kv1/db\r\n";

async fn main_job_delivers_kv_secrets(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("kv")).await?;
    let large = "0123456789abcdef".repeat(1 << 16);
    write_secrets(&setup, &large).await?;

    let pod = SecretPod::new(&setup, "forms", FILES)?
        .variable("PASSWORD", "secret/kv/db#password")
        .variable("TEXT", "secret/kv/odd#variable")
        .variable("NUMBER", "secret/kv/odd#number")
        .variable("DECODED", "teams/kv1/db#base64 decode=base64");
    let pod = pod.create().await?;
    ensure!(pod.running().await?["restartCount"] == 0, "the init container failed at first");

    let files: [(&str, &[u8]); 13] = [
        ("password", b"second-password"),
        ("with-data", b"second-password"),
        ("pinned", b"first-password"),
        ("odd/text", ANY_TEXT.as_bytes()),
        ("odd/empty", b""),
        ("odd/number", b"5432"),
        ("odd/boolean", b"true"),
        ("binary", &BINARY),
        ("large", large.as_bytes()),
        ("encoded", b"percent"),
        ("v1", b"v1-password"),
        ("v1-data", b"below-data"),
        ("v1-all/password", b"v1-password"),
    ];

    for (name, expected) in files {
        let found = pod.file(name).await?;
        ensure!(found == expected, "{name} is {:.100}", String::from_utf8_lossy(&found));
    }

    for (name, expected) in [
        ("db.json", json!({"user": "shop", "password": "second-password"})),
        ("v1.json", json!({"password": "v1-password", "base64": "ZGVjb2RlZA==", "data": {"a": 1}})),
        ("odd/object", json!({"list": [1, "two"]})),
    ] {
        let found: Value = serde_json::from_slice(&pod.file(name).await?).with_context(|| name)?;
        ensure!(found == expected, "{name} is {found}");
    }

    let modes = pod.exec(&["stat", "-L", "-c", "%a", "/vault/secrets/password", "/vault/secrets/pinned"]).await?;
    ensure!(modes == b"444\n440\n", "the modes are {}", String::from_utf8_lossy(&modes));

    has_variables(&pod).await?;
    let log = pod.log(INIT).await?;
    ensure!(!log.contains("-password") && !log.contains("пароль"), "the log has a value:\n{log}");
    ensure!(pod.files_in("credentials")?.contains(&"vault-token".to_owned()), "the token is missing");
    discarded_token_leaves_nothing(&setup).await
}

async fn write_secrets(setup: &Setup, large: &str) -> Result<()> {
    let vault = &setup.cluster.vault;
    for password in ["first-password", "second-password"] {
        vault.write_secret("kv/db", &json!({"user": "shop", "password": password})).await?;
    }

    let odd = json!({
        "text": ANY_TEXT, "variable": VARIABLE_TEXT, "empty": "", "base64": "AP/+Cg==",
        "number": 5432, "boolean": true, "object": {"list": [1, "two"]},
    });

    vault.write_secret("kv/odd", &odd).await?;
    vault.write_secret("kv/large", &json!({"value": large})).await?;
    vault.write("secret/data/kv/with%20space", &json!({"data": {"a#b": "percent"}})).await?;
    // In version 1, `data` is an ordinary name, in a path and as a key. The mount's path has two parts.
    vault.write("sys/mounts/teams/kv1", &json!({"type": "kv"})).await?;

    let v1 = json!({"password": "v1-password", "base64": "ZGVjb2RlZA==", "data": {"a": 1}});
    vault.write("teams/kv1/db", &v1).await?;
    vault.write("teams/kv1/data/db", &json!({"password": "below-data"})).await?;
    allow(setup, &[("read", "teams/kv1/*")]).await
}

/// From `fileKeyRef`, and from a shell that sources the file, as on older clusters.
async fn has_variables(pod: &SecretPod<'_>) -> Result<()> {
    let variables =
        [("PASSWORD", "second-password"), ("TEXT", VARIABLE_TEXT), ("NUMBER", "5432"), ("DECODED", "decoded")];
    for (name, expected) in variables {
        let mut shell = tokio::process::Command::new("/bin/sh");
        shell.env_clear().args(["-c", &format!(". \"$0\" && printf %s \"${name}\"")]).arg(pod.path("env/app.env")?);

        let sourced = shell.output().await?;
        ensure!(sourced.stdout == expected.as_bytes(), "{name} in a shell: {sourced:?}");

        if pod.has_file_key_ref() {
            let found = pod.printenv(name).await?;
            ensure!(found == expected, "{name} is {found:?}");
        }
    }

    Ok(())
}

async fn discarded_token_leaves_nothing(setup: &Setup) -> Result<()> {
    let before = setup.logins().await?;
    let pod = SecretPod::new(setup, "discard", "password=secret/kv/db#password")?;
    let pod = pod.env("DISCARD_TOKEN", "true").create().await?;
    pod.running().await?;
    ensure!(pod.file("password").await? == b"second-password");

    let files = pod.files_in("credentials")?;
    ensure!(files.is_empty(), "the volume for the token has {files:?}");
    ensure!(before.len() == 1 && setup.logins().await? == before, "the token is still valid");
    ensure!(setup.secret_ids().await?.is_empty(), "secret_ids are left");
    Ok(())
}

/// The same path has another value in each namespace, and another version of KV.
async fn main_job_reads_from_a_vault_namespace(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("spaces")).await?;
    let vault = &cluster.vault;
    vault.write("sys/namespaces/team", &json!({})).await?;
    vault.write("team/sys/mounts/secret", &json!({"type": "kv"})).await?;
    vault.write("team/secret/spaces/greeting", &json!({"message": "hello team"})).await?;
    allow(&setup, &[("read", "team/secret/spaces/*")]).await?;

    let files = "root=secret/spaces/greeting#message\nteam=secret/spaces/greeting?namespace=team#message";
    let pod = SecretPod::new(&setup, "both", files)?.create().await?;
    pod.running().await?;
    ensure!(pod.file("root").await? == b"hello spaces" && pod.file("team").await? == b"hello team");

    let files = "a=secret/spaces/greeting?namespace=nobody#message";
    let message = SecretPod::new(&setup, "unknown", files)?.without_restarts().create().await?.failed(10).await?;
    ensure!(message.contains("namespace=nobody"), "{message}");
    Ok(())
}

async fn released_controller_serves_pods_with_secrets(cluster: Arc<Cluster>) -> Result<()> {
    const NAME: &str = "secrets-released";

    let program = releases::last().controller().context("the release is not built")?;
    cluster.bed()?.nodes().first().context("no node")?.add_image(NAME, controller_image(program))?;
    let setup = Setup::up(&cluster, Plan { image: NAME.to_owned(), secret_id_uses: 0, ..Plan::new(NAME) }).await?;

    let pod = |pod: &str, key: &str| SecretPod::new(&setup, pod, &format!("greeting=secret/{NAME}/greeting#{key}"));
    let served = pod("served", "message")?.create().await?;
    let failing = pod("failing", "missing")?.without_restarts().create().await?;

    ensure!(served.running().await?["restartCount"] == 0, "the init container failed at first");
    ensure!(served.file("greeting").await? == format!("hello {NAME}").as_bytes());

    failing.failed(10).await?;
    for pod in ["served", "failing"] {
        setup.pod(pod).event("SecretIdDelivered").await?;
    }

    ensure!(setup.secret_ids().await?.len() == 2, "expected one secret_id for each pod");
    ensure!(setup.logins().await?.len() == 1, "expected only the token of the pod that runs");
    Ok(())
}
