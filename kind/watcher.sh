# shellcheck shell=bash disable=SC2154
# Follows docs/watcher.md: one `vault kv put` must end in one rolling restart. kind/readme sources this, and leak.sh has
# created the AppRole shop.web.

# The variable of each pod, including those that are being deleted.
watched_passwords() {
    local pod
    printf 'pods: '
    for pod in $(kubectl -n shop get pods --selector=app=watched --output=name); do
        printf '<%s>' "$(kubectl -n shop logs "$pod" -c app | head -n 1)"
    done
    echo .
}

check_watcher() {
    local before
    follow docs/watcher.md install
    follow docs/watcher.md refresh

    {
        vault kv put secret/shop/web password=first
        kubectl -n shop apply -f "$KIND_DIR/watcher.yaml"
        kubectl -n shop rollout status deployment/watched --timeout="${POD_SECONDS}s"
    } >>"$log"

    # The sidecars have the default interval, and `await` gives up long before that.
    before=$SECONDS
    vault kv put secret/shop/web password=second >>"$log"
    await "pods: <second><second>." watched_passwords
    say "the watcher has turned a change into a finished rolling restart after $((SECONDS - before)) s"

    [[ $(kubectl -n shop get replicasets --selector=app=watched --output=name | wc -l) == 2 ]] ||
        give_up "one change has caused several rollouts"
    kubectl -n shop delete deployment watched >>"$log"
}
