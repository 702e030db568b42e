//! The values of the ServiceMonitor, of its certificate, and of the alerts.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use testbed::Testbed;

use super::ensure_refused;
use super::values::{configuration, object, objects};
use crate::helpers::clusters::file;
use crate::helpers::helm::{MONITORING, PRODUCTION, done};
use crate::helpers::pages::steps;
use crate::helpers::shell::Shell;

testbed::cases! {
    ApiServer: the_service_monitor_takes_scrape_options = scrape_options,
    NoServer: alerts_can_be_disabled_labelled_and_linked = alerts,
    NoServer: the_service_monitor_uses_cert_managers_secret = scraper_secret,
    #[pages("docs/operations.md")]
    #[gate] Cluster: vault_signs_what_cert_manager_would_request = signed,
    NoServer: bad_monitoring_values_get_one_clear_line = bad_values,
}

const CERT_MANAGER: &str = "--set=serviceMonitor.certManager.enabled=true";
const ISSUER: &str = "--set=serviceMonitor.certManager.issuerRef.name=own";

async fn scrape_options(bed: &Testbed) -> Result<()> {
    const NAMESPACE: &str = "--namespace=scraped";

    let kinds = file(bed, "kinds.yaml", include_str!("../helpers/operator-kinds.yaml"))?;
    bed.kubectl(&["apply", "--server-side", "-f", &kinds]).await?;
    bed.kubectl(&["wait", "--for=condition=Established", "--timeout=60s", "-f", &kinds]).await?;

    let node = json!({"sourceLabels": ["__meta_kubernetes_pod_node_name"], "targetLabel": "node"});
    let drop_all = json!([{"action": "drop"}]);
    let values = json!({"watchNamespace": "scraped", "serviceMonitor": {"interval": "1m30s", "scrapeTimeout": "90s",
        "targetLabels": ["team"], "relabelings": [node], "metricRelabelings": drop_all}});
    let values = format!("--set-json={values}");
    done(bed, &["install", "scraped", ".", NAMESPACE, "--create-namespace", MONITORING, &values]).await?;

    let stored = bed.kubectl(&["get", "servicemonitor", "kubernetes-vault", NAMESPACE, "-o=jsonpath={.spec}"]).await?;
    let spec: Value = serde_json::from_str(&stored)?;
    let instance = json!({"sourceLabels": ["__meta_kubernetes_pod_name"], "targetLabel": "instance"});
    let endpoint = json!({"port": "metrics", "interval": "1m30s", "scrapeTimeout": "90s",
        "relabelings": [instance, node], "metricRelabelings": drop_all});
    ensure!(spec["endpoints"] == json!([endpoint]) && spec["targetLabels"] == json!(["team"]), "{spec}");

    done(bed, &["uninstall", "scraped", NAMESPACE]).await?;
    bed.kubectl(&["delete", "namespace", "scraped", "--wait=false"]).await.map(drop)
}

fn alerts() -> Result<()> {
    let mut groups = object("PrometheusRule", &[MONITORING])?["spec"]["groups"].take();
    let groups = groups.as_array_mut().context("no groups")?;
    let name = |rule: &Value| rule["alert"].as_str().unwrap_or_default().to_owned();

    // The first alert, and the whole last group.
    let mut disabled = json!({"KubernetesVaultNoLeader": false});
    disabled[name(&groups[0]["rules"].as_array_mut().context("no rules")?.remove(0))] = json!(true);

    for rule in groups.pop().context("no group")?["rules"].as_array().context("no rules")? {
        disabled[name(rule)] = json!(true);
    }

    let rules = groups.iter_mut().filter_map(|group| group["rules"].as_array_mut()).flatten();
    for rule in rules.filter(|rule| rule["record"].is_null()) {
        rule["labels"]["team"] = json!("a: 'b'");
        let url = format!("https://git.example/kv/docs/runbooks.md#{}", name(rule).to_lowercase());
        rule["annotations"]["runbook_url"] = json!(url);
    }

    for prefix in ["https://git.example/kv", "https://git.example/kv/"] {
        let values = json!({"disabled": disabled, "additionalRuleLabels": {"team": "a: 'b'"}, "runbookUrl": prefix});
        let changed = object("PrometheusRule", &[&format!("--set-json=prometheusRule={values}"), MONITORING])?;
        ensure!(changed["spec"]["groups"] == json!(groups), "{prefix}: {changed}");
    }

    Ok(())
}

fn scraper_secret() -> Result<()> {
    for (values, secret, ca) in [
        ("--set=fullnameOverride=kv", "kv-scraper", "kv-scraper"),
        ("--set=serviceMonitor.tlsSecret=client,serviceMonitor.caSecret=servers", "client", "servers"),
    ] {
        let all = objects(&[PRODUCTION, MONITORING, CERT_MANAGER, ISSUER, values])?;
        let spec = |kind: &str| all.iter().find(|object| object["kind"] == kind).map(|object| &object["spec"]);
        let certificate = spec("Certificate").context("no Certificate")?;
        ensure!(certificate["secretName"] == secret && certificate["issuerRef"] == json!({"name": "own"}));

        let tls = &spec("ServiceMonitor").context("no ServiceMonitor")?["endpoints"][0]["tlsConfig"];
        ensure!(tls["cert"]["secret"]["name"] == secret && tls["keySecret"]["name"] == secret, "{tls}");
        ensure!(tls["ca"]["secret"]["name"] == ca, "{tls}");
    }

    Ok(())
}

/// Sends the requests of cert-manager's Vault issuer, with what the Issuer and the Certificate say.
async fn signed(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    shell.one("NAMESPACE=kubernetes-vault; kubectl create namespace $NAMESPACE").await?;
    shell
        .one(r#"kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret --file values.yaml --yes"#)
        .await?;
    shell.all(&steps("docs/operations.md", "prometheus")?).await?;

    let (addr, ca) = (json!(bed.vault()?.address()), json!(bed.vault()?.ca()));
    let values = format!("--set-json=vault.addr={addr},vault.caCert={ca},injection.enabled=false");
    let all = objects(&["--set=installation.name=kubernetes-vault", "--values=values/cert-manager.yaml", &values])?;
    let mut own: Vec<&Value> =
        all.iter().filter(|object| object["metadata"]["name"] == "kubernetes-vault-scraper").collect();
    let mut take = |kind: &str| -> Result<&Value> {
        let index = own.iter().position(|object| object["kind"] == kind).with_context(|| format!("no {kind}"))?;
        Ok(&own.remove(index)["spec"])
    };
    let (issuer, certificate) = (&take("Issuer")?["vault"], take("Certificate")?);

    let rbac = file(bed, "rbac.json", &json_stream(own))?;
    bed.kubectl(&["apply", "--validate=strict", "-f", &rbac]).await?;

    // A JSON string is also a word of the shell.
    let (login, key) = (&issuer["auth"]["kubernetes"], &certificate["privateKey"]);
    let (account, issuer_name) = (&login["serviceAccountRef"]["name"], &certificate["issuerRef"]["name"]);
    let mount = login["mountPath"].as_str().and_then(|path| path.strip_prefix("/v1/")).context("no mountPath")?;
    let (name, duration) = (&certificate["commonName"], &certificate["duration"]);
    let requests = [
        format!("echo {} | base64 -d > issuer-ca.crt", issuer["caBundle"]),
        format!("VAULT_CACERT=issuer-ca.crt VAULT_ADDR={}", issuer["server"]),
        format!(
            "kubectl --as=system:serviceaccount:cert-manager:cert-manager -n $NAMESPACE create token {account} \
             --audience=vault://$NAMESPACE/{issuer_name} > jwt"
        ),
        format!("LOGIN=$(vault write -field=token {mount}/login role={} jwt=@jwt)", login["role"]),
        format!("openssl genpkey -algorithm {} -pkeyopt rsa_keygen_bits:{} -out key", key["algorithm"], key["size"]),
        format!("openssl req -new -key key -subj /CN={name} -out csr"),
        format!(
            "VAULT_TOKEN=$LOGIN vault write -field=certificate {} csr=@csr common_name={name} ttl={duration} \
             exclude_cn_from_sans=true > tls.crt",
            issuer["path"]
        ),
        format!(
            "vault read -field=certificate {}/cert/ca > ca.crt",
            configuration(&all)?["prometheus"]["tls"]["vaultCABackends"][0]
        ),
        "openssl verify -purpose sslclient -CAfile ca.crt tls.crt".to_owned(),
    ];
    let sent = shell.one(&requests.join(" &&\n")).await;
    bed.vault()?.delete("sys/policies/acl/kubernetes-vault-scraper").await?;
    sent.map(drop)
}

fn bad_values() -> Result<()> {
    for (values, words) in [
        ("prometheusRule.disabled.Absent=true", "there is no alert Absent; the alerts are KubernetesVaultAbsent, "),
        ("prometheusRule.additionalRuleLabels.severity=low", "already has the label severity"),
        ("prometheusRule.additionalRuleLabels.my-team=a", "invalid propertyName 'my-team'"),
        ("prometheusRule.runbookUrl=git.example", "at '/prometheusRule/runbookUrl'"),
        ("serviceMonitor.interval=30", "at '/serviceMonitor/interval'"),
        ("serviceMonitor.interval=1m,serviceMonitor.scrapeTimeout=61s", "is longer than serviceMonitor.interval"),
        ("serviceMonitor.relabelings[0].target_label=a", "invalid propertyName 'target_label'"),
        ("serviceMonitor.caSecret=a", "caSecret: metrics are served over http;"),
    ] {
        ensure_refused(&[MONITORING, "--set", values], words)?;
    }

    ensure_refused(&[MONITORING, CERT_MANAGER, ISSUER], "certManager.enabled: metrics are served over http;")?;
    ensure_refused(&[PRODUCTION, MONITORING, CERT_MANAGER], "issuerRef.name is missing")?;
    ensure_refused(&[PRODUCTION, CERT_MANAGER, ISSUER], "set serviceMonitor.enabled=true")
}
