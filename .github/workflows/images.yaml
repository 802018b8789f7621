# Publishes signed images of main and of each version for two architectures, with their contents and provenance. Then
# sets the images of dev, which Argo CD deploys.
name: images

on:
  push:
    branches: [main]
    tags: ["v*"]
    # Ignores commits by set-images, and documentation except for the samples, which are part of `marea`.
    paths-ignore: ["k8s/overlays/**", "docs/pictures/**", "**.md"]
  workflow_dispatch:

concurrency:
  group: images-${{ github.ref }}

permissions:
  contents: read

env:
  REGISTRY: ghcr.io/${{ github.repository_owner }}
  TAG: ${{ startsWith(github.ref, 'refs/tags/') && github.ref_name || github.sha }}

jobs:
  checks:
    uses: ./.github/workflows/ci.yaml

  build:
    needs: checks
    timeout-minutes: 150
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@e468171a9de216ec08956ac3ada2f0791b6bd435 # v3.11.1
      - uses: docker/login-action@184bdaa0721073962dff0199f1fb9940f07167d1 # v3.5.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - run: .github/scripts/images build "${{ matrix.architecture }}"

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      # Signs with the identity of this workflow, so no key is stored.
      id-token: write
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@e468171a9de216ec08956ac3ada2f0791b6bd435 # v3.11.1
      - uses: docker/login-action@184bdaa0721073962dff0199f1fb9940f07167d1 # v3.5.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - uses: sigstore/cosign-installer@d58896d6a1865668819e1d91763c7751a165e159 # v3.9.2
      - run: .github/scripts/images publish

  dev:
    if: github.ref == 'refs/heads/main'
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    concurrency:
      group: overlays
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          ref: main
      # The format is that of the commit that was built, not that of a later one.
      - run: |
          git fetch --depth 1 origin "$GITHUB_SHA"
          format=$(grep -Po -m 1 'marea.dev/format: "\K[0-9]+' < <(git show "$GITHUB_SHA:k8s/base/format.patch.yaml"))
          .github/scripts/set-images dev "$REGISTRY" "$TAG" "$format"
      - name: Commit
        run: |
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          git diff --quiet -- k8s/overlays/dev && exit 0
          git commit -m "Move dev to $TAG" -- k8s/overlays/dev
          # Repeated if another commit was pushed in the meantime.
          for _ in 1 2 3; do
            git push origin HEAD:main && exit 0
            git pull --rebase origin main
          done
          exit 1
      # An outage of the version board does not stop a delivery.
      - name: Report
        if: vars.MAREA_SERVER != ''
        continue-on-error: true
        env:
          MAREA_SERVER: ${{ vars.MAREA_SERVER }}
          MAREA_TOKEN: ${{ secrets.MAREA_TOKEN }}
          RUN: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
        run: |
          curl -fsS -H "Authorization: Bearer $MAREA_TOKEN" --json "{\"service\": \"marea\", \"environment\": \"dev\", \"version\": \"$TAG\", \"by\": \"$GITHUB_ACTOR\", \"link\": \"$RUN\"}" "$MAREA_SERVER/versions"

  # The operator's image downloads from other publishers. No job for the services waits for it, so its failure does not
  # stop a delivery.
  build-tools:
    needs: build
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@e468171a9de216ec08956ac3ada2f0791b6bd435 # v3.11.1
      - uses: docker/login-action@184bdaa0721073962dff0199f1fb9940f07167d1 # v3.5.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - run: .github/scripts/images build-tools "${{ matrix.architecture }}"

  publish-tools:
    needs: build-tools
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      # Signs with the identity of this workflow, so no key is stored.
      id-token: write
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@e468171a9de216ec08956ac3ada2f0791b6bd435 # v3.11.1
      - uses: docker/login-action@184bdaa0721073962dff0199f1fb9940f07167d1 # v3.5.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - uses: sigstore/cosign-installer@d58896d6a1865668819e1d91763c7751a165e159 # v3.9.2
      - run: .github/scripts/images publish-tools
