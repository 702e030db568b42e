//! `--prove` fails for pods whose spec does not show all that they hold, and each remedy leads to a proof.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, SECRET, STAY, apply, template, with_installation};

/// A termination message has no room for the versions of this many secrets.
const MANY: usize = 40;

/// The sidecars read every two seconds.
const REMEDY_LIMIT: Duration = Duration::from_secs(30);

const ADD_SETTINGS: &str = r#"add() { kubectl -n rotation create configmap "$@"; } &&
    file=SECRET_FILES=colour=secret/rotation/default#colour &&
    add login --from-literal=VAULT_ADDR="$VAULT_ADDR" --from-file=VAULT_CACERT_BYTES="$VAULT_CACERT" \
      --from-literal=VAULT_AUTH_ROLE=applications --from-literal=VAULT_AUTH_MOUNT=kubernetes-vault-jwt \
      --from-literal=SECRET_REFRESH_INTERVAL=2s &&
    add file --from-literal=$file &&
    add both --from-literal=$file --from-literal=SECRET_ENV=app/COLOUR=secret/rotation/default#colour &&
    add in-place --from-literal=ON_CHANGE=restart-containers"#;

pub(super) async fn remedies(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        shell.one(ADD_SETTINGS).await?;
        for number in 0..MANY {
            let path = format!("secret/data/rotation/default/{number}");
            bed.vault()?.write(&path, &json!({"data": {"colour": "red"}})).await?;
        }

        let first = [with_sidecar("lacking", "file"), two_lists(MANY), token(&json!([])), edited(), in_place()];
        apply(bed, &first).await?;
        shell.one("kubectl -n rotation wait --for=condition=Ready pods --all --timeout=100s").await?;

        let other_file = format!("pod.boostport.com/vault-secret-files=other={SECRET}/0#colour");
        bed.kubectl(&["-n", NAMESPACE, "annotate", "--overwrite", "pod", "edited", &other_file]).await?;
        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;

        let empty_lists = json!([{"name": "SECRET_ENV"}, {"name": "SECRET_FILES"}]);
        for (remedy, corrected) in [
            ("Give the sidecar the same", with_sidecar("lacking", "both")),
            ("move some references", two_lists(MANY / 4)),
            ("an empty SECRET_ENV", token(&empty_lists)),
            ("Restart the pods, as with", edited()),
        ] {
            let name = corrected["metadata"]["name"].as_str().unwrap_or_default();
            wait_for_remedy(shell, name, remedy).await?;

            bed.kubectl(&["-n", NAMESPACE, "delete", "pod", name]).await?;
            apply(bed, std::slice::from_ref(&corrected)).await?;
        }

        // The pod waits up to a minute before its restart.
        let restarted = "--for=jsonpath={.status.containerStatuses[0].restartCount}=1";
        shell.one(&format!("kubectl -n rotation wait pod/in-place '{restarted}' --timeout=100s")).await?;

        let prove = "kubernetes-vault secrets -n rotation --prove";
        let printed = shell.one(&format!("! {prove}")).await?;
        ensure!(printed.contains("get only a token"), "{printed}");

        bed.kubectl(&["-n", NAMESPACE, "delete", "pod", "token"]).await?;
        let printed = shell.one(&format!("{prove} --wait 100s")).await?;
        ensure!(printed.contains("Pod/in-place"), "{printed}");
        Ok(())
    })
    .await
}

async fn wait_for_remedy(shell: &Shell, pod: &str, remedy: &str) -> Result<()> {
    let command = format!("kubernetes-vault secrets -n rotation -l app={pod} --prove | tr -s ' \n' ' ' || true");

    let result = poll_until(remedy, REMEDY_LIMIT, async || {
        let printed = shell.one(&command).await?;
        Ok((printed.contains("Not proven") && printed.contains(remedy)).then_some(()))
    })
    .await;

    ensure!(result.is_ok(), "{pod} does not get {remedy:?}: {}", shell.one(&command).await?);
    Ok(())
}

/// `envFrom` hides all settings of this container. Its volumes have names that end with `suffix`.
fn ours(name: &str, suffix: &str, config_maps: &[&str]) -> Value {
    let env_from = config_maps.iter().map(|name| json!({"configMapRef": {"name": name}}));

    json!({
        "name": name,
        "image": "localhost/kubernetes-vault/init",
        "envFrom": Value::from_iter(env_from),
        "volumeMounts": [
            {"name": format!("credentials{suffix}"), "mountPath": "/var/run/secrets/boostport.com"},
            {"name": format!("files{suffix}"), "mountPath": "/vault/secrets"},
            {"name": format!("env{suffix}"), "mountPath": "/vault/env"},
            {"name": "login", "mountPath": "/var/run/secrets/vault-login", "readOnly": true},
        ],
    })
}

fn sidecar(config_maps: &[&str]) -> Value {
    let mut sidecar = ours("keep", "", config_maps);

    sidecar["args"] = json!(["keep"]);
    sidecar["restartPolicy"] = json!("Always");
    sidecar
}

/// It has no label and no annotation of ours.
fn pod(name: &str, init_containers: &[Value]) -> Value {
    let token = json!({"audience": "kubernetes-vault-applications", "expirationSeconds": 600, "path": "token"});
    let mut volumes = vec![json!({"name": "login", "projected": {"sources": [{"serviceAccountToken": token}]}})];
    for name in ["credentials", "files", "env", "credentials-2", "files-2", "env-2"] {
        volumes.push(json!({"name": name, "emptyDir": {"medium": "Memory"}}));
    }

    let colour = json!({"volumeName": "env", "path": "app.env", "key": "COLOUR", "optional": true});
    let env = json!([{"name": "COLOUR", "valueFrom": {"fileKeyRef": colour}}]);

    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": name}},
        "spec": {
            "initContainers": init_containers,
            "containers": [{"name": "app", "image": "busybox", "command": STAY, "env": env}],
            "volumes": volumes,
        },
    })
}

fn with_sidecar(name: &str, lists_of_sidecar: &str) -> Value {
    pod(name, &[ours("init", "", &["login", "both"]), sidecar(&["login", lists_of_sidecar])])
}

fn in_place() -> Value {
    let settings = ["login", "both", "in-place"];
    let exit_codes = json!({"operator": "In", "values": [12]});

    let mut keep = sidecar(&settings);
    keep["restartPolicyRules"] = json!([{"action": "RestartAllContainers", "exitCodes": exit_codes}]);
    keep["lifecycle"] = json!({"preStop": {"exec": {"command": ["/kubernetes-vault-init", "ready", "--terminating"]}}});

    pod("in-place", &[ours("init", "", &settings), keep])
}

/// A second init container of ours reads this many of the secrets, and the first one reads the others.
fn two_lists(of_second: usize) -> Value {
    let mut containers = [ours("init", "", &["login"]), sidecar(&["login"]), ours("second", "-2", &["login"])];

    for (container, numbers) in containers.iter_mut().zip([of_second..MANY, of_second..MANY, 0..of_second]) {
        let lines: String = numbers.map(|number| format!("{number}={SECRET}/{number}#colour\n")).collect();
        container["env"] = json!([{"name": "SECRET_FILES", "value": lines}]);
    }

    without_variable(pod("two-lists", &containers))
}

fn token(env: &Value) -> Value {
    let mut containers = [ours("init", "", &["login"]), sidecar(&["login"])];
    for container in &mut containers {
        container["env"] = env.clone();
    }

    without_variable(pod("token", &containers))
}

fn without_variable(mut pod: Value) -> Value {
    pod["spec"]["containers"][0]["env"] = json!([]);
    pod
}

/// A migration has the secret as a variable, and the application as a file.
fn edited() -> Value {
    let mut pod = template("edited", "role", &STAY);
    let env = pod["spec"]["containers"][0]["env"].take();

    pod["apiVersion"] = json!("v1");
    pod["kind"] = json!("Pod");
    pod["metadata"]["name"] = json!("edited");
    pod["metadata"]["annotations"] = json!({"pod.boostport.com/vault-secret-files": format!("colour={SECRET}#colour")});
    pod["spec"]["initContainers"] = json!([{"name": "migrate", "image": "busybox", "command": ["true"], "env": env}]);
    pod
}
