# shellcheck shell=bash
# What the scripts of both peers share. They run in a testbed, and their background processes end with it.

WORK=$(mktemp -d)
ROOT=$PWD
export CHART=$ROOT/charts/kubernetes-vault
# For one step, such as the start of 100 agents on two cores.
STEP_SECONDS=300

give_up() {
    { kubectl get pods -A | head -n 20 && tail -n 8 "$WORK"/*.log; } >&2 || true
    echo "$1" >&2
    exit 1
}

# await TEXT COMMAND...: waits until the command prints the text.
await() {
    local deadline=$((SECONDS + STEP_SECONDS))
    until [[ $("${@:2}" 2>&1) == *"$1"* ]]; do
        ((SECONDS < deadline)) || give_up "\`${*:2}\` does not print \"$1\""
        sleep 0.05
    done
}

quietly() { "$@" >>"$WORK/commands.log" 2>&1 || give_up "\`$*\` fails"; }
block() { "$ROOT/scripts/blocks" "$ROOT/docs/$1.md" "$2"; }
follow() { quietly bash -euo pipefail -c "$(block "$1" "$2")"; }

# Kubernetes auth, with the role `internal-app` of HashiCorp's tutorial.
set_up_vault() {
    local cluster
    cluster=$(kubectl config view --raw --flatten -o jsonpath='{.clusters[0].cluster}')
    quietly kubectl create serviceaccount vault
    quietly kubectl create serviceaccount internal-app
    quietly kubectl create clusterrolebinding vault --clusterrole=system:auth-delegator --serviceaccount=default:vault
    quietly vault audit enable file file_path="$WORK/audit.json"
    quietly vault secrets enable -path=internal kv-v2
    quietly vault kv put internal/database/config username=db-readonly-username password=db-secret-password
    quietly vault auth enable kubernetes
    quietly vault write auth/kubernetes/config kubernetes_host="$(jq -r .server <<<"$cluster")" \
        kubernetes_ca_cert="$(jq -r '."certificate-authority-data" | @base64d' <<<"$cluster")" \
        token_reviewer_jwt="$(kubectl create token vault)"
    quietly vault policy write internal-app - <<<'path "internal/data/*" { capabilities = ["read"] }'
    quietly vault write auth/kubernetes/role/internal-app bound_service_account_names=internal-app \
        bound_service_account_namespaces=default policies=internal-app ttl=24h "$@"
}

start_operator() {
    quietly kubectl apply --server-side -f "$PEERS/vault-secrets-operator-crds.yaml"
    quietly kubectl wait --for=condition=Established -f "$PEERS/vault-secrets-operator-crds.yaml"
    quietly kubectl create secret generic vault-ca --from-file=ca.crt="$VAULT_CACERT"
    env -u VAULT_TOKEN OPERATOR_NAMESPACE=default "$PEERS/vault-secrets-operator" -leader-elect=false \
        -metrics-bind-address=127.0.0.1:9180 -health-probe-bind-address=127.0.0.1:9181 >"$WORK/operator.log" 2>&1 &
    # shellcheck disable=SC2034 # synced-secrets ends it.
    operator_pid=$!
}

# install_without_controller [OPTION...]
# shellcheck disable=SC2120 # Only synced-secrets passes one.
install_without_controller() {
    quietly helm install kubernetes-vault "$CHART" -n kubernetes-vault --create-namespace \
        --values "$CHART/values/no-controller.yaml" --set serviceAccountLogin.method=kubernetes \
        --set vault.addr="$VAULT_ADDR" --set-file vault.caCert="$VAULT_CACERT" "$@"
    await vault-init kubectl run try --image=busybox --labels=pod.boostport.com/vault-role=a --dry-run=server -o yaml
}

# The addresses that a Service would have.
ready_pods() {
    kubectl get pods -l "app=$1" -o json |
        jq -r '.items[] | select(.metadata.deletionTimestamp == null and .status.containerStatuses[0].ready) | .status.podIP'
}

# `_raw` is the whole secret, which the operator adds. The page says that it is gone afterwards. The other variable is ours.
request() {
    curl --silent --show-error --fail --max-time 5 "http://$1:8080/" | grep -Ev '^((/etc/web/)?_raw|VAULT_NEEDS_KUBELET_1_35)='
}
request_any() { request "$(ready_pods "$1" | head -n 1)"; }

# start NAME: the Deployment, with two replicas that get requests only when they listen.
start() {
    local probe='{readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}}'
    quietly kubectl patch deployment "$1" --patch "$(jq -n --arg name "$1" \
        "{spec: {replicas: 2, template: {spec: {containers: [{name: \$name} + $probe]}}}}")"
    settle "$1" 2
}

# settle NAME COUNT: waits until only that many current pods are left.
settle() {
    quietly kubectl rollout status "deployment/$1" --timeout="${STEP_SECONDS}s"
    await "<$2>" sh -c "echo \"<\$(kubectl get pods -l app=$1 -o name | wc -l)>\""
}

# Until the file `moved` exists. Each response must be the one from before the move.
send_requests() {
    local address addresses count=0
    until [[ -e $WORK/moved ]]; do
        addresses=$(ready_pods "$1")
        [[ -n $addresses ]] || give_up "$1 has no ready pod"
        for address in $addresses; do
            diff "$WORK/before" <(request "$address") >&2 || give_up "the response of $1 has changed"
            count=$((count + 1))
        done
    done
    echo "$1 has moved: all $count requests got the same environment variables and files."
}

# move NAME COMMAND...: runs the page's steps while a client sends requests.
move() {
    local client
    rm -f "$WORK/moved"
    request_any "$1" >"$WORK/before"
    grep -q db-secret-password "$WORK/before" || give_up "the peer has not given $1 its password"
    send_requests "$1" &
    client=$!
    "${@:2}"
    settle "$1" 2
    await vault-init kubectl get pods -l "app=$1" -o jsonpath='{..initContainers[*].name}'
    diff "$WORK/before" <(request_any "$1") || give_up "the response of $1 has changed"
    touch "$WORK/moved"
    wait "$client"
}
