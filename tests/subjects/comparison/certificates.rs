//! The CA of a comparison, and names for the certificates and keys that pods get from it.

use std::collections::{BTreeMap, HashMap};
use std::io::Write as _;
use std::process::Command;
use std::sync::LazyLock;

use anyhow::Result;
use parking_lot::Mutex;
use regex::{Captures, Regex};
use serde_json::json;
use testbed::VaultApi;
use x509_parser::pem::{Pem, parse_x509_pem};

use crate::helpers::shell::Shell;

pub(super) const CERTIFICATE: &str = "<certificate";
pub(super) const REVOKED_CERTIFICATE: &str = "<revoked certificate";

/// An intermediate issues the certificates, so that the files have a chain.
const CREATE_CA: &str = "set -e; vault secrets enable -max-lease-ttl=9h pki
    vault write pki/root/generate/internal common_name=root issuer_name=root key_type=ec ttl=9h
    vault write -field=csr pki/intermediate/generate/internal common_name=intermediate key_type=ec > request.pem
    vault write -field=certificate pki/root/sign-intermediate csr=@request.pem common_name=intermediate ttl=8h > signed.crt
    issuer=$(vault write -format=json pki/intermediate/set-signed certificate=@signed.crt | jq -r '.data.imported_issuers[0]')
    vault write pki/roles/web issuer_ref=$issuer allow_any_name=true key_type=ec ttl=4h";

/// All clusters trust the same roots, because a truststore orders its entries by their fingerprints.
static TRUSTED_ROOTS: LazyLock<[String; 2]> = LazyLock::new(|| {
    ["first.example", "second.example"]
        .map(|name| rcgen::generate_simple_self_signed([name.to_owned()]).expect("the name is valid").cert.pem())
});

/// Each view reads all stores again, and OpenSSL needs a process for each.
static READ_STORES: LazyLock<Mutex<HashMap<Vec<u8>, Option<String>>>> = LazyLock::new(Mutex::default);

static PEM_BLOCK: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"-----BEGIN [A-Z ]+-----[\s\w+/=]+-----END [A-Z ]+-----").expect("the pattern is constant")
});

pub(super) async fn create_ca(shell: &Shell) -> Result<()> {
    shell.one(CREATE_CA).await.map(drop)
}

pub(super) fn trusted_roots(count: usize) -> String {
    TRUSTED_ROOTS[..count].concat()
}

/// Revokes the certificates of all pods, and returns their serial numbers.
pub(super) async fn revoke_all(vault: &VaultApi) -> Result<Vec<String>> {
    let mut revoked = Vec::new();
    for serial in vault.list("pki/certs").await? {
        let stored = vault.read(&format!("pki/cert/{serial}")).await?;
        let (_, pem) = parse_x509_pem(stored["data"]["certificate"].as_str().unwrap_or_default().as_bytes())?;
        let certificate = pem.parse_x509()?;

        if !certificate.is_ca() {
            vault.write("pki/revoke", &json!({"serial_number": serial})).await?;
            revoked.push(certificate.raw_serial_as_string());
        }
    }
    Ok(revoked)
}

/// Returns the aliases, keys and certificates as PEM text, or `None` if OpenSSL cannot open the store.
pub(super) fn entries_of_store(store: &[u8]) -> Option<String> {
    READ_STORES.lock().entry(store.to_vec()).or_insert_with(|| read_store(store)).clone()
}

fn read_store(store: &[u8]) -> Option<String> {
    let mut file = tempfile::NamedTempFile::new().ok()?;
    file.write_all(store).ok()?;

    let mut openssl = Command::new("openssl");
    let output =
        openssl.args(["pkcs12", "-nodes", "-passin", "pass:changeit", "-in"]).arg(file.path()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Replaces each certificate and key in the facts of one workload with what an application would notice about it.
pub(super) fn name_pem_blocks(facts: &mut BTreeMap<String, String>, revoked: &[String]) {
    let mut blocks = Vec::new();
    for value in facts.values() {
        blocks.extend(PEM_BLOCK.find_iter(value).filter_map(|block| parse(block.as_str())));
    }

    for value in facts.values_mut() {
        let named = PEM_BLOCK.replace_all(value, |found: &Captures<'_>| match parse(&found[0]) {
            Some(block) if block.label.ends_with("PRIVATE KEY") => name_key(&block, &blocks),
            Some(block) => name_certificate(&block, revoked).unwrap_or_else(|| found[0].to_owned()),
            None => found[0].to_owned(),
        });
        *value = named.into_owned();
    }
}

fn parse(block: &str) -> Option<Pem> {
    parse_x509_pem(block.as_bytes()).ok().map(|(_, pem)| pem)
}

fn name_certificate(block: &Pem, revoked: &[String]) -> Option<String> {
    let certificate = block.parse_x509().ok()?;
    let state = if revoked.contains(&certificate.raw_serial_as_string()) { REVOKED_CERTIFICATE } else { CERTIFICATE };
    let names = certificate.subject_alternative_name().ok()?.map(|names| names.value.general_names.clone());

    Some(format!(
        "{state} {} for {:?} from {}>",
        certificate.subject(),
        names.unwrap_or_default(),
        certificate.issuer()
    ))
}

/// An EC key contains its public key, which shows the certificate that it fits.
fn name_key(key: &Pem, blocks: &[Pem]) -> String {
    for certificate in blocks.iter().filter_map(|block| block.parse_x509().ok()) {
        let public_key: &[u8] = &certificate.public_key().subject_public_key.data;
        if key.contents.windows(public_key.len()).any(|part| part == public_key) {
            return format!("<{} of {}>", key.label, certificate.subject());
        }
    }

    format!("<{} of no certificate>", key.label)
}
