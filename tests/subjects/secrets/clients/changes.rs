//! What depends on a terminal or on a pod's files, and what changes while the watcher runs.

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::home::Home;

const DEVICE_CODE: &str =
    r#"plugin 'echo Enter the code 1234 >&2' "$(token $TOKEN 900)"; user=${user/IfAvailable/Never}"#;

/// The first token has not expired, and the API server refuses it.
const REVOKED_LOGIN: &str = r#"plugin : "$(token $TOKEN 900)"; mv credential next
    plugin 'test $(wc -l <runs) = 1 || cp next credential' "$(token revoked 900)""#;

/// `in_pod COMMAND` runs with the files and the variables of a pod. The directory `account` has those files.
const POD: &str = r#"mkdir account; echo -n $TOKEN >account/token; echo -n default >account/namespace; cp cluster-ca.crt account/ca.crt
    unset KUBECONFIG
    export KUBERNETES_SERVICE_HOST=$SERVER_IP KUBERNETES_SERVICE_PORT=${SERVER##*:}
    in_pod() {
        unshare --map-root-user --mount sh -c 'mount -t tmpfs none /var && mkdir -p /var/run/secrets/kubernetes.io &&
            ln -s $HOME/account /var/run/secrets/kubernetes.io/serviceaccount && exec "$@"' - "$@"
    }"#;

/// `watch_until WORDS` prints the log up to those words, which must come within a minute.
const WATCHER: &str = r#"watcher=(timeout 60 sh -c 'echo $$ >pid; exec "$OURS" watch --listen 127.0.0.1:0 2>&1')
    watch_until() { while read -r line; do echo "$line"; [[ $line != *"$1"* ]] || return 0; done; }"#;

pub(super) async fn followed(bed: &Testbed) -> Result<()> {
    let home = Home::new(bed).await?;
    let invalid_file = format!("{POD}; mkdir .kube; echo 'users: [' >.kube/config");
    let other_ca = format!("{POD}; cp vault-ca.crt account/ca.crt");

    for (row, command, words, is_printed) in [
        (DEVICE_CODE, r#"script -qc '"$OURS" secrets' /dev/null"#, "the code 1234", true),
        (DEVICE_CODE, r#""$OURS" secrets"#, "the code 1234", false),
        (&invalid_file, r#"in_pod "$OURS" secrets"#, "config is ignored", true),
        (&invalid_file, r#"in_pod "$OURS" secrets"#, "No selected pod", true),
        (POD, r#"in_pod "$OURS" secrets"#, "Warning", false),
        (
            REVOKED_LOGIN,
            r#""${watcher[@]}" | { watch_until 'watching the pods'; kill $(<pid); }"#,
            "watching the pods",
            true,
        ),
        (
            &other_ca,
            r#"in_pod "${watcher[@]}" | { watch_until 'cannot list'; cp cluster-ca.crt account/ca.crt; watch_until 'watching the pods'; kill $(<pid); }"#,
            "watching the pods",
            true,
        ),
    ] {
        let (_, printed) = home.run(&format!("{WATCHER}\n{row}"), command).await?;
        ensure!(printed.contains(words) == is_printed, "{command}\n{printed}");
    }

    Ok(())
}
