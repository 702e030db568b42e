# The commands of this project. `make` alone lists the main ones, and `make help-all` the rest.
#
# What changes seldom (RocksDB, the control plane, Vault, command-line tools) is downloaded or built once a machine, into
# $(KV_CACHE): it survives `git clean` and serves every clone. scripts/cargo is cargo with that RocksDB.
#
# Each line of a recipe stands alone, because a Mac has make 3.81.

SHELL := bash
MAKEFLAGS += --no-print-directory
.NOTPARALLEL:

export KV_CACHE ?= $(HOME)/.cache/kubernetes-vault
# At the end, so that the cargo of `nix develop` comes first. Debian has nft in a directory that only root's PATH has.
export PATH := $(PATH):$(HOME)/.cargo/bin:/usr/sbin:/sbin
# The data for incremental builds would only make the first build slower. scripts/cargo has the same default.
export CARGO_INCREMENTAL ?= 0

TARGET := $(or $(CARGO_TARGET_DIR),$(CURDIR)/target)

# A line with `##@` starts a group of targets. Those below the line `## More` are only in the second list.
LIST := awk -F ':.*\#\# ' '/^\#\#@ / { printf "%s%s\n", groups++ ? "\n" : "", substr($$0, 5) } /^[a-z0-9%-]+:.*\#\# / { sub(/%/, "NAME", $$1); printf "  make %-17s %s\n", $$1, $$2 }'

.PHONY: help
help:
	@sed '/^## More$$/q' Makefile | $(LIST)

##@ Start here

.PHONY: demo
demo gitops: export KV_CONTROLLER_BIN := $(TARGET)/debug/kubernetes-vault-controller
demo gitops: export KV_INIT_BIN := $(TARGET)/debug/kubernetes-vault-init
demo gitops: export KV_SAMPLE_BIN := $(TARGET)/debug/sample-app
demo: ## delivers secrets on a real control plane with a real Vault (ARGS=--exit exits at the end)
	@# 130: ended by Ctrl-C, which is no failure. make, having got it too, stops by itself.
	@scripts/start-demo $(ARGS) || [[ $$? == 130 ]]

.PHONY: test
test: ## the unit tests, the compatibility suite, a short fault simulation, and each main job once on real servers
	@scripts/test

.PHONY: init-image
init-image: ## for a trial: only the init image and the Helm chart, in target/init-image. REGISTRY pushes the image
	@release/images --init "$(TARGET)/init-image"

.PHONY: images
images: ## the images and the Helm chart, in target/images. REGISTRY=registry.example/path pushes the images
	@release/images "$(TARGET)/images"

.PHONY: docs
docs: ## builds the manual into target/manual, and checks its links
	@scripts/docs

##@ Change the code

.PHONY: ci
ci: ## the gate for each change: `make lint`, `make test`, the evaluation of the flake, the other cases, and a few slow ones
	@scripts/ci

.PHONY: test-changed
test-changed: ## before a pull request: `make ci`, and the checks of the subjects that have changed since BASE (origin/main)
	@pages=$$(scripts/changed-targets --pages $(BASE)) && \
		{ [[ -n $$pages && -z $$(scripts/changed-targets --code $(BASE)) ]] || $(MAKE) ci; }
	@targets=$$(scripts/changed-targets $(BASE)) && echo "The changes also need:" $${targets:-nothing} && \
		{ [[ -z $$targets ]] || $(MAKE) --keep-going $$targets; }

.PHONY: test-all
test-all: check test-flake ## for a release: everything, with the upgrades, the seeded bugs, the images, Nix and kind
	@KV_KUBERNETES=$${KV_KUBERNETES:-default} $(MAKE) test test-others
	@$(MAKE) test-rest

.PHONY: lint
lint: ## format, clippy, licences and bans, scripts, workflows, and the manual's links
	@scripts/prerequisites --compilers
	@cargo fmt --all --check
	@scripts/lint-scripts
	@scripts/workflows
	@scripts/includes
	@$(MAKE) docs deny
	@scripts/cargo clippy --workspace --all-targets -- -D warnings

.PHONY: fmt
fmt: ## formats the code and the pages
	@cargo fmt --all
	@scripts/format-pages --write

.PHONY: generate
generate: export KV_WRITE_DOCS := 1
generate: ready ## writes the files that .gitattributes marks as generated
	@scripts/cargo test --workspace --lib tests::page
	@scripts/suite monitoring
	@scripts/format-pages --write
	@scripts/suite subjects deploy_is_what
	@# Afterwards, because it installs the chart with its new copies.
	@scripts/suite subjects injection_gives_the_golden

.PHONY: help-all
help-all: ## lists the other targets too
	@$(LIST) Makefile

## More

##@ Parts of `make ci`

.PHONY: deny
deny: ## licences, bans and sources of all dependencies, and advisories if their database can be fetched
	@scripts/tool cargo-deny --workspace --log-level error check bans licenses sources
	@if timeout 120 scripts/tool cargo-deny fetch db &>/dev/null; then scripts/tool cargo-deny --workspace --log-level error check advisories; \
		else echo "The advisories are not checked, because their database cannot be fetched."; fi

.PHONY: test-flake
test-flake: ## evaluates the flake, and builds nothing (left out without Nix)
	@scripts/flake

.PHONY: test-others
test-others: ## the tests that `make test` leaves out, apart from the slow cases
	@scripts/test --others

.PHONY: test-newer
test-newer: ## after `make test test-others` on an older Kubernetes: the cases that need a newer one. It may compile Kubernetes
	@scripts/test --newer

##@ Checks of one subject. tests/changed-paths.tsv says which change needs which

# One run has the cases of all subjects on the command line, so that they share their clusters.
test-subject-%: subjects ## the slow cases in tests/*/NAME that the gate does not run, such as test-subject-watcher
	@:

.PHONY: subjects
subjects:
	@scripts/test --subjects $(patsubst test-subject-%,%,$(filter test-subject-%,$(MAKECMDGOALS)))

##@ Parts of `make test-all`

.PHONY: check
check: lint rustdoc ## `make lint` and `make rustdoc`

.PHONY: test-rest
test-rest: test-slow ## test-slow, and the parts from test-demo to test-apps
	@scripts/test-rest

.PHONY: test-slow
test-slow: ## the next three parts, side by side where they can be
	@scripts/test --slow

.PHONY: test-slow-cases test-faults test-scripts test-pages rustdoc
test-slow-cases: ## the slow cases of all subjects: whole installation guides, rolling updates, outages, expiring leases
	@scripts/test --slow-cases

test-faults: ## three replicas, sidecars and three nodes of Vault under faults, on real servers
	@scripts/test --faults

test-scripts: prerequisites ## our scripts
	@tests/scripts/run

test-pages: docs ## the tests that read the pages which have changed since BASE
	@scripts/test --pages $$(scripts/changed-targets --pages $(BASE))

rustdoc: ## the documentation of the crates builds without a warning
	@scripts/prerequisites --compilers
	@RUSTDOCFLAGS="-D warnings" scripts/cargo doc --workspace --no-deps

test-demo: ## the demo shows its secrets, and no token
test-old-servers: ## the main cases with the oldest Kubernetes and Vault
test-old-label: ## the label on the oldest Kubernetes that has it
test-updates: ## the last release upgrades and rolls back under load
test-comparison: ## pods see the same as with the last release
test-seeds: ## 200 more seeds of the simulation
test-seeded-bugs: ## the simulation and the models of `keep` and of restarts find each seeded bug
test-install: ## `cargo install --git`
test-mac: ## the client links for both Mac targets
test-certificates: ## Java and nginx talk mutual TLS through a renewal and a new root CA
test-parsers: ## the real parser of each format reads the value that Vault holds, or the init container refuses it
test-arm64: ## the arm64 init container, in an emulator
test-images: ## builds the images, and tests their init container
test-nix: ## the flake's checks, and a second build with the same digests
test-registry: ## pushes the images and the chart to a registry, and signs them
test-release: ## a release has the same images, and its client works
test-apps: ## `nix run .#demo`, and `nix run .#e2e` with the cases of `make kind-smoke`
REST := demo old-servers old-label updates comparison seeds seeded-bugs install mac certificates parsers arm64 images nix registry release apps
.PHONY: $(REST:%=test-%)
$(REST:%=test-%):
	@scripts/test-rest $(@:test-%=%)

##@ Other checks

.PHONY: bench
bench: prerequisites ## speed and memory on the testbed, as a table and target/bench.json
	@scripts/bench $(ARGS)

.PHONY: versions
versions: ready ## the main cases and the label with each tested version of Kubernetes, Vault and OpenBao (ARGS=--newest)
	@scripts/versions $(ARGS)

# Not part of `make test-all`, because it needs the package registries of four languages.
.PHONY: examples
examples: ## tests the examples for applications in Go, Python, Node.js and Java, with a real Vault
	@scripts/prerequisites --demo
	@scripts/programs testbed
	@scripts/examples $(ARGS)

.PHONY: gitops
gitops: ## real Flux installs the recipe, two applications and a patched chart from Git, and again in a new cluster
	@servers=$$(scripts/ready --demo) && PATH="$(TARGET)/debug:$$(paste -sd: <<<"$$servers"):$$PATH" \
		tests/gitops/run "$(TARGET)/debug/testbed"

.PHONY: migrations
migrations: ## moves workloads away from vault-k8s and Vault Secrets Operator, and measures both: PEERS=DIRECTORY
	@tests/migrations/run "$(or $(PEERS),$(error name the directory with the programs of the peers: make migrations PEERS=DIRECTORY))"

.PHONY: argo
argo: export KV_ARGO := $(PEERS)
argo: ## the real Argo CD, Argo Rollouts and Argo Workflows: PEERS=DIRECTORY
	@: $(if $(PEERS),,$(error name the directory with the programs of Argo: make argo PEERS=DIRECTORY))
	@scripts/apt-install redis-server:redis-server
	@scripts/ready
	@scripts/suite subjects $(or $(ARGS),argo_)

.PHONY: soak
soak: ready ## the fault suite for HOURS (1 unless given): simulated seeds, then faults on real servers, in turn
	@scripts/soak $(or $(HOURS),1)

.PHONY: fuzz
fuzz: prerequisites ## each parser under libFuzzer for SECONDS (600), JOBS (1) at once; FILTER selects targets by name
	@scripts/fuzz $(or $(SECONDS),600) $(or $(JOBS),1) $(if $(FILTER),'$(FILTER)')

.PHONY: nix
nix: ## without internet: builds the images twice with Nix, and compares them (ARGS=--everything for all of it)
	@offline/test-nix $(ARGS)

##@ Builds and releases

.PHONY: clean
clean: ## removes what was built from this clone (the cache stays)
	@cargo clean

.PHONY: release
release: ## images, the client, SBOM, manifests and checksums into dist/, from a clean tree
	@release/build dist

.PHONY: client
client: ## only the archive with the client, in target/client
	@release/client "$(TARGET)/client"

.PHONY: set-version
set-version: ## sets the product's version in all files: VERSION=1.2.3
	@scripts/set-version $(or $(VERSION),$(error name the version: make set-version VERSION=1.2.3))

##@ On kind

# Kind clusters: docs/contributing/kind.md. offline/kind only adds what the machine lacks.

.PHONY: kind-smoke
kind-smoke: export KV_TRIAL_IMAGES := $(TARGET)/init-image
kind-smoke: ## the main end-to-end cases on a real kubelet (left out where no container engine can run)
	@offline/kind --optional bash -c 'make ready images init-image optional-client && kind/suite one-node'

.PHONY: test-dockerfile
test-dockerfile: ## `make kind-smoke` with the images of the Dockerfile. Not part of `make test-all`
	@$(MAKE) kind-smoke KV_IMAGES_WITH=docker

.PHONY: e2e-kind
e2e-kind: ## the end-to-end suite on kind, like `nix run .#e2e` but with cargo
	@offline/kind bash -c 'make ready images optional-client && kind/suite'

.PHONY: mesh
mesh: export KV_MESHES := $(PEERS)
mesh: ## the real Linkerd, and then Istio's ambient mode: PEERS=DIRECTORY. ARGS=linkerd runs only that
	@: $(if $(PEERS),,$(error name the directory with the images and charts of the meshes: make mesh PEERS=DIRECTORY))
	@scripts/apt-install busybox:busybox openssl:openssl prometheus:prometheus nginx:nginx pg_ctlcluster:postgresql
	@offline/kind bash -c 'make images && kind/mesh/run "$$KV_MESHES" $(ARGS)'

# What the targets above stand on.

.PHONY: prerequisites
prerequisites:
	@scripts/prerequisites

.PHONY: ready
ready:
	@scripts/ready

.PHONY: optional-client
optional-client:
	@release/client --optional "$(TARGET)/client"
