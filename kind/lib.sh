# shellcheck shell=bash disable=SC2034
# Shared functions of the scripts in kind/, to be sourced.
#
# Owns the names of our clusters, network, cache folder and engine socket. The scripts never touch anything with another
# name.

KIND_DIR=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
REPOSITORY=$(dirname "$KIND_DIR")
export KV_CACHE=${KV_CACHE:-$HOME/.cache/kubernetes-vault}
# Created once per machine: programs, the engine's images, logs.
KIND_CACHE=$KV_CACHE/kind
# The cluster definitions in this folder. A cluster's name is the prefix and its shape.
SHAPES=(one-node three-nodes dual-stack)
CLUSTER_PREFIX=kubernetes-vault
# A separate Docker network: kind's own would be shared with the user's clusters.
NETWORK=kubernetes-vault
# Runtime files of our engine. The scripts use our engine if its socket is here.
ENGINE_RUN=/run/kubernetes-vault-engine
# Shared by all users and caches of a machine. The file stays empty.
LOCK=${KV_KIND_LOCK:-/tmp/kubernetes-vault-kind.lock}
export KIND_EXPERIMENTAL_DOCKER_NETWORK=$NETWORK

say() {
    echo "kind: $1" >&2
}

# fail PROBLEM REMEDY
fail() {
    echo "kind: $1: $2" >&2
    exit 1
}

needs_go() {
    local found
    found=$(cd / && go env GOVERSION 2>/dev/null | sed 's/^go//') || true
    [[ -n $found && $(printf '%s\n' 1.26 "$found" | sort -V | head -1) == 1.26 ]] ||
        fail "Go 1.26 or later is missing (found: ${found:-none})" "install it from https://go.dev/dl/ and put its bin folder on PATH"
}

# needs_space GB FOLDER
needs_space() {
    local free
    free=$(df --output=avail --block-size=1G "$2" | tail -1)
    ((free >= $1)) || fail "$2 has $((free)) GB free, $1 are needed" "make space, or set KV_CACHE to a folder on another disk"
}

# Prints the paths of the testbed's kube-apiserver, etcd and Vault, one per line, and gets them if they are not in the
# cache. KV_KUBERNETES and KV_VAULT select other versions.
testbed_servers() {
    local testbed=${CARGO_TARGET_DIR:-$REPOSITORY/target}/debug/testbed
    [[ -x $testbed ]] || fail "the testbed is not built" "run \`make ready\`"
    "$testbed" build --print "$@"
}

# The folder with kubectl and the Kubernetes servers.
kubernetes_folder() {
    dirname "$(testbed_servers | sed -n 1p)"
}

# Labels the containers that the suite starts beside a cluster.
CONTAINER_LABEL=kubernetes-vault.suite
# While this Docker volume exists, the cluster belongs to a run, and the next run may remove it. Other clusters were
# made by hand or kept. It is in the engine, like the cluster, so that runs with another cache see it too.
OF_A_RUN=$CLUSTER_PREFIX-of-a-run

# Checks that an engine answers: DOCKER_HOST's, or kind/engine's if it runs, or the user's.
reach_engine() {
    [[ -n ${DOCKER_HOST:-} ]] || eval "$("$KIND_DIR/engine" env)"
    command -v docker >/dev/null && timeout 10 docker version >/dev/null 2>&1
}

use_engine() {
    reach_engine || fail "no engine answers" "kind/engine up starts one"
}

use_kind() {
    KIND=$("$KIND_DIR/node-image/programs" kind)/kind
}

kind() {
    "${KIND:=$("$KIND_DIR/node-image/programs" kind)/kind}" "$@"
}

# The names of our clusters, from the label that kind sets on their nodes.
our_clusters() {
    docker ps --all --filter label=io.x-k8s.kind.cluster --format '{{.Label "io.x-k8s.kind.cluster"}}' 2>/dev/null |
        sort -u | grep -xF "$(printf "$CLUSTER_PREFIX-%s\n" "${SHAPES[@]}")" || true
}

# There is one cluster at a time. A run does not remove a user's cluster to make room for its own.
spare_kept_cluster() {
    local cluster
    cluster=$(our_clusters)
    [[ -z $cluster ]] || docker volume inspect "$OF_A_RUN" >/dev/null 2>&1 ||
        fail "the cluster $cluster was made by hand, or kept" "kind/down removes it; then try again"
}

# image_of ARCHIVE: the image's name, with its tag.
image_of() {
    tar -xOf "$1" manifest.json | jq -r '.[0].RepoTags[0]'
}

# remove_others NAME: removes earlier versions of our image, unless a container uses them.
remove_others() {
    docker image ls --format '{{.Repository}}:{{.Tag}}' "${1%:*}" | grep -vxF "$1" | xargs --no-run-if-empty docker rmi >/dev/null 2>&1 || true
}

# reference_of NAME: the name with its registry, as containerd lists it.
reference_of() {
    case $1 in
    localhost/*) echo "$1" ;;
    *) echo "docker.io/$1" ;;
    esac
}

# tag_image NAME NEW: adds a name to a loaded image, on each node of our cluster.
tag_image() {
    local node old new
    old=$(reference_of "$1")
    new=$(reference_of "$2")
    for node in $(kind get nodes --name "$(our_clusters)"); do
        docker exec "$node" ctr --namespace k8s.io images tag --force "$old" "$new" >"$KIND_CACHE/tag.log" 2>&1 ||
            fail "$node cannot tag the image $1 as $2" "the reason is in $KIND_CACHE/tag.log"
    done
}

kubeconfig_of() {
    echo "$KIND_CACHE/$1.kubeconfig"
}

# take_lock SECONDS: allows one run at a time, and waits this long for another one. Otherwise two runs would remove each
# other's cluster. A script inherits the lock from the script that called it.
take_lock() {
    [[ -z ${KV_KIND_LOCKED:-} ]] || return 0
    mkdir -p "$KIND_CACHE"
    [[ -e $LOCK ]] || : >>"$LOCK"
    exec 7<"$LOCK"
    if ! flock --nonblock 7; then
        local holder
        holder=$(cat "$KIND_CACHE/.lock.holder" 2>/dev/null || echo unknown)
        (($1 == 0)) || say "waiting for another run (process $holder)"
        flock --timeout "$1" 7 || fail "another run has the cluster (process $holder)" "wait for its end; there is one cluster at a time"
    fi
    echo $$ >"$KIND_CACHE/.lock.holder"
    export KV_KIND_LOCKED=1
}
