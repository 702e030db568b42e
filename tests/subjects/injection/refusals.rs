//! Labelled pods that cannot work are refused by the validating policy, with cause and remedy.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::{PREFIX, Release, container, create_namespace, dry_run, pod, with_env, with_release};

/// The API server's words for a sentence of the policy, as opposed to an error of CEL.
const DENIED: &str = "'refusals-kubernetes-vault-validation' denied request: ";
const FILES: (&str, &str) = ("secret-files", "a=secret/a#b");
const REFERENCE: &str = "vault:secret/a#b";

type Options<'a> = &'a [(&'a str, &'a str)];

pub(super) async fn refused(bed: &Testbed) -> Result<()> {
    with_release(bed, "refusals", &["--set=calls.enabled=false"], async |release| {
        for (pod, words) in [labels(), annotations(), references(), collisions()].concat() {
            release.refuses(&pod, &[DENIED, words, "See docs/annotations.md"]).await?;
        }

        let password = pod(&[], with_env(&[("A", "vault:hunter2/x")]));
        let message = dry_run(release.bed, &release.namespace, &password).await?.err().unwrap_or_default();
        ensure!(message.contains(DENIED) && !message.contains("hunter2"), "{message}");

        // Kubernetes itself refuses this name, and the policy must not fail before it.
        let line_break = pod(&[], with_env(&[("A\napp/B", REFERENCE)]));
        release.refuses(&line_break, &["env[0].name", "printable ASCII"]).await?;

        let on_node = pod(&[FILES, ("on-change", "http://[::1]:1/a")], json!({"hostNetwork": true}));
        release.refuses(&on_node, &["would reach the node"]).await?;
        unwatched(release).await
    })
    .await
}

fn labels() -> Vec<(Value, &'static str)> {
    let with = |part: &str, key: &str, value: &str| {
        let mut pod = pod(&[], json!({}));
        pod["metadata"][part][key] = json!(value);
        pod
    };

    let role = format!("{PREFIX}approle");
    let bad_role = "The annotation pod.boostport.com/vault-approle must name an AppRole, such as";
    vec![
        (with("labels", &role, ""), "The label pod.boostport.com/vault-approle must name an AppRole, such as"),
        (with("annotations", &role, ""), bad_role),
        (with("annotations", &role, "a/b"), bad_role),
        (with("annotations", &role, "a\n"), bad_role),
        (with("annotations", &role, "..a"), bad_role),
        (with("annotations", &role, &"a".repeat(254)), bad_role),
        (with("labels", &format!("{PREFIX}keep"), "true"), "vault-keep is unknown: only vault-approle is a label"),
        (with("annotations", &format!("{PREFIX}secrets-file"), "a"), "vault-secrets-file is unknown: after pod."),
        (with("annotations", "pod.boostport.io/vault-keep", "true"), "pod.boostport.io/vault-keep is unknown"),
    ]
}

fn annotations() -> Vec<(Value, &'static str)> {
    let many = "é,".repeat(200);
    let many_lines = "A=secret/a#b\n".repeat(257);
    let table: &[(Options<'_>, &str)] = &[
        (&[("keep", "yes")], "vault-keep must be \"true\" or \"false\""),
        (&[("discard-token", "")], "vault-discard-token must be \"true\" or \"false\""),
        (&[("credentials", "Token")], "must be token, secret-id, wrapped-secret-id or none"),
        (&[("containers", " , ")], "must list containers"),
        (&[("containers", "app,a\n\"b")], "names \"a \"b\", but the pod has no such container: choose from app"),
        (&[("containers", &many)], "names \"é\""),
        (&[("keep", "true"), ("refresh-interval", "0s")], "must be 1s or more, such as 30s"),
        (&[("keep", "true"), ("refresh-interval", "30")], "must be 1s or more, such as 30s"),
        (&[("keep", "true"), ("refresh-interval", "$(A)1s")], "must be 1s or more, such as 30s"),
        (&[("refresh-interval", "1m")], "has no effect without vault-keep"),
        (&[FILES, ("on-change", "reload")], "must be restart, restart-containers, or a URL on loopback"),
        (
            &[FILES, ("on-change", "http://127.0.0.1.example/")],
            "must be restart, restart-containers, or a URL on loopback",
        ),
        (
            &[FILES, ("on-change", "http://localhost@example/")],
            "must be restart, restart-containers, or a URL on loopback",
        ),
        (&[FILES, ("on-change", "restart")], "set calls.enabled and restarts.enabled"),
        (&[FILES, ("on-change", "http://localhost"), ("keep", "false")], "remove one of these annotations"),
        (&[FILES, ("on-change", "http://localhost"), ("discard-token", "true")], "vault-on-change needs the token"),
        (&[("on-change", "http://localhost")], "has no effect without a secret"),
        (&[("secret-env", "A=a/b#c"), ("on-change", "http://localhost")], "only files can be reloaded"),
        (&[("run-as-user", "postgres")], "must be a user ID"),
        (&[("run-as-user", "2147483648")], "must be a user ID"),
        (&[("run-as-user", "99999999999999999999")], "must be a user ID"),
        (&[("cpu", "fast")], "vault-cpu must be 1m or more"),
        (&[("cpu", "0")], "vault-cpu must be 1m or more"),
        (&[("memory", "64m")], "vault-memory must be 8Mi or more"),
        (&[("init-container", "install")], "names no init container of this pod: correct it, or remove it"),
        (&[FILES, ("credentials", "secret-id")], "has no token for secrets"),
        (&[("keep", "true"), ("credentials", "wrapped-secret-id")], "has no token for secrets or for vault-keep"),
        (&[("credentials", "none")], "the pod gets nothing: add a secret"),
        (&[FILES, ("keep", "true"), ("discard-token", "true")], "remove one of these annotations"),
        (&[("discard-token", "true")], "is for a pod that has secrets and does not see the token"),
        (&[FILES, ("discard-token", "true"), ("credentials", "token")], "does not see the token"),
        (&[("resolve", "db")], "must list objects as secret/NAME or configmap/NAME"),
        (&[("resolve", "secret/../a")], "must list objects as secret/NAME or configmap/NAME"),
        (&[("unresolved-references", "off")], "must be refuse or ignore"),
        (&[FILES, ("secrets-path", "etc")], "must be an absolute path"),
        (&[FILES, ("secrets-path", "/")], "must be an absolute path"),
        (&[FILES, ("secrets-path", "/etc/..")], "must be an absolute path"),
        (&[("secrets-path", "/etc/a")], "has no effect without vault-secret-files"),
        (&[("secret-env", "\nA: secret/a#b")], "Line 2 of vault-secret-env is not valid: write [CONTAINER/]"),
        (&[("secret-env", "A=secret/a")], "Line 1 of vault-secret-env is not valid"),
        (&[("secret-env", "A=a # b")], "Line 1 of vault-secret-env is not valid"),
        (&[("secret-env", "db/A=secret/a#b")], "names no container of the pod: choose from app"),
        (&[("secret-env", "A=secret/a#b\nA=secret/a#c")], "Line 2 of vault-secret-env repeats the variable"),
        (&[("secret-env", "A=secret#b")], "A of the container app is not a valid reference"),
        (&[("secret-env", &many_lines)], "has more than 256 lines"),
    ];
    table.iter().map(|(options, words)| (pod(options, json!({})), *words)).collect()
}

fn references() -> Vec<(Value, &'static str)> {
    let malformed = [
        "vault:secret/x",
        "vault:secret/x#",
        "vault:secret#key",
        "vault:#key",
        "vault:/secret/x#key",
        "vault://secret/x#key",
        "vault: secret/x#key",
        " vault:secret/x#key",
        "VAULT:secret/x#key",
        "vault:secret/x#key#3",
        "vault:secret/x#key mode=0400",
        "vault:secret/x#key\u{2028}app/B=secret/y",
        "vault:secret/x#key\u{85}",
    ];

    let expanded = ["vault:secret/x#key\napp/B=secret/y#key", "vault:secret/x#key\r", "vault:secret/$(A)#key"];
    let with = |env: Options<'_>| pod(&[], with_env(env));

    let mut all = Vec::new();
    all.extend(
        malformed.map(|value| (with(&[("A", value)]), "A of the container app is not a valid reference: write")),
    );
    all.extend(expanded.map(|value| (with(&[("A", value)]), "has a line break or \"$(\" in its reference: write")));
    all.extend(
        [
            ("a ${vault:secret/x#key", "A of the container app has a reference without its \"}\""),
            ("${vault:secret/${STAGE}/x#key}", "with another \"${\" inside"),
            ("${vault:secret/x #key}", "A of the container app is not a valid reference"),
            ("${vault:secret/x#key}${vault:sys/x#key}", "names sys/ or auth/"),
            (">>vault:pki/issue/x#key", "has a form of bank-vaults: write vault:PATH#KEY"),
            ("${>>vault:pki/issue/x#key}", "has a form of bank-vaults: write vault:PATH#KEY"),
            ("vault:login", "For the token, set vault-credentials: token"),
        ]
        .map(|(value, words)| (with(&[("A", value)]), words)),
    );

    all.extend(["$(A)", "A B", "1A", "a/B"].map(|name| (with(&[(name, REFERENCE)]), "needs another name: use")));
    all.extend([REFERENCE, "text"].map(|second| (with(&[("A", REFERENCE), ("A", second)]), "keep one definition")));

    let names: Vec<String> = (0..257).map(|index| format!("A{index}")).collect();
    let many: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), REFERENCE)).collect();
    let written_out = |options, env| pod(options, json!({"initContainers": [container("install", env)]}));
    all.extend([
        (with(&many), "more than 256 references in variables: use vault-secret-files"),
        (pod(&[("credentials", "secret-id")], with_env(&[("A", REFERENCE)])), "has no token for secrets"),
        (pod(&[], json!({"initContainers": [container("a", &[("A", "vault:a/b")])]})), "A of the container a is not"),
        (written_out(&[("init-container", "install")], &[]), "also needs pod.boostport.com/vault-approle"),
        (
            written_out(&[("approle", "a"), ("init-container", "install")], &[("A", REFERENCE)]),
            "A of the container install would get a vault: reference as its value",
        ),
        (
            written_out(&[("approle", "a"), ("init-container", "install")], &[("A", "a${vault:secret/a#b}")]),
            "A of the container install would get a vault: reference as its value",
        ),
        (
            written_out(&[("approle", "a"), ("init-container", "install"), ("resolve", "secret/a")], &[]),
            "The annotation vault-resolve has no effect, because the pod has its own init container",
        ),
    ]);
    all
}

fn collisions() -> Vec<(Value, &'static str)> {
    let mounting = |volume: &str, path: &str| {
        let mut app = container("app", &[("A", REFERENCE)]);
        app["volumeMounts"] = json!([{"name": volume, "mountPath": path}]);
        pod(&[FILES, ("credentials", "token")], json!({"containers": [app], "volumes": [{"name": "own"}]}))
    };

    let mut all = vec![
        (pod(&[], json!({"initContainers": [container("vault-init", &[])]})), "vault-init: rename your container"),
        (pod(&[], json!({"containers": [container("vault-keep", &[])]})), "vault-keep: rename your container"),
        (mounting("own", "/vault/secrets/"), "app has a mount at or below /vault/secrets: move that mount"),
        (mounting("own", "/vault/secrets/a"), "app has a mount at or below /vault/secrets: move that mount"),
        (mounting("own", "/var/run/secrets/boostport.com"), "at or below /var/run/secrets/boostport.com"),
        (mounting("vault-env", "/env"), "only kubernetes-vault may read: remove that mount"),
        (mounting("vault-identity", "/identity"), "only kubernetes-vault may read: remove that mount"),
    ];

    let mut without_files = mounting("vault-secrets", "/etc/tls");
    without_files["metadata"]["annotations"] = json!({});
    all.push((without_files, "has no secret files: add vault-secret-files"));

    for name in ["vault-credentials", "vault-identity", "vault-secrets", "vault-env", "vault-object-0"] {
        all.push((pod(&[], json!({"volumes": [{"name": name, "configMap": {"name": "a"}}]})), ": rename your volume"));
    }

    all
}

async fn unwatched(release: &Release<'_>) -> Result<()> {
    let stored = release.accepted(&pod(&[], json!({}))).await?;
    let copy = pod(&[("approle", "a"), ("init-container", "vault-init")], stored["spec"].clone());

    let elsewhere = Release { namespace: "not-refusals".to_owned(), ..*release };
    create_namespace(release.bed, &elsewhere.namespace).await?;

    for pod in [pod(&[], json!({})), copy] {
        elsewhere
            .refuses(&pod, &[DENIED, "does not serve the namespace not-refusals. Add it to watchNamespace"])
            .await?;
    }

    Ok(())
}
