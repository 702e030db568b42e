# Each change gets `make ci`, and the targets that tests/changed-paths.tsv names for it. Each night and each tag get all.
#
# Jobs with fetch-depth 0 compare with an earlier commit, or build a released one.
name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:
  # release.yml
  workflow_call:

permissions:
  contents: read

concurrency:
  # Each push has its own group. A group has one waiting run, and the changes of a replaced run would go untested.
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

env:
  KV_REQUIRE_KIND: "1"

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/nix
      - uses: ./.github/actions/cargo
      - run: make ci KV_IMAGES_WITH=nix

  # Unlike `make deny`, this fails if the database cannot be fetched.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: scripts/tool cargo-deny --workspace check advisories bans licenses sources

  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      everything: ${{ steps.plan.outputs.everything }}
      with-images: ${{ steps.plan.outputs.with-images }}
      without-images: ${{ steps.plan.outputs.without-images }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - id: plan
        env:
          BASE: ${{ github.event.pull_request.base.sha || (github.ref_type == 'branch' && github.event.before) || '' }}
          WITH_IMAGES: kind-smoke|test-(images|nix|registry|release|apps)
        run: |
          # A night and a tag have no base. After a forced push, the clone lacks it.
          git merge-base "$BASE" HEAD >/dev/null 2>&1 || BASE=--all
          targets=$(scripts/changed-targets "$BASE")
          {
            [[ $BASE != --all ]] || echo everything=true
            echo "with-images=$(grep -xE "$WITH_IMAGES" <<<"$targets" | xargs)"
            echo "without-images=$(grep -vxE "$WITH_IMAGES|" <<<"$targets" | jq --raw-input . | jq --slurp --compact-output .)"
          } | tee --append "$GITHUB_OUTPUT"

  without-images:
    name: ${{ matrix.target }}
    needs: plan
    if: needs.plan.outputs.without-images != '[]'
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.plan.outputs.without-images) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      TARGET_NAME: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - if: matrix.target == 'test-scripts'
        uses: ./.github/actions/nix
      - uses: ./.github/actions/cargo
      - if: matrix.target == 'test-arm64'
        run: |
          scripts/apt-install qemu-user gcc-aarch64-linux-gnu libc6-dev-arm64-cross
          rustup target add aarch64-unknown-linux-gnu
      - run: make "$TARGET_NAME"
      - run: "[[ ! -d target/logs ]] || .ci/check-left-out"

  # One job, so that all steps take the images from the same Nix store.
  with-images:
    needs: plan
    if: needs.plan.outputs.with-images
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    env:
      KV_IMAGES_WITH: nix
      TARGETS: ${{ needs.plan.outputs.with-images }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/nix
      - uses: ./.github/actions/cargo
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - run: scripts/apt-install docker-registry skopeo
      - run: xargs make --keep-going <<<"$TARGETS"
      - run: "[[ ! -d target/logs ]] || .ci/check-left-out"
      - if: needs.plan.outputs.everything
        run: |
          nix build --print-build-logs
          nix flake check --print-build-logs
          nix run .#e2e

  arm64-images:
    needs: plan
    if: needs.plan.outputs.everything
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/nix
      - run: nix build --print-build-logs
      - run: nix flake check --print-build-logs
      - run: make images client KV_IMAGES_WITH=nix
      - run: cp target/client/*.tar.gz target/images
      # release.yml takes them from here.
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: images-ARM64
          path: target/images
          if-no-files-found: error
          retention-days: 7

  mac:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: release/mac archives
      - name: Start the client of each archive
        run: |
          for archive in archives/*.tar.gz; do
            tar -xzf "$archive" -C "$RUNNER_TEMP"
            "$RUNNER_TEMP/kubernetes-vault" version
            "$RUNNER_TEMP/kubernetes-vault" lint charts/kubernetes-vault/examples/web.yaml
          done
      # release.yml takes them from here.
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: client-mac
          path: archives
          if-no-files-found: error
          retention-days: 7

  # The one check to require for a merge. GitHub counts a skipped job as passed, so this one must always run.
  result:
    needs: [gate, plan, without-images, with-images, arm64-images, mac]
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - if: contains(needs.*.result, 'failure') || contains(needs.*.result, 'cancelled')
        run: exit 1
      - run: echo "All jobs that this change needs have passed."
