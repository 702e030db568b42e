name: CI
on:
  push:
    branches: [main]
  pull_request:
  # release.yml
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  lints:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/cargo
      - run: make check

  # Apart from the lints, so that a new advisory does not hide other errors.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: scripts/tool cargo-deny --workspace check advisories bans licenses sources

  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/cargo
      - run: make test

  # The rest of `make test-all`: the slow cases, old versions, the released version, a registry, signatures, seeded bugs.
  test-rest:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      KV_IMAGES_WITH: nix
      KV_REQUIRE_KIND: "1"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The released version is built from its commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/nix
      - uses: ./.github/actions/cargo
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - run: scripts/apt-install docker-registry skopeo qemu-user gcc-aarch64-linux-gnu libc6-dev-arm64-cross
      - run: rustup target add aarch64-unknown-linux-gnu
      - run: make test-rest
      - run: .ci/check-left-out

  nix:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/nix
      - run: nix build --print-build-logs
      - run: nix flake check --print-build-logs
      - run: nix run .#demo -- --exit
        if: runner.arch == 'X64'
      - run: make images KV_IMAGES_WITH=nix
      # release.yml takes the arm64 images from here.
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: images-${{ runner.arch }}
          path: target/images
          if-no-files-found: error
          retention-days: 7

  # It fails if kind cannot run.
  e2e:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/nix
      - run: nix run .#e2e

  docker:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      KV_IMAGES_WITH: docker
      KV_REQUIRE_KIND: "1"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/cargo
      - run: docker build .
      - name: Serve pods with the images of the Dockerfile
        run: make kind-smoke
