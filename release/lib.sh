# shellcheck shell=bash
# shellcheck disable=SC2034 # used by the scripts that source this file
# Shared functions of the scripts in release/, to be sourced in the root of the repository. They also run on a Mac,
# whose bash is 3.2.

# nixpkgs refuses earlier versions.
NIX_AT_LEAST=2.18
IMAGES=(controller init sample-app)

die() {
    echo "release: $*" >&2
    exit 1
}

workspace_version() {
    sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"$/\1/p' Cargo.toml
}

# export_tree DIRECTORY: copies the source, with new files and without build output. Nix takes this copy also from a
# shallow clone, a source archive, or a path with a space.
export_tree() {
    mkdir -p "$1"
    if [[ -e .git ]]; then
        git ls-files -z --cached --others --exclude-standard |
            while IFS= read -r -d '' file; do
                # Skips files that are deleted but still tracked.
                if [[ -e $file || -L $file ]]; then printf '%s\0' "$file"; fi
            done | tar --null --files-from=- -cf -
    else
        tar --exclude=target --exclude=./dist --exclude=./result -cf - .
    fi | tar -xf - -C "$1"
}

# The user does not need to enable flakes.
pinned_nix() {
    nix --extra-experimental-features 'nix-command flakes' "$@"
}

# Each of these prints why this machine cannot build in that way, or nothing.

why_not_nix() {
    local version pin
    [[ $(uname -s) == Linux ]] || { echo "the flake needs Linux" && return; }
    command -v nix >/dev/null || { echo "Nix is not installed" && return; }
    version=$(nix --version | awk '{ print $NF }')
    [[ $(printf '%s\n' "$NIX_AT_LEAST" "$version" | sort -V | sed -n 1p) == "$NIX_AT_LEAST" ]] ||
        { echo "Nix $version is older than $NIX_AT_LEAST" && return; }
    pin=github:NixOS/nixpkgs/$(pinned_nixpkgs)
    pinned_nix flake metadata --option download-attempts 1 --option connect-timeout 10 "$pin" >/dev/null 2>&1 ||
        echo "Nix cannot download nixpkgs"
}

why_not_docker() {
    local base
    base=$(docker_base)
    docker version >/dev/null 2>&1 || { echo "no Docker engine answers" && return; }
    docker image inspect "$base" >/dev/null 2>&1 || docker pull --quiet "$base" >/dev/null 2>&1 ||
        echo "Docker cannot pull $base"
}

why_not_offline() {
    offline/nix --check 2>&1 || true
}

pinned_nixpkgs() {
    sed -n '/"nixpkgs": {/,/"rev"/s/.*"rev": "\([0-9a-f]*\)".*/\1/p' flake.lock
}

docker_base() {
    echo "${KV_DOCKER_BASE:-$(sed -n 's/^ARG BASE=//p' Dockerfile)}"
}

# choose_builder WAY...: sets BUILDER to the first of nix, docker and offline that works here, or to KV_IMAGES_WITH.
choose_builder() {
    local ways=" $* " wanted=${KV_IMAGES_WITH:-} why reasons=
    [[ ${KV_NIXPKGS:-} != pinned ]] || wanted=nix
    [[ -z $wanted || $ways == *" $wanted "* ]] || die "KV_IMAGES_WITH=$wanted does not work for this: choose one of: $*"
    for BUILDER in ${wanted:-$ways}; do
        why=$("why_not_$BUILDER")
        [[ -n $why ]] || return 0
        # The offline way is no advice for a user who has internet.
        [[ $BUILDER == offline && -z $wanted ]] || reasons="$reasons$why; "
    done
    why="Nix $NIX_AT_LEAST or later on Linux"
    [[ $ways != *docker* ]] || why="Docker, or $why"
    die "${reasons}this needs $why (without internet, see offline/README.md)"
}

# Runs the Nix that choose_builder has chosen.
run_nix() {
    if [[ $BUILDER == nix ]]; then pinned_nix "$@"; else offline/nix "$@"; fi
}

# nix_build INSTALLABLE: builds it, and prints its path.
nix_build() {
    run_nix build --print-build-logs --no-link "$1" >&2 && run_nix eval --raw "$1"
}

# pack_charts MANIFESTS DIRECTORY VERSION: Helm accepts these archives, so a release does not need Helm. They are
# reproducible.
pack_charts() {
    local charts name
    charts=$(mktemp -d)
    release/chart "$1" "$charts" || { rm -rf "$charts" && exit 1; }
    for name in kubernetes-vault kubernetes-vault-secrets; do
        reproducible_tar -C "$charts" -czf "$2/$name-$3.tgz" "$name"
    done
    rm -rf "$charts"
}

reproducible_tar() {
    tar --format=ustar --sort=name --mtime=@1 --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX "$@"
}
