//! Which requests the inspection sends, and which it must never send.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::*;
use crate::test_support::fake_vault::{CANARY, FakeVault, ReceivedRequest, Reply, errors, granted, lookup, mk_options};
use diagnostics::check::findings::worst;

/// The responses of a healthy Vault to a valid token whose policy grants `granted`.
fn healthy(seen: &ReceivedRequest, granted: &[&str]) -> Reply {
    match seen.path.as_str() {
        "/v1/sys/health" => Reply::new(200, "{}"),
        "/v1/auth/token/lookup-self" => lookup(3600, true),
        "/v1/sys/capabilities-self" => capabilities(seen, granted),
        "/v1/auth/token/revoke-self" => Reply::new(204, ""),
        path if path.ends_with("/known/secret-id-accessor/destroy") => {
            errors(404, "failed to find accessor entry for secret_id_accessor: \"x\"")
        }
        path if path.ends_with("/destroy") => errors(500, "role \"unknown\" does not exist"),
        path if path.ends_with("/unknown/secret-id") => errors(404, "role \"unknown\" does not exist"),
        // Vault's response to invalid metadata if the policy allows the request.
        path if path.ends_with("/secret-id") && seen.body == r#"{"metadata":"{"}"# => {
            errors(400, "failed to parse metadata")
        }
        path if path.contains("/issue/") && seen.body == r#"{"format":"none"}"# => errors(400, "invalid format"),
        path => errors(403, &format!("{path} was not to be asked for")),
    }
}

fn capabilities(seen: &ReceivedRequest, granted: &[&str]) -> Reply {
    let asked: Value = serde_json::from_str(&seen.body).unwrap();
    let paths = asked["paths"].as_array().unwrap().iter().filter_map(Value::as_str);
    let of =
        |path: &str| if granted.iter().any(|end| path.ends_with(end)) { json!(["update"]) } else { json!(["deny"]) };
    let data: BTreeMap<&str, Value> = paths.map(|path| (path, of(path))).collect();
    Reply::Body(200, json!({ "data": data }).to_string())
}

const ALL: &[&str] = &["renew-self", "secret-id", "destroy", "issue/server"];

fn requested_roles(roles: &[&str]) -> RequestedRoles {
    let roles = roles.iter().map(|role| (RoleName::parse(role).unwrap(), vec![format!("team-a/{role}")]));
    RequestedRoles { roles: roles.collect(), ..RequestedRoles::default() }
}

async fn run_inspection(fake: &FakeVault, roles: &[&str]) -> Vec<Finding> {
    let certificates =
        [CertificateRole { section: "prometheus.tls", mount: "pki".to_owned(), role: "server".to_owned() }];
    inspect(&mk_options(&fake.url), &requested_roles(roles), &certificates, &[]).await
}

fn bad(found: &[Finding]) -> Vec<(Level, String)> {
    let bad = found.iter().filter(|one| one.level > Level::Ok);
    bad.map(|one| (one.level, format!("{} -> {}", one.cause, one.remedy.clone().unwrap_or_default()))).collect()
}

#[tokio::test]
async fn old_vault_that_ignores_limits_is_a_warning() {
    let fake = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/sys/health" => Reply::new(200, r#"{"version":"1.11.4"}"#),
        _ => healthy(seen, ALL),
    })
    .await;

    for limited in [true, false] {
        let requested = RequestedRoles { limited, ..requested_roles(&["known"]) };
        let found = bad(&inspect(&mk_options(&fake.url), &requested, &[], &[]).await);
        let warns = found.iter().any(|(_, text)| text.contains("1.11.4 ignores secretID.ttl"));
        assert_eq!(warns, limited, "{found:?}");
    }
}

#[tokio::test]
async fn healthy_vault_has_no_bad_findings() {
    let fake = FakeVault::start(|seen| healthy(seen, ALL)).await;
    let found = run_inspection(&fake, &["known"]).await;
    assert_eq!(bad(&found), []);

    for words in
        ["unsealed and active", "passes the startup checks", "renew itself", "prometheus.tls", "AppRole \"known\""]
    {
        assert!(found.iter().any(|one| one.cause.contains(words)), "{words}: {found:?}");
    }

    let made = |seen: &ReceivedRequest| {
        seen.path.ends_with("renew-self") || (seen.path.contains("/issue/") && seen.body != r#"{"format":"none"}"#)
    };
    assert!(!fake.seen().iter().any(made), "{:?}", fake.paths());
    assert_eq!(fake.count("/v1/auth/token/revoke-self"), 0, "a configured token is not revoked");
    assert!(!format!("{found:?}").contains(CANARY));
}

#[tokio::test]
async fn wrapping_ttl_outside_the_policy_is_found() {
    let fake = FakeVault::start(|seen| match seen.path.as_str() {
        path if path.ends_with("/secret-id") => errors(403, "permission denied"),
        _ => healthy(seen, ALL),
    })
    .await;
    let found = bad(&run_inspection(&fake, &["known"]).await);
    let mentions = |text: &str| text.contains("wrapped for 60") && text.contains("max_wrapping_ttl");
    assert!(matches!(&found[..], [(Level::Warning, text)] if mentions(text)), "{found:?}");
}

#[tokio::test]
async fn mount_that_contains_a_role_is_found() {
    let fake = FakeVault::start(|seen| healthy(seen, &["renew-self"])).await;
    let options = Options { approle_mount: "approle/role/known".to_owned(), ..mk_options(&fake.url) };
    let found = bad(&inspect(&options, &requested_roles(&["known"]), &[], &[]).await);
    assert!(matches!(&found[..], [(Level::Error, text)] if text.contains("name the mount alone")), "{found:?}");
}

#[tokio::test]
async fn token_with_a_use_limit_is_found() {
    let fake = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/auth/token/lookup-self" => {
            let Reply::Body(status, body) = lookup(3600, true) else { panic!() };
            Reply::Body(status, body.replace(r#""ttl""#, r#""num_uses":9,"ttl""#))
        }
        _ => healthy(seen, ALL),
    })
    .await;

    let found = bad(&run_inspection(&fake, &[]).await);
    assert!(matches!(&found[..], [(Level::Error, text)] if text.contains("only 9 times more")), "{found:?}");
}

// `vault.token` is from the namespace "org", and `vault.namespace` is "org/team".
#[tokio::test]
async fn token_is_checked_in_its_own_namespace() {
    let fake = FakeVault::start(|seen| match (seen.path.as_str(), seen.header("x-vault-namespace")) {
        ("/v1/auth/token/lookup-self", Some("org")) => {
            let Reply::Body(status, body) = lookup(3600, true) else { panic!() };
            Reply::Body(status, body.replace(r#""ttl""#, r#""namespace_path":"org/","ttl""#))
        }
        ("/v1/auth/token/roles/kubernetes-vault", Some("org")) => {
            Reply::new(200, r#"{"data":{"renewable":true,"period":60}}"#)
        }
        (path, _) if path.contains("/auth/token/") => errors(403, "permission denied"),
        _ => healthy(seen, ALL),
    })
    .await;

    let options = Options {
        namespace: Some("org/team".to_owned()),
        login: Login::Token { token: CANARY.into(), skip_token_role: false },
        ..mk_options(&fake.url)
    };
    assert_eq!(bad(&inspect(&options, &requested_roles(&[]), &[], &[]).await), []);
}

#[tokio::test]
async fn missing_and_forbidden_roles_are_found() {
    let fake =
        FakeVault::start(|seen| healthy(seen, &["renew-self", "known/secret-id", "destroy", "issue/server"])).await;
    let found = bad(&run_inspection(&fake, &["known", "unknown"]).await);
    assert!(
        matches!(&found[..], [(Level::Error, text)] if text.contains("\"unknown\" (team-a/unknown) does not exist")),
        "{found:?}"
    );

    let fake = FakeVault::start(|seen| healthy(seen, &["renew-self", "destroy", "issue/server"])).await;
    let found = bad(&run_inspection(&fake, &["known"]).await);
    let rule = "path \"auth/approle/role/known/secret-id\"";
    assert!(
        matches!(&found[..], [(Level::Error, text)] if text.contains("cannot be used") && text.contains(rule)),
        "{found:?}"
    );
}

#[tokio::test]
async fn printed_rules_are_those_of_the_shipped_policy() {
    let squeezed = |text: &str| {
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        lines.flat_map(str::split_whitespace).collect::<String>()
    };

    let shipped = squeezed(include_str!("../../../../../deploy/vault/kubernetes-vault.hcl"));
    let fake = FakeVault::start(|seen| healthy(seen, &["renew-self"])).await;
    for (ttl, max) in [("60", "5m"), ("5m", "5m"), ("301s", "301s"), ("1d", "1d")] {
        let options = Options { wrapping_ttl: ttl.to_owned(), ..mk_options(&fake.url) };
        let found = bad(&inspect(&options, &requested_roles(&["sample-app"]), &[], &[]).await);
        let rules = squeezed(found[0].1.split_once("add to the policy: ").unwrap().1);
        assert!(rules.contains("/destroy") && shipped.replace("5m", max).contains(&rules), "{rules}");
    }
}

#[tokio::test]
async fn missing_capabilities_are_found() {
    let fake = FakeVault::start(|seen| healthy(seen, &["secret-id"])).await;
    let found = bad(&run_inspection(&fake, &["known"]).await);
    let has = |level, words: &str| found.iter().any(|(of, text)| *of == level && text.contains(words));
    assert!(has(Level::Error, "\"update\" on auth/token/renew-self"), "{found:?}");
    assert!(has(Level::Error, "\"update\" on pki/issue/server"), "{found:?}");
    assert!(has(Level::Warning, "may not be destroyed"), "{found:?}");

    // The policy allows no other request about the role.
    let asked = fake.seen().into_iter().filter(|seen| seen.path.contains("/role/"));
    assert!(asked.into_iter().all(|seen| seen.body == r#"{"metadata":"{"}"#), "{:?}", fake.paths());
}

// A policy may grant paths that do not exist.
#[tokio::test]
async fn missing_and_empty_pki_mounts_are_found() {
    let ca = rcgen::generate_simple_self_signed(vec!["ca".to_owned()]).unwrap().cert.pem();
    let fake = FakeVault::start(move |seen| match seen.path.as_str() {
        "/v1/pki/ca/pem" => Reply::new(200, &ca),
        "/v1/empty/ca/pem" => Reply::new(204, ""),
        "/v1/missing/ca/pem" => errors(403, "permission denied"),
        _ => healthy(seen, ALL),
    })
    .await;

    let mounts = [("a.backend", "pki"), ("b.backend", "empty"), ("c.backends", "missing")];
    let mounts = mounts.map(|(key, mount)| (key, mount.to_owned()));
    let found = inspect(&mk_options(&fake.url), &requested_roles(&[]), &[], &mounts).await;
    let has_ca = |one: &Finding| one.level == Level::Ok && one.cause == "the PKI mount \"pki\" has a CA";
    assert!(found.iter().any(has_ca), "{found:?}");

    let bad = bad(&found);
    let mentions = |words: [&str; 2]| bad.iter().any(|(_, text)| words.iter().all(|word| text.contains(word)));
    assert!(bad.len() == 2 && bad.iter().all(|(level, _)| *level == Level::Error), "{bad:?}");
    assert!(mentions(["b.backend: ", "\"empty\": it has no CA"]), "{bad:?}");
    assert!(mentions(["c.backends: ", "\"missing\": permission denied"]), "{bad:?}");
}

#[tokio::test]
async fn unreadable_capabilities_are_found() {
    let fake = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/sys/capabilities-self" => errors(403, "permission denied"),
        _ => healthy(seen, ALL),
    })
    .await;
    let found = bad(&run_inspection(&fake, &["known"]).await);
    assert!(matches!(&found[..], [(Level::Unknown, text)] if text.contains("policy \"default\"")), "{found:?}");
}

#[tokio::test]
async fn sealed_new_and_standby_vaults_differ() {
    for (status, words) in [(503, "unseal"), (501, "initialise"), (472, "primary")] {
        let fake = FakeVault::start(move |_| Reply::new(status, "{}")).await;
        let found = bad(&run_inspection(&fake, &["known"]).await);
        assert!(matches!(&found[..], [(Level::Error, text)] if text.contains(words)), "{status}: {found:?}");
        assert_eq!(fake.paths(), ["/v1/sys/health"], "no token is sent to a Vault that does not serve");
    }

    let standby = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/sys/health" => Reply::new(429, r#"{"standby":true}"#),
        _ => healthy(seen, ALL),
    })
    .await;
    assert_eq!(worst(&run_inspection(&standby, &[]).await), Level::Ok, "one that passes requests on is well");
}

#[tokio::test]
async fn html_page_is_no_healthy_vault() {
    for status in [200, 429, 503] {
        let fake = FakeVault::start(move |_| Reply::new(status, "<html>Log in</html>")).await;
        let found = bad(&run_inspection(&fake, &["known"]).await);
        let mentions = |text: &str| text.contains(&format!("the answer {status} does not come from Vault"));
        assert!(matches!(&found[..], [(Level::Error, text)] if mentions(text)), "{found:?}");
        assert_eq!(fake.paths(), ["/v1/sys/health"], "no token is sent there");
    }
}

#[tokio::test]
async fn all_errors_of_a_token_are_found() {
    let stiff = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/auth/token/lookup-self" => lookup(0, false),
        _ => healthy(seen, ALL),
    })
    .await;
    let found = bad(&run_inspection(&stiff, &[]).await);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[0].1.contains("not renewable -> create it from a token role"), "{found:?}");

    let unknown = FakeVault::start(|seen| match seen.path.as_str() {
        "/v1/auth/token/lookup-self" => errors(403, "bad token"),
        _ => healthy(seen, ALL),
    })
    .await;
    let found = bad(&run_inspection(&unknown, &["known"]).await);
    assert!(matches!(&found[..], [(Level::Error, text)] if text.contains("Vault refuses vault.token")), "{found:?}");
}

#[tokio::test]
async fn unreachable_address_is_found() {
    let found = inspect(&mk_options("http://127.0.0.1:1"), &requested_roles(&[]), &[], &[]).await;
    assert!(
        matches!(&bad(&found)[..], [(Level::Error, text)] if text.contains("check that Vault listens")),
        "{found:?}"
    );

    let found = inspect(&mk_options("ftp://x"), &requested_roles(&[]), &[], &[]).await;
    assert!(matches!(&bad(&found)[..], [(Level::Error, text)] if text.contains("vault.addr")), "{found:?}");
}

#[tokio::test]
async fn token_of_the_login_is_revoked() {
    let jwt = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(jwt.path(), "a.b.c").unwrap();

    let options = |url: &str| Options {
        login: Login::Kubernetes { mount: "kubernetes".into(), role: "kv".into(), token_path: jwt.path().to_owned() },
        ..mk_options(url)
    };

    for lookup_says in [200, 403] {
        let fake = FakeVault::start(move |seen| match seen.path.as_str() {
            "/v1/auth/kubernetes/login" => granted("hvs.from-login", 60),
            "/v1/auth/token/lookup-self" if lookup_says == 403 => errors(403, "bad token"),
            _ => healthy(seen, ALL),
        })
        .await;
        inspect(&options(&fake.url), &requested_roles(&[]), &[], &[]).await;

        let last = fake.seen().pop().unwrap();
        assert_eq!((last.path.as_str(), last.token()), ("/v1/auth/token/revoke-self", Some("hvs.from-login")));
    }
}

// A cache returns the same token for each login, so the running controller may use it.
#[tokio::test]
async fn token_from_a_cache_is_not_revoked() {
    let jwt = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(jwt.path(), "a.b.c").unwrap();

    for cache in ["HIT", "MISS"] {
        let fake = FakeVault::start(move |seen| match (seen.path.as_str(), granted("hvs.in-use", 60)) {
            ("/v1/auth/kubernetes/login", Reply::Body(status, body)) => {
                Reply::WithHeaders(status, vec![("x-cache", cache.into())], body)
            }
            _ => healthy(seen, ALL),
        })
        .await;

        let options = Options {
            login: Login::Kubernetes { mount: "kubernetes".into(), role: "kv".into(), token_path: jwt.path().into() },
            ..mk_options(&fake.url)
        };
        inspect(&options, &requested_roles(&[]), &[], &[]).await;
        assert_eq!(fake.count("/v1/auth/token/lookup-self"), 1);
        assert_eq!(fake.count("/v1/auth/token/revoke-self"), 0, "{cache}");
    }
}

#[tokio::test]
async fn health_request_has_no_namespace_and_no_token() {
    let fake = FakeVault::start(|seen| healthy(seen, ALL)).await;
    let options = Options { namespace: Some("team".to_owned()), ..mk_options(&fake.url) };
    inspect(&options, &requested_roles(&[]), &[], &[]).await;

    let seen = fake.seen();
    assert_eq!((seen[0].path.as_str(), seen[0].token()), ("/v1/sys/health", None));
    assert!(seen[0].header("x-vault-namespace").is_none());
    assert!(seen[1..].iter().all(|seen| seen.header("x-vault-namespace") == Some("team")));
}
