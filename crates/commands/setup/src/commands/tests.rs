//! The golden plans. `KV_WRITE_DOCS=1 cargo test` writes them again.

use std::collections::BTreeMap;

use aws_lc_rs::encoding::AsDer as _;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, ECDSA_P521_SHA512_FIXED_SIGNING,
};
use aws_lc_rs::signature::{EcdsaKeyPair, KeyPair as _};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use clap::Parser;
use serde_json::{Value, json};

use super::{lock_out, remove, trust};
use crate::failure::Result;
use crate::file::{Draft, File};
use crate::flags::{Command, Keys};
use crate::observed::{Observed, Question};
use crate::plan::{Action, Plan};
use crate::servers::{Answer, LIST};
use crate::{keys, report, wanted};

const FILE: &str = "
installation:
  name: production
  id: auth_approle_1
  namespace: kubernetes-vault
  store: secret
  serviceAccountLogin: true
  applications:
    shop:
      web: {read: [database/creds/web, secret/shared/*], issue: [pki/issue/web]}
  teams:
    blue: {login: approle}
    red: {login: service-account, groupPrefix: 'oidc:'}
watcher: {enabled: true}
";

#[derive(Parser)]
struct Line {
    #[command(subcommand)]
    command: Command,
}

/// The objects by their paths. Those of the cluster start with a slash.
#[derive(Clone)]
struct World(BTreeMap<String, Value>);

impl World {
    fn with_mounts() -> Self {
        let config =
            json!({"audit_non_hmac_request_keys": ["metadata"], "user_lockout_config": {"user_lockout_disable": true}});
        let auth = json!({
            "production/": {"type": "approle", "accessor": "auth_approle_1", "description": wanted::DESCRIPTION, "config": config},
            "production-jwt/": {"type": "jwt", "accessor": "auth_jwt_1", "description": wanted::DESCRIPTION},
        });
        let mounts = json!({"secret/": {"type": "kv", "options": {"version": "2"}}, "database/": {"type": "database"}});

        Self(
            [("sys/auth", auth), ("sys/mounts", mounts), ("/api/v1/namespaces/shop", json!({}))]
                .map(|(path, value)| (path.to_owned(), value))
                .into(),
        )
    }

    /// Has the policies and roles that `apply` writes.
    fn applied() -> Self {
        let mut world = Self::with_mounts();

        for step in wanted::plan(&file(FILE), &world.observed(), None).unwrap().steps() {
            let Action::Write { path, body, .. } = &step.action else { continue };
            let (directory, name) = path.rsplit_once('/').unwrap();
            let list = world.0.entry(format!("{directory}{LIST}")).or_insert_with(|| json!({"keys": []}));

            list["keys"].as_array_mut().unwrap().push(name.into());
            world.0.insert(path.clone(), body.clone());
            world.0.insert(format!("{path}/role-id"), json!({"role_id": format!("id-{name}")}));
        }
        world
    }

    fn observed(&self) -> Observed {
        Observed::with(self.0.iter().map(|(path, value)| match path.starts_with('/') {
            true => (Question::Cluster(path.clone()), Answer::Found(value.clone().into())),
            false => (Question::Vault(path.clone()), Answer::Found(json!({"data": value}).into())),
        }))
    }
}

fn file(text: &str) -> File {
    Draft::parse(text.as_bytes()).unwrap().finish("production.yaml").unwrap()
}

fn assert_golden(name: &str, plan: Result<Plan>) {
    let plan = plan.unwrap();
    let notes = String::from_iter(plan.notes.iter().chain(&plan.left_to_do).map(|note| format!("Note: {note}\n")));
    let text = report::steps_text(&plan) + &notes;

    let path = format!("{}/golden/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    if std::env::var_os("KV_WRITE_DOCS").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    assert_eq!(text, std::fs::read_to_string(path).unwrap());
}

fn planned(text: &str, line: &str, world: &World) -> Result<Plan> {
    match Line::parse_from(["kubernetes-vault"].into_iter().chain(line.split(' '))).command {
        Command::LockOut(flags) => lock_out::plan(&file(text), &world.observed(), &flags, true),
        Command::Remove(flags) => remove::plan(&file(text), &world.observed(), &flags.name.unwrap()),
        _ => unreachable!(),
    }
}

#[test]
fn apply() {
    assert_golden("apply", wanted::plan(&file(FILE), &World::with_mounts().observed(), None));

    let edited = FILE.replace("secret/shared/*", "secret/other").replace("    shop:\n", "    shop:\n      api:\n");
    assert_golden("apply-in-a-namespace", wanted::plan(&file(&edited), &World::applied().observed(), Some("shop")));
}

#[test]
fn lock_out_and_remove() {
    let world = World::applied();
    let without = FILE.split("  applications:").next().unwrap();

    assert_golden("lock-out", planned(FILE, "lock-out a shop.web", &world));
    assert_golden("remove-application", planned(without, "remove a shop.web", &world));
    assert_golden("remove-team", planned(without, "remove a blue", &world));

    // An old checkout lacks the team, and Vault still knows it.
    let refusal = planned(without, "lock-out a blue.web", &world).err().unwrap();
    assert!(refusal.message.ends_with("name blue.apps."), "{refusal:?}");
}

#[test]
fn a_denial_is_no_absence() {
    let denied = (Question::Vault("sys/auth".to_owned()), Answer::Denied("permission denied".to_owned()));
    let failure = wanted::plan(&file(FILE), &Observed::with([denied]), None).err().unwrap();

    assert!(
        failure.code == 3 && failure.message.ends_with(r#"path "sys/auth" { capabilities = ["read"] }"#),
        "{failure:?}"
    );
}

#[test]
fn keys_of_each_curve() {
    let encode = |bytes: &[u8]| BASE64_URL_SAFE_NO_PAD.encode(bytes);

    for (name, curve) in [
        ("P-256", &ECDSA_P256_SHA256_FIXED_SIGNING),
        ("P-384", &ECDSA_P384_SHA384_FIXED_SIGNING),
        ("P-521", &ECDSA_P521_SHA512_FIXED_SIGNING),
    ] {
        let pair = EcdsaKeyPair::generate(curve).unwrap();
        let point = &pair.public_key().as_ref()[1..];
        let (x, y) = point.split_at(point.len() / 2);

        let jwks = json!({"keys": [{"kty": "EC", "crv": name, "x": encode(x), "y": encode(y)}]});
        assert_eq!(
            keys::of_jwks(&jwks),
            Ok(vec![keys::pem("PUBLIC KEY", pair.public_key().as_der().unwrap().as_ref())])
        );
    }
    for jwks in [
        json!({}),
        json!({"keys": []}),
        json!({"keys": [{"kty": "RSA", "n": "A!", "e": "AQAB"}]}),
        json!({"keys": [{"crv": "P-192"}]}),
    ] {
        assert!(keys::of_jwks(&jwks).is_err(), "{jwks}");
    }
}

#[test]
fn a_cluster_that_rotates_its_keys_needs_a_choice() {
    let mut world = World::with_mounts();
    world.0.insert(
        "/.well-known/openid-configuration".to_owned(),
        json!({"issuer": "https://oidc.eks.eu-west-1.amazonaws.com/id/0"}),
    );
    let plan = |jwks_url: Option<&str>| {
        trust::plan(
            &file(FILE),
            &world.observed(),
            &Keys { jwks_url: jwks_url.map(str::to_owned), copy_keys: false },
            true,
        )
    };

    assert!(plan(None).err().unwrap().message.contains("--jwks-url with the jwks_uri in https://oidc.eks.eu-west-1"));
    assert_golden("trust", plan(Some("https://issuer.example/keys")));
}
