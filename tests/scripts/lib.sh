# shellcheck shell=bash
# Shared functions of the tests of our scripts, to be sourced. They run in the root of the repository, and end with a
# line like that of Rust's test runner.
set -euo pipefail
source "$(dirname "$0")/../../scripts/arguments.sh" '' "$@"
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

work=$(mktemp -d)
export KV_CACHE=$work/cache KV_KIND_LOCK=$work/lock CARGO_TARGET_DIR=$work/target
# No case may reach a real engine.
export DOCKER_HOST=unix://$work/absent.sock
# The run that includes these tests may have set them.
unset KV_DOCKER_BASE KV_IMAGES KV_IMAGES_WITH KV_KIND_LOCKED KV_KIND_NODE_IMAGE KV_KIND_VAULT_IMAGE KV_KUBERNETES \
    KV_NIXPKGS KV_REQUIRE_KIND KV_SUDO CI REGISTRY GITHUB_REPOSITORY MAKEFLAGS MAKELEVEL
passed=0 failed=0

finish() {
    (($? == 0)) || fail "${0##*/} has stopped early"
    rm -rf "$work"
    echo "test result: ${0##*/}. $passed passed; $failed failed; 0 ignored"
    exit $((failed > 0))
}
trap finish EXIT

fail() {
    printf '%s\n' "---- $1 ----" "${2:-}"
    failed=$((failed + 1))
}

# has NAME WORDS TEXT
has() {
    if [[ $3 == *"$2"* ]]; then passed=$((passed + 1)); else fail "$1" "\"$2\" is missing in: $3"; fi
}

# exits NAME CODE WORDS COMMAND...: the command exits with CODE, and its last line has WORDS. make's own line does not count.
exits() {
    local output code=0
    output=$("${@:4}" 2>&1) || code=$?
    if ((code == $2)); then
        has "$1" "$3" "$(grep -v '^make.*\*\*\*' <<<"$output" | tail -1)"
    else
        fail "$1" "exit code $code instead of $2: $output"
    fi
}

# says NAME WORDS COMMAND...: the same for the exit code 1.
says() {
    exits "$1" 1 "${@:2}"
}

# fake MACHINE PROGRAM SCRIPT: a program of that machine.
fake() {
    mkdir -p "$work/$1"
    printf '#!/usr/bin/env bash\n%s\n' "$3" >"$work/$1/$2"
    chmod 755 "$work/$1/$2"
}

# on MACHINE[,MACHINE...] [VARIABLE=VALUE...] COMMAND...: with their programs first on PATH.
on() {
    env PATH="$work/${1//,/:$work/}:$PATH" "${@:2}"
}
