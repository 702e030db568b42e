//! The controller's Service and NetworkPolicy.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::builders::{labelled, labels, named, selector, words};
use super::document::Document;
use super::settings::{NAME, Settings};

/// Above 1024, so that an unprivileged process can bind it.
pub(super) const METRICS_PORT: i32 = 9090;
/// For the kubelet's probes, so not in the Service.
pub(super) const HEALTH_PORT: i32 = 8080;
/// Between replicas; the same ports as in the Go version.
pub(super) const GOSSIP_PORT: i32 = 45678;
pub(super) const RAFT_PORT: i32 = 45679;
pub(super) const CALL_PORT: i32 = 45680;
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

pub(super) fn service(namespace: &str) -> Document {
    // Explicit, because server-side apply in Kubernetes 1.20 has no default for it.
    let protocol = || Some("TCP".to_owned());
    let port = |name: &str, port| ServicePort {
        name: Some(name.to_owned()),
        port,
        protocol: protocol(),
        ..ServicePort::default()
    };
    let service = Service {
        metadata: labelled(namespace, NAME),
        spec: Some(ServiceSpec {
            cluster_ip: Some("None".to_owned()),
            publish_not_ready_addresses: Some(true),
            selector: Some(labels(NAME)),
            ports: Some(vec![port("metrics", METRICS_PORT), port("gossip", GOSSIP_PORT), port("raft", RAFT_PORT)]),
            ..ServiceSpec::default()
        }),
        ..Service::default()
    };
    Document::new("service.yaml", &service)
        .head(
            "Headless: it lists the controller's pods, for Prometheus and for the controller itself. No pod connects \
             to it to get a secret: the controller connects to the pods.",
        )
        .note(
            "/spec/publishNotReadyAddresses",
            "Replicas have to find each other before any of them is ready: forming a cluster is what makes them ready.",
        )
        .note("/spec/ports/1", "Between replicas, with mutual TLS 1.3.")
}

pub(super) fn policy(settings: &Settings) -> Document {
    let port = |port| NetworkPolicyPort { port: Some(IntOrString::Int(port)), ..NetworkPolicyPort::default() };
    let own = NetworkPolicyPeer { pod_selector: Some(selector(labels(NAME))), ..NetworkPolicyPeer::default() };
    let namespaces = |name: Option<&str>| {
        let by_name = name.map(|name| selector(BTreeMap::from([(NAMESPACE_NAME.to_owned(), name.to_owned())])));
        NetworkPolicyPeer { namespace_selector: Some(by_name.unwrap_or_default()), ..NetworkPolicyPeer::default() }
    };
    let prometheus = namespaces(Some(&settings.prometheus_namespace));
    let callers = namespaces(settings.watch.one());
    let policy = NetworkPolicy {
        metadata: named(&settings.namespace, NAME),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(selector(labels(NAME))),
            policy_types: words(&["Ingress"]),
            ingress: Some(vec![
                NetworkPolicyIngressRule {
                    from: Some(vec![own]),
                    ports: Some(vec![port(GOSSIP_PORT), port(RAFT_PORT)]),
                },
                NetworkPolicyIngressRule { from: Some(vec![prometheus]), ports: Some(vec![port(METRICS_PORT)]) },
                NetworkPolicyIngressRule { from: Some(vec![callers]), ports: Some(vec![port(CALL_PORT)]) },
            ]),
            ..NetworkPolicySpec::default()
        }),
    };
    Document::new("network-policy.yaml", &policy)
        .head(
            "Who may connect to the controller. The ports between replicas require a certificate of the cluster in \
             any case; this also blocks connection attempts. It has an effect only if the network plugin enforces \
             policies.\nA pod that any policy selects accepts only connections that a policy allows. Probes come from \
             the node and are always allowed.",
        )
        .note(
            "/spec/policyTypes",
            "Not Egress: only you know the addresses of the API server and Vault, and the controller connects to \
             every pod that waits.",
        )
        .note("/spec/ingress/0", "Gossip and Raft: replicas only.")
        .note("/spec/ingress/1", "Metrics: from this namespace only. Name the one that your Prometheus runs in.")
        .note(
            "/spec/ingress/2",
            "Calls of running pods. A policy cannot select namespaces by a regular expression: the controller refuses \
             pods that it does not watch.",
        )
}
