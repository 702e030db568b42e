//! The CA of the replicas and of the metrics endpoint, and the certificate of Prometheus.

use references::encode;
use serde_json::{Value, json};

use super::{DESCRIPTION, MOUNTS, OBJECTS, Planner, SETTINGS};
use crate::failure::{Result, refuse};
use crate::objects;
use crate::observed::text;
use crate::plan::{Action, Content};

/// The description of such a mount in an installation with a static token, which Vault has stored.
const STATIC_DESCRIPTION: &str = "Created by pki.sh of kubernetes-vault";

pub(crate) const INSTALL_THE_CHART: &str = "Install the chart.";

const HOUR: i64 = 3_600;
const CA_TTL: &str = "87600h";
/// A third of the certificate's life, so that one run a month is enough.
const RENEWAL_SECONDS: i64 = 30 * 24 * HOUR;

impl Planner<'_> {
    pub(super) fn certificates(&mut self) -> Result<()> {
        let Some(pki) = self.file.pki_mount() else { return Ok(()) };
        let ca = self.ca(&pki)?;

        // Each purpose has its own role, so that a certificate cannot be used for another one.
        let namespace = &self.file.installation.namespace;
        let service = &self.file.service;
        let metrics = json!({
            "allow_bare_domains": true, "allow_glob_domains": true, "allow_localhost": false, "client_flag": false,
            "allowed_domains": [service, format!("{service}-*")], "max_ttl": 24 * HOUR,
        });
        // Vault may be sealed for half of this time before the replicas lose each other.
        let peer = json!({
            "require_cn": false, "allow_ip_sans": false, "allow_localhost": false, "max_ttl": 72 * HOUR,
            "allowed_uri_sans": [format!("kubernetes-vault://{namespace}/{service}/peer")],
        });
        let prometheus = json!({"allow_bare_domains": true, "allowed_domains": ["prometheus"], "server_flag": false, "max_ttl": 2_160 * HOUR});

        self.role(&format!("{pki}/roles/kubernetes-vault-metrics"), &metrics)?;
        self.role(&format!("{pki}/roles/kubernetes-vault-peer"), &peer)?;
        self.role(&format!("{pki}/roles/prometheus"), &prometheus)?;
        self.prometheus_certificate(pki, &ca.unwrap_or_default())
    }

    /// Returns the CA's certificate, if it exists already.
    fn ca(&mut self, pki: &str) -> Result<Option<String>> {
        let path = format!("sys/mounts/{pki}");
        let Some(mount) = self.seen.secrets_mount(pki)? else {
            self.check_free_path(pki)?;
            if self.file.installation.store.split('/').next() == pki.split('/').next() && !pki.contains('/') {
                refuse!("the CA needs the path {pki}/. Name another store.");
            }

            let body = json!({"type": "pki", "description": DESCRIPTION, "config": {"max_lease_ttl": CA_TTL}});
            self.plan.add(MOUNTS, format!("enable PKI at {pki}/"), Action::update(path, body));
            self.generate_ca(pki);
            return Ok(None);
        };

        let is_ours = [DESCRIPTION, STATIC_DESCRIPTION].contains(&text(&mount["description"]));
        if mount["type"] != "pki" {
            refuse!("{pki}/ exists, and is not a PKI mount. Choose another path.");
        }
        if !is_ours && self.file.manages(&path) {
            if !self.is_adopting {
                refuse!(
                    "{pki}/ belongs to others. With our roles there, the controller could get server certificates for any IP \
                     address from that CA. Choose another path, or add {path} to installation.unmanaged."
                );
            }
            self.plan.overwritten.push(path);
        }

        let certificate = self.seen.vault(&format!("{pki}/cert/ca"))?.map(|data| text(&data["certificate"]));
        if let Some(certificate) = certificate.filter(|certificate| !certificate.is_empty()) {
            return Ok(Some(certificate.to_owned()));
        }

        // A mount with a key waits for its intermediate certificate, and a new root would become its default issuer.
        if !is_ours || !self.seen.list(&format!("{pki}/keys"))?.is_empty() {
            refuse!("{pki}/ has no CA certificate yet. Import the certificate first, or choose another path.");
        }
        self.generate_ca(pki);
        Ok(None)
    }

    /// Its key never leaves Vault.
    fn generate_ca(&mut self, pki: &str) {
        let body = json!({"common_name": "kubernetes-vault", "ttl": CA_TTL});

        self.plan.add(
            SETTINGS,
            format!("generate a CA for ten years in {pki}/"),
            Action::update(format!("{pki}/root/generate/internal"), body),
        );
    }

    fn prometheus_certificate(&mut self, pki: String, ca: &str) -> Result<()> {
        let file = self.file;
        let namespace = file.installation.namespace.to_string();
        let name = format!("{}-scraper", file.service);
        let own_path = format!("secrets/{name}");
        let stated = file.text("/serviceMonitor/tlsSecret");
        if stated.is_empty() || file.is_on("/serviceMonitor/certManager/enabled") || !file.manages(&own_path) {
            return Ok(());
        }

        // The user writes a Secret with another name.
        if stated != name {
            if matches!(self.seen.cluster(&objects::secret(&namespace, &encode(stated).to_string())), Ok(None)) {
                self.plan.notes.push(format!(
                    "The Secret {namespace}/{stated} of Prometheus is missing. To let `apply` write one, set serviceMonitor.tlsSecret to {name}."
                ));
            }
            return Ok(());
        }

        if self.seen.cluster(&objects::namespace(&namespace))?.is_none() {
            self.plan
                .left_to_do
                .push(format!("The certificate of Prometheus needs the namespace {namespace}. {INSTALL_THE_CHART}"));
            return Ok(());
        }

        if let Some(secret) = self.seen.cluster(&objects::secret(&namespace, &name))? {
            if objects::decoded(secret, "ca.crt").trim_ascii() != ca.trim().as_bytes() {
                self.plan.overwritten.push(own_path);
            } else if expiry_seconds(secret).is_some_and(|expiry| expiry - self.seen.now_seconds > RENEWAL_SECONDS) {
                return Ok(());
            }
        }

        let what = format!("write a certificate for 90 days into the Secret {namespace}/{name}");
        let content = Content::Certificate { pki };
        self.plan.add(OBJECTS, what, Action::Publish { namespace, name, content, is_in_new_namespace: false });
        Ok(())
    }
}

fn expiry_seconds(secret: &Value) -> Option<i64> {
    let certificates = wire::verifier::certificates(&objects::decoded(secret, "tls.crt")).ok()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(certificates.first()?).ok()?;

    Some(certificate.validity().not_after.timestamp())
}
