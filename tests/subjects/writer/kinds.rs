//! The page's examples, with values that need escapes. The writer logs in with its service account here.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::Testbed;

use super::{ADD_PKI, PAGE, add_values, field, install, wait_for, with_values};
use crate::helpers::pages::{delete_value_in, replaced, steps, wait_until_printed};
use crate::helpers::shell::Shell;
use crate::rotation::containers::create_static_role;

const PASSWORD: &str = r#"a"b\c+$d 'é"#;

const WRITE: &str = "vault write -format=json pki/issue/web common_name=bought.example | jq '.data | .full_chain = .certificate + \"\\n\" + .issuing_ca' > bought.json &&
    vault kv put secret/shop/certificate @bought.json &&
    jq '{issuing_ca}' bought.json | vault kv put secret/shop/roots - &&
    vault kv put secret/shop/registry username=robot password=@password && vault kv put secret/shop/git token=@password &&
    base64 -d <<< /wAB | base64 | vault kv put secret/shop/binary key=- &&
    vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt token_policies=shop.secrets";

pub(super) async fn each(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;

    with_values(bed, async |shell| {
        create_static_role(shell, &postgres).await?;
        shell.one(&format!("head -c -1 > password <<'EOF'\n{PASSWORD}\nEOF\n{ADD_PKI} && {WRITE}")).await?;

        shell.all(&replaced(steps(PAGE, "examples")?, "static-creds/reports", "static-creds/fixed")?).await?;
        let secrets = json!({
            "role": {"from": "database/static-creds/fixed", "data": {"username": "$(POD_NAME) $$", "empty": ""}},
            "binary": {"data": {"key": "vault:secret/shop/binary#key decode=base64"}, "annotations": {"a": "$(POD_NAME) ${b}"}},
            "short": {"type": "kubernetes.io/tls", "from": "pki/issue/web?common_name=short.example&ttl=30s format=tls"},
            "stores": {"data": {
                "key.p12": "vault:secret/shop/certificate format=pkcs12",
                "trust.p12": "${vault:secret/shop/certificate#issuing_ca encode=pkcs12}",
            }},
            "whole-stores": {"from": "secret/shop/roots encode=pkcs12"},
            "other-store": {"data": {"a.p12": "vault:secret/shop/certificate format=pkcs12"}},
            "optional": {"data": {"always": "text", "maybe": "vault:secret/shop/later#key optional"}},
        });
        add_values(shell, &json!({"approle": "", "role": "applications", "refreshInterval": "2s", "secrets": secrets})).await?;
        shell.one("helm template secrets charts/kubernetes-vault-secrets -n shop -f secrets.yaml | kubernetes-vault lint --values secrets.yaml -").await?;
        install(shell).await?;

        check_values(shell, &postgres).await?;
        check_changes(shell, &postgres).await
    })
    .await
}

async fn check_values(shell: &Shell, postgres: &Postgres) -> Result<()> {
    for secret in ["web-tls", "bought-tls"] {
        let [certificate, key] =
            ["tls.crt", "tls.key"].map(|key| super::field_command(secret, &format!(".data[\"{key}\"]")));
        shell
            .one(&format!("cmp <({certificate} | openssl x509 -noout -pubkey) <({key} | openssl pkey -pubout)"))
            .await?;
    }

    let login = r#".data[".dockerconfigjson"] | fromjson | .auths["registry.example"].password"#;
    let password = field(shell, "reports", ".data.password").await?;
    postgres.log_in("fixed", &password).await?;

    for (secret, filter, expected) in [
        ("web-tls", ".type", "kubernetes.io/tls"),
        ("registry", login, PASSWORD),
        ("repository", ".data.password", PASSWORD),
        ("repository", ".data.url", "https://git.example/shop.git"),
        ("repository", ".metadata.labels", r#"{"argocd.argoproj.io/secret-type":"repository"}"#),
        ("reports", ".data.url", &format!("postgres://reports:{password}@db/shop")),
        ("settings", r#".data["settings.json"] | fromjson"#, r#"{"PASSWORD":"correct-horse","SENTRY_DSN":""}"#),
        (
            "role",
            ".data | [.username, .empty, .ttl, .password]",
            &json!(["$(POD_NAME) $$", "", null, password]).to_string(),
        ),
        ("binary", ".metadata.annotations.a", "$(POD_NAME) ${b}"),
        ("optional", ".data", r#"{"always":"text"}"#),
    ] {
        let found = field(shell, secret, filter).await?;
        ensure!(found == expected, "{secret} has {found} at {filter}");
    }

    let binary: Value = serde_json::from_str(&shell.one("kubectl -n shop get secret binary -o json").await?)?;
    ensure!(binary["data"]["key"] == "/wAB", "{binary}");
    Ok(())
}

async fn check_changes(shell: &Shell, postgres: &Postgres) -> Result<()> {
    const REVISION: &str = r#".metadata.annotations["kubernetes-vault/revision"]"#;
    let version = field(shell, "registry", ".metadata.resourceVersion").await?;

    shell.one("vault write -f database/rotate-role/fixed && vault kv put secret/shop/web NEW=key").await?;
    wait_for(shell, "web", ".data", r#"{"NEW":"key"}"#).await?;
    wait_for(shell, "reports", REVISION, "2").await?;
    postgres.log_in("fixed", &field(shell, "reports", ".data.password").await?).await?;

    shell.one("vault kv put secret/shop/later key=there").await?;
    wait_for(shell, "optional", ".data", r#"{"always":"text","maybe":"there"}"#).await?;
    shell.one("vault kv metadata delete secret/shop/later").await?;
    wait_for(shell, "optional", ".data", r#"{"always":"text"}"#).await?;

    wait_for(shell, "short", &format!("{REVISION} | tonumber > 1"), "true").await?;
    ensure!(field(shell, "registry", ".metadata.resourceVersion").await? == version, "an equal Secret was written");
    shell.one("kubernetes-vault secrets -n shop secret/shop/ --prove --wait 30s").await?;

    shell.one("kubectl -n shop label secret repository of-others=stays").await?;
    // This has the same certificates as the keystore, but not its key.
    let truststore = "vault:secret/shop/certificate#full_chain encode=pkcs12";
    delete_value_in(shell, "secrets.yaml", "/secrets/repository", "labels").await?;
    add_values(shell, &json!({"secrets": {"web": {"keep": true}, "other-store": {"data": {"a.p12": truststore}}}}))
        .await?;
    install(shell).await?;
    wait_for(shell, "repository", ".metadata.labels", r#"{"of-others":"stays"}"#).await?;

    for (secret, revision) in [("stores", "1"), ("whole-stores", "1"), ("other-store", "2")] {
        ensure!(field(shell, secret, REVISION).await? == revision, "{secret} should have the revision {revision}");
    }

    shell.one("vault write -format=json pki/issue/web common_name=next | jq .data | vault kv put secret/shop/certificate -").await?;
    wait_for(shell, "stores", REVISION, "2").await?;

    shell.one("helm -n shop uninstall secrets").await?;
    wait_until_printed(shell, "echo \"<$(kubectl -n shop get secrets -o name)>\"", "<secret/web>").await?;
    wait_until_printed(shell, "kubernetes-vault secrets -n shop --prove", "Secret/web ... no pod writes it").await?;

    shell.one("kubectl -n shop delete configmap vault-secret-web --cascade=orphan").await?;
    wait_until_printed(shell, "kubernetes-vault secrets -n shop --prove", "Secret/web ... it may still exist").await
}
