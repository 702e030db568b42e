//! Vault issues each type of key from a cross-signed intermediate, and the usual tools read our files.

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::Testbed;

use crate::helpers::pages::page;
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, apply, template, with_installation};

/// Each has the name of its role, the role's key, and more parameters of the reference.
const KEYS: [(&str, &str, &str); 6] = [
    ("rsa", "rsa", ""),
    ("p256", "ec", ""),
    ("p521", "ec key_bits=521", ""),
    ("ed25519", "ed25519", ""),
    ("pkcs8", "ec key_bits=384", "&private_key_format=pkcs8"),
    ("bundle", "ec", "&format=pem_bundle"),
];

/// Both roots have the same name.
const CREATE_CAS: &str = "set -e; vault secrets enable pki
    vault write -field=csr pki/intermediate/generate/internal common_name=intermediate key_type=ec > request.pem
    for root in old new; do
      vault write -field=certificate pki/root/rotate/internal common_name=root issuer_name=$root key_type=ec ttl=9h > $root.crt
      vault write -field=certificate pki/issuer/$root/sign-intermediate csr=@request.pem ttl=8h > signed.crt
      issuer=$(vault write -format=json pki/intermediate/set-signed certificate=@signed.crt | jq -r '.data.imported_issuers[0]')
      vault patch pki/issuer/$issuer issuer_name=by-$root
    done
    vault patch pki/issuer/by-new manual_chain=self,by-old,old,new
    vault write pki/config/issuers default=by-new";

pub(super) async fn of_each_key_type(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        shell.one(CREATE_CAS).await?;
        let mut lines = "trust.p12=pki/cert/ca_chain#certificate encode=pkcs12\n".to_owned();
        let mut add = "add-application values.yaml rotation default".to_owned();
        for (name, key, parameters) in KEYS {
            shell.one(&format!("vault write pki/roles/{name} allow_any_name=true ttl=1h key_type={key}")).await?;
            let source = format!("pki/issue/{name}?common_name=web{parameters}");
            lines += &format!("{name}/={source} format=tls\n{name}.p12={source} format=pkcs12\n");
            add += &format!(" pki/issue/{name}");
        }

        shell.one(&add).await?;

        let mut pod = template("stores", "approle", &["sleep", "600"]);
        pod["apiVersion"] = json!("v1");
        pod["kind"] = json!("Pod");
        pod["metadata"]["name"] = json!("stores");
        pod["metadata"]["annotations"] = json!({"pod.boostport.com/vault-secret-files": lines});
        apply(bed, &[pod]).await?;
        shell.one("kubectl -n rotation wait --for=condition=Ready --timeout=60s pod/stores").await?;

        let volume = bed.node_of(NAMESPACE, "stores")?.empty_dir(NAMESPACE, "stores", "vault-secrets")?;
        shell.one(&format!("cp -RL {volume:?}/* .")).await?;

        for (name, ..) in KEYS {
            read_files(shell, name).await?;
        }

        let listed = shell.one("$KV_JAVA/bin/keytool -list -keystore trust.p12 -storepass changeit").await?;
        let printed = shell.one("openssl pkcs12 -in trust.p12 -passin pass:changeit").await?;
        ensure!(
            [listed.matches("trustedCertEntry").count(), printed.matches("BEGIN CERT").count()] == [4, 4],
            "{listed}"
        );

        keep_public_roots(shell).await
    })
    .await
}

/// The store of the guide must have Java's own roots, and the four certificates of `trust.p12`.
async fn keep_public_roots(shell: &Shell) -> Result<()> {
    let commands = page("examples/java-truststore.sh")?;
    let commands = commands.replace("/vault/secrets/truststore.p12", "trust.p12").replace("/tmp/", "");
    shell.one(&format!("(JAVA_HOME=$KV_JAVA PATH=$KV_JAVA/bin:$PATH\n{commands}\n)")).await?;

    let mut counts = Vec::new();
    for store in ["-cacerts", "-keystore truststore.p12"] {
        let listed = shell.one(&format!("$KV_JAVA/bin/keytool -list {store} -storepass changeit")).await?;
        counts.push(listed.matches("trustedCertEntry").count());
    }

    ensure!(counts[0] > 0 && counts[1] == counts[0] + 4, "{counts:?}");
    Ok(())
}

async fn read_files(shell: &Shell, name: &str) -> Result<()> {
    ensure!(shell.one(&format!("grep -hc BEGIN {name}/tls.crt {name}/ca.crt")).await? == "3\n2\n");

    // OpenSSL tries only the first of two intermediates with one key.
    for roots in ["new.crt", &format!("{name}/ca.crt")] {
        shell.one(&format!("openssl verify -CAfile {roots} -untrusted {name}/tls.crt {name}/tls.crt")).await?;
    }

    // Java checks the chain and the key when it copies them.
    let passwords = "-srcstorepass changeit -deststorepass changeit";
    let stores = format!("-srckeystore {name}.p12 -srcalias user -destkeystore {name}-copy.p12");
    shell.one(&format!("$KV_JAVA/bin/keytool -importkeystore {stores} {passwords}")).await?;

    let public_key = shell.one(&format!("openssl x509 -in {name}/tls.crt -noout -pubkey")).await?;
    ensure!(shell.one(&format!("openssl pkey -in {name}/tls.key -pubout")).await? == public_key, "{name}");

    for store in [format!("{name}.p12"), format!("{name}-copy.p12")] {
        let print = format!("openssl pkcs12 -in {store} -passin pass:changeit -noenc");
        ensure!(shell.one(&format!("{print} -nocerts | openssl pkey -pubout")).await? == public_key, "{store}");
        ensure!(shell.one(&print).await?.matches("BEGIN CERT").count() == 3, "{store} has not exactly one path");
    }

    Ok(())
}
