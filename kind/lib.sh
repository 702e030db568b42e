# shellcheck shell=bash disable=SC2034
# Shared functions of the scripts in kind/, to be sourced.
#
# Owns the names of our clusters, network and cache directory. The scripts never touch anything with another
# name.

KIND_DIR=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
REPOSITORY=$(dirname "$KIND_DIR")
export KV_CACHE=${KV_CACHE:-$HOME/.cache/kubernetes-vault}
# Kubeconfigs and logs, and what offline/ builds once per machine.
KIND_CACHE=$KV_CACHE/kind
# The cluster definitions in this folder. A cluster's name is the prefix and its shape.
SHAPES=(one-node three-nodes dual-stack)
CLUSTER_PREFIX=kubernetes-vault
# A separate Docker network: kind's own would be shared with the user's clusters.
NETWORK=kubernetes-vault
TARGET=${CARGO_TARGET_DIR:-$REPOSITORY/target}
# What `nix build` or `make images` gives.
IMAGES_DIR=${KV_IMAGES:-$TARGET/images}
# What `make client` or `make release` gives.
CLIENT_DIR=${KV_CLIENT:-$TARGET/client}
# Pinned, because each version of kind has another default.
NODE_IMAGE=${KV_KIND_NODE_IMAGE:-docker.io/kindest/node:v1.37.0@sha256:a1ed56cfb0e7b93589bdf97c8cd566405a265939e3620fc4f5de89adff580ae5}
VAULT_IMAGE=${KV_KIND_VAULT_IMAGE:-docker.io/hashicorp/vault:2.0.1}
# Another run takes ten minutes for all cases, and longer on a busy or new machine.
LOCK_PATIENCE_SECONDS=2700
# For each request of a report about a failure, when the API server may be gone.
REPORT_SECONDS=10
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

# needs PROGRAM...
needs() {
    local program
    for program; do
        command -v "$program" >/dev/null ||
            fail "$program is not on PATH" "install it, or use \`make e2e-kind\`. For \`nix run .#e2e\`, add it to nix/tools.nix"
    done
}

needs_network() {
    docker network inspect "$NETWORK" >/dev/null 2>&1 || fail "the engine has no network $NETWORK" "kind/up makes it"
}

needs_shape() {
    [[ " ${SHAPES[*]} " == *" $1 "* ]] || fail "there is no cluster definition $1" "choose one of: ${SHAPES[*]}"
}

# needs_space GB FOLDER
needs_space() {
    local free
    free=$(df --output=avail --block-size=1G "$2" | tail -1)
    ((free >= $1)) || fail "$2 has $((free)) GB free, $1 are needed" "make space, or set KV_CACHE to a directory on another disk"
}

# Labels the containers that the suite starts beside a cluster.
CONTAINER_LABEL=kubernetes-vault.suite
# While this Docker volume exists, the cluster belongs to a run, and the next run may remove it. Other clusters were
# made by hand or kept. It is in the engine, like the cluster, so that runs with another cache see it too.
OF_A_RUN=$CLUSTER_PREFIX-of-a-run

engine_answers() {
    needs timeout
    command -v docker >/dev/null && timeout 10 docker version >/dev/null 2>&1
}

needs_engine() {
    engine_answers || fail "no Docker engine answers" "start one that this user may use, or run \`make test\`, which needs none"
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

# copy_libraries PROGRAM ROOT: copies what a program of this machine needs to run in an empty image.
copy_libraries() {
    local library listed
    needs ldd
    # ldd fails for a static program, which needs no library.
    listed=$(LC_ALL=C ldd "$1" 2>&1) || [[ $listed == *"not a dynamic executable"* ]] ||
        fail "ldd cannot read $1 ($listed)" "install the program again"
    [[ $listed != *"not found"* ]] ||
        fail "$1 lacks libraries ($(grep 'not found' <<<"$listed" | xargs))" "install them, and put this machine's own ldd first on PATH"
    sed -nE 's#^\s*([^/]+ => )?(/.*) \(0x.*#\2#p' <<<"$listed" | while read -r library; do
        install -D "$library" "$2$library"
    done
    # Without its cache, the loader misses a library outside of its usual directories, such as that of a newer GCC.
    [[ ! -e /etc/ld.so.cache ]] || install -D -m 0644 /etc/ld.so.cache "$2/etc/ld.so.cache"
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

# Prints the pods, the newest Events, and the log of each container that has failed or is running without being ready.
show_cluster() {
    local kubectl=(kubectl "--request-timeout=${REPORT_SECONDS}s") namespace pod container previous
    "${kubectl[@]}" get pods --all-namespaces || return 0
    "${kubectl[@]}" get events --all-namespaces --sort-by=.metadata.creationTimestamp | tail -40 || true
    "${kubectl[@]}" get pods --all-namespaces --output=json | jq -r '.items[] | .metadata as $pod
        | .status | .initContainerStatuses[]?, .containerStatuses[]?
        | (.state.running != null and .lastState.terminated.exitCode > 0) as $previous
        | select((.state.terminated // .lastState.terminated).exitCode > 0 or (.state.running and (.ready | not)))
        | "\($pod.namespace) \($pod.name) \(.name) \($previous)"' |
        while read -r namespace pod container previous; do
            say "the log of $container in $namespace/$pod:"
            "${kubectl[@]}" -n "$namespace" logs "$pod" -c "$container" --previous="$previous" --tail=20
        done || true
} >&2

kubeconfig_of() {
    echo "$KIND_CACHE/$1.kubeconfig"
}

# take_lock SECONDS: allows one run at a time, and waits this long for another one. Otherwise two runs would remove each
# other's cluster. A script inherits the lock from the script that called it.
take_lock() {
    [[ -z ${KV_KIND_LOCKED:-} ]] || return 0
    needs flock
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
