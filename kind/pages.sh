# shellcheck shell=bash disable=SC2034,SC2154
# Runs the marked commands of a page on our cluster. The script that sources this sets $work, the reader's directory,
# and $log. Its trap for EXIT calls report_failure.

# For the commands of one section, and for one pod to start. Both take seconds, unless the machine is busy.
SECTION_SECONDS=300
POD_SECONDS=120
# The first minor version of Kubernetes that has MutatingAdmissionPolicy by default.
LABEL_SINCE=36
# Not 8200, where the reader's own Vault may listen.
VAULT_PORT=18200

[[ ${KUBECONFIG:-} == "$KIND_CACHE"/* ]] || fail "KUBECONFIG is not one of our clusters" "kind/up makes one, and prints its kubeconfig"
# A script may exit while its output goes to the log. The report must still reach the terminal.
exec 6>&2

# report_failure EXIT_CODE: shows the state of the cluster before it is removed.
report_failure() {
    (($1 != 0)) || return 0
    show_cluster
    say "the documented commands have failed. This is the end of $log:"
    tail -20 "$log" >&2
} 2>&6

# give_up PROBLEM
give_up() {
    say "$1" 2>>"$log"
    exit 1
}

# follow PAGE MARKER [PROMISE...]: runs the commands with this marker. They must print each promise.
follow() {
    local commands promise
    commands=$(bash "$REPOSITORY/scripts/blocks" "$REPOSITORY/$1" "$2")
    echo "$commands" >>"$log"
    # Variables stay set for the next section, as in the reader's shell.
    printf '%s\n' "set -a" "source variables" "trap 'export -p >variables' EXIT" "$commands" >"$work/section"
    (cd "$work" && touch variables && timeout "$SECTION_SECONDS" bash -euo pipefail section) 2>&1 </dev/null |
        tee "$work/output" >>"$log" || give_up "the commands of $1, '$2', fail"
    for promise in "${@:3}"; do
        grep -qF "$promise" "$work/output" || give_up "the commands of $1, '$2', do not print \"$promise\""
    done
}

# await TEXT COMMAND...: waits until the command prints the text.
await() {
    local deadline=$((SECONDS + POD_SECONDS))
    until [[ $("${@:2}" 2>&1) == *"$1"* ]]; do
        ((SECONDS < deadline)) || { "${@:2}" >>"$log" 2>&1 || true; give_up "\`${*:2}\` does not print \"$1\""; }
        sleep 0.5
    done
}

# Takes the command from Vault's image. It must never reach the reader's own Vault, whose secrets the pages would delete.
add_vault_command() {
    local container
    mkdir "$work/bin"
    container=$(docker create --label "$CONTAINER_LABEL" "$VAULT_IMAGE")
    docker cp --follow-link "$container:/bin/vault" "$work/bin/vault" >/dev/null
    docker rm --volumes "$container" >/dev/null
    PATH=$work/bin:$PATH
    unset VAULT_ADDR VAULT_NAMESPACE VAULT_CAPATH VAULT_SKIP_VERIFY VAULT_AGENT_ADDR
}

# Puts the client beside that command, and names our cluster for it.
add_client() {
    local architecture archive layer
    architecture=$(docker version --format '{{.Server.Arch}}')
    CONTEXT=$(kubectl config current-context)
    export CONTEXT

    if archive=$(compgen -G "$CLIENT_DIR/kubernetes-vault-*-linux-$architecture.tar.gz"); then
        tar -xzf "$archive" -C "$work/bin" kubernetes-vault
        say "the client is that of $archive"
        return
    fi
    [[ -z ${KV_CLIENT:-} ]] || give_up "KV_CLIENT ($KV_CLIENT) has no archive of the client for $architecture"

    # A machine with only Docker cannot build the archive. The controller's program is static, and has the same commands.
    say "LEFT OUT: the client's archive, which \`make client\` builds. The pages use the image's program"
    layer=$(tar -xOf "$IMAGES_DIR/controller.tar" manifest.json | jq -r '.[0].Layers[0]')
    tar -xOf "$IMAGES_DIR/controller.tar" "$layer" >"$work/layer"
    tar -xf "$work/layer" -C "$work" --wildcards '*bin/kubernetes-vault'
}

# add_application NAMESPACE NAME [PATH...]: adds it to the reader's file, and applies that.
add_application() {
    bash "$REPOSITORY/scripts/add-application" "$work/values.yaml" "$@"
}

# start_vault DIRECTORY: runs Vault on this machine's address in the cluster's network. Its certificates go into the
# directory. Sets vault_pid.
start_vault() {
    local host
    host=$(docker network inspect "$NETWORK" --format '{{range .IPAM.Config}}{{println .Gateway}}{{end}}' | grep -F .) ||
        fail "the network $NETWORK has no IPv4 gateway" "run kind/down, and then kind/up"

    export VAULT_ADDR=https://$host:$VAULT_PORT VAULT_TOKEN=root VAULT_CACERT=$1/vault-ca.pem
    env -u VAULT_CACERT vault server -dev-tls -dev-tls-cert-dir="$1" -dev-tls-san="$host" -dev-no-store-token \
        -dev-root-token-id="$VAULT_TOKEN" -dev-listen-address="$host:$VAULT_PORT" >"$log.vault" 2>&1 5>&- 6>&- 7>&- &
    vault_pid=$!
}

# The client does not wait for the namespace to go, and the next installation needs its name.
follow_uninstall() {
    follow docs/install.md remove-release
    follow docs/install.md uninstall
    kubectl wait --for=delete namespace/kubernetes-vault --timeout="${POD_SECONDS}s" >>"$log"
}

# Runs the first tutorial, without its clean-up.
follow_first_secret() {
    bash "$REPOSITORY/scripts/blocks" "$REPOSITORY/docs/first-secret.md" manifest >"$work/web.yaml"
    follow docs/first-secret.md platform
    follow docs/first-secret.md start
    follow docs/first-secret.md change
    # The application prints its file only at its start.
    await 'password: "second"' kubectl -n shop logs deployment/web -c web
    say "one change in Vault has restarted a pod"

    follow docs/first-secret.md other-namespace
    await "couldn't find key shop.web in ConfigMap default/kubernetes-vault-role-ids" kubectl describe pod guest
    await "its role_id is missing" kubectl -n kubernetes-vault exec service/kubernetes-vault -- kubernetes-vault explain pod default/guest
    follow docs/first-secret.md other-role-id
    await AppRoleNotAllowed kubectl describe pod guest
}
