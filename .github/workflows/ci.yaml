# Checks every commit. On main, images.yaml calls this workflow, so it runs only once.
name: ci

on:
  pull_request:
  workflow_call:
  workflow_dispatch:
  schedule:
    # Weekly: without caches, to notice downloads that no longer work, with the Kubernetes that has to be built, and with
    # the long tests.
    - cron: "17 3 * * 1"

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

permissions:
  contents: read

env:
  CARGO_TERM_COLOR: always

jobs:
  # Lints and tests, on the oldest supported broker: Debian 12 has RabbitMQ 3.10.
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: rust:1.100-bookworm
      # Chromium needs more shared memory than Docker's default of 64 MiB. The real node needs the privileges.
      options: --privileged --shm-size=1g --ulimit nofile=65536
      # The real node keeps containerd's folder in /tmp. The container's own files are on overlayfs, on which containerd
      # cannot mount the layers of images. A volume is on the runner's disk.
      volumes: [/tmp]
    env:
      MAREA_CACHE: /opt/marea-cache
      # The steps below cache the folder `target` instead, by the lock file.
      BUILD_CACHE_GIB: "0"
      TESTKIT_KUBERNETES: ${{ github.event_name == 'schedule' && '1.35.4' || '' }}
      DEBIAN_FRONTEND: noninteractive
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-go@44694675825211faa026b3c33043df3e48a5fa00 # v6.0.0
        with:
          go-version: "1.27"
          cache: false
      - name: Install missing packages
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends maven
          rustup component add clippy rustfmt
      - name: Download third-party manifests
        run: .github/scripts/corpus
      - if: github.event_name != 'schedule'
        uses: actions/cache@0400d5f644dc74513175e3cd8d07132dd4860809 # v4.2.4
        with:
          path: /opt/marea-cache
          key: servers-${{ runner.arch }}-${{ hashFiles('libs/testing/testkit/servers/**', '.ci/tools', 'k8s/crds.lock') }}
      - if: github.event_name != 'schedule'
        uses: actions/cache@0400d5f644dc74513175e3cd8d07132dd4860809 # v4.2.4
        with:
          path: |
            /usr/local/cargo/registry
            target
          key: cargo-${{ runner.arch }}-1.100-${{ hashFiles('Cargo.lock') }}
          restore-keys: cargo-${{ runner.arch }}-1.100-
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - name: Install Python and Node
        run: |
          micromamba create --yes --quiet --override-channels --channel conda-forge --prefix /opt/languages python=3.15 nodejs=26
          echo /opt/languages/bin >>"$GITHUB_PATH"
      # In the container, the checkout belongs to another user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .github/scripts/nest-cgroups
      - run: .ci/run
      - run: make e2e ARGS=--short
      - name: Run the long tests
        if: github.event_name == 'schedule'
        run: make test-long
      # Caches dependencies only, because the test binaries would exceed the size limit of GitHub's cache.
      - run: cargo clean --workspace --quiet

  # The installation from a clone, as in the README.
  install:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          fetch-depth: 0
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - name: Install Python
        run: |
          micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$RUNNER_TEMP/python" python=3.15
          echo "$RUNNER_TEMP/python/bin" >>"$GITHUB_PATH"
      - run: .ci/install

  # Tests the messaging library on newer brokers. The test kit prefers the `rabbitmq-server` in its cache folder.
  brokers:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        rabbitmq: ["3.12", "3.13", "4.0", "4.1"]
    env:
      MAREA_CACHE: ${{ github.workspace }}/.cache
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/cache@0400d5f644dc74513175e3cd8d07132dd4860809 # v4.2.4
        with:
          path: |
            ~/.cargo/registry
            target
          key: messaging-1.100-${{ hashFiles('Cargo.lock') }}
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - name: Install RabbitMQ ${{ matrix.rabbitmq }} from its image
        run: .github/scripts/broker "${{ matrix.rabbitmq }}" "$MAREA_CACHE/bin"
      - run: cargo test --locked --package messaging -- --include-ignored
      - run: cargo clean --workspace --quiet
