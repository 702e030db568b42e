//! Real Java, nginx, curl and OpenSSL use the files of docs/application-certificates.md.

mod stores;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use support::paths::repository;
use testbed::{Image, Testbed, poll_until};

use crate::guides::manual::with_shell;
use crate::helpers::clusters::{file, with_nodes};
use crate::helpers::pages::{replaced, steps};
use crate::helpers::shell::Shell;

testbed::cases! {
    Java: certificates_are_read_by_keytool_and_openssl = stores::of_each_key_type,
    #[pages("README.md", "docs/rotation.md", PAGE)]
    Java: certificates_rotate_without_a_failed_connection = follow_the_page,
}

const PAGE: &str = "docs/application-certificates.md";
const HERE: &str = "tests/subjects/certificates";
/// The first certificates leave a third of this time for the restart.
const FIRST_TTL: Duration = Duration::from_secs(105);
const SETTLE: &str = "kubectl -n shop rollout status deployment -l example=mutual-tls";

/// `KV_JAVA` is the directory of a JDK.
fn java_home() -> Result<PathBuf> {
    Ok(std::fs::canonicalize(std::env::var("KV_JAVA")?)?)
}

pub(crate) async fn start_cluster() -> Result<Testbed> {
    let home = java_home()?;
    let mut java = Image::new("/bin/sh");

    // Debian's JDK has its configuration in /etc.
    let security = home.join("conf/security/java.security").canonicalize()?;
    for directory in [&home, security.ancestors().nth(2).context("no directory")?] {
        if !directory.starts_with("/usr") {
            java = java.file(directory, &directory.to_string_lossy());
        }
    }

    // The testbed's hooks take the environment of the first process, and nginx overwrites its own.
    let nginx = Image::new("/bin/sh").args(["-c", "nginx -e stderr -c /nginx.conf & trap 'kill $!' TERM; wait"]);
    with_nodes()?
        .image("java", java)
        .image("nginxinc/nginx-unprivileged", nginx.file(repository().join(HERE).join("nginx.conf"), "/nginx.conf"))
        .image("curlimages/curl", Image::new("/bin/sh"))
        .start()
        .await
}

async fn follow_the_page(bed: &Testbed) -> Result<()> {
    with_shell(bed, async |shell| {
        let follow = async |marker| shell.all(&steps(PAGE, marker)?).await;
        let results = bed.nodes()[0].host_path("/results")?;
        let source = repository().join(HERE).join("Peer.java");
        shell.one(&format!("$KV_JAVA/bin/javac -Xlint:all -Werror -d {results:?} {source:?}")).await?;
        shell.all(&steps("README.md", "install")?).await?;
        shell.all(&replaced(steps("docs/rotation.md", "enable")?, "true}", "true, interval: 1s}")?).await?;
        shell.all(&replaced(steps(PAGE, "create")?, "ttl=24h", &format!("ttl={}", FIRST_TTL.as_secs()))?).await?;
        ensure!(follow("connect").await?.ends_with("Hello, CN=client.shop.svc\n"));

        shell
            .one(
                "vault patch pki/roles/server allowed_domains=server.shop.svc,java.shop.svc key_type=rsa key_bits=2048",
            )
            .await?;

        start_java(bed, shell, "java", &[]).await?;
        start_java(bed, shell, "caller", &["server.shop.svc", "java.shop.svc"]).await?;
        shell.one("vault patch pki/roles/server ttl=24h && vault patch pki/roles/client ttl=24h").await?;
        poll_until("a renewal in each Deployment", FIRST_TTL, || async {
            Ok(generations(shell).await?.split(' ').all(|generation| generation == "2").then_some(()))
        })
        .await?;

        shell.one(SETTLE).await?;
        for marker in ["trust-both", "issue-new", "trust-new"] {
            follow(marker).await?;
        }

        ensure!(generations(shell).await? == "5 5 5 5", "a step has not caused exactly one restart");

        save_certificate_of_nginx(bed, shell).await?;
        follow("leak").await?;
        ensure!(generations(shell).await? == "5 5 5 6", "only nginx must restart after the revocation");

        let lines = std::fs::read_to_string(results.join("java"))?;
        let failed: Vec<&str> = lines.lines().filter(|line| !line.starts_with("Hello, CN=client.shop.svc")).collect();
        ensure!(failed.is_empty(), "{failed:#?}");
        for (host, root) in [("server", 1), ("server", 2), ("java", 1), ("java", 2)] {
            ensure!(lines.contains(&format!("{host}.shop.svc of CN=Shop root {root}")), "{host} never had root {root}");
        }
        println!("All {} connections have succeeded.", lines.lines().count());
        Ok(())
    })
    .await
}

async fn generations(shell: &Shell) -> Result<String> {
    shell.one("kubectl -n shop get deployments -o jsonpath='{.items[*].metadata.generation}'").await
}

/// With `hosts`, it is a client. Its results outlast its pods on the first node, which also has its class.
async fn start_java(bed: &Testbed, shell: &Shell, name: &str, hosts: &[&str]) -> Result<()> {
    let lines = block(PAGE, "java")?;
    let (role, files) = match hosts {
        [] => ("shop.server", lines.replace("server.shop", "java.shop")),
        _ => ("shop.client", lines.replace("server", "client")),
    };

    let container = json!({
        "name": "app", "image": "java", "args": hosts,
        "command": [java_home()?.join("bin/java"), "-XX:TieredStopAtLevel=1", "-cp", "/results", "Peer"],
        "env": [{"name": "JAVA_TOOL_OPTIONS", "value": block(PAGE, "java-options")?}],
        "readinessProbe": {"tcpSocket": {"port": 8443}, "periodSeconds": 1},
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", if hosts.is_empty() { "5" } else { "0" }]}}},
        "volumeMounts": [{"name": "results", "mountPath": "/results"}],
    });

    let template = json!({
        "metadata": {
            "labels": {"app": name, "example": "mutual-tls", "pod.boostport.com/vault-approle": role},
            "annotations": {"pod.boostport.com/vault-on-change": "restart", "pod.boostport.com/vault-secret-files": files},
        },
        "spec": {
            "nodeName": bed.nodes()[0].name(),
            "containers": [container],
            "volumes": [{"name": "results", "hostPath": {"path": "/results"}}],
        },
    });

    let mut deployment: Value = crate::rotation::workload("Deployment", &template, json!({}));
    deployment["metadata"]["labels"] = json!({"example": "mutual-tls"});

    let path = file(bed, "java.json", &deployment.to_string())?;
    shell.one(&format!("kubectl -n shop apply -f {path} && kubectl -n shop expose -f {path} --port=8443")).await?;

    let logs = format!("kubectl -n shop get pods; kubectl -n shop logs -l app={name} -c app");
    shell.one(&format!("{SETTLE} --timeout=30s || {{ {logs}; false; }}")).await.map(drop)
}

async fn save_certificate_of_nginx(bed: &Testbed, shell: &Shell) -> Result<()> {
    let pod = shell.one("kubectl -n shop get pods -l app=server -o jsonpath='{.items[0].metadata.name}'").await?;
    let volume = bed.node_of("shop", &pod)?.empty_dir("shop", &pod, "vault-secrets")?;
    shell.one(&format!("cp {volume:?}/tls/tls.crt leaked.crt")).await.map(drop)
}
