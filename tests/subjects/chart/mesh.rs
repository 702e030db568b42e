//! The objects for the value `mesh`. `make mesh` runs them in real meshes.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::values::{object, objects};

testbed::cases! {
    NoServer: mesh_is_off_by_default = off,
    NoServer: mesh_finds_the_port_for_calls_in_the_service = service,
    NoServer: mesh_excludes_our_ports_from_a_sidecar = excluded_ports,
    NoServer: mesh_yields_to_the_users_annotations = own_annotations,
    NoServer: mesh_keeps_the_line_breaks_of_annotations = line_breaks,
    NoServer: mesh_keeps_our_ports_free_of_the_proxy = source_ports,
    NoServer: mesh_opens_no_unguarded_tunnel_to_raft = tunnels,
    NoServer: mesh_opens_the_tunnel_in_each_rule = tunnel_rules,
    NoServer: mesh_reaches_vault_despite_an_egress_policy = egress,
}

const EVERYTHING: &str = "--set=networkPolicy.enabled=true,calls.enabled=true,watcher.enabled=true,watcher.namespaces=a,vault.addr=https://a";
const ISTIO_INBOUND: &str = "traffic.sidecar.istio.io/excludeInboundPorts";
const MERGE_METRICS: &str = "prometheus.istio.io/merge-metrics";
const LINKERD_INBOUND: &str = "config.linkerd.io/skip-inbound-ports";

fn pod_metadata(kind: &str, values: &str) -> Result<Value> {
    Ok(object(kind, &[EVERYTHING, "--set", values])?["spec"]["template"]["metadata"].take())
}

fn off() -> Result<()> {
    for values in ["mesh=", "mesh=null"] {
        let mut all = objects(&[EVERYTHING, "--set", values])?;
        all.retain(|object| object["kind"] != "ValidatingAdmissionPolicy");
        let all = json!(all).to_string();
        ensure!(!all.contains("istio") && !all.contains("linkerd") && !all.contains("15008"), "{values}");
    }

    ensure!(objects(&["--set=mesh=consul"]).is_err_and(|error| error.to_string().contains("istio-ambient")));
    Ok(())
}

fn service() -> Result<()> {
    for (values, is_listed) in [
        ("calls.enabled=true,mesh=istio", true),
        ("calls.enabled=true,mesh=istio-ambient", true),
        ("calls.enabled=false,mesh=istio", false),
        // Without `mesh`, users exclude the port themselves. Istio's clients send no TLS of the mesh to an unlisted port.
        ("calls.enabled=true", false),
    ] {
        let ports = object("Service", &["--set", values])?["spec"]["ports"].to_string();
        ensure!(ports.contains("45680") == is_listed, "{values}: {ports}");
    }

    Ok(())
}

fn excluded_ports() -> Result<()> {
    for (values, inbound, outbound, tls_mode) in [
        ("mesh=istio", ISTIO_INBOUND, "traffic.sidecar.istio.io/excludeOutboundPorts", Some("disabled")),
        ("mesh=linkerd", LINKERD_INBOUND, "config.linkerd.io/skip-outbound-ports", None),
    ] {
        let controller = pod_metadata("StatefulSet", values)?;
        ensure!(controller["annotations"][inbound] == "9090,45678,45679,45680", "{controller}");
        ensure!(controller["annotations"][outbound] == "45678,45679,50000", "{controller}");

        let watcher = pod_metadata("Deployment", values)?;
        ensure!(watcher["annotations"][inbound] == "9090" && watcher["annotations"][outbound].is_null(), "{watcher}");

        for pod in [controller, watcher] {
            ensure!(pod["labels"]["security.istio.io/tlsMode"] == json!(tls_mode), "{pod}");
            ensure!(pod["annotations"][MERGE_METRICS] == json!(tls_mode.and(Some("false"))), "{pod}");
        }
    }
    Ok(())
}

fn own_annotations() -> Result<()> {
    for (kind, value) in [("StatefulSet", "podAnnotations"), ("Deployment", "watcher.podAnnotations")] {
        for own in ["1-2", ""] {
            let pod =
                pod_metadata(kind, &format!("mesh=linkerd,{value}.{}={own}", LINKERD_INBOUND.replace('.', r"\.")))?;
            ensure!(pod["annotations"][LINKERD_INBOUND] == own, "{pod}");
        }
    }

    Ok(())
}

fn line_breaks() -> Result<()> {
    let values = r#"--set-json=podAnnotations.z="a\nb\n",watcher.podAnnotations.z="a\nb\n""#;

    for kind in ["StatefulSet", "Deployment"] {
        let pod = object(kind, &[EVERYTHING, values])?["spec"]["template"]["metadata"].take();
        ensure!(pod["annotations"]["z"] == "a\nb\n", "{pod}");
    }
    Ok(())
}

fn source_ports() -> Result<()> {
    for (values, has_range) in [
        (r#"mesh="""#, false),
        (r#"mesh="linkerd""#, true),
        (r#"mesh="linkerd",persistence.enabled=true"#, true),
        (r#"mesh="linkerd",podSecurityContext.sysctls=[]"#, false),
    ] {
        let workload = object("StatefulSet", &["--set-json", values])?;
        let context = &workload["spec"]["template"]["spec"]["securityContext"];

        ensure!((context["sysctls"][0]["value"] == "45681 60999") == has_range, "{values}: {context}");
        ensure!(context["runAsNonRoot"] == true, "{values}: {context}");
    }
    Ok(())
}

fn tunnels() -> Result<()> {
    let plain = object("NetworkPolicy", &[EVERYTHING])?;
    for values in ["--set=mesh=istio", "--set=mesh=linkerd"] {
        ensure!(object("NetworkPolicy", &[EVERYTHING, values])? == plain, "{values}");
    }

    let ambient = [EVERYTHING, "--set=mesh=istio-ambient"];
    let policy = object("NetworkPolicy", &ambient)?.to_string();
    ensure!(policy.contains("15008") && policy.contains("169.254.7.127/32"), "{policy}");

    let guard = object("AuthorizationPolicy", &ambient)?["spec"].take();
    let others = json!({"principals": ["*"], "notPrincipals": ["*/ns/kubernetes-vault/sa/kubernetes-vault"]});
    let rule = json!({"from": [{"source": others}], "to": [{"operation": {"ports": ["45678", "45679"]}}]});
    ensure!(guard["action"] == "DENY" && guard["rules"][0] == rule, "{guard}");

    let modes = object("PeerAuthentication", &ambient)?["spec"].take();
    let permissive = json!({"9090": {"mode": "PERMISSIVE"}, "45680": {"mode": "PERMISSIVE"}});
    ensure!(modes["mtls"].is_null() && modes["portLevelMtls"] == permissive, "{modes}");
    Ok(())
}

fn tunnel_rules() -> Result<()> {
    let agent = json!([{"podSelector": {"matchLabels": {"app": "agent"}}}]);
    let rules = json!({"extraIngress": [{"from": agent}], "extraEgress": [{"ports": [{"port": 443}]}]});
    let all = objects(&[EVERYTHING, "--set=mesh=istio-ambient", &format!("--set-json=networkPolicy={rules}")])?;

    for (name, direction, ports) in [
        ("kubernetes-vault", "ingress", &[45678, 45679][..]),
        ("kubernetes-vault", "ingress", &[9090]),
        ("kubernetes-vault", "ingress", &[45680]),
        ("kubernetes-vault", "ingress", &[]),
        ("kubernetes-vault-egress", "egress", &[45678, 45679]),
        ("kubernetes-vault-egress", "egress", &[50000]),
    ] {
        let policy = all.iter().find(|object| object["kind"] == "NetworkPolicy" && object["metadata"]["name"] == name);
        let rules = policy.context(name)?["spec"][direction].as_array().context(direction)?;

        let expected: Value = ports.iter().chain(&[15008]).map(|port| json!({"port": port})).collect();
        let rule = rules.iter().find(|rule| rule["ports"] == expected).with_context(|| format!("no {expected}"))?;
        ensure!(!ports.is_empty() || rule["from"] == agent, "{rule}");
    }

    // The agent may be the client of the metrics.
    let guard = all.iter().find(|object| object["kind"] == "AuthorizationPolicy").context("no AuthorizationPolicy")?;
    let guard = guard["spec"]["rules"].to_string();
    ensure!(guard.contains("45679") && !guard.contains("9090"), "{guard}");
    Ok(())
}

fn egress() -> Result<()> {
    let vault = json!([{"namespaceSelector": {"matchLabels": {"name": "vault"}}}]);
    let to_vault = json!({"to": vault, "ports": [{"port": 8200}]});
    let to_anywhere = json!({"ports": [{"port": 443}]});

    for (mesh, tunnel) in [("istio-ambient", 15008), ("linkerd", 4143)] {
        let rule = json!({"ports": [{"port": tunnel}], "to": vault});
        ensure!(with_egress(mesh, &to_vault)?.contains(&rule.to_string()), "{mesh}");
        ensure!(!with_egress(mesh, &to_anywhere)?.contains(&rule["ports"].to_string()), "{mesh}");
    }

    for (mesh, control_plane) in [("istio", 15012), ("linkerd", 8086)] {
        ensure!(with_egress(mesh, &to_vault)?.contains(&json!({"port": control_plane}).to_string()), "{mesh}");
    }
    Ok(())
}

/// All objects, as JSON.
fn with_egress(mesh: &str, rule: &Value) -> Result<String> {
    let rules = format!("--set-json=networkPolicy.extraEgress=[{rule}]");

    Ok(json!(objects(&[EVERYTHING, &rules, &format!("--set=mesh={mesh}")])?).to_string())
}
