#!/bin/sh
# Runs in the client's pod. Both policies allow port 8080; only the server's refuses 8081, and only the client's 8082.
set -eu

# Seconds that the server may need longer than the client to start.
START_TIMEOUT=120
# Seconds that the network may need to enforce a new policy.
ENFORCEMENT_TIMEOUT=30

is_open() { timeout 3 wget -q -Y off -O /dev/null "http://network-probe-server:$1" 2>/dev/null; }

# The allowed port comes first and last, so a server that starts or ends meanwhile does not look like a policy.
is_enforced() { is_open 8080 && ! is_open 8081 && ! is_open 8082 && is_open 8080; }

# repeat SECONDS COMMAND…: repeats a command until it succeeds, or the time is over.
repeat() {
  deadline=$(($(date +%s) + $1))
  shift
  until "$@"; do
    [ "$(date +%s)" -lt "$deadline" ] || return 1
    sleep 1
  done
}

if ! repeat "$START_TIMEOUT" is_open 8080; then
  echo "a pod cannot reach a Service although the NetworkPolicies allow it, so Marea could not reach its stores." \
    "Repair the cluster's network plugin or its DNS"
  exit 1
fi

if ! repeat "$ENFORCEMENT_TIMEOUT" is_enforced; then
  echo "the network does not enforce NetworkPolicies, so the pods of tenants could reach Marea's stores and each other." \
    "Use a network plugin that enforces them, such as Calico or Cilium; with minikube: minikube start --cni calico." \
    "For a trial by one person, add $TRIAL_OPTION"
  exit 1
fi

echo 'the network enforces NetworkPolicies'
