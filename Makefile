# Start with `make up`, which runs Marea in one process, or `make test`. `make` lists all commands. Building requires
# only Cargo and a C compiler.

CARGO ?= cargo
.DEFAULT_GOAL := help
export PACKAGE
KAFKA := --features kafka-bridge/kafka
# The lints link nothing, so they skip the build script that compiles librdkafka.
KAFKA_LINTS = $(KAFKA) --config "target.$$(rustc --print host-tuple).rdkafka.rustc-link-lib=[]"

.PHONY: help up stack kafka-bridge build test test-servers test-long test-repeat histories test-all test-quick test-vm e2e servers delivery lint fmt clippy doc unused light macos alone bench bench-limits load picture clean

help: ## List the commands
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-13s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

up: ## Build and run Marea in one process, with a demo (options: ARGS="--reset")
	@# Selects features for the whole workspace, so that the tests reuse the build.
	$(CARGO) build --workspace --bin marea
	@"$${CARGO_TARGET_DIR:-target}/debug/marea" up --demo $(ARGS)

stack: ## Run the separate services with real servers and autoscalers, on Linux (ARGS="--listen 127.0.0.1:8090")
	@CARGO="$(CARGO)" exec dev/stack/run $(ARGS)

kafka-bridge: ## Build the optional kafka-bridge; needs pkg-config and OpenSSL's headers (ARGS=--release)
	@# With all-features, the build shares its dependencies with that of the workspace.
	$(CARGO) build --package all-features --package kafka-bridge $(KAFKA) --bin kafka-bridge $(ARGS)

build: ## Build all other programs and tests
	$(CARGO) build --workspace --all-targets

test: ## Run the tests that need no server (only some: PACKAGE=name, TESTS=text)
	@.ci/test local $(TESTS)

test-servers: ## Install real servers, a browser and a Kubernetes node, and run the tests with them (PACKAGE, TESTS)
	@.ci/test servers $(TESTS)

test-long: ## Run the slow tests that CI leaves out (PACKAGE, TESTS)
ifeq ($(PACKAGE)$(TESTS),)
	@$(MAKE) --no-print-directory alone
	$(CARGO) test --workspace --doc --quiet
	libs/testing/testkit/servers/install.sh --vet
	@$(MAKE) --no-print-directory histories
endif
	@.ci/test long $(TESTS)
ifeq ($(PACKAGE)$(TESTS),)
	.ci/readme
endif

test-repeat: ## Repeat new and changed tests beside busy loops (SINCE=commit, by default origin/main; PACKAGE, TESTS, ROUNDS)
	@.ci/test-repeat "$(SINCE)" $(TESTS)

histories: ## Play 20,000 generated histories of releases (others: HISTORIES=FIRST..END)
	$(CARGO) test --profile histories -p cluster-applier --test it twenty_thousand_histories -- --ignored --nocapture

test-all: ## Run test, test-servers, test-long, bench-limits and e2e, and check the alerts and installations
	@$(MAKE) --no-print-directory test
	@$(MAKE) --no-print-directory test-servers
	@$(MAKE) --no-print-directory test-long
	@$(MAKE) --no-print-directory bench-limits
	@libs/testing/testkit/servers/further.sh alertmanager
	@k8s/check-alerts
	@.ci/install
	@.ci/e2e

test-quick: ## Run only the unit tests of make test
	$(CARGO) test --workspace --lib --quiet -- $(TESTS)

test-vm: ## Run tests in qemu, with cgroups v2 and Yama, for amd64 and arm64; needs root (ARGS="--help" lists the parts)
	@.ci/vm $(ARGS)

e2e: ## Install Marea on a real node with k8s/install, and use it; needs root (ARGS="--short" takes minutes)
	@.ci/e2e $(ARGS)

servers: ## Install the test servers: RabbitMQ, Redis, MongoDB, S3, Kubernetes
	libs/testing/testkit/servers/install.sh

delivery: ## Check scripts, workflows, Dockerfiles, Kubernetes overlays, alert rules, dashboards, Terraform and Locust files
	@.ci/delivery

lint: fmt clippy doc unused light ## Run fmt, clippy, doc, unused and light

fmt: ## Check the format of the code (cargo fmt --all corrects it)
	$(CARGO) fmt --all --check

clippy: ## Run clippy; a warning is an error
	$(CARGO) clippy --workspace $(KAFKA_LINTS) --all-targets --quiet -- -D warnings

doc: ## Build the documentation of the code; a warning is an error
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --workspace $(KAFKA_LINTS) --no-deps --quiet

light: ## Run clippy on the light marea, which is built without the default features
	$(CARGO) clippy --locked --quiet --bins --package marea --no-default-features -- -D warnings

macos: ## Run clippy for macOS on arm64, on any system
	@CARGO="$(CARGO)" .ci/macos

alone: ## Check that the programs build without the features that only tests enable
	@# All images, those of k8s/install, and the programs that a release or a guide builds alone.
	@for programs in '' "$$(grep -Evx 'marea|swj' docker/programs | xargs)" marea runner swj; do \
	  CARGO="$(CARGO)" PROGRAMS="$$programs" docker/build --check || exit; \
	done

unused: ## Find unused dependencies
	@# If CARGO is set, cargo-machete expects to be called as a subcommand of cargo.
	@tools=$$(.ci/tools cargo-machete) && env -u CARGO PATH="$$tools:$$PATH" cargo-machete

ifneq ($(wildcard loadtest/Cargo.toml),)
bench: ## Run the benchmarks and print a table (ARGS="--help" lists them); needs pkg-config and OpenSSL's headers
	$(CARGO) build --release --workspace $(KAFKA) --bins
	@# `cargo run` would select other features, and compile most crates again.
	@"$${CARGO_TARGET_DIR:-target}/release/loadtest" $(ARGS)
endif

bench-limits: ## Run the tests that measure a time, each alone, and check their limits
	@.ci/test limits $(TESTS)

load: ## Run a load test with Locust against `make up` or MAREA_SERVER (ARGS="--contest NAME --ballots FILE", "--tasks", "--grpc", "--web")
	@loadtest/locust/run $(ARGS)

picture: ## Take the README's pictures of the standings and of /system under load; needs Chromium
	$(CARGO) build --workspace --bin marea
	@loadtest/picture $(ARGS)

clean: ## Delete the build and the data of `make up`
	$(CARGO) clean
	rm -rf .marea
