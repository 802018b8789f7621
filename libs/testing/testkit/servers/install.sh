#!/usr/bin/env bash
# Installs the servers and tools that tests start: brokers and stores by apt (as root, never by sudo), the versions of
# the manifests next to these, MongoDB and Kubernetes from conda-forge, kwok and an S3 server built from Go modules, Python
# tools by pip, and axe-core by npm. With TESTKIT_KUBERNETES=1.35.4, that version is built from its Go module, which takes a quarter of an
# hour. Everything is cached by version, so that a second run is quick. Options: `--short` leaves out what only the long
# tests and `make e2e` need; `--scaling` adds the servers of the scaling scenarios, and `--adapter` the adapter of
# Prometheus; `--stack` installs only the servers of `make stack`, which needs no root, and prints a folder for PATH;
# `--vet` only lints our Go code; `--kubernetes-folder` only prints the folder of its programs.
# Exits with 3 if something is missing that the script may not install, and lists it.
set -euo pipefail
[[ ${1:-} != -h && ${1:-} != --help ]] || { sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"; exit 0; }

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${MAREA_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/marea}
packaged_kubernetes=1.34.3
built_kubernetes=1.35.4
kubernetes=${TESTKIT_KUBERNETES:-$packaged_kubernetes}
kwok=v0.8.0
versitygw=v1.8.0
schemathesis=4.32.5
mongodb=8.0.23
rabbitmq=4.1.3
nodejs=26
# services/console/tests/it/accessibility/axe.rs has the same version.
axe_core=4.14.2
go=1.27
stack_packages=(nginx=1.29.7 coredns=1.8.4 prometheus=2.34.0 valkey-server=9.0.3 openssl=3)
uv=0.14.1
xxhash=3.5.0
# May be up to three minor versions older than the API server.
kubelet=$packaged_kubernetes
# Debian release that has Valkey 8.1.
newer=trixie
missing=()
progress=''

say() { printf '[install%s] %s\n' "$progress" "$*" >&2; }
has() { PATH="$PATH:/usr/sbin:/usr/local/sbin:/opt/homebrew/sbin" command -v "$1" >/dev/null 2>&1; }

# create_environment FOLDER PACKAGE…: replaces the folder by packages of conda-forge.
create_environment() {
  rm -rf "$1"
  micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$@" >&2
}

# --- Debian packages: program=package ---------------------------------------------------------
programs=(rabbitmq-server=rabbitmq-server epmd=erlang-base redis-server=redis-server redis-cli=redis-tools
  openssl=openssl chromium=chromium curl=curl jq=jq wrk=wrk git=git cc=gcc make=make ip=iproute2 nft=nftables
  iptables=iptables ipset=ipset /usr/bin/python3=python3 prometheus=prometheus bwa=bwa samtools=samtools
  faketime=faketime)
[[ ${1:-} != --scaling ]] || programs+=(prometheus-node-exporter=prometheus-node-exporter)

packages_missing() {
  local pair
  for pair in "${programs[@]}"; do
    has "${pair%%=*}" || echo "${pair#*=}"
  done
}

# This API server needs etcd 3.5. Debian releases before trixie have an older one.
# Under pipefail, `grep -q` would fail by chance: it exits while the program still writes.
etcd_fits() { has etcd && etcd --version 2>/dev/null | grep -E '^etcd Version: (3\.([5-9]|[1-9][0-9])|[4-9])' >/dev/null; }

debian_codename() { (. /etc/os-release && echo "${VERSION_CODENAME:-}"); }

# Copies the machine's own apt source for trixie, with a priority so low that only requested packages come from it.
add_trixie() {
  local own=/etc/apt/sources.list.d/debian.sources ours=/etc/apt/sources.list.d/marea-trixie.sources
  [[ -f $own ]] || { say "cannot add a source for etcd 3.5: $own does not exist"; return 1; }
  printf 'Package: *\nPin: release n=trixie\nPin-Priority: 100\n' >/etc/apt/preferences.d/marea-trixie
  awk -v RS= -v ORS='\n\n' -v from="$(debian_codename)" '
    $0 !~ "security" { gsub("Suites:[^\n]*", "Suites: trixie"); print; exit }' "$own" >"$ours.new"
  mv "$ours.new" "$ours"
}

apt_get() { DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 -o Acquire::Retries=3 -qq "$@" </dev/null >&2; }

install_packages() {
  local wanted
  read -ra wanted <<<"$(packages_missing | xargs)"
  local etcd_wanted=false
  etcd_fits || etcd_wanted=true
  [[ ${#wanted[@]} -eq 0 && $etcd_wanted == false ]] && return
  if [[ $(id -u) -ne 0 ]] || ! has apt-get; then
    [[ ${#wanted[@]} -eq 0 ]] || missing+=("packages: apt-get install --no-install-recommends ${wanted[*]}")
    [[ $etcd_wanted == false ]] || missing+=("etcd 3.5 or newer: apt-get install -t trixie --no-install-recommends etcd-server")
    return
  fi
  say "apt: ${wanted[*]} etcd 3.5"
  [[ $etcd_wanted == false || $(debian_codename) != bookworm ]] || add_trixie
  apt_get update
  # The packages would start their servers; this policy forbids that during the installation.
  local policy=/usr/sbin/policy-rc.d made=false
  [[ -e $policy ]] || { printf '#!/bin/sh\nexit 101\n' >$policy; chmod +x $policy; made=true; }
  [[ ${#wanted[@]} -eq 0 ]] || apt_get install -y --no-install-recommends "${wanted[@]}"
  if [[ $etcd_wanted == true && $(debian_codename) == bookworm ]]; then
    apt_get install -y -t trixie --no-install-recommends etcd-server
  elif [[ $etcd_wanted == true ]]; then
    apt_get install -y --no-install-recommends etcd-server
  fi
  [[ $made == false ]] || rm -f $policy
}

# --- The RabbitMQ and Valkey of the manifests, next to the machine's own ------------------------
install_newer_rabbitmq() {
  local folder=$cache/rabbitmq-$rabbitmq
  if [[ ! -e $folder/whole ]]; then
    has micromamba || { missing+=("RabbitMQ $rabbitmq: needs micromamba, which installs it from conda-forge"); return; }
    say "installing RabbitMQ $rabbitmq"
    create_environment "$folder" "rabbitmq-server=$rabbitmq"
    touch "$folder/whole"
  fi
  ln -sfn "rabbitmq-$rabbitmq" "$cache/rabbitmq"
  ln -sf "$folder/bin/epmd" "$cache/bin/epmd-newer"
  # shellcheck disable=SC2016 # replaced when the script runs
  printf '#!/bin/sh\nPATH=%q:$PATH exec %q "$@"\n' "$folder/lib/erlang/bin" "$folder/lib/rabbitmq/sbin/rabbitmq-server" \
    >"$cache/bin/rabbitmq-server-newer"
  chmod +x "$cache/bin/rabbitmq-server-newer"
}

# Valkey is unpacked from a newer Debian release into the cache. It runs with the C library that it was built for, so any
# user can start it, without a chroot.

# start_by_own_library ROOT PROGRAM FILE: writes a script that starts a program with the libraries of ROOT.
start_by_own_library() {
  local loader libraries
  loader=$(echo "$1"/usr/lib*/ld-linux-*.so.*)
  libraries=$(dirname "$(echo "$1"/usr/lib/*/libc.so.6)")
  rm -f "$3"
  printf '#!/bin/sh\nexec %q --library-path %q %q "$@"\n' "$loader" "$libraries" "$2" >"$3"
  chmod +x "$3"
}

# unpack_newer ROOT: unpacks Valkey and the libraries that it needs, without the rest of the release.
unpack_newer() {
  local root=$1 mirror package
  # The mirror that this machine uses; debootstrap chooses one if it is empty.
  # shellcheck disable=SC2016 # apt-get replaces the name
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
  debootstrap --variant=minbase --include=valkey-server --download-only "$newer" "$root.packages" \
    ${mirror:+"$mirror"} >"$root.log" 2>&1 || { cat "$root.log" >&2; return 1; }
  mkdir -p "$root"
  for package in "$root.packages"/var/cache/apt/archives/{valkey,lib}*.deb; do
    dpkg -x "$package" "$root"
  done
  rm -rf "$root.packages" "$root.log"
}

install_valkey() {
  local root=$cache/$newer program
  [[ -e $root/whole ]] && return
  if [[ $(id -u) -ne 0 || $(. /etc/os-release 2>/dev/null && echo "${ID:-}") != debian ]]; then
    missing+=("Valkey 8.1 of Debian $newer: this script unpacks it as root on Debian")
    return
  fi
  has debootstrap || { apt_get update; apt_get install -y --no-install-recommends debootstrap; }
  say "unpacking Valkey 8.1"
  rm -rf "$root" "$root.packages"
  unpack_newer "$root"
  for program in valkey-server valkey-cli; do
    start_by_own_library "$root" "$root/usr/bin/$program" "$cache/bin/$program"
  done
  touch "$root/whole"
}

# --- MongoDB ------------------------------------------------------------------------------------
# The manifests install 8.0.
mongodb_fits() { has mongod && has mongos && mongod --version 2>/dev/null | grep -E '^db version v8\.0\.' >/dev/null; }

install_mongodb() {
  local folder=$cache/mongodb-$mongodb program
  mongodb_fits && return
  if [[ ! -e $folder/whole ]]; then
    if ! has micromamba; then
      missing+=("MongoDB 8.0: put mongod and mongos on PATH, or micromamba, which installs them from conda-forge")
      return
    fi
    say "installing MongoDB $mongodb"
    create_environment "$folder" "mongodb=$mongodb"
    touch "$folder/whole"
  fi
  for program in mongod mongos; do ln -sf "$folder/bin/$program" "$cache/bin/$program"; done
}

# --- A real node --------------------------------------------------------------------------------
# Unpacks containerd and a registry without installing them, because their packages would start services. Only root can
# run a node, so others need none.
install_node() {
  local folder=$cache/node package
  [[ $(id -u) -eq 0 && $(uname) == Linux && $(cat "$folder/whole" 2>/dev/null) != "$kubelet registry" ]] || return 0
  if ! has micromamba || ! has apt-get; then
    missing+=("a real node: needs Debian's containerd, and micromamba for the kubelet from conda-forge")
    return
  fi
  say "installing kubelet $kubelet and containerd"
  rm -rf "$folder"
  create_environment "$folder/conda" "kubernetes-node=$kubelet" runc cni-plugins coredns
  apt_get update
  (cd "$folder" && apt_get -o APT::Sandbox::User=root download containerd busybox-static docker-registry libnss-myhostname)
  for package in "$folder"/*.deb; do dpkg -x "$package" "$folder/debian" && rm "$package"; done
  echo "$kubelet registry" >"$folder/whole"
}

# --- Built from Go modules ----------------------------------------------------------------------
# Programs are built under a temporary name and then renamed, so that an interrupted run can be repeated.

# Packages in which the servers spend their time. Only these are optimized, because most of the code hardly runs.
busy_packages=(std golang.org/x/{crypto,net,sys}/... google.golang.org/{grpc,protobuf}/... go.etcd.io/... go.yaml.in/...
  k8s.io/{apimachinery,apiserver,kube-openapi}/... sigs.k8s.io/{json,structured-merge-diff}/...
  github.com/{json-iterator,modern-go,valyala}/...)

# All programs have the same flags, so they share compiled packages. Compiling is faster without debug information, and
# with fewer garbage collections. Hundreds of lines about downloads would hide the progress.
go_static() {
  local flags="-trimpath '-gcflags=all=-dwarf=false -N -l'" package
  for package in "${busy_packages[@]}"; do flags+=" -gcflags=$package=-dwarf=false"; done
  CGO_ENABLED=0 GOGC=400 GOFLAGS="${GOFLAGS:-} $flags" go "$@" 2>&1 | sed '/^go: downloading /d' >&2
}

# Puts a Go from conda-forge on PATH, unless the machine's own is new enough.
needs_go() {
  local folder=$cache/go-$go
  has go && go version | grep -E 'go1\.(2[7-9]|[3-9][0-9])' >/dev/null && return

  if [[ ! -e $folder/whole ]]; then
    has micromamba || { missing+=("Go $go or newer, or micromamba, to build $*"); return 1; }
    say "installing Go $go"
    create_environment "$folder" "go-nocgo=$go" || exit
    touch "$folder/whole"
  fi
  unset GOROOT
  PATH=$folder/go/bin:$folder/bin:$PATH
}

kubernetes_programs=(kube-apiserver kube-controller-manager kube-scheduler kubectl)

# Copies the module with Kubernetes and the enforcer of network policies, because `-mod=mod` may write to its files.
copy_kubernetes_module() {
  mkdir -p "$cache/module-kubernetes"
  cp -R "$here"/kubernetes/* "$cache/module-kubernetes/"
}

build_kubernetes() {
  local folder=$1 program flags module=k8s.io/component-base/version
  needs_go "Kubernetes $kubernetes" || return 0
  copy_kubernetes_module
  mkdir -p "$folder"
  flags="-s -w -X $module.gitVersion=v$kubernetes -X $module.gitMajor=1 -X $module.gitMinor=${kubernetes:2:2}"
  for program in "${kubernetes_programs[@]}"; do
    [[ ! -x $folder/$program ]] || continue
    say "building $program $kubernetes (minutes, once)"
    go_static -C "$cache/module-kubernetes" build -mod=mod -ldflags "$flags" -o "$folder/$program.new" \
      "k8s.io/kubernetes/cmd/$program"
    mv "$folder/$program.new" "$folder/$program"
  done
}

download_kubernetes() {
  local folder=$1 program
  has micromamba || { missing+=("Kubernetes: needs micromamba, which installs it from conda-forge"); return; }
  say "installing Kubernetes $kubernetes"
  rm -rf "$folder"
  create_environment "$folder/conda" "kubernetes-server=$kubernetes" "kubernetes-client=$kubernetes"
  for program in "${kubernetes_programs[@]}"; do ln -s "conda/bin/$program" "$folder/$program"; done
}

install_kubernetes() {
  local folder=$cache/kubernetes-$kubernetes
  [[ ! -x $folder/kubectl ]] || return 0
  case $kubernetes in
    "$packaged_kubernetes") download_kubernetes "$folder" ;;
    "$built_kubernetes") build_kubernetes "$folder" ;;
    *) say "TESTKIT_KUBERNETES is $kubernetes; expected $packaged_kubernetes or $built_kubernetes"; exit 2 ;;
  esac
}

install_network_policies() {
  local program=$cache/bin/network-policies
  [[ $(uname) == Linux && ! -x $program ]] || return 0
  needs_go network-policies || return 0
  say "building network-policies (minutes, once)"
  copy_kubernetes_module
  go_static -C "$cache/module-kubernetes" build -mod=mod -ldflags '-s -w' -o "$program.new" ./network-policies
  mv "$program.new" "$program"
}

# install_module PROGRAM PACKAGE: builds a program by the go.mod next to this script. `go install` cannot: one module
# has replacements, and not every proxy lists the versions of the other.
install_module() {
  [[ -x $cache/bin/$1 ]] && return
  needs_go "$1" || return 0
  say "building $1 (minutes, once)"
  mkdir -p "$cache/$1"
  cp "$here/$1/go.mod" "$here/$1/go.sum" "$cache/$1/"
  go_static -C "$cache/$1" build -mod=mod -ldflags '-s -w' -o "$cache/bin/$1.new" "$2"
  mv "$cache/bin/$1.new" "$cache/bin/$1"
}

# install_go PROGRAM PACKAGE VERSION: installs into the cache's bin, with a stamp file per version.
install_go() {
  local stamp=$cache/bin/.$1-$3
  [[ -x $cache/bin/$1 && -e $stamp ]] && return
  needs_go "$1" || return 0
  if ! { [[ -x $cache/bin/$1 ]] && go version -m "$cache/bin/$1" | grep -E "mod.*$3" >/dev/null; }; then
    say "building $1 $3 (minutes, once)"
    mkdir -p "$cache/bin/.new"
    GOBIN=$cache/bin/.new go_static install -ldflags '-s -w' "$2@$3"
    mv "$cache/bin/.new/$1" "$cache/bin/$1"
  fi
  touch "$stamp"
}

install_kwok() { install_go kwok sigs.k8s.io/kwok/cmd/kwok $kwok; }
install_s3() { install_go versitygw github.com/versity/versitygw/cmd/versitygw $versitygw; }
install_adapter() { install_module prometheus-adapter sigs.k8s.io/prometheus-adapter/cmd/adapter; }
# conda-forge has only 3.4.
install_etcd() { etcd_fits || install_module etcd go.etcd.io/etcd/server/v3; }

# --- Python ------------------------------------------------------------------------------------
needs_python() {
  has python3 && python3 -c 'import sys, venv, ensurepip; sys.exit(sys.version_info < (3, 15))' 2>/dev/null && return
  missing+=("Python 3.15 or newer with venv, for $*")
  return 1
}

# install_python PROGRAM PACKAGE VERSION: installs into a virtual environment, with a link in the cache's bin.
install_python() {
  local program=$1 package=$2 version=$3 folder=$cache/$2-$3
  [[ -e $folder/whole && -x $folder/bin/$program && $cache/bin/$program -ef $folder/bin/$program ]] && return
  needs_python "$package" || return 0
  # A virtual environment cannot be renamed, so an incomplete one is created again.
  [[ -x $folder/bin/$program && -e $folder/whole ]] || {
    say "installing $package $version"
    rm -rf "$folder"
    python3 -m venv "$folder"
    "$folder/bin/python" -m pip install --quiet "$package==$version" >&2
    touch "$folder/whole"
  }
  ln -sf "$folder/bin/$program" "$cache/bin/$program"
}

# Installs the libraries of the sample in Python into a virtual environment.
install_sample_libraries() {
  local folder=$cache/sample-primes requirements=$here/../../../../docs/samples/primes/python/requirements.txt
  cmp -s "$requirements" "$folder/whole" && return
  needs_python 'the sample in Python' || return 0
  say "installing the libraries of the sample in Python"
  rm -rf "$folder"
  python3 -m venv "$folder"
  "$folder/bin/python" -m pip install --quiet --requirement "$requirements" >&2
  cp "$requirements" "$folder/whole"
}

# The static uv of the runner's image, and a compiled package for the index of the tests.
install_uv() {
  local folder=$cache/uv-$uv options=(--quiet --no-deps --only-binary :all:) static=() version
  [[ -e $folder/whole ]] && return
  needs_python uv || return 0
  say "installing uv $uv"
  rm -rf "$folder"
  python3 -m venv "$folder/pip"
  [[ $(uname) != Linux ]] || static=(--platform "musllinux_1_1_$(uname -m)")
  "$folder/pip/bin/pip" install "${options[@]}" ${static[@]+"${static[@]}"} --target "$folder" "uv==$uv" >&2
  version=$(/usr/bin/python3 -c 'import sys; print("%d.%d" % sys.version_info[:2])')
  "$folder/pip/bin/pip" download "${options[@]}" --python-version "$version" --dest "$cache/wheels" "xxhash==$xxhash" >&2
  ln -sf "$folder/bin/uv" "$cache/bin/uv"
  touch "$folder/whole"
}

# Jupyter and the libraries of the pool's tests, for the Python of the test images. The tests' index serves the wheels.
install_notebook() {
  local folder=$cache/notebook requirements=$here/../../../../python/tests/pool/requirements.txt pip
  cmp -s "$requirements" "$folder/whole" && return
  needs_python Jupyter || return 0
  say "installing Jupyter"
  rm -rf "$folder"
  /usr/bin/python3 -m venv --without-pip "$folder"
  pip=("$cache/uv-$uv/pip/bin/pip" --python "$folder/bin/python" --quiet)
  "${pip[@]}" download --only-binary :all: --dest "$cache/wheels" --requirement "$requirements" >&2
  "${pip[@]}" install --no-index --find-links "$cache/wheels" --requirement "$requirements" >&2
  cp "$requirements" "$folder/whole"
}

# --- Node ---------------------------------------------------------------------------------------
# For the test of the benchmarks' peers. .ci/test puts the folder `links` on PATH.
install_nodejs() {
  local folder=$cache/nodejs PATH=$cache/nodejs/links:$PATH
  { has npm && node --version 2>/dev/null | grep -E '^v(2[6-9]|[3-9][0-9])\.' >/dev/null; } && return
  has micromamba || { missing+=("Node $nodejs or newer with npm, or micromamba, which installs them from conda-forge"); return; }
  say "installing Node $nodejs"
  create_environment "$folder" "nodejs=$nodejs"
  mkdir "$folder/links"
  ln -s "$folder/bin/node" "$folder/bin/npm" "$folder/links/"
}

# Checks the accessibility of the web pages, in the browser.
install_axe_core() {
  local folder=$cache/axe-core-$axe_core PATH=$cache/nodejs/links:$PATH
  [[ -e $folder/whole ]] && return
  has npm || { missing+=("axe-core $axe_core: needs npm"); return; }

  say "installing axe-core $axe_core"
  npm install --silent --ignore-scripts --no-audit --no-fund --prefix "$folder" "axe-core@$axe_core" >&2
  touch "$folder/whole"
}

# --- make stack ---------------------------------------------------------------------------------
# The proxy and its DNS server, and the programs that the tests take from Debian's packages.
install_stack_packages() {
  local folder=$cache/stack
  [[ $(cat "$folder/whole" 2>/dev/null) != "${stack_packages[*]}" ]] || return 0
  has micromamba || { missing+=("micromamba, which installs ${stack_packages[*]} from conda-forge"); return; }

  say 'installing nginx, CoreDNS, Prometheus and Valkey'
  create_environment "$folder" "${stack_packages[@]}"
  ln -sf "$folder/sbin/nginx" "$folder/bin/coredns" "$cache/bin/"
  echo "${stack_packages[*]}" >"$folder/whole"
}

install_for_stack() {
  local number steps=(install_newer_rabbitmq install_mongodb install_kubernetes install_stack_packages
    install_etcd install_s3 install_kwok install_adapter)
  for number in "${!steps[@]}"; do
    progress=" $((number + 1))/${#steps[@]}"
    "${steps[number]}"
  done
  progress=''
}

exit_if_missing() {
  [[ ${#missing[@]} -gt 0 ]] || return 0
  say "missing, and this user cannot install it:"
  printf '  %s\n' "${missing[@]}" >&2
  exit 3
}

# --- Main ---------------------------------------------------------------------------------
[[ ${1:-} != --kubernetes-folder ]] || { echo "$cache/kubernetes-$kubernetes"; exit 0; }
mkdir -p "$cache/bin"
if has flock; then
  exec 9>"$cache/.lock"
  flock -n 9 || { say "waiting for another run"; flock 9; }
fi
[[ ${1:-} != --vet ]] || { copy_kubernetes_module; go_static -C "$cache/module-kubernetes" vet -mod=mod ./network-policies; exit; }
[[ ${1:-} != --stack ]] || { install_for_stack; exit_if_missing; echo "$cache/stack/bin"; exit; }
install_packages
install_newer_rabbitmq
install_valkey
install_mongodb
install_node
install_kubernetes
install_kwok
install_s3
install_sample_libraries
install_uv
install_nodejs
install_axe_core
if [[ ${1:-} != --short ]]; then
  install_network_policies
  install_python schemathesis schemathesis $schemathesis
  install_notebook
fi
[[ ${1:-} != --scaling && ${1:-} != --adapter ]] || install_adapter
[[ ${1:-} != --scaling ]] || install_stack_packages
[[ ${1:-} != --scaling ]] || install_module kube-state-metrics k8s.io/kube-state-metrics/v2
exit_if_missing
say "everything is installed, in $cache and on PATH"
