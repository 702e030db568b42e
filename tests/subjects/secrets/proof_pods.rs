//! The pods of the seeded test of `--prove`. Each application keeps its value in the variable COLOUR.

use serde_json::{Value, json};

use crate::rotation::{SECRET, STAY, template};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Engine {
    Kv2,
    Kv1,
    StaticRole,
    Lease,
}

/// How the application gets its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    WithoutSidecar,
    Variable,
    ReadsFileOnce,
    InitContainers,
    RestartsInPlace,
    Pinned,
}

#[derive(Clone, Copy)]
pub(super) struct TestPod {
    pub(super) engine: Engine,
    way: Way,
    login: &'static str,
}

impl Engine {
    pub(super) const ALL: [Self; 4] = [Self::Kv2, Self::Kv1, Self::StaticRole, Self::Lease];

    pub(super) fn path(self) -> &'static str {
        match self {
            Self::Kv2 => SECRET,
            Self::Kv1 => "old/colour",
            Self::StaticRole => "database/static-creds/fixed",
            Self::Lease => "database/creds/app",
        }
    }

    pub(super) fn key(self) -> &'static str {
        match self {
            Self::Kv2 | Self::Kv1 => "colour",
            Self::StaticRole => "password",
            Self::Lease => "username",
        }
    }
}

impl TestPod {
    pub(super) fn all() -> Vec<Self> {
        let ways = [Way::WithoutSidecar, Way::Variable, Way::ReadsFileOnce, Way::InitContainers, Way::RestartsInPlace];
        let mut logins = ["approle", "role"].into_iter().cycle();
        let mut all = vec![Self { engine: Engine::Kv2, way: Way::Pinned, login: "role" }];

        for engine in Engine::ALL {
            for (way, login) in ways.into_iter().zip(&mut logins) {
                all.push(Self { engine, way, login });
            }
        }
        all
    }

    pub(super) fn name(self) -> String {
        format!("{:?}-{:?}", self.engine, self.way).to_lowercase()
    }

    pub(super) fn has_sidecar(self) -> bool {
        self.way != Way::WithoutSidecar
    }

    /// It has the default refresh interval, so only a remedy brings a change within the test's time.
    pub(super) fn object(self, pinned_version: &str) -> Value {
        let query = if self.way == Way::Pinned { format!("?version={pinned_version}") } else { String::new() };
        let reference = format!("{}{query}#{}", self.engine.path(), self.engine.key());
        let env = json!([{"name": "COLOUR", "value": format!("vault:{reference}")}]);

        let mut pod = template(&self.name(), self.login, &STAY);
        let mut options = json!({"pod.boostport.com/vault-keep": self.has_sidecar().to_string()});
        let spec = &mut pod["spec"];
        spec["containers"][0]["env"] = env.clone();

        match self.way {
            Way::WithoutSidecar | Way::Variable | Way::Pinned => {}
            Way::RestartsInPlace => options["pod.boostport.com/vault-on-change"] = json!("restart-containers"),
            Way::ReadsFileOnce => {
                options["pod.boostport.com/vault-secret-files"] = json!(format!("colour={reference}"));
                spec["containers"][0] = container("app", &read_once("/vault/secrets/colour"), &[]);
            }
            Way::InitContainers => {
                let mut first = container("first", "echo \"$COLOUR\" > /a/colour", &["a"]);
                first["env"] = env;
                spec["initContainers"] = json!([first, container("second", "cp /a/colour /b", &["a", "b"])]);
                spec["containers"][0] = container("app", &read_once("/b/colour"), &["b"]);
                spec["volumes"] = json!([{"name": "a", "emptyDir": {}}, {"name": "b", "emptyDir": {}}]);
            }
        }

        pod["apiVersion"] = json!("v1");
        pod["kind"] = json!("Pod");
        pod["metadata"]["name"] = json!(self.name());
        pod["metadata"]["annotations"] = options;
        pod
    }
}

fn read_once(file: &str) -> String {
    format!("export COLOUR=\"`cat {file}`\"; exec sh -c '{}'", STAY[2])
}

fn container(name: &str, script: &str, volumes: &[&str]) -> Value {
    let mounts: Value = volumes.iter().map(|name| json!({"name": name, "mountPath": format!("/{name}")})).collect();

    json!({"name": name, "image": "busybox", "command": ["sh", "-c", script], "volumeMounts": mounts})
}
