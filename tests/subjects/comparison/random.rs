//! Makes workloads from a seed. Most of them are valid, because a refused pod shows little.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::profile::{Login, Profile};
use super::workload::{Kind, PASSWORD, RELOAD, STAY, USER, Workload, items, push};

/// With the fixed ones, two cores then run all comparisons within 20 minutes.
const COUNT: usize = 30;

/// `fixed.rs` has each kind with each reaction, so most of these are pods, which cost the least time.
const KINDS: [Kind; 10] = [
    Kind::OrderedReady,
    Kind::Pod,
    Kind::Deployment,
    Kind::Pod,
    Kind::Pod,
    Kind::Job,
    Kind::Pod,
    Kind::Deployment,
    Kind::Pod,
    Kind::Pod,
];

const SENTENCE: &str = "vault: raise the TTL (#412)";
const TOKEN_AT_HOME: &str = "/home/app/.vault-token";

const REFERENCES: [&str; 6] = [
    PASSWORD,
    "vault:secret/shop/default?version=1#password",
    "vault:secret/shop/default#nothing",
    "vault:secret/shop/default#port",
    "vault:secret/shop/default#encoded decode=base64",
    "postgres://app:${vault:secret/shop/default#awkward encode=url}@db/$(TEXT)",
];
const TEXTS: [&str; 6] = [
    "plain",
    "vault:8200/v1",
    "vault: enabled",
    "vault::secret/shop/default#password",
    "$${vault:secret/shop/default#password}",
    "vault:v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok4",
];
const DOUBTFUL_TEXTS: [&str; 3] = [SENTENCE, "vault: secret/shop/default#password", "vault:secret/shop/default#typo"];
const FILES: [&str; 7] = [
    "user=database/creds/app#username",
    "private=secret/shop/default#password mode=0400",
    "group=secret/shop/default#awkward mode=0440",
    "all/=secret/shop/default",
    "all.json=secret/shop/default format=json",
    "all.env=secret/shop/default format=env",
    "all.properties=secret/shop/default format=properties",
];
/// Any pod may have these annotations.
const OPTIONS: [(&str, &[&str]); 7] = [
    ("containers", &["app"]),
    ("cpu", &["100m"]),
    ("literal-env", &["true", "false"]),
    ("memory", &["96Mi"]),
    ("refresh", &["1"]),
    ("run-as-user", &["0", "1000"]),
    ("unresolved-references", &["refuse", "ignore"]),
];

/// The pods read these Secrets and ConfigMaps.
pub(super) fn objects() -> [Value; 3] {
    let configuration = "password: ${vault:secret/shop/default#password}\n\
                         double: \"${vault:secret/shop/default#awkward encode=json}\"\n\
                         single: '${vault:secret/shop/default#awkward encode=json}'\n";
    [
        json!({"kind": "Secret", "metadata": {"name": "db"}, "stringData": {"password": PASSWORD, "host": "db"}}),
        json!({"kind": "ConfigMap", "metadata": {"name": "web"}, "data": {"web.yaml": configuration}}),
        json!({"kind": "ConfigMap", "metadata": {"name": "plain"}, "data": {"COLOUR": "red"}}),
    ]
}

/// Each profile gets other workloads from the same seed.
pub(super) fn workloads(profile: Profile, seed: u64) -> Vec<Workload> {
    let mut rng = StdRng::seed_from_u64(seed.wrapping_mul(10).wrapping_add(profile as u64));
    (0..COUNT).map(|number| Generator::new(&mut rng, profile, number).generate(number)).collect()
}

struct Generator<'a> {
    rng: &'a mut StdRng,
    workload: Workload,
}

impl<'a> Generator<'a> {
    fn new(rng: &'a mut StdRng, profile: Profile, number: usize) -> Self {
        // The first workloads have each login, also one that is off.
        let logins = if number < 4 { &[Login::AppRole, Login::ServiceAccount] } else { profile.logins() };
        let login = logins[number % logins.len()];

        Self { rng, workload: Workload::new(format!("random-{number}"), KINDS[number % KINDS.len()], login) }
    }

    fn generate(mut self, number: usize) -> Workload {
        let has_secrets = self.chance(0.7);
        self.add_label();

        // In turn, because chance would leave some out.
        if let Some((name, values)) = OPTIONS.get(number % (2 * OPTIONS.len())) {
            self.maybe_annotate(1.0, name, values);
        }
        if has_secrets {
            self.add_secret_annotations();
        }
        self.add_token_options(has_secrets);
        self.add_containers(has_secrets);
        self.workload.pod["spec"]["securityContext"] =
            json!({"runAsUser": self.pick(&[None, None, Some(1000)]), "fsGroup": self.pick(&[None, None, Some(2000)])});
        self.workload
    }

    fn add_label(&mut self) {
        let login = self.workload.login;
        let has_long_name = self.maybe_annotate(0.1, login.label(), &[login.role()]);

        if self.chance(0.96) {
            self.workload.set_label(if has_long_name { "see-annotation" } else { login.role() });
        }
    }

    fn add_secret_annotations(&mut self) {
        let mut files = vec!["password=secret/shop/default#password"];
        files.extend(FILES.into_iter().filter(|_| self.chance(0.25)));

        if self.maybe_annotate(0.6, "secret-files", &[&files.join("\n")]) {
            self.maybe_annotate(0.2, "secrets-path", &["/etc/secrets"]);
        }

        let lines = ["ADDED=secret/shop/default#password", "app/TEXT=a${vault:secret/shop/default#port}"];
        self.maybe_annotate(0.2, "secret-env", &lines);
        self.maybe_annotate(0.3, "resolve", &["secret/db,configmap/web"]);
    }

    fn add_token_options(&mut self, has_secrets: bool) {
        let reactions: &[&str] = match self.workload.kind {
            Kind::Pod => &["restart", "restart-containers", "restart-containers", RELOAD],
            Kind::Job => &["restart", RELOAD],
            _ => &["restart", "restart", "restart", "restart-containers"],
        };

        let share = if self.workload.kind == Kind::Pod { 0.2 } else { 0.5 };
        let reacts = has_secrets && self.maybe_annotate(share, "on-change", reactions);
        let has_readiness = self.maybe_annotate(if reacts { share } else { 0.15 }, "readiness", &["true"]);
        let has_sidecar = reacts || has_readiness || self.maybe_annotate(0.3, "keep", &["true"]);
        if has_sidecar {
            self.maybe_annotate(0.8, "refresh-interval", &["30s"]);
        } else if has_secrets {
            self.maybe_annotate(0.2, "discard-token", &["true", "false"]);
        }

        let credentials: &[&str] = match (has_secrets, has_sidecar) {
            (true, _) => &["token", "token", "none"],
            (false, true) => &["token"],
            (false, false) => &["token", "secret-id", "wrapped-secret-id"],
        };
        self.maybe_annotate(0.3, "credentials", credentials);
    }

    fn add_containers(&mut self, has_secrets: bool) {
        let mut app = self.container("app", STAY, has_secrets);
        if self.workload.option("resolve").is_some() || self.chance(0.1) {
            self.add_objects(&mut app);
        }

        if self.chance(0.25) {
            // The log is the only record of what a finished container has seen.
            let script = "env -0; cat /vault/secrets/password 2>/dev/null >/work/password; true";
            let mut init = self.container("migrate", script, has_secrets);
            if self.chance(0.5) {
                for container in [&mut init, &mut app] {
                    self.mount(container, json!({"name": "work", "mountPath": "/work"}));
                }
            }

            push(&mut self.workload.pod["spec"]["initContainers"], init);
        }

        if self.chance(0.08) {
            let mut writer = self.container("writer", "echo own 2>/dev/null >/written/token; true", false);
            writer["volumeMounts"] = json!([]);
            self.mount(&mut writer, json!({"name": "vault-credentials", "mountPath": "/written"}));
            push(&mut self.workload.pod["spec"]["initContainers"], writer);
        }

        self.workload.add_application(app);
        if self.chance(0.25) {
            let mut proxy = self.container("proxy", STAY, false);
            let list = self.pick(&["containers", "initContainers"]);
            proxy["restartPolicy"] = json!((list == "initContainers").then_some("Always"));
            push(&mut self.workload.pod["spec"][list], proxy);
        }
    }

    fn container(&mut self, name: &str, script: &str, has_secrets: bool) -> Value {
        let text = if self.chance(0.05) { self.pick(&DOUBTFUL_TEXTS) } else { self.pick(&TEXTS) };
        let mut container = json!({
            "name": name,
            "image": self.pick(&["busybox", "busybox", "busybox", "busybox", "hashicorp/vault"]),
            "command": ["sh", "-c", script],
            "env": [{"name": "TEXT", "value": text}],
            "volumeMounts": [],
            "securityContext": {"runAsUser": self.pick(&[None, None, None, Some(0), Some(1000), Some(1001)])},
        });

        if has_secrets {
            push(&mut container["env"], json!({"name": "VALUE", "value": self.pick(&REFERENCES)}));
        }
        if has_secrets && self.chance(0.7) {
            push(&mut container["env"], json!({"name": "DATABASE_USER", "value": USER}));
        }

        if self.chance(if has_secrets { 0.15 } else { 0.5 }) {
            let places = [
                ("/credentials", ""),
                (TOKEN_AT_HOME, "token"),
                (TOKEN_AT_HOME, "token"),
                ("/etc/vault-ca.crt", "ca.crt"),
            ];
            self.mount_ours(&mut container, "vault-credentials", &places);
        }

        if self.workload.option("secret-files").is_some() && self.chance(0.3) {
            self.mount_ours(&mut container, "vault-secrets", &[("/secrets", ""), ("/etc/password", "password")]);
        }

        container
    }

    fn add_objects(&mut self, container: &mut Value) {
        let key = json!({"secretKeyRef": {"name": "db", "key": self.pick(&["password", "password", "host"])}});
        push(&mut container["env"], json!({"name": "FROM_SECRET", "valueFrom": key}));
        container["envFrom"] = json!([{"configMapRef": {"name": "plain"}}]);

        let mode = self.pick(&[None, Some(0o440), Some(0o400)]);
        let volumes = &mut self.workload.pod["spec"]["volumes"];
        push(volumes, json!({"name": "web", "configMap": {"name": "web"}}));
        push(volumes, json!({"name": "db", "secret": {"secretName": "db", "defaultMode": mode}}));

        let sub_path = self.pick(&["", "web.yaml"]);
        self.mount(container, json!({"name": "web", "mountPath": "/etc/web", "subPath": sub_path}));
        self.mount(container, json!({"name": "db", "mountPath": "/etc/db"}));
    }

    fn mount_ours(&mut self, container: &mut Value, volume: &str, places: &[(&str, &str)]) {
        let (path, sub_path) = self.pick(places);
        let is_read_only = self.chance(0.3);
        self.mount(
            container,
            json!({"name": volume, "mountPath": path, "subPath": sub_path, "readOnly": is_read_only}),
        );
    }

    /// A volume that the pod lacks becomes an emptyDir.
    fn mount(&mut self, container: &mut Value, mount: Value) {
        let volumes = &mut self.workload.pod["spec"]["volumes"];
        if items(volumes).all(|volume| volume["name"] != mount["name"]) {
            push(volumes, json!({"name": mount["name"], "emptyDir": {}}));
        }
        push(&mut container["volumeMounts"], mount);
    }

    /// Returns whether the pod has got the annotation.
    fn maybe_annotate(&mut self, share: f64, name: &str, values: &[&str]) -> bool {
        let is_chosen = self.chance(share);
        if is_chosen {
            let value = self.pick(values);
            self.workload.annotate(name, value);
        }
        is_chosen
    }

    fn chance(&mut self, share: f64) -> bool {
        self.rng.random_bool(share)
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *choices.choose(self.rng).expect("each list has choices")
    }
}
