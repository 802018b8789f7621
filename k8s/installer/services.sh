# shellcheck shell=bash disable=SC2154 # the scripts set the variables
# Part of k8s/install, uninstall, team and change-password: reaches the cluster, and Marea's services as their administrator.

# Storage for the runs of a tenant on one cluster. Below the 4 GiB of the volume in task-servers/servers.yaml.
# shellcheck disable=SC2034 # both scripts use it
TENANT_STORAGE_BYTES=$((3 << 30))

say() { printf '%s\n' "$*" >&2; }
fail() { say "$script: $1"; exit "${2:-1}"; }
cluster() { kubectl --context "$context" "$@"; }
in_marea() { cluster --namespace marea "$@"; }
read_secret() { in_marea get secret "$1" -o "go-template={{index .data \"$2\" | base64decode}}"; }

# Sets `work`, a temporary folder.
create_work_folder() {
  work=$(mktemp -d) forwarder='' probe_namespace=''
  trap '[[ -z $forwarder ]] || kill "$forwarder" 2>/dev/null || true; delete_probe || true; rm -rf "$work"' EXIT
}

# Deletes the pods with which isolation.sh tests the network.
delete_probe() {
  [[ -z $probe_namespace ]] || cluster delete namespace "$probe_namespace" --wait=false >/dev/null
  probe_namespace=''
}

# Sets `context` unless an option has.
find_context() {
  command -v kubectl >/dev/null || fail 'kubectl is not installed'
  [[ -n $context ]] || context=$(kubectl config current-context 2>/dev/null) ||
    fail 'your kubeconfig has no current context; create a cluster, for example with: kind create cluster'
}

# find_programs VERSION: sets `context` and `marea`, whose version must begin like this.
find_programs() {
  local target=${CARGO_TARGET_DIR:-$here/../target}
  find_context

  # The one on the path may be the light binary, which cannot create tenants.
  for marea in marea "$target/release/marea" "$target/debug/marea"; do
    if [[ $("$marea" --version 2>/dev/null) == "marea $1"* ]] && "$marea" tenant --help >/dev/null 2>&1; then return; fi
  done
  fail "the full binary of marea${1:+ ${1}x} is missing; build it in this repository with: cargo build --workspace --bin marea"
}

# Forwards a free port to `front`, and sets `server`.
connect() {
  local deadline=$((SECONDS + 60))
  kubectl --context "$context" --namespace marea port-forward --address 127.0.0.1 service/front :8080 >"$work/forward" 2>&1 &
  forwarder=$!
  until server=$(grep -Eo -m 1 '127\.0\.0\.1:[0-9]+ ->' "$work/forward" 2>/dev/null); do
    { ((SECONDS < deadline)) && kill -0 "$forwarder" 2>/dev/null; } || fail "cannot forward a port: $(cat "$work/forward")"
    sleep 0.2
  done
  server=http://${server% ->}
}

# run_marea SECRET ARGUMENT…: runs the command line with the token in a Secret.
run_marea() {
  local token
  token=$(read_secret "$1" token) || return
  MAREA_SERVER=$server MAREA_TOKEN=$token NO_PROXY=127.0.0.1 no_proxy=127.0.0.1 "$marea" "${@:2}"
}

# ensure_tenant NAME OPTION…: creates a tenant. An existing one keeps its settings. Hides the warning
# about a missing namespace, which the tenant `grafana` does not need.
ensure_tenant() {
  local tenants
  tenants=$(run_marea marea-admin tenant list --output name)
  grep -qx "$1" <<<"$tenants" || run_marea marea-admin tenant set "$@" >/dev/null 2>"$work/errors" ||
    fail "$(cat "$work/errors")"
}

# Hides the advice to store the token, which the caller does.
create_token() {
  run_marea marea-admin token create --note "$script" "$@" 2>"$work/errors" || fail "$(cat "$work/errors")"
}
