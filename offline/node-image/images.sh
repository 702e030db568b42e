# shellcheck shell=bash
# Writes images FROM scratch into one archive, like `docker save`. To be sourced.
#
# Works without an engine: a layer is a tar archive of a folder, and an image is a list of layers. Equal layers are
# stored once.

declare -a IMAGE_ENTRIES=()

# layer WORK TREE: packs the folder and prints the layer's digest.
layer() {
    local work=$1 tree=$2 digest
    tar --create --directory "$tree" --numeric-owner --owner 0 --group 0 --mtime @0 --sort name --file "$work/layer" .
    digest=$(sha256sum "$work/layer" | cut -d' ' -f1)
    mv "$work/layer" "$work/$digest.tar"
    echo "$digest"
}

# image WORK NAME ENTRYPOINT LAYER...: adds an image. ENTRYPOINT may be empty.
image() {
    local work=$1 name=$2 entrypoint=$3 config digest
    shift 3
    config=$(jq -cn --arg entrypoint "$entrypoint" --arg architecture "$(dpkg_architecture)" '{
        architecture: $architecture, os: "linux",
        config: ({Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]}
            + if $entrypoint == "" then {} else {Entrypoint: [$entrypoint]} end),
        rootfs: {type: "layers", diff_ids: ($ARGS.positional | map("sha256:" + .))}
    }' --args "$@")
    digest=$(printf '%s' "$config" | sha256sum | cut -d' ' -f1)
    printf '%s' "$config" >"$work/$digest.json"
    IMAGE_ENTRIES+=("$(jq -cn --arg config "$digest.json" --arg name "$name" \
        '{Config: $config, RepoTags: [$name], Layers: ($ARGS.positional | map(. + ".tar"))}' --args "$@")")
}

# archive WORK: writes the archive with all images to standard output.
archive() {
    (
        cd "$1" || exit
        printf '%s\n' "${IMAGE_ENTRIES[@]}" | jq -cs . >manifest.json
        # None of these names (digests and manifest.json) can look like an option.
        tar --create --file - -- *.json *.tar
    )
}

dpkg_architecture() {
    case $(uname -m) in
        x86_64) echo amd64 ;;
        aarch64) echo arm64 ;;
        *) uname -m ;;
    esac
}
