# shellcheck shell=bash
# The figures of docs/benchmarks.md, for the Deployment `web`. Without the watcher, each tool reads its secret again every
# ten seconds.

source "$(dirname "${BASH_SOURCE[0]}")/changes.sh"

PODS=100
STARTS=11
IDLE_SECONDS=30
# A start takes less than a second.
SEALED_SECONDS=20

now() { date +%s%3N; }
median() { sort -n | awk '{ values[NR] = $1 } END { print values[int((NR + 1) / 2)] }'; }
row() { printf '  %-50s %s\n' "$1" "$2"; }
vault_requests() { grep -c '"type":"request"' "$WORK/audit.json"; }

# The application's first line is the time of its start.
start_times() {
    local before pod
    for _ in $(seq "$STARTS"); do
        before=$(now)
        pod=$(kubectl create -o name -f "$1")
        quietly kubectl wait --for=condition=Ready "$pod"
        echo $(($(kubectl logs "$pod" -c web | head -n 1) - before))
        quietly kubectl delete "$pod" --grace-period=1
    done
}

# Proportional, so that the pages which 100 copies of a program share count once.
memory_mib() {
    pgrep --full "$1" | sed 's|.*|/proc/&/smaps_rollup|' | xargs cat | awk '$1 == "Pss:" { sum += $2 } END { printf "%.1f", sum / 1024 }'
}

scale() {
    quietly kubectl scale deployment web --replicas="$1"
    settle web "$1"
}

# measure TOOL PATTERN SOURCE OBJECT...: the pattern matches the command lines of the tool's processes. The rest is for
# `measure_changes`.
measure() {
    local requests
    echo "$1"
    kubectl get deployment web -o json | jq '.spec.template | del(.metadata.labels.app) |
        .apiVersion = "v1" | .kind = "Pod" | .metadata.generateName = "single-"' >"$WORK/$1.json"
    start_times "$WORK/$1.json" >"$WORK/times"
    row "kubectl create to the application's start" "$(median <"$WORK/times") ms"
    measure_changes "${@:3}"
    scale 0
    requests=$(vault_requests)
    scale "$PODS"
    row "requests to Vault while $PODS pods start" $(($(vault_requests) - requests))
    requests=$(vault_requests)
    sleep "$IDLE_SECONDS"
    row "requests to Vault in each minute afterwards" $((($(vault_requests) - requests) * 60 / IDLE_SECONDS))
    row "memory for $PODS pods" "$(memory_mib "$2") MiB"
    scale 2
}

# start_while_sealed TOOL...: with the pods that `measure` has saved.
start_while_sealed() {
    local pod starts
    quietly vault operator seal
    echo "A new pod starts while Vault is sealed"
    for tool in "$@"; do
        pod=$(kubectl create -o name -f "$WORK/$tool.json")
        starts=yes
        kubectl wait --for=condition=Ready --timeout="${SEALED_SECONDS}s" "$pod" >/dev/null 2>&1 || starts=no
        row "$tool" "$starts"
    done
}
