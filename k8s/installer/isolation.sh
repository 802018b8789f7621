# shellcheck shell=bash disable=SC2154 # k8s/install sets the variables
# Part of k8s/install: runs ../network-probe in a temporary namespace. The API server accepts policies even if nothing
# enforces them.

# Most seconds for the probe to pull its image, start and decide.
PROBE_TIMEOUT=300

in_probe() { cluster --namespace "$probe_namespace" "$@"; }

# Starts the probe with the image that the overlay gives `front`, and sets `probe_namespace`.
start_probe() {
  local image
  image=$(kubectl kustomize "$here/overlays/$overlay" |
    kubectl patch --local --type merge --patch '{}' --filename - -o \
      'go-template={{if and (eq .kind "Deployment") (eq .metadata.name "front")}}{{(index .spec.template.spec.containers 0).image}}{{end}}')

  probe_namespace=$(cluster create --filename - -o 'jsonpath={.metadata.name}' <<END
apiVersion: v1
kind: Namespace
metadata:
  generateName: marea-probe-
  labels: {marea.dev/part: probe, pod-security.kubernetes.io/enforce: restricted}
END
  )
  kubectl kustomize "$here/network-probe" | sed "s|image: .*|image: $image|" | in_probe create --filename - >/dev/null
}

# Prints the phase of the probe's pod when it has ended.
await_probe() {
  local seconds=$((timeout < PROBE_TIMEOUT ? timeout : PROBE_TIMEOUT)) start=$SECONDS phase
  while true; do
    phase=$(in_probe get pods --selector app.kubernetes.io/name=network-probe -o 'jsonpath={.items[*].status.phase}') || return
    [[ $phase != Succeeded && $phase != Failed ]] || { echo "$phase"; return; }
    ((SECONDS - start < seconds)) || break
    sleep 2
  done
  in_probe get events --field-selector type=Warning --sort-by lastTimestamp | tail -n 15 >&2
  fail "cannot test the network, because the test has not ended after $seconds s. Fix the cause, and run k8s/install again. For a trial by one person, add --no-isolation"
}

# Refuses a network on which the pods of tenants could reach the stores and each other.
check_isolation() {
  local phase verdict
  [[ $wants_isolation == true ]] || return 0
  say 'Testing whether the network enforces policies'

  start_probe
  phase=$(await_probe)
  if [[ $phase == Failed ]]; then
    verdict=$(in_probe logs job/network-probe) || true
    fail "${verdict:-the test of the network has ended without a result; run k8s/install again}"
  fi
  delete_probe
}
