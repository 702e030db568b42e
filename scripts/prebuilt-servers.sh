# shellcheck shell=bash
# For `make demo` and `make test`, which compile no server. To be sourced in the root of the repository.

# use_prebuilt_servers [OPTION]: runs scripts/ready with the newest servers that this machine has or can download, unless
# KV_KUBERNETES names one. Sets HELM_DIRECTORY. With KV_TESTBED_BIN, that program gets the servers, and nothing is built.
use_prebuilt_servers() {
    local programs directories
    export KV_KUBERNETES=${KV_KUBERNETES:-prebuilt}
    if [[ $KV_KUBERNETES =~ ^(prebuilt|download)$ || ${1:-} == --demo ]]; then
        export KV_ETCD=${KV_ETCD:-prebuilt}
    fi
    if [[ -n ${KV_TESTBED_BIN:-} ]]; then
        programs=$("$KV_TESTBED_BIN" build --print --helm)
        sed 's/^/testbed: using /' <<<"$programs" >&2
        # The third program is Vault.
        directories=$(sed '3d; s#/[^/]*$##' <<<"$programs")
    else
        scripts/ready "$@" >/dev/null
        directories=$(<"${CARGO_TARGET_DIR:-target}/get-servers/directories")
    fi
    # With directories in these variables, the testbed does not try the failed downloads again.
    { read -r KV_KUBERNETES && read -r KV_ETCD && read -r HELM_DIRECTORY; } <<<"$directories"
    export KV_ETCD HELM_DIRECTORY
}
