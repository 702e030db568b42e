//! Serves the logs of containers to the API server, as a kubelet does. It refuses each option but `tailLines`.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use k8s_openapi::api::core::v1::Node;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use rustls::pki_types::PrivateKeyDer;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

/// It returns the log for a namespace, a pod and a container.
pub type Logs = Arc<dyn Fn(&str, &str, &str) -> Result<String> + Send + Sync>;

/// Listens at `ip`, and puts that address into the status of the node.
pub async fn start(client: &Client, node: &str, ip: Ipv4Addr, logs: Logs) -> Result<JoinHandle<()>> {
    let listener = TcpListener::bind((ip, 0)).await.context("cannot listen for requests for logs")?;
    let status = json!({"status": {
        "addresses": [{"type": "InternalIP", "address": ip}, {"type": "Hostname", "address": node}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": listener.local_addr()?.port()}},
    }});
    Api::<Node>::all(client.clone()).patch_status(node, &PatchParams::default(), &Patch::Merge(status)).await?;

    // By default, the API server does not verify a kubelet.
    let pair = rcgen::generate_simple_self_signed([node.to_owned()])?;
    let key = PrivateKeyDer::Pkcs8(pair.signing_key.serialize_der().into());

    let builder = rustls::ServerConfig::builder_with_provider(crate::tls_provider().into());
    let config = builder
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![pair.cert.into()], key)?;
    let tls = TlsAcceptor::from(Arc::new(config));

    Ok(tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, tls.clone(), Arc::clone(&logs)));
        }
    }))
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, logs: Logs) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut lines = BufReader::new(tls.accept(stream).await?).lines();
    while let Some(request) = lines.next_line().await? {
        while lines.next_line().await?.is_some_and(|header| !header.is_empty()) {}
        let (status, body) = match tail(request.split(' ').nth(1).unwrap_or_default(), &logs) {
            Ok(log) => ("200 OK", log),
            Err(error) => ("400 Bad Request", format!("{error:#}")),
        };

        let response =
            format!("HTTP/1.1 {status}\r\ncontent-type: text/plain\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        lines.get_mut().write_all(response.as_bytes()).await?;
        lines.get_mut().flush().await?;
    }

    Ok(())
}

fn tail(target: &str, logs: &Logs) -> Result<String> {
    let (path, count) = match target.split_once('?') {
        Some((path, query)) => {
            (path, query.trim_start_matches("tailLines=").parse().context("the testbed has only tailLines")?)
        }
        None => (target, usize::MAX),
    };
    let ["", "containerLogs", namespace, pod, container] = path.split('/').collect::<Vec<_>>()[..] else {
        bail!("the testbed serves only logs");
    };

    let log = logs(namespace, pod, container)?;
    let lines: Vec<&str> = log.split_inclusive('\n').collect();
    Ok(lines[lines.len().saturating_sub(count)..].concat())
}
