# shellcheck shell=bash
# Installs and runs a Docker engine for docker/try-build and docker/try-compose. Its containers are in a cgroup with the name
# of the temporary folder `work`.
cache=${MAREA_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/marea}
engine=$cache/docker
# The oldest and the newest Compose 2 or later on conda-forge. Only the old one builds images: the new one needs
# Buildx 0.17, but Debian's is older, and conda-forge's reports no version.
old_compose=2.26.0
new_compose=5.5.1

step() { printf '[%s] %3d s: %s\n' "${0##*/}" "$SECONDS" "$*" >&2; }
fail() { step "FAILED: $*"; exit 1; }

# wait_for NAME COMMAND…: repeats a command until it succeeds, for at most WAIT_SECONDS, by default 90.
wait_for() {
  local deadline=$((SECONDS + ${WAIT_SECONDS:-90}))
  until "${@:2}" >"$work/last-attempt" 2>&1; do
    ((SECONDS < deadline)) || fail "waited ${WAIT_SECONDS:-90} s for $1: $(tail -n 20 "$work/last-attempt")"
    sleep 0.5
  done
}

# Unpacks Debian's packages without installing them, because they would start services.
install_engine() {
  local package folder
  if [[ $(cat "$engine/debian/whole" 2>/dev/null) != buildx ]]; then
    step 'installing Docker'
    rm -rf "$engine/debian"
    mkdir -p "$engine/debian"
    apt-get -qq update
    (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download {docker.io,docker-cli,docker-buildx,containerd}/trixie \
      iptables libxtables12 libnftnl11 libmnl0 libnetfilter-conntrack3 libnfnetlink0)
    for package in "$work"/*.deb; do dpkg -x "$package" "$engine/debian"; done
    for package in iptables ip6tables; do ln -sf xtables-nft-multi "$engine/debian/usr/sbin/$package"; done
    echo buildx >"$engine/debian/whole"
  fi
  # The runc of trixie needs a newer C library than Debian 12 has.
  for package in runc docker-compose={"$old_compose","$new_compose"}; do
    folder=$engine/${package/=/-}
    [[ ! -e $folder/whole ]] || continue
    step "installing $package"
    rm -rf "$folder"
    micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$folder" "$package"
    touch "$folder/whole"
  done
}

use_compose() {
  ln -sf "$engine/docker-compose-$1/bin/docker-compose" "$DOCKER_CONFIG/cli-plugins/"
  step "using Compose $1"
}

# Keeps the engine from changing the machine. It would raise kernel limits, load modules and add an AppArmor profile.
isolate() {
  [[ $$ -eq 1 ]] || fail 'the engine runs only in namespaces of its own'
  mount --make-rprivate /
  mount --make-rshared /
  mount -t tmpfs tmpfs /run
  [[ ! -d /lib/modules ]] || mount -t tmpfs tmpfs /lib/modules
  mount --make-private /proc
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  export container=marea-trial
  ip link set lo up
}

start_engine() {
  local libraries
  libraries=$(dirname "$engine"/debian/usr/lib/*/xtables)
  export PATH=$engine/debian/usr/bin:$engine/debian/usr/sbin:$engine/runc/bin:$PATH:/usr/sbin
  export DOCKER_HOST=unix:///run/docker.sock DOCKER_CONFIG=$work/client
  unset DOCKER_CONTEXT DOCKER_TLS_VERIFY {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
  mkdir -p "$DOCKER_CONFIG/cli-plugins"
  cat >"$work/containerd.toml" <<END
version = 2
root = "$work/containerd"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
END
  # The low limit for open files that systemd gives to services. No DNS server listens on 127.0.0.1, so unknown names
  # fail at once, as they do on a machine with a network.
  jq -n --argjson most "$(ulimit -Hn)" \
    '{"default-ulimits": {nofile: {Name: "nofile", Soft: 1024, Hard: $most}}, dns: ["127.0.0.1"]}' >"$work/daemon.json"
  containerd --config "$work/containerd.toml" >"$work/containerd.log" 2>&1 &
  wait_for 'containerd' test -S /run/containerd/containerd.sock
  LD_LIBRARY_PATH=$libraries XTABLES_LIBDIR=$libraries/xtables \
    dockerd --config-file "$work/daemon.json" --data-root "$work/data" --containerd /run/containerd/containerd.sock \
    --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/${work##*/}" >"$work/dockerd.log" 2>&1 &
  wait_for 'Docker' docker version
}

# Creates the folder `work`, and installs the engine. Everything but its programs is removed when the script ends.
prepare_engine() {
  [[ $(id -u) -eq 0 ]] || fail 'only root can run a Docker engine'
  work=$(mktemp -d -t "${0##*/}-XXXXXX")
  trap remove_engine EXIT
  install_engine
}

# run_in_namespaces ARGUMENT…: starts this script again with `--inside`, the folder `work` and the arguments.
run_in_namespaces() {
  # Runs in the background, so that a signal interrupts `wait`.
  unshare --net --mount --pid --uts --ipc --fork --mount-proc --kill-child "$BASH" "$0" --inside "$work" "$@" <&0 &
  namespaces=$!
  wait "$namespaces"
}

remove_engine() {
  local first folder
  # The kernel ends all processes of the namespaces with the first one.
  if [[ -n ${namespaces:-} ]] && first=$(pgrep -P "$namespaces"); then
    kill -KILL "$first"
    wait "$namespaces" || true
  fi
  for folder in /sys/fs/cgroup/"${work##*/}" /sys/fs/cgroup/*/"${work##*/}"; do
    [[ ! -d $folder ]] || find "$folder" -depth -type d -delete
  done
  rm -rf "$work"
}
