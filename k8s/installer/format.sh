# shellcheck shell=bash disable=SC2154 # the scripts set the variables
# Part of k8s/install: changes the stored format. base/format.patch.yaml makes the new pods wait for the end of the old ones.

# Sets `format`, that of this checkout. Refuses to replace services of a newer one.
check_format() {
  local installed
  format=$(sed -n 's/^  labels: {marea.dev\/format: "\([0-9]*\)"}$/\1/p' "$here/base/format.patch.yaml")
  installed=$(in_marea get deployment entrypoint --ignore-not-found -o 'jsonpath={.metadata.labels.marea\.dev/format}')
  [[ ! $installed =~ ^[1-9][0-9]*$ ]] || ((installed <= format)) ||
    fail "the installation has the stored format $installed, but this version reads only formats up to $format. Use the newer version, or see docs/operation/upgrade.md#go-back"
}

# Prints the selector of the services' pods and ReplicaSets of other formats.
select_old_services() {
  local names
  names=$(in_marea get deployments --selector "marea.dev/format=$format" -o 'jsonpath={.items[*].metadata.name}') || return
  echo "app.kubernetes.io/part-of=marea,app.kubernetes.io/name in (${names// /,}),marea.dev/format!=$format"
}

# Ends the pods of other formats. Call it after the Deployments are applied, or they would start such pods again.
stop_old_services() {
  local selector deleted
  selector=$(select_old_services) || return
  deleted=$(in_marea delete replicasets --wait=false -o name --selector "$selector") || return
  [[ $deleted != *replicaset* ]] ||
    say "The stored format changes to $format, so the old services stop before the new ones start. Accepted work waits in the queues."
}

# Names the old pods for which the new ones wait. On a lost node, they stay until somebody deletes them by force.
describe_old_pods() {
  local selector pods
  selector=$(select_old_services) || return
  pods=$(in_marea get pods --selector "$selector" -o 'jsonpath={.items[*].metadata.name}') || return
  [[ -z $pods ]] || echo "; these old pods must end first: ${pods// /, }"
}
