//! Tests for all profiles, without a server.

mod errors;
mod injection;
mod templates;

use serde::Deserialize as _;
use serde_yaml::Value;

use super::*;
use config::Config;

const DIGEST: &str = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

fn flags(profile: Profile) -> Flags {
    Flags { profile: Some(profile), ..Flags::default() }
}

fn given(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn text(flags: &Flags) -> String {
    match generate(flags) {
        Ok(Output::Text(text)) => text,
        other => panic!("{flags:?}: {other:?}"),
    }
}

fn refused(flags: &Flags) -> String {
    let error = generate(flags).unwrap_err();
    assert!(error.is_usage(), "{error}");
    error.to_string()
}

fn objects(text: &str) -> Vec<Value> {
    serde_yaml::Deserializer::from_str(text).map(|document| Value::deserialize(document).unwrap()).collect()
}

fn object<'a>(objects: &'a [Value], kind: &str) -> Option<&'a Value> {
    objects.iter().find(|object| object["kind"] == kind)
}

#[test]
fn output_is_valid_yaml_and_reproducible() {
    for (_, profile) in Profile::ALL {
        let text = text(&flags(profile));
        assert_eq!(text, self::text(&flags(profile)));
        assert!(objects(&text).iter().all(|object| object["metadata"]["name"].is_string()), "{text}");
        let mut comments = text.lines().filter(|line| line.trim_start().starts_with('#'));
        assert_eq!(comments.find(|line| line.len() > 120), None, "{profile:?}");
    }
}

#[test]
fn the_controller_accepts_every_configuration() {
    // The configuration names files that must exist.
    let directory = tempfile::tempdir().unwrap();
    for file in ["ca.crt", "vault-ca.crt", "metrics.crt", "metrics.key", "peer.crt", "peer.key"] {
        std::fs::write(directory.path().join(file), "").unwrap();
    }

    let tls = format!("{}/", directory.path().display());
    let environment = |name: &str| match name {
        "VAULT_ADDR" => given("https://vault.example:8200"),
        "VAULT_TOKEN" => given("hvs.x"),
        "KUBERNETES_NAMESPACE" | "POD_NAMESPACE" => given("default"),
        _ => None,
    };

    for (_, profile) in Profile::ALL.into_iter().filter(|(_, profile)| profile.has_controller()) {
        let objects = objects(&text(&flags(profile)));
        let map = object(&objects, "ConfigMap").unwrap();
        let file = map["data"]["kubernetes-vault.yml"].as_str().unwrap().replace("/tls/", &tls);
        let (config, warnings) =
            Config::parse(&file, &environment).unwrap_or_else(|error| panic!("{profile:?}: {error}"));
        let warnings: Vec<String> = warnings.iter().map(ToString::to_string).collect();
        assert_eq!(warnings, Vec::<String>::new(), "{profile:?}");
        assert_eq!(config.kubernetes.service, "kubernetes-vault", "{profile:?}");
        assert!(config.required_bindings().is_ok_and(|files| files.is_none_or(|files| files.enforce)), "{profile:?}");
    }
}

#[test]
fn bindings_are_mounted_and_can_be_used() {
    for (_, profile) in Profile::ALL.into_iter().filter(|(_, profile)| profile.has_base()) {
        let objects = objects(&text(&Flags { bindings: true, ..flags(profile) }));
        let maps: Vec<&Value> = objects.iter().filter(|object| object["kind"] == "ConfigMap").collect();
        let [configuration, bindings] = maps[..] else { panic!("{profile:?}: {maps:?}") };

        let kind = if profile.has_one_replica() { "Deployment" } else { "StatefulSet" };
        let pod = &object(&objects, kind).unwrap()["spec"]["template"]["spec"];
        let named =
            |list: &Value| list.as_sequence().unwrap().iter().find(|item| item["name"] == "bindings").cloned().unwrap();
        assert_eq!(named(&pod["volumes"])["configMap"]["name"], bindings["metadata"]["name"], "{profile:?}");

        let file = configuration["data"]["kubernetes-vault.yml"].as_str().unwrap();
        let file: Value = serde_yaml::from_str(file).unwrap();
        assert_eq!(file["bindings"]["path"], named(&pod["containers"][0]["volumeMounts"])["mountPath"], "{profile:?}");
        assert!(file["bindings"]["enforce"].is_null(), "{profile:?}");

        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("teams.yaml");
        std::fs::write(&path, bindings["data"]["teams.yaml"].as_str().unwrap()).unwrap();

        let rules = config::BindingFiles { path, enforce: true }.load().unwrap();
        assert!(rules.is_enforced(), "{profile:?}");
    }

    assert!(refused(&Flags { bindings: true, ..flags(Profile::SampleApp) }).contains("--bindings has no effect"));
}

#[test]
fn no_pod_names_user_or_group_ids() {
    // OpenShift gives each namespace its own range of ids, and rejects pods with others. Without fsGroup, files of a
    // Secret belong to root, so their mode must allow all users to read them.
    for (_, mode) in Mode::ALL {
        for (_, profile) in Profile::ALL {
            let mode = (profile == Profile::SampleApp).then_some(mode);
            let text = text(&Flags { mode, ..flags(profile) });
            for field in ["runAsUser:", "runAsGroup:", "fsGroup:", "supplementalGroups:", "defaultMode:"] {
                // The comment on storage names fsGroup.
                let mut set = text.lines().filter(|line| line.trim_start().starts_with(field));
                assert_eq!(set.next(), None, "{profile:?}");
            }
        }
    }
}

#[test]
fn quick_start_has_its_own_config_map() {
    let name = |profile| {
        let objects = objects(&text(&flags(profile)));
        object(&objects, "ConfigMap").unwrap()["metadata"]["name"].clone()
    };

    for profile in [Profile::Replicated, Profile::Production, Profile::ExternalCa] {
        assert_eq!(name(profile), "kubernetes-vault");
        assert_ne!(name(profile), name(Profile::QuickStart));
    }
}

#[test]
fn a_failed_controller_reports_its_log() {
    for (_, profile) in Profile::ALL.into_iter().filter(|(_, profile)| profile.has_base()) {
        let text = text(&flags(profile));
        assert!(text.contains("terminationMessagePolicy: FallbackToLogsOnError"), "{profile:?}");
    }
}

#[test]
fn no_profile_may_read_a_secret_or_change_a_pod() {
    for (_, profile) in Profile::ALL {
        for role in objects(&text(&flags(profile))).iter().filter(|object| object.get("rules").is_some()) {
            for rule in role["rules"].as_sequence().unwrap() {
                let list = |key: &str| -> Vec<&str> {
                    rule[key].as_sequence().unwrap().iter().map(|word| word.as_str().unwrap()).collect()
                };
                assert!(!list("resources").contains(&"secrets"), "{profile:?}");

                let reads = ["get", "list", "watch"];
                let writes = list("verbs").into_iter().any(|verb| !reads.contains(&verb));
                let is_own_ca = list("resources") == ["configmaps"] && list("resourceNames") == ["kubernetes-vault-ca"];
                assert!(
                    !writes || matches!(list("resources")[..], ["events" | "tokenreviews"]) || is_own_ca,
                    "{profile:?}: {rule:?}"
                );
            }
        }
    }
}

fn cluster_resources(objects: &[Value]) -> Vec<&str> {
    let roles = objects.iter().filter(|object| object["kind"] == "ClusterRole");
    let rules = roles.flat_map(|role| role["rules"].as_sequence().unwrap());
    rules.map(|rule| rule["resources"][0].as_str().unwrap()).collect()
}

#[test]
fn one_namespace_needs_no_pods_of_others() {
    for profile in [Profile::QuickStart, Profile::Replicated, Profile::Production, Profile::ExternalCa] {
        let plain = objects(&text(&Flags { watch_namespace: given("Team-A"), ..flags(profile) }));
        assert_eq!(cluster_resources(&plain), ["tokenreviews"]);

        let binding = plain
            .iter()
            .find(|object| object["kind"] == "RoleBinding" && object["metadata"]["name"] == "kubernetes-vault");
        let binding = binding.unwrap();
        assert_eq!(binding["metadata"]["namespace"], "team-a");
        assert_eq!(binding["subjects"][0]["namespace"], "kubernetes-vault");

        let matching = objects(&text(&Flags { watch_namespace: given("~^a$"), ..flags(profile) }));
        assert!(cluster_resources(&matching).contains(&"pods"));
    }
}

#[test]
fn installations_do_not_share_cluster_roles() {
    let names = |namespace: &str| {
        let objects = objects(&text(&Flags { namespace: given(namespace), ..flags(Profile::QuickStart) }));
        let (role, binding) =
            (object(&objects, "ClusterRole").unwrap(), object(&objects, "ClusterRoleBinding").unwrap());
        assert_eq!(binding["roleRef"]["name"], role["metadata"]["name"]);
        [role, binding].map(|object| object["metadata"]["name"].as_str().unwrap().to_owned())
    };

    assert_eq!(names("a"), ["kubernetes-vault-a"; 2]);
    assert_eq!(names("b"), ["kubernetes-vault-b"; 2]);

    // Users of the Go version find their objects under the same name.
    let old = objects(&text(&flags(Profile::GoVersion)));
    assert_eq!(object(&old, "ClusterRole").unwrap()["metadata"]["name"], "kubernetes-vault");
}

#[test]
fn existing_namespaces_are_not_changed() {
    let own = Flags { namespace: given("team-b"), watch_namespace: given("team-b"), ..flags(Profile::Production) };
    for flags in [own, flags(Profile::OneNamespace), Flags { namespace: given("b"), ..flags(Profile::OneNamespace) }] {
        let objects = objects(&text(&flags));
        assert!(object(&objects, "Namespace").is_none());
        assert_eq!(object(&objects, "ClusterRole").is_none(), flags.profile == Some(Profile::OneNamespace));
    }

    let objects = objects(&text(&Flags { namespace: given("vault"), ..flags(Profile::Production) }));
    assert_eq!(object(&objects, "Namespace").unwrap()["metadata"]["name"], "vault");
}

#[test]
fn init_container_memory_fits_all_connections() {
    // The limit in init/src/login/approle/connections.rs.
    const CONNECTIONS: usize = 32;

    for (_, mode) in Mode::ALL {
        let objects = objects(&text(&Flags { mode: Some(mode), ..flags(Profile::SampleApp) }));
        let init = &object(&objects, "Deployment").unwrap()["spec"]["template"]["spec"]["initContainers"][0];
        let limit = init["resources"]["limits"]["memory"].as_str().unwrap().strip_suffix("Mi").unwrap();
        let sent = CONNECTIONS * wire::limits::BODY_BYTES_MAX;
        assert!(limit.parse::<usize>().unwrap() << 20 > sent * 3 / 2, "{limit}");
    }
}

#[test]
fn flags_set_the_expected_fields() {
    let image = format!("controller=registry.example:5000/a/b@{DIGEST}");
    let all = Flags {
        namespace: given("vault"),
        watch_namespace: given("~^x-"),
        vault_addr: given("https://v.example"),
        images: vec![image.clone()],
        replicas: Some(5),
        secret: given("s.one"),
        tls_secret: given("t"),
        prometheus_namespace: given("prom"),
        ..flags(Profile::Production)
    };

    let text = text(&all);
    let objects = objects(&text);
    let set = object(&objects, "StatefulSet").unwrap();
    let pod = &set["spec"]["template"]["spec"];
    assert_eq!(pod["containers"][0]["image"], image.split_once('=').unwrap().1);
    assert_eq!(set["spec"]["replicas"], 5);
    assert_eq!(pod["containers"][0]["env"][0]["name"], "VAULT_TOKEN");
    assert_eq!(pod["containers"][0]["env"][0]["valueFrom"]["secretKeyRef"]["name"], "s.one");
    assert_eq!(pod["volumes"][2]["secret"]["secretName"], "t");
    assert!(text.contains("addr: https://v.example\n") && text.contains("watchNamespace: \"~^x-\"\n"));
    assert!(text.contains("kubernetes.io/metadata.name: prom\n"));

    let namespaces: Vec<&Value> = objects.iter().filter_map(|object| object["metadata"].get("namespace")).collect();
    assert!(namespaces.len() > 5 && namespaces.iter().all(|namespace| **namespace == "vault"));

    let sample = Flags {
        mode: Some(Mode::WrappedSecretId),
        vault_addr: given("https://v.example"),
        images: vec![format!("init=i@{DIGEST}"), "sample-app=s:1".to_owned()],
        ..flags(Profile::SampleApp)
    };
    let text = self::text(&sample);
    for wanted in ["name: VAULT_ADDR", "name: RETRIEVE_TOKEN", "name: UNWRAP_SECRET", "image: s:1", DIGEST] {
        assert!(text.contains(wanted), "{wanted}: {text}");
    }
}

#[test]
fn sample_app_authenticates_as_wire_expects() {
    let objects = objects(&text(&Flags { controller_namespace: given("vault"), ..flags(Profile::SampleApp) }));
    let pod = &object(&objects, "Deployment").unwrap()["spec"]["template"]["spec"];
    let token = &pod["volumes"][1]["projected"]["sources"][0]["serviceAccountToken"];
    assert_eq!(token["audience"], wire::proof::audience("vault", "kubernetes-vault"));
    assert_eq!(pod["initContainers"][0]["volumeMounts"][1]["mountPath"], wire::proof::IDENTITY_PATH);
}

#[test]
fn alerts_and_dashboard_are_copied_completely() {
    let objects = objects(&text(&flags(Profile::Monitoring)));
    let rules: Value = serde_yaml::from_str(crate::templates::RULES).unwrap();
    assert_eq!(object(&objects, "PrometheusRule").unwrap()["spec"], rules);
    let groups = rules["groups"].as_sequence().unwrap();
    assert!(groups.iter().map(|group| group["rules"].as_sequence().unwrap().len()).sum::<usize>() > 10);
    assert_eq!(object(&objects, "ConfigMap").unwrap()["data"]["kubernetes-vault.json"], crate::templates::DASHBOARD);
}
