# shellcheck shell=bash disable=SC2154,SC2016 # k8s/install and k8s/team set the variables; templates have their own
# Part of k8s/install and k8s/team: writes the objects of tenants. A team is a tenant that k8s/team has created; the
# others come from manifests. `has_shares` says whether the cluster has fair shares.

# Pattern of an amount of Kubernetes.
# shellcheck disable=SC2034 # both scripts use it
QUANTITY='[0-9]{1,15}(\.[0-9]{1,3})?(m|k|[MGTP]|[KMGTP]i)?'
# With fair shares, the number of pods that a tenant may have, including those that wait.
MAX_QUEUED_PODS=1000
# Services that have to know the namespace of each tenant.
WATCHING_SERVICES='cluster-applier autoscaler versions'

tenant_cluster() { kubectl --context "$tenant_context" "$@"; }
apply_objects() { tenant_cluster apply --server-side --force-conflicts "$@" >/dev/null; }

# create_overlay PATH…: empties the folder $work/part, and links folders of k8s into it, because Kustomize accepts no
# absolute paths.
create_overlay() {
  local path
  rm -rf "$work/part"
  mkdir "$work/part"
  for path in "$@"; do ln -s "$here/$path" "$work/part/${path##*/}"; done
}

# list_namespaces LABEL: prints the namespaces with this label, except those that are being deleted.
list_namespaces() {
  tenant_cluster get namespaces --selector "$1=true" --field-selector status.phase=Active -o 'jsonpath={.items[*].metadata.name}'
}

# Sets `has_shares`.
detect_shares() {
  local found
  found=$(tenant_cluster get customresourcedefinition cohorts.kueue.x-k8s.io --ignore-not-found -o name)
  [[ -z $found ]] || found=$(tenant_cluster get cohorts.kueue.x-k8s.io marea --ignore-not-found -o name)
  if [[ -n $found ]]; then has_shares=true; else has_shares=false; fi
}

# read_quota NAMESPACE: sets `cpu`, `memory`, `gpu`, `pods`, `share` and `worker_memory`; an empty amount has no limit. A
# new tenant gets the amounts of tenants/base. With fair shares, the amounts are in annotations of the ResourceQuota.
read_quota() {
  local template='' pair line
  for pair in cpu=requests.cpu memory=requests.memory gpu=requests.nvidia.com/gpu pods=pods share=-; do
    template+="{{with index \$hard \"${pair#*=}\"}}{{.}}{{else}}{{with index \$notes \"marea.dev/${pair%=*}\"}}{{.}}{{end}}{{end}},"
  done
  # `index` fails on a missing map, so another one stands in.
  template='{{if eq .kind "ResourceQuota"}}{{$hard := or .spec.hard .spec}}{{$notes := or .metadata.annotations .spec}}'$template'{{end}}'
  line=$(tenant_cluster get resourcequota tenant --namespace "$1" --ignore-not-found -o "go-template=$template")
  [[ -n $line ]] ||
    line=$(kubectl patch --local --type merge --patch '{}' --filename "$here/tenants/base/quota.yaml" -o "go-template=$template")
  IFS=, read -r cpu memory gpu pods share _ <<<"$line"
  share=${share:-1}
  template='jsonpath={.spec.limits[0].max.memory}'
  worker_memory=$(tenant_cluster get limitrange tenant --namespace "$1" --ignore-not-found -o "$template")
  [[ -n $worker_memory ]] ||
    worker_memory=$(kubectl patch --local --type merge --patch '{}' --filename "$here/tenants/base/quota.yaml" -o "$template")
}

# Prints a patch that writes `worker_memory` into a LimitRange. Kubernetes would keep the old amount as the default.
describe_limits() {
  echo "- {op: add, path: /spec/limits/0/max, value: {memory: \"$worker_memory\"}}"
  echo "- {op: add, path: /spec/limits/0/default, value: {memory: \"$worker_memory\"}}"
}

quote_or_null() { if [[ -n $1 ]]; then echo "\"$1\""; else echo null; fi; }

# Prints a patch that writes the amounts of read_quota into a ResourceQuota. fair-share/queues says why they are not
# its own limits if the cluster has fair shares.
describe_quota() {
  local notes="marea.dev/share: \"$share\"" hard='' pair name
  for pair in cpu=requests.cpu memory=requests.memory gpu=requests.nvidia.com/gpu pods=pods; do
    name=${pair%=*}
    if [[ $has_shares == true ]]; then
      [[ -z ${!name} ]] || notes+=", marea.dev/$name: \"${!name}\""
      hard+="${pair#*=}: null, "
    else
      hard+="${pair#*=}: $(quote_or_null "${!name}"), "
    fi
  done
  [[ $has_shares == false ]] || hard+="count/pods: \"$MAX_QUEUED_PODS\""
  echo "---"
  echo "{apiVersion: v1, kind: ResourceQuota, metadata: {name: tenant, annotations: {$notes}}, spec: {hard: {$hard}}}"
}

# apply_queues NAMESPACE: writes the tenant's queues, for all resources of the Cohort.
apply_queues() {
  local resources resource limit quotas='' uid
  resources=$(tenant_cluster get cohorts.kueue.x-k8s.io marea -o 'jsonpath={.spec.resourceGroups[0].coveredResources[*]}')
  uid=$(tenant_cluster get namespace "$1" -o 'jsonpath={.metadata.uid}')
  for resource in $resources; do
    case $resource in
      cpu | memory | pods) limit=${!resource} ;;
      nvidia.com/gpu) limit=$gpu ;;
      *) limit='' ;;
    esac
    quotas+="{name: $resource, nominalQuota: \"0\"${limit:+, borrowingLimit: \"$limit\"}}, "
  done
  create_overlay fair-share/queues
  cat >"$work/part/kustomization.yaml" <<END
resources: [queues]
patches:
  - target: {kind: ClusterQueue}
    patch: |-
      - {op: replace, path: /metadata/name, value: marea-$1}
      - {op: add, path: /metadata/ownerReferences, value: [{apiVersion: v1, kind: Namespace, name: "$1", uid: "$uid"}]}
      - {op: replace, path: /spec/namespaceSelector/matchLabels/kubernetes.io~1metadata.name, value: "$1"}
      - {op: replace, path: /spec/fairSharing/weight, value: "$share"}
      - {op: replace, path: /spec/resourceGroups/0/coveredResources, value: [${resources// /, }]}
      - {op: replace, path: /spec/resourceGroups/0/flavors/0/resources, value: [$quotas]}
  - target: {kind: LocalQueue}
    patch: |-
      - {op: replace, path: /metadata/namespace, value: "$1"}
  - target: {kind: LocalQueue, name: marea|default}
    patch: |-
      - {op: replace, path: /spec/clusterQueue, value: marea-$1}
END
  apply_objects --kustomize "$work/part"
}

# apply_team NAMESPACE: writes all objects of a team, with the amounts of read_quota.
apply_team() {
  local found
  found=$(tenant_cluster get namespace "$1" --ignore-not-found -o name)
  # The queues must hold the limits before the ResourceQuota gives them up. A new namespace has no pods.
  [[ $has_shares == false || -z $found ]] || apply_queues "$1"
  create_overlay tenants/base deployments/task-servers
  describe_quota >"$work/part/quota.yaml"
  describe_limits >"$work/part/limits.yaml"
  cat >"$work/part/kustomization.yaml" <<END
namespace: "$1"
resources: [base]
components: [$([[ $tenant_context == "$context" ]] || echo task-servers)]
patches:
  - {target: {kind: ResourceQuota}, path: quota.yaml}
  - {target: {kind: LimitRange}, path: limits.yaml}
  - {target: {kind: Namespace}, patch: '- {op: add, path: /metadata/labels/marea.dev~1team, value: "true"}'}
END
  apply_objects --kustomize "$work/part"
  [[ $has_shares == false || -n $found ]] || apply_queues "$1"
}

# patch_tenant NAMESPACE: writes the amounts of read_quota for a tenant that comes from manifests.
patch_tenant() {
  local found
  [[ $has_shares == false ]] || apply_queues "$1"
  found=$(tenant_cluster get resourcequota tenant --namespace "$1" --ignore-not-found -o name)
  [[ -z $found ]] || tenant_cluster patch "$found" --namespace "$1" --type merge --patch "$(describe_quota)" >/dev/null
}

# Brings all teams up to date with tenants/base, and gives every tenant its queues.
update_tenants() {
  local teams tenants namespace
  teams=$(list_namespaces marea.dev/team)
  tenants=$(list_namespaces marea.dev/tenant-namespace)
  for namespace in $tenants; do
    read_quota "$namespace"
    if [[ " $teams " == *" $namespace "* ]]; then
      apply_team "$namespace"
    elif [[ $has_shares == true ]]; then
      patch_tenant "$namespace"
    fi
  done
}

# Writes the list of teams for the services (tenants/teams), and replaces their pods if it has changed.
announce_teams() {
  local teams known service
  teams=$(list_namespaces marea.dev/team)
  known=$(in_marea get configmap marea-teams --ignore-not-found -o name)
  [[ -n $teams$known ]] || return 0
  teams=${teams:+ $teams}
  in_marea apply --server-side --force-conflicts --filename - >/dev/null <<END
apiVersion: v1
kind: ConfigMap
metadata: {name: marea-teams}
data: {TEAMS_AFTER_COMMAS: "${teams// /,}", TEAMS_AFTER_PLUSES: "${teams// /+}"}
END
  for service in $WATCHING_SERVICES; do
    in_marea patch deployment "$service" --patch "spec: {template: {metadata: {annotations: {marea.dev/teams: \"${teams# }\"}}}}" >/dev/null
  done
}
