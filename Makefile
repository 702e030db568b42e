# The commands of this project. `make` alone lists them.
#
# What changes seldom (RocksDB, the control plane, Vault, command-line tools) is downloaded or built once a machine, into
# $(KV_CACHE): it survives `git clean` and serves every clone. scripts/cargo is cargo with that RocksDB.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.ONESHELL:
MAKEFLAGS += --no-print-directory

export KV_CACHE ?= $(HOME)/.cache/kubernetes-vault
export PATH := $(HOME)/.cargo/bin:$(PATH)
# ring compiles a little C for the static binaries.
export CC_x86_64_unknown_linux_musl ?= musl-gcc

TARGET := $(or $(CARGO_TARGET_DIR),$(CURDIR)/target)
MUSL := x86_64-unknown-linux-musl
# Those with `test = false` in Cargo.toml: neither --all-targets nor a plain `cargo test` includes them.
SEPARATE_SUITES := --test e2e --test manifests --test raft-jepsen --test raft-jepsen-proc
# Static, as in their images.
export KV_INIT_BIN := $(TARGET)/$(MUSL)/debug/kubernetes-vault-init
export KV_SAMPLE_BIN := $(TARGET)/$(MUSL)/debug/sample-app

.PHONY: help
help: ## lists the commands
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## (.*)/  make \1\t\2/' | expand -t 20

.PHONY: demo
demo: export KV_DEMO := 1
# Debug information and the data for incremental builds would only make a newcomer wait.
demo: export CARGO_PROFILE_DEV_DEBUG := false
demo: export CARGO_INCREMENTAL := 0
demo: export KV_CONTROLLER_BIN := $(TARGET)/debug/kubernetes-vault
demo: export KV_INIT_BIN := $(TARGET)/debug/kubernetes-vault-init
demo: export KV_SAMPLE_BIN := $(TARGET)/debug/sample-app
demo: ## shows the main job on a real control plane and a real Vault (ARGS=--exit ends by itself)
	@scripts/prerequisites --demo
	@# The servers come while the rest is compiled. All of --workspace, so that nothing is compiled with other features again.
	@scripts/cargo build --workspace --bin testbed
	@"$(TARGET)/debug/testbed" build & servers=$$!
	@scripts/cargo build --workspace --bins
	@wait "$$servers"
	@# 130: ended by Ctrl-C, which is no failure. make, having got it too, stops by itself.
	@"$(TARGET)/debug/testbed" run -- scripts/demo $(ARGS) || [[ $$? == 130 ]]

.PHONY: test
test: check ready static ## everything that CI runs
	@scripts/suites

.PHONY: versions
versions: ready static ## the main job on each tested version of Kubernetes and Vault, as a table
	@scripts/versions

# Not part of `make test`, because it needs the package registries of four languages.
.PHONY: examples
examples: ## tests the examples for applications in Go, Python, Node.js and Java, with a real Vault
	@scripts/prerequisites --demo
	@scripts/cargo build --workspace --bin testbed
	@scripts/examples $(ARGS)

.PHONY: soak
soak: ready static ## the fault suite for HOURS (1 unless given): simulated seeds, then faults on real servers, in turn
	@scripts/soak $(or $(HOURS),1)

.PHONY: check
check: prerequisites ## format, lints, documentation, one TLS provider, workflows
	@cargo fmt --all --check
	@scripts/cargo clippy --workspace --all-targets -- -D warnings
	@scripts/cargo clippy --workspace $(SEPARATE_SUITES) -- -D warnings
	@RUSTDOCFLAGS="-D warnings" scripts/cargo doc --workspace --no-deps
	@scripts/one-tls-provider
	@scripts/workflows

.PHONY: bench
bench: export KV_ROCKSDB := static
bench: export KV_INIT_BIN := $(TARGET)/$(MUSL)/init/kubernetes-vault-init
bench: prerequisites ## speed and memory on the testbed, as a table and target/bench.json
	@scripts/cargo build --profile init --target $(MUSL) -p kubernetes-vault-init
	@# Thousands of simulated init containers listen in one process.
	@ulimit -n "$$(ulimit -Hn)"
	@# `cargo bench` builds the controller, too.
	@KV_CONTROLLER_BIN="$(TARGET)/release/kubernetes-vault" scripts/cargo bench --bench testbed -- $(ARGS)

.PHONY: deny
deny: prerequisites ## licences, bans and sources of all dependencies
	@scripts/tool cargo-deny 0.20.2
	@"$(KV_CACHE)/tools/bin/cargo-deny" check bans licenses sources

# Nix: see nix/.

.PHONY: nix
nix: ## the offline proof: the images are built twice with Nix, and are the same (ARGS=--everything for all of it)
	@nix/ci.sh $(ARGS)

.PHONY: images
images: ## the images and the Helm chart, in $(TARGET)/images. REGISTRY=registry.example/folder pushes the images
	@[[ -z $${REGISTRY:-} ]] || nix/push --prepare
	@nix/images.sh "$(TARGET)/images"
	@[[ -z $${REGISTRY:-} ]] || nix/push "$(TARGET)/images"

.PHONY: release
release: ## images, SBOM, manifests and checksums into dist/, from a clean tree
	@nix/release.sh dist

.PHONY: fmt
fmt: ## formats the code
	@cargo fmt --all

.PHONY: clean
clean: ## removes what was built from this clone (the cache stays)
	@cargo clean

# Kind clusters: docs/kind.md.

.PHONY: kind-smoke
kind-smoke: ready images ## the main end-to-end cases on a real kubelet (left out where no container engine can run)
	@kind/test
	@kind/suite one-node

.PHONY: e2e-kind
e2e-kind: ready images ## the end-to-end suite on a kind cluster of three nodes
	@kind/suite three-nodes
	@kind/suite dual-stack

# What the targets above stand on.

.PHONY: prerequisites
prerequisites:
	@scripts/prerequisites

.PHONY: ready
ready: prerequisites
	@# All that the suites run, the testbed's command included. Always with --workspace: with fewer packages the features of
	@# some dependencies are others, and all is compiled again.
	@scripts/cargo test --workspace --no-run
	@scripts/cargo test --workspace --no-run $(SEPARATE_SUITES)
	@"$(TARGET)/debug/testbed" build

.PHONY: static
static: prerequisites
	@scripts/cargo build --target $(MUSL) -p kubernetes-vault-init -p sample-app
