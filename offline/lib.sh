# shellcheck shell=bash
# Shared functions of the scripts that replace kind's images and tools, to be sourced.

OFFLINE_DIR=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=kind/lib.sh
source "$OFFLINE_DIR/../kind/lib.sh"

needs_go() {
    local found
    found=$(cd / && go env GOVERSION 2>/dev/null | sed 's/^go//') || true
    [[ -n $found && $(printf '%s\n' 1.27 "$found" | sort -V | head -1) == 1.27 ]] ||
        fail "Go 1.27 or later is missing (found: ${found:-none})" "install it from https://go.dev/dl/ and put its bin directory on PATH"
}

# Prints the paths of the testbed's kube-apiserver, etcd, Vault and Helm, one per line. Gets them if they are not in the
# cache. KV_KUBERNETES and KV_VAULT select other versions.
testbed_servers() {
    "$REPOSITORY/scripts/prerequisites" --demo >&2 || exit 1
    (cd "$REPOSITORY" && cargo run --quiet --target-dir "$TARGET/get-servers" --package kubernetes-vault-test-servers -- --programs)
}

# The directory with kubectl and the Kubernetes servers.
kubernetes_folder() {
    dirname "$(testbed_servers | sed -n 1p)"
}

# remove_others NAME: removes earlier versions of our image, unless a container uses them.
remove_others() {
    docker image ls --format '{{.Repository}}:{{.Tag}}' "${1%:*}" | grep -vxF "$1" | xargs --no-run-if-empty docker rmi >/dev/null 2>&1 || true
}
