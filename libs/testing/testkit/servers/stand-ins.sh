#!/usr/bin/env bash
# Usage: stand-ins.sh [--monitoring | --mongosh]
# Builds stand-ins for the images of other projects, for machines that reach no registry. A stand-in has the name, the
# user, the paths and the start-up behaviour of the official image, but its programs come from Debian and conda-forge,
# so their versions may differ. Prints the path of an archive for `docker load` or `ctr images import`. It contains
# RabbitMQ, Valkey, MongoDB, nginx, versitygw and curl; with `--monitoring`, Prometheus, Alertmanager and, if
# `install.sh` has built it, the adapter; with `--mongosh`, MongoDB with its real shell from npm.
# Builds again only when an input has changed. Needs root, Debian, and `install.sh` before it.
set -euo pipefail
shopt -s inherit_errexit
case ${1:-} in
  '') archive=images ;;
  --monitoring | --mongosh) archive=${1#--} ;;
  -h | --help) sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"; exit 0 ;;
  *) echo "stand-ins.sh: unknown option $1; try --help" >&2; exit 2 ;;
esac

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${MAREA_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/marea}
# shellcheck source=libs/testing/testkit/servers/debian.sh
source "$here/debian.sh"
folder=$cache/stand-ins
release=trixie
# Debian's nginx is older than 1.27.3, so it lacks `resolve`, which the gateway of Compose needs.
nginx=1.29.7
mongosh=2.12.0
search_path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

say() { printf '[stand-ins] %s\n' "$*" >&2; }
fail() { say "$@"; exit 1; }

# --- Debian packages ----------------------------------------------------------------------------
# unpack LAYER: unpacks the downloaded packages of a layer, except those that the layer `base` contains.
unpack() {
  local package
  for package in "packages/$1"/*.deb; do
    [[ $1 == base || ! -e packages/base/${package##*/} ]] || continue
    unpack_package "$package" "$1"
  done
}

# add_packages LAYER PACKAGE…: adds packages with their dependencies.
add_packages() {
  download_packages "packages/$1" "${@:2}"
  unpack "$1"
}

# add_package_alone LAYER PACKAGE: adds a package without its dependencies.
add_package_alone() {
  mkdir -p "packages/$1/$2"
  (cd "packages/$1/$2" && apt_get download "$2")
  mv "packages/$1/$2"/*.deb "packages/$1/"
  unpack "$1"
}

# --- Layers and images --------------------------------------------------------------------------
# A layer is a folder in the working directory until `pack_layer` turns it into an archive.

# add_user LAYER NAME UID GID HOME
add_user() {
  echo "$2:x:$3:$4::$5:/bin/sh" >>"$1/etc/passwd"
  echo "$2:x:$4:" >>"$1/etc/group"
}

add_entry_point() { install "$here/stand-ins/$1" "$1/usr/local/bin/docker-entrypoint.sh"; }

pack_layer() {
  tar -C "$1" --numeric-owner --sort=name -cf "out/$1.tar" .
  openssl dgst -sha256 -r "out/$1.tar" | cut -d' ' -f1 >"$1.digest"
}

# add_image NAME LAYER SETTINGS: adds an image of `base` and LAYER. SETTINGS is its `config`, written for jq.
add_image() {
  pack_layer "$2"
  jq -n --arg architecture "$(dpkg --print-architecture)" --arg path "$search_path" \
    --arg base "sha256:$(<base.digest)" --arg layer "sha256:$(<"$2.digest")" \
    "{\$architecture, os: \"linux\", rootfs: {type: \"layers\", diff_ids: [\$base, \$layer]},
      config: ($3 | .Env += [\"PATH=\" + \$path] | .Labels = {\"dev.marea.stand-in\": \"true\"})}" >"out/$2.json"
  jq -n --arg name "$1" --arg layer "$2" \
    '{Config: "\($layer).json", RepoTags: [$name], Layers: ["base.tar", "\($layer).tar"]}' >>manifests
}

build_base() {
  local program
  create_root base
  add_packages base bash busybox gosu libc-bin libpcre2-8-0 libssl3t64 libstdc++6 zlib1g
  for program in $(chroot base busybox --list); do
    [[ -e base/usr/bin/$program || -e base/usr/sbin/$program ]] || ln -s busybox "base/usr/bin/$program"
  done
  # Debian's BusyBox shell prefers its built-in programs to those on PATH.
  ln -sf bash base/usr/bin/sh
  echo 'hosts: files dns' >base/etc/nsswitch.conf
  install -d -m 1777 base/tmp
  install -d base/{root,run}
  pack_layer base
}

build_rabbitmq() {
  local program
  create_root rabbitmq
  add_packages rabbitmq erlang-{base,crypto,eldap,inets,mnesia,os-mon,parsetools,public-key,runtime-tools,ssl} \
    erlang-{syntax-tools,tools,xmerl}
  mkdir rabbitmq/opt
  cp -RL "$broker" rabbitmq/opt/rabbitmq
  sed -i 's/^SYS_PREFIX=.*/SYS_PREFIX=/' rabbitmq/opt/rabbitmq/sbin/rabbitmq-defaults
  for program in rabbitmqctl rabbitmq-{defaults,diagnostics,env,plugins,queues,server,upgrade}; do
    ln -s "/opt/rabbitmq/sbin/$program" rabbitmq/usr/local/bin/
  done
  add_user rabbitmq rabbitmq 999 999 /var/lib/rabbitmq
  install -d -o 999 -g 999 -m 1777 rabbitmq/{etc/rabbitmq,etc/rabbitmq/conf.d,var/lib/rabbitmq,var/log/rabbitmq}
  printf '%s\n' 'loopback_users.guest = false' 'log.console = true' >rabbitmq/etc/rabbitmq/conf.d/10-defaults.conf
  echo '[rabbitmq_management,rabbitmq_prometheus].' >rabbitmq/etc/rabbitmq/enabled_plugins
  chown -R 999:999 rabbitmq/etc/rabbitmq
  add_entry_point rabbitmq
  add_image rabbitmq:4.1-management rabbitmq '{Entrypoint: ["docker-entrypoint.sh"], Cmd: ["rabbitmq-server"],
    Env: ["HOME=/var/lib/rabbitmq", "LANG=C.UTF-8", "LC_ALL=C.UTF-8"], Volumes: {"/var/lib/rabbitmq": {}}}'
}

build_valkey() {
  create_root valkey
  add_packages valkey valkey-server
  rm -f valkey/usr/bin/valkey-benchmark
  add_user valkey valkey 999 1000 /home/valkey
  install -d -o 999 -g 1000 -m 1777 valkey/data
  add_entry_point valkey
  add_image valkey/valkey:8.1-alpine valkey '{Entrypoint: ["docker-entrypoint.sh"], Cmd: ["valkey-server"],
    WorkingDir: "/data"}'
}

# Replaces the script that can only ping. Node.js and the shell would double the size of the image for all other tests.
add_mongosh() {
  add_packages mongo nodejs
  PATH=$PATH:$cache/nodejs/links npm install --prefix mongo/opt/mongosh --ignore-scripts --omit optional --no-audit \
    --no-fund --loglevel error "mongosh@$mongosh"
  ln -sf /opt/mongosh/node_modules/mongosh/bin/mongosh.js mongo/usr/local/bin/mongosh
}

build_mongo() {
  local prefix library
  prefix=$(dirname "$(dirname "$mongod")")
  create_root mongo
  # The program finds its libraries in ../lib.
  mkdir -p mongo/opt/mongodb/{bin,lib}
  strip -o mongo/opt/mongodb/bin/mongod "$mongod"
  for library in $(ldd "$mongod" | awk -v prefix="$prefix/" 'index($3, prefix) == 1 { print $3 }'); do
    strip -o "mongo/opt/mongodb/lib/${library##*/}" "$library"
  done
  ln -s /opt/mongodb/bin/mongod mongo/usr/local/bin/
  install "$here"/stand-ins/{mongosh,mongo-command} mongo/usr/local/bin/
  [[ $archive != mongosh ]] || add_mongosh
  add_user mongo mongodb 999 999 /data/db
  install -d -o 999 -g 999 mongo/data/{db,configdb}
  add_entry_point mongo
  add_image mongo:8.0 mongo '{Entrypoint: ["docker-entrypoint.sh"], Cmd: ["mongod"],
    Env: ["HOME=/data/db", "GLIBC_TUNABLES=glibc.pthread.rseq=0"], Volumes: {"/data/db": {}, "/data/configdb": {}}}'
}

build_nginx() {
  create_root nginx
  # The layer `base` has the libraries that it needs.
  micromamba create --yes --quiet --override-channels --channel conda-forge --no-deps --prefix "$work/conda" "nginx=$nginx"
  install conda/sbin/nginx nginx/usr/sbin/
  install -D -m 0644 -t nginx/etc/nginx conda/etc/nginx/mime.types
  add_user nginx nginx 101 101 /var/cache/nginx
  add_entry_point nginx
  add_image nginxinc/nginx-unprivileged:1.29-alpine nginx '{Entrypoint: ["docker-entrypoint.sh"],
    Cmd: ["nginx", "-g", "daemon off;"], User: "101", StopSignal: "SIGQUIT"}'
}

build_versitygw() {
  create_root versitygw
  strip -o versitygw/usr/local/bin/versitygw "$cache/bin/versitygw"
  add_image ghcr.io/versity/versitygw:v1.8.0 versitygw '{Entrypoint: ["/usr/local/bin/versitygw"]}'
}

build_curl() {
  create_root curl
  add_packages curl curl
  add_user curl curl_user 100 101 /home/curl_user
  install -d -o 100 -g 101 curl/home/curl_user
  add_entry_point curl
  add_image curlimages/curl:8.16.0 curl '{Entrypoint: ["docker-entrypoint.sh"], Cmd: ["curl"], User: "curl_user",
    WorkingDir: "/home/curl_user"}'
}

build_prometheus() {
  create_root prometheus
  # Its dependencies serve only the web page.
  add_package_alone prometheus prometheus
  install -d -o 65534 -g 65534 prometheus/prometheus
  add_image prom/prometheus:v3.5.0 prometheus '{Entrypoint: ["/bin/prometheus"], User: "nobody",
    Cmd: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"],
    WorkingDir: "/prometheus", Volumes: {"/prometheus": {}}}'
}

build_alertmanager() {
  create_root alertmanager
  add_package_alone alertmanager prometheus-alertmanager
  mv alertmanager/usr/bin/{prometheus-,}alertmanager
  install -d -o 65534 -g 65534 alertmanager/alertmanager
  add_image prom/alertmanager:v0.28.1 alertmanager '{Entrypoint: ["/bin/alertmanager"], User: "nobody",
    Cmd: ["--config.file=/etc/alertmanager/alertmanager.yml", "--storage.path=/alertmanager"],
    WorkingDir: "/alertmanager", Volumes: {"/alertmanager": {}}}'
}

build_adapter() {
  create_root adapter
  install "$cache/bin/prometheus-adapter" adapter/adapter
  add_image registry.k8s.io/prometheus-adapter/prometheus-adapter:v0.12.0 adapter '{Entrypoint: ["/adapter"],
    User: "65534"}'
}

# --- Main ---------------------------------------------------------------------------------------
programs=()
if [[ $archive != monitoring ]]; then
  images=(rabbitmq valkey mongo nginx versitygw curl)
  [[ $archive != mongosh ]] || images=(mongo)
  mongod=$(PATH=$cache/bin:$PATH command -v mongod) || fail "mongod is missing; run $here/install.sh"
  mongod=$(realpath "$mongod")
  [[ -x $cache/bin/versitygw ]] || fail "versitygw is missing; run $here/install.sh"
  broker=$(realpath -e "$cache/rabbitmq/lib/rabbitmq") || fail "RabbitMQ is missing; run $here/install.sh"
  programs=("$mongod" "$cache/bin/versitygw" "$broker/sbin/rabbitmq-server")
else
  images=(prometheus alertmanager)
  [[ ! -x $cache/bin/prometheus-adapter ]] || { images+=(adapter); programs=("$cache/bin/prometheus-adapter"); }
fi
stamp=$({
  cat "$here/stand-ins.sh" "$here/debian.sh" "$here"/stand-ins/*
  for program in "${programs[@]}"; do stat --dereference --format '%n %s %Y' "$program"; done
} | sha256sum)

mkdir -p "$folder"
exec 9>"$folder/$archive.lock"
flock 9
if [[ ! -e $folder/$archive.tar || $(cat "$folder/$archive.stamp" 2>/dev/null) != "$stamp" ]]; then
  [[ $(id -u) -eq 0 ]] || fail 'only root can build the images, because their files have several owners'
  say "building ${images[*]}"
  work=$folder/$archive.work
  rm -rf "$work"
  trap 'rm -rf "$work"' EXIT
  umask 022
  mkdir -p "$work/out"
  cd "$work"
  {
    prepare_apt "$release"
    build_base
    for image in "${images[@]}"; do "build_$image"; done
  } >&2
  jq --slurp . manifests >out/manifest.json
  (cd out && tar -cf ../archive.tar -- *)
  mv archive.tar "$folder/$archive.tar"
  echo "$stamp" >"$folder/$archive.stamp"
fi
echo "$folder/$archive.tar"
