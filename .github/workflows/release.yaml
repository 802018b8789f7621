# Publishes the command line of a version for Linux and macOS, as archives and Python wheels, with checksums, provenance
# and an installation script.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    timeout-minutes: 90
    strategy:
      matrix:
        include:
          # Built on Debian 12, so that it runs with glibc 2.36 or newer.
          - {target: x86_64-linux, runner: ubuntu-24.04, container: "rust:1.100-bookworm"}
          - {target: aarch64-linux, runner: ubuntu-24.04-arm, container: "rust:1.100-bookworm"}
          - {target: aarch64-darwin, runner: macos-15, container: ""}
          - {target: x86_64-darwin, runner: macos-15-intel, container: ""}
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    permissions:
      contents: read
      id-token: write
      attestations: write
    env:
      CARGO_PROFILE_RELEASE_LTO: fat
      CARGO_PROFILE_RELEASE_CODEGEN_UNITS: "1"
      CARGO_PROFILE_RELEASE_STRIP: symbols
      ARCHIVE: marea-${{ github.ref_name }}-${{ matrix.target }}.tar.gz
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - if: matrix.container == ''
        run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - name: Build, and compare the version with the tag
        run: |
          cargo build --release --locked --package marea
          [ "v$(target/release/marea --version | cut -d' ' -f2)" = "$GITHUB_REF_NAME" ]
      - run: tar -czf "$ARCHIVE" -C target/release marea -C "$PWD" LICENSE
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with:
          subject-path: ${{ env.ARCHIVE }}
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.target }}
          path: ${{ env.ARCHIVE }}
          if-no-files-found: error

  # The light binary with the Python package, for the same systems as `build`.
  wheels:
    timeout-minutes: 90
    strategy:
      matrix:
        include:
          - {target: x86_64-linux, runner: ubuntu-24.04, container: "rust:1.100-bookworm"}
          - {target: aarch64-linux, runner: ubuntu-24.04-arm, container: "rust:1.100-bookworm"}
          - {target: aarch64-darwin, runner: macos-15, container: ""}
          - {target: x86_64-darwin, runner: macos-15-intel, container: ""}
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    permissions:
      contents: read
      id-token: write
      attestations: write
    env:
      CARGO_PROFILE_RELEASE_LTO: fat
      CARGO_PROFILE_RELEASE_CODEGEN_UNITS: "1"
      CARGO_PROFILE_RELEASE_STRIP: symbols
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - if: matrix.container == ''
        run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - if: matrix.container != ''
        run: apt-get update && apt-get install --yes --no-install-recommends python3-venv
      - run: .ci/wheel dist
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with:
          subject-path: dist/*.whl
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: wheel-${{ matrix.target }}
          path: dist/*.whl
          if-no-files-found: error

  publish:
    needs: [build, wheels]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ secrets.GITHUB_TOKEN }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          path: release
          merge-multiple: true
      - name: Publish
        run: |
          sed "s#@REPOSITORY@#$GITHUB_REPOSITORY#" .github/scripts/install.sh >release/install.sh
          cd release
          sha256sum ./*.tar.gz ./*.whl | sed 's#\./##' >SHA256SUMS
          {
            echo "Install into \`~/.local/bin\`:"
            echo '```sh'
            echo "curl -fsSL https://github.com/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME/install.sh | MAREA_VERSION=$GITHUB_REF_NAME sh"
            echo '```'
            echo "For \`import marea\`, download the wheel for your system and run \`pip install FILE\`."
            echo
            echo "Verify the provenance of an archive or a wheel: \`gh attestation verify FILE --repo $GITHUB_REPOSITORY\`"
          } >notes.md
          gh release create "$GITHUB_REF_NAME" --title "$GITHUB_REF_NAME" --notes-file notes.md --verify-tag \
            ./*.tar.gz ./*.whl SHA256SUMS install.sh
