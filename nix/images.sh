#!/usr/bin/env bash
# Copies the images to a folder: nix/images.sh FOLDER [COMMIT]. Builds this tree as nix/ci.sh does, or the tree of
# COMMIT. Without COMMIT, the folder also gets the Helm chart.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=nix/setup.sh
. nix/setup.sh

folder=$1 commit=${2:-}
if [[ -n $commit ]]; then set_up_for "$commit"; else set_up; fi
nix_ build --print-build-logs --no-link "$FLAKE#images"
images=$(nix_ eval --raw "$FLAKE#images")
touch "$HERE/built"
mkdir -p "$folder"
# Copies, because Nix may delete files from its store. Unchanged files keep their time, so that make sees no change.
for file in "$images"/*.*; do
    cmp -s "$file" "$folder/${file##*/}" || install -m 0644 "$file" "$folder/${file##*/}"
done
rm -rf "$folder/deploy" "$folder/kubernetes-vault"
if [[ -d $images/deploy ]]; then # older commits have none
    cp -r --no-preserve=mode,ownership,timestamps "$images/deploy/" "$folder/deploy"
fi
[[ -n $commit ]] || add_chart "$folder"
