# shellcheck shell=bash
# Runs Nix without a network, for the scripts in this folder, which source this file. It uses Debian's package, its own
# configuration, the crates of Cargo.lock in Nix's store, and hostpkgs instead of nixpkgs.
#
# After `set_up` (or `set_up_for COMMIT`), `nix_ ARGUMENTS` runs Nix, and `$FLAKE` names the tree to build.
#
# With KV_NIXPKGS=pinned it uses the machine's Nix and flake.lock's nixpkgs instead. This needs a network, and gives the
# same digests on every machine.

: "${KV_CACHE:=$HOME/.cache/kubernetes-vault}"
HERE=$KV_CACHE/nix
# All dependencies, RocksDB and the vendored crates, and a second build of them.
NEEDED_MIB=6000
# A second build after a change of our own crates.
NEEDED_AGAIN_MIB=1500
# Another run takes as long as a cold build. Afterwards there is nothing left to build here.
LOCK_PATIENCE_SECONDS=3600
# Packages that may affect the output. Another version of any of them rebuilds everything.
PACKAGES=(bash binutils coreutils libc6-dev 'libclang*' libc6-dev-arm64-cross 'libstdc++-*-dev' linux-libc-dev musl-dev sed tar)
COMPILERS=(gcc g++ aarch64-linux-gnu-gcc)

die() {
    echo "nix: $*" >&2
    exit 1
}

# With our PATH, because sudo's default PATH lacks the folder of the official Nix installer.
as_root() {
    if [[ $(id -u) == 0 ]]; then "$@"; else sudo -n env PATH="$PATH" "$@"; fi
}

# The oldest tested Nix is Debian 12's.
install_nix() {
    scripts/prerequisites --compilers
    local missing=() command
    local -A packages=([nix]=nix-bin [aarch64-linux-gnu-gcc]=gcc-aarch64-linux-gnu [jq]=jq [readelf]=binutils [ip]=iproute2 [skopeo]=skopeo)
    [[ $(uname -m) == x86_64 ]] || unset 'packages[aarch64-linux-gnu-gcc]'
    for command in "${!packages[@]}"; do
        command -v "$command" >/dev/null || missing+=("${packages[$command]}")
    done
    [[ ! -e /usr/aarch64-linux-gnu/lib/crt1.o && -v packages[aarch64-linux-gnu-gcc] ]] && missing+=(libc6-dev-arm64-cross)
    getent group nixbld >/dev/null || missing+=(nix-setup-systemd)
    ((${#missing[@]} == 0)) && return
    scripts/apt-install "${missing[@]}" || die "packages cannot be installed: on other systems, install Nix 2.8 or later and the missing tools yourself"
}

# Without these checks the build fails minutes later, with unclear messages.
check_machine() {
    local free folder needed=$NEEDED_MIB
    case $(uname -m) in
    x86_64 | aarch64) ;;
    *) die "there are no images for $(uname -m): build on x86_64 or aarch64" ;;
    esac
    [[ $KV_CACHE != *' '* ]] || die "KV_CACHE ($KV_CACHE) contains a space, which Nix does not support: set it to another folder"
    as_root true 2>/dev/null || die "the sandbox needs root: run this as root, or with sudo without a password"
    as_root unshare --mount --pid --net --user --map-root-user --fork true 2>/dev/null ||
        die "the sandbox needs user namespaces: sysctl -w user.max_user_namespaces=10000, and in a container start it with --privileged"
    mkdir -p "$HERE"
    [[ ! -e $HERE/built ]] || needed=$NEEDED_AGAIN_MIB
    for folder in /nix "$KV_CACHE"; do
        [[ -e $folder ]] || folder=/
        free=$(df --output=avail -BM "$folder" | tail -1 | tr -dc 0-9)
        ((free >= needed)) || die "$folder has $free MiB free, but $needed MiB are needed: make room there, and try again"
    done
}

# One run at a time, because the exported tree and the package set are shared.
take_lock() {
    exec 8>"$HERE/lock"
    flock -n 8 && return
    echo "nix: waiting for another build"
    flock -w "$LOCK_PATIENCE_SECONDS" 8 ||
        die "another run has held $HERE/lock for an hour: end it, and try again"
}

configure() {
    local sysroot
    sysroot=$(rustc --print sysroot)
    mkdir -p "$HERE/conf"
    # The sandbox only sees the machine's tools. Never add /etc: Nix would create files in it. Debian has no /lib64 on
    # arm64.
    cat >"$HERE/conf/nix.conf" <<CONF
experimental-features = nix-command flakes
substituters =
flake-registry =
build-users-group = nixbld
sandbox = true
sandbox-fallback = false
sandbox-paths = /bin /lib /lib64? /usr /etc/alternatives /rust=$sysroot
cores = $(nproc)
max-jobs = 1
CONF
    export NIX_CONF_DIR=$HERE/conf
}

nix_() {
    as_root env NIX_CONF_DIR="$HERE/conf" NIX_REMOTE=local nix "$@" --offline --no-write-lock-file \
        --override-input nixpkgs "path:$STAND_IN" 2> >(grep --line-buffered -vE "^(warning: not writing|• Updated| +→|    'github)" >&2)
}

# cargo downloads the crates. The store names them by the checksums in Cargo.lock, so a valid path has the right
# content.
add_crates() {
    local lock list stored files file
    local caches
    lock=$(sha256sum Cargo.lock | cut -c1-16)
    list=$HERE/crates-$lock
    if [[ -e $list ]]; then
        mapfile -t stored <"$list"
        as_root env NIX_REMOTE=local nix-store --check-validity "${stored[@]}" 2>/dev/null && return
    fi
    cargo fetch --locked --quiet
    caches=("${CARGO_HOME:-$HOME/.cargo}"/registry/cache/*)
    mapfile -t files < <(awk -F'"' '/^name = /{n=$2} /^version = /{v=$2} /^checksum = /{print n "-" v ".crate"}' Cargo.lock)
    stored=()
    for file in "${files[@]}"; do
        stored+=("$(find "${caches[@]}" -name "$file" -print -quit)")
    done
    as_root env NIX_REMOTE=local nix-store --add-fixed sha256 "${stored[@]}" >"$list.new"
    mv "$list.new" "$list"
}

stand_in() {
    STAND_IN=$HERE/hostpkgs
    rm -rf "$STAND_IN"
    cp -r nix/hostpkgs "$STAND_IN"
    tool_versions | jq -Rs '{tools: .}' >"$STAND_IN/machine.json"
}

tool_versions() {
    rustc -vV
    local compiler
    for compiler in "${COMPILERS[@]}"; do
        "$compiler" --version 2>/dev/null | head -1 || true
    done
    # Package versions on Debian; other systems only have the compilers' versions.
    dpkg-query -W -f '${db:Status-Abbrev} ${Package} ${Version}\n' "${PACKAGES[@]}" 2>/dev/null | sed -n 's/^ii *//p' || true
}

# Tracked and new files, without ignored ones such as build folders.
export_tree() {
    rm -rf "$1"
    mkdir -p "$1"
    git ls-files -z --cached --others --exclude-standard |
        while IFS= read -r -d '' file; do
            # Skips files that are deleted but still tracked.
            if [[ -e $file || -L $file ]]; then printf '%s\0' "$file"; fi
        done | tar --null --files-from=- -cf - | tar -xf - -C "$1"
}

set_up() {
    if [[ ${KV_NIXPKGS:-} == pinned ]]; then
        command -v nix >/dev/null || die "missing: nix (2.24 or later for the pinned nixpkgs): see https://nixos.org/download"
        nix_() { nix --extra-experimental-features 'nix-command flakes' "$@"; }
        mkdir -p "$HERE"
        export FLAKE=git+file://${PWD// /%20}
        return
    fi
    check_machine
    install_nix
    take_lock
    if command -v rustup >/dev/null; then
        rustup target list --installed | grep -q aarch64-unknown-linux-musl || rustup target add aarch64-unknown-linux-musl
    fi
    configure
    add_crates
    stand_in
    export_tree "$HERE/tree"
    export FLAKE=path:$HERE/tree
}

# The same for the tree of a commit.
set_up_for() {
    set_up
    if [[ ${KV_NIXPKGS:-} == pinned ]]; then
        FLAKE+="?rev=$1"
        return
    fi
    rm -rf "$HERE/earlier"
    mkdir "$HERE/earlier"
    git archive "$1" | tar -x -C "$HERE/earlier"
    # Another commit may have other dependencies.
    (cd "$HERE/earlier" && add_crates)
    FLAKE=path:$HERE/earlier
}

# add_chart FOLDER: unpacks the Helm chart there, with the images that FOLDER/deploy names.
add_chart() {
    local image
    image=$(sed -n 's/^ *image: //p' "$1/deploy/quick-start/deployment.yaml")
    nix/chart "$1/deploy" "$1/chart.tgz" "$image"
    tar -xzf "$1/chart.tgz" -C "$1"
    rm "$1/chart.tgz"
}
