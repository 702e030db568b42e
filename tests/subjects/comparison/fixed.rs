//! The workloads that each comparison has, whatever its seed. Chance would seldom combine a kind, a reaction to a change,
//! readiness and credentials.

use serde_json::{Value, json};

use super::profile::{Login, Profile};
use super::workload::{Kind, PASSWORD, RELOAD, STAY, USER, Workload, push};

/// What the pod does about a change. Each but the first adds the sidecar, with `vault-readiness`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reaction {
    None,
    Files,
    Reload,
    Restart,
    InPlace,
}

const REACTIONS: [(Kind, &[Reaction]); 7] = [
    (Kind::Deployment, &[Reaction::None, Reaction::Files, Reaction::Reload, Reaction::Restart, Reaction::InPlace]),
    (Kind::DaemonSet, &[Reaction::Restart]),
    (Kind::OrderedReady, &[Reaction::Files, Reaction::Restart, Reaction::InPlace]),
    (Kind::Parallel, &[Reaction::Restart]),
    (Kind::OnDelete, &[Reaction::Restart, Reaction::InPlace]),
    (Kind::Job, &[Reaction::None, Reaction::Files, Reaction::Restart]),
    (Kind::Pod, &[Reaction::Restart, Reaction::InPlace]),
];

const HAND_WRITTEN: [(Kind, Reaction); 3] =
    [(Kind::Pod, Reaction::None), (Kind::Pod, Reaction::Files), (Kind::OrderedReady, Reaction::Restart)];

const FILES: &str = "password=secret/shop/default#password\nuser=database/creds/app#username";

/// Each line asks for its own certificate.
const CERTIFICATES: &str = "tls/=pki/issue/web?common_name=files format=tls mode=0440
keystore.p12=pki/issue/web?common_name=keystore format=pkcs12
bundle.pem=pki/issue/web?common_name=bundle&format=pem_bundle#certificate
trust.p12=secret/shop/trust#roots encode=pkcs12";

pub(super) fn workloads(profile: Profile) -> Vec<Workload> {
    let mut logins = profile.logins().iter().copied().cycle();
    let mut all = Vec::new();

    for (kind, reactions) in REACTIONS {
        for (reaction, login) in reactions.iter().zip(&mut logins) {
            all.push(labelled("label", kind, *reaction, login));
        }
    }

    for (reaction, login) in [Reaction::None, Reaction::Files, Reaction::Restart].into_iter().zip(&mut logins) {
        let mut workload = labelled("certificates", Kind::Deployment, reaction, login);
        workload.annotate("secret-files", CERTIFICATES);
        all.push(workload);
    }

    for (reaction, login) in [Reaction::None, Reaction::Files].into_iter().zip(&mut logins) {
        let mut job = labelled("finished", Kind::Job, reaction, login);
        // The log is the only record of what a finished container has seen.
        job.pod["spec"]["containers"][0]["command"][2] = json!("FILE=$(cat /vault/secrets/password) env -0");
        all.push(job);
    }

    for (kind, reaction) in HAND_WRITTEN {
        if reaction != Reaction::Restart || profile.has_controller() {
            all.push(hand_written(kind, reaction, profile.logins()[0]));
        }
    }
    all
}

fn new(group: &str, kind: Kind, reaction: Reaction, login: Login) -> Workload {
    let name = format!("{group}-{kind:?}-{reaction:?}").to_lowercase();
    Workload { is_valid: true, ..Workload::new(name, kind, login) }
}

fn application(env: &Value) -> Value {
    json!({"name": "app", "image": "busybox", "command": ["sh", "-c", STAY], "env": env})
}

fn labelled(group: &str, kind: Kind, reaction: Reaction, login: Login) -> Workload {
    let mut workload = new(group, kind, reaction, login);
    workload.set_label(login.role());
    workload.annotate("secret-files", FILES);

    if reaction != Reaction::None {
        workload.annotate("readiness", "true");
    }
    match reaction {
        Reaction::None | Reaction::Files => {}
        Reaction::Reload => workload.annotate("on-change", RELOAD),
        Reaction::Restart => workload.annotate("on-change", "restart"),
        Reaction::InPlace => workload.annotate("on-change", "restart-containers"),
    }

    let env = json!([{"name": "PASSWORD", "value": PASSWORD}, {"name": "DATABASE_USER", "value": USER}]);
    workload.add_application(application(&env));
    workload
}

/// Returns a pod with its own containers of kubernetes-vault, and without a label.
fn hand_written(kind: Kind, reaction: Reaction, login: Login) -> Workload {
    let mut workload = new("own", kind, reaction, login);
    let mut env = login_variables(login);
    push(&mut env, json!({"name": "SECRET_FILES", "value": FILES}));
    push(&mut env, json!({"name": "SECRET_ENV", "value": "app/DATABASE_USER=database/creds/app#username"}));

    if login == Login::AppRole {
        workload.annotate("approle", login.role());
        workload.annotate("init-container", "vault-install");
    }
    if reaction == Reaction::Restart {
        workload.annotate("on-change", "restart");
        push(&mut env, json!({"name": "ON_CHANGE", "value": "restart"}));
    }

    let (login_volume, login_path) = login_volume(login);
    let mounts = json!([
        {"name": "credentials", "mountPath": "/var/run/secrets/boostport.com"},
        {"name": "files", "mountPath": "/vault/secrets"},
        {"name": "env", "mountPath": "/vault/env"},
        {"name": "login", "mountPath": login_path, "readOnly": true},
    ]);
    let spec = &mut workload.pod["spec"];
    spec["volumes"] = json!([login_volume]);
    for name in ["credentials", "files", "env"] {
        push(&mut spec["volumes"], json!({"name": name, "emptyDir": {"medium": "Memory"}}));
    }

    let image = "localhost/kubernetes-vault/init";
    let mut ours = json!({"name": "vault-install", "image": image, "env": env, "volumeMounts": mounts});
    push(&mut spec["initContainers"], ours.clone());
    if reaction != Reaction::None {
        ours["name"] = json!("vault-renew");
        ours["args"] = json!(["keep"]);
        ours["restartPolicy"] = json!("Always");
        ours["readinessProbe"] =
            json!({"exec": {"command": ["/kubernetes-vault-init", "ready"]}, "periodSeconds": 5, "timeoutSeconds": 5});
        push(&mut spec["initContainers"], ours);
    }

    let from_file = json!({"fileKeyRef": {"volumeName": "env", "path": "app.env", "key": "DATABASE_USER"}});
    let mut app = application(&json!([{"name": "DATABASE_USER", "valueFrom": from_file}]));
    app["volumeMounts"] = json!([mounts[0], mounts[1]]);
    workload.add_application(app);
    workload
}

fn login_variables(login: Login) -> Value {
    let from = |map: &str, key: &str| json!({"configMapKeyRef": {"name": map, "key": key}});
    match login {
        Login::AppRole => {
            json!([{"name": "VAULT_ROLE_ID", "valueFrom": from("kubernetes-vault-role-ids", login.role())}])
        }
        Login::ServiceAccount => json!([
            {"name": "VAULT_AUTH_ROLE", "value": login.role()},
            {"name": "VAULT_AUTH_MOUNT", "value": "kubernetes-vault-jwt"},
            {"name": "VAULT_ADDR", "valueFrom": from("vault", "addr")},
            {"name": "VAULT_CACERT_BYTES", "valueFrom": from("vault", "ca")},
        ]),
    }
}

/// Returns the volume with the pod's token, and its path.
fn login_volume(login: Login) -> (Value, &'static str) {
    let (audience, path) = match login {
        Login::AppRole => ("kubernetes-vault://kubernetes-vault/kubernetes-vault", "/var/run/secrets/kubernetes-vault"),
        Login::ServiceAccount => ("kubernetes-vault-applications", "/var/run/secrets/vault-login"),
    };

    let refresh = json!({"fieldPath": "metadata.annotations['pod.boostport.com/vault-refresh']"});
    let mut sources = json!([
        {"serviceAccountToken": {"audience": audience, "expirationSeconds": 600, "path": "token"}},
        {"downwardAPI": {"items": [{"path": "refresh", "fieldRef": refresh}]}},
    ]);
    if login == Login::AppRole {
        push(&mut sources, json!({"configMap": {"name": "kubernetes-vault-ca"}}));
    }

    (json!({"name": "login", "projected": {"sources": sources}}), path)
}
