//! The applications' NetworkPolicy: only the controller may push, and all other ports stay open.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::networking::v1::{NetworkPolicy, NetworkPolicyIngressRule};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use support::installation::controller::documents;

use crate::helpers::clusters::{deploy, printed};

testbed::cases! {
    NoServer: only_the_controller_may_push_and_other_ports_stay_open = pushes_only,
}

const PUSH: (&str, i32) = ("TCP", 50000);

type Labels = BTreeMap<String, String>;

/// A pod that connects: the labels of its namespace, and its own.
struct Client {
    namespace: Labels,
    pod: Labels,
}

fn pushes_only() -> Result<()> {
    let text = std::fs::read_to_string(deploy().join("sample-app/network-policy.yaml"))?;
    let policy: NetworkPolicy = serde_yaml::from_str(&text)?;
    let spec = policy.spec.context("the policy is empty")?;
    ensure!(spec.pod_selector == Some(LabelSelector::default()), "it does not select all pods");
    let rules = spec.ingress.context("the policy has no rules")?;

    let installed = documents(&printed(&["quick-start"])?)?;
    let workload = installed.iter().find(|object| object["kind"] == "Deployment").context("no Deployment")?;
    let named = |name: &str| Labels::from([("kubernetes.io/metadata.name".to_owned(), name.to_owned())]);
    let namespace = named(workload["metadata"]["namespace"].as_str().context("no namespace")?);
    let pod: Labels = serde_json::from_value(workload["spec"]["template"]["metadata"]["labels"].clone())?;
    let controller = Client { namespace: namespace.clone(), pod: pod.clone() };
    ensure!(admits(&rules, &controller, PUSH), "the controller cannot push");
    for other in [Client { namespace: named("team-a"), pod }, Client { namespace, pod: Labels::new() }] {
        for protocol in ["TCP", "UDP", "SCTP"] {
            for port in 1..=65535 {
                let is_open = admits(&rules, &other, (protocol, port));
                ensure!(is_open == ((protocol, port) != PUSH), "{protocol} {port}: open to other pods is {is_open}");
            }
        }
    }
    Ok(())
}

/// Whether a rule allows the connection. An absent list allows everything, and the default protocol is TCP.
fn admits(rules: &[NetworkPolicyIngressRule], client: &Client, (protocol, port): (&str, i32)) -> bool {
    rules.iter().any(|rule| {
        let from = rule.from.as_ref().is_none_or(|peers| {
            peers.iter().any(|peer| {
                selects(peer.namespace_selector.as_ref(), &client.namespace)
                    && selects(peer.pod_selector.as_ref(), &client.pod)
            })
        });

        let to = rule.ports.as_ref().is_none_or(|ports| {
            ports.iter().any(|allowed| {
                let is_in_range = match allowed.port {
                    Some(IntOrString::Int(first)) => (first..=allowed.end_port.unwrap_or(first)).contains(&port),
                    Some(IntOrString::String(_)) => false,
                    None => true,
                };
                allowed.protocol.as_deref().unwrap_or("TCP") == protocol && is_in_range
            })
        });
        from && to
    })
}

fn selects(selector: Option<&LabelSelector>, labels: &Labels) -> bool {
    let wanted = selector.and_then(|selector| selector.match_labels.as_ref());
    wanted.is_some_and(|wanted| wanted.iter().all(|(name, value)| labels.get(name) == Some(value)))
}
