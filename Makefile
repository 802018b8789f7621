# Start with `make up`, which runs Marea in one process, or `make test`. `make` lists all commands. Building requires
# only Cargo and a C compiler.

CARGO ?= cargo
.DEFAULT_GOAL := help

# Writing incremental data makes the first build a tenth longer, so `make` writes none. Once `cargo` without `make` has
# written some, `make` uses it, too, because a change of this setting compiles the whole workspace again.
ifeq ($(wildcard $(or $(CARGO_TARGET_DIR),target)/debug/incremental/*),)
export CARGO_INCREMENTAL ?= 0
endif

.PHONY: help up build test test-long test-all test-quick e2e servers delivery lint fmt clippy doc unused light alone bench load clean

help: ## List the commands
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-10s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

up: ## Build and run Marea in one process, with a demo (options: ARGS="--reset")
	@# Selects features for the whole workspace, so that the tests reuse the build.
	$(CARGO) build --workspace --bin marea
	@"$${CARGO_TARGET_DIR:-target}/debug/marea" up --demo $(ARGS)

build: ## Build all programs and tests
	$(CARGO) build --workspace --all-targets

test: ## Install the test servers and run all tests but the long ones, or those with matching names (TESTS=name)
	@.ci/test $(TESTS)

test-long: ## Run the long tests that CI leaves out, or those with matching names (TESTS=name)
ifeq ($(TESTS),)
	@$(MAKE) --no-print-directory alone
	$(CARGO) test --workspace --doc --quiet
	@TESTKIT_SERVERS=trixie .ci/test --include-ignored --skip local_runs:: failures:: as_deployed::survival::
	@libs/testing/testkit/servers/further.sh keycloak opensearch
endif
	@.ci/test --ignored --skip screenshots_ $(TESTS)

test-all: ## Run make test and make test-long, and check the alerts, both installations and all of make e2e
	@$(MAKE) --no-print-directory test
	@$(MAKE) --no-print-directory test-long
	@libs/testing/testkit/servers/further.sh alertmanager
	@k8s/check-alerts
	@.ci/install
	@.ci/e2e

test-quick: ## Run the unit tests of all libraries and services, which need no server
	$(CARGO) test --workspace --lib --quiet -- --skip messages_in_the_data_folder_move $(TESTS)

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
	$(CARGO) clippy --workspace --all-targets --quiet -- -D warnings

doc: ## Build the documentation of the code; a warning is an error
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --workspace --no-deps --quiet

light: ## Run clippy on the light marea, which is built without the default features
	$(CARGO) clippy --locked --quiet --bins --package marea --no-default-features -- -D warnings

alone: ## Check that the programs build without the features that only tests enable
	@CARGO="$(CARGO)" docker/build --check

unused: ## Find unused dependencies
	@.ci/unused

ifneq ($(wildcard loadtest/Cargo.toml),)
bench: ## Run the benchmarks and print a table (ARGS="--help" lists them)
	$(CARGO) build --release --workspace --bins
	$(CARGO) run --release --quiet --package loadtest -- $(ARGS)
endif

load: ## Run a load test with Locust against a running Marea (ARGS="--web", "--grpc", "--host URL")
	@loadtest/locust/run $(ARGS)

clean: ## Delete the build and the data of `make up`
	$(CARGO) clean
	rm -rf .marea
