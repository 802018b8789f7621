#!/usr/bin/env bash
# Builds Kueue from its Go module, once per version, and prints the folder with the result: the program `kueue`, and
# `manifests.yaml`, which is Kueue's release manifest with the image localhost/kueue:VERSION.
# The first run takes about ten minutes. It needs Go, and kubectl from install.sh.
set -euo pipefail
[[ ${1:-} != -h && ${1:-} != --help ]] || { sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"; exit 0; }

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${MAREA_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/marea}
# The version that k8s/install installs.
version=$(sed -n 's|.*/download/\(v[0-9.]*\)/.*|\1|p' "$here/../../../../k8s/fair-share/release/kustomization.yaml")
folder=$cache/kueue-$version

download_module() { go mod download -json "sigs.k8s.io/kueue@$version" | jq -er .Dir; }

# The flags are those of install.sh, so that both share compiled packages.
build_program() {
  local module package flags="-trimpath '-gcflags=all=-dwarf=false -N -l'"
  for package in std golang.org/x/{crypto,net,sys}/... google.golang.org/{grpc,protobuf}/... go.yaml.in/... \
    k8s.io/{apimachinery,apiserver,kube-openapi}/... sigs.k8s.io/{json,structured-merge-diff}/... \
    github.com/{json-iterator,modern-go}/...; do
    flags+=" -gcflags=$package=-dwarf=false"
  done
  echo "[kueue] building Kueue $version (minutes, once)" >&2
  module=$(download_module)
  CGO_ENABLED=0 GOGC=400 GOFLAGS="${GOFLAGS:-} $flags" nice -n 10 go -C "$module" build -o "$folder/kueue.new" \
    -ldflags "-s -w -X sigs.k8s.io/kueue/pkg/version.GitVersion=$version" ./cmd/kueue >&2
  mv "$folder/kueue.new" "$folder/kueue"
}

# The node has no registry to pull from, and the test kit names the program of each image /bin/program.
render_manifests() {
  local module
  module=$(download_module)
  "$("$here/install.sh" --kubernetes-folder)/kubectl" kustomize "$module/config/default" |
    sed -e "s|^\( *image:\) .*/kueue:.*|\1 localhost/kueue:$version|" \
      -e 's|- /manager$|- /bin/program|' -e 's/imagePullPolicy: Always/imagePullPolicy: IfNotPresent/' >"$folder/manifests.new"
  mv "$folder/manifests.new" "$folder/manifests.yaml"
}

mkdir -p "$folder"
if command -v flock >/dev/null; then
  exec 9>"$folder/.lock"
  flock 9
fi
[[ -x $folder/kueue ]] || build_program
[[ -f $folder/manifests.yaml ]] || render_manifests
echo "$folder"
