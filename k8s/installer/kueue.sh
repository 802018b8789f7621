# shellcheck shell=bash disable=SC2154,SC2016 # k8s/install sets the variables; templates have their own
# Part of k8s/install: installs Kueue, and sets the capacity that the tenants share.

# Part of the nodes that tenants do not get. It is for the coordinators of runs, and for further pods of Marea.
RESERVE_PERCENT=10
# Taints that workers tolerate, or that pass. Nodes with other taints do not count.
USABLE_TAINTS='gpu|spot|preemptible|scalesetpriority|^node\.kubernetes\.io/'
KUEUE_NEEDS='fairSharing, the integrations batch/job and pod for the namespaces of tenants, and no manageJobsWithoutQueueName'

# Sets `has_shares`, and `kueue_owner` to `marea`, `other` or nothing. Refuses a Kueue that is too old.
check_fair_shares() {
  local found
  detect_shares
  [[ $wants_kueue == false ]] || has_shares=true
  [[ -z $capacity || $has_shares == true ]] || fail '--capacity needs --fair-share' 2
  [[ $wants_kueue == true ]] || return 0
  found=$(cluster get customresourcedefinition clusterqueues.kueue.x-k8s.io --ignore-not-found \
    -o 'jsonpath={.spec.versions[?(@.served==true)].name} part={.metadata.labels.marea\.dev/part}')
  case $found in
    '') kueue_owner='' ;;
    *part=kueue) kueue_owner=marea ;;
    *v1beta2*) kueue_owner=other ;;
    *) fail "the cluster's Kueue lacks the API version v1beta2; upgrade it to 0.17 or later" ;;
  esac
}

# Installs or upgrades Kueue, unless somebody else has installed it.
provide_kueue() {
  if [[ $kueue_owner == other ]]; then
    say "The cluster has its own Kueue, which stays as it is. Its configuration needs $KUEUE_NEEDS. See k8s/fair-share/kueue/config.yaml."
    check_admission
    return
  fi
  say 'Installing Kueue'
  create_overlay fair-share/release fair-share/kueue
  [[ -z $kueue ]] || cp "$kueue" "$work/part/manifests.yaml"
  {
    if [[ -z $kueue ]]; then echo 'resources: [release]'; else printf 'resources: [manifests.yaml]\ncomponents: [kueue]\n'; fi
    # Like the requests in overlays/single, this leaves room for tasks on two cores.
    echo 'patches:'
    echo '  - target: {kind: Deployment}'
    echo "    patch: '- {op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 100m}'"
  } >"$work/part/kustomization.yaml"
  kubectl kustomize "$work/part" >"$work/kueue.yaml" ||
    fail "cannot read Kueue's release manifest. Download the file in k8s/fair-share/release/kustomization.yaml, and name it with --kueue"
  apply_objects --filename "$work/kueue.yaml"
  cluster --namespace kueue-system rollout status deployment/kueue-controller-manager --timeout "${timeout}s" >/dev/null ||
    fail "Kueue is not ready after $timeout s, and no new pod of a tenant starts without it. Look at the pods in the namespace kueue-system, and run k8s/install --fair-share again"
}

# Fails unless Kueue holds back a new pod of a tenant. Without that, nothing would enforce the tenants' quotas.
check_admission() {
  local deadline=$((SECONDS + 60)) answer
  apply_objects --kustomize "$here/tenants/demo"
  until answer=$(cluster run marea-probe --namespace demo --image probe --labels kueue.x-k8s.io/queue-name=marea \
    --dry-run=server -o 'jsonpath={.spec.schedulingGates}' 2>&1); do
    ((SECONDS < deadline)) || fail "cannot try whether Kueue queues pods: $answer"
    sleep 2
  done
  [[ $answer == *kueue.x-k8s.io/admission* ]] || fail "Kueue does not queue the pods of tenants. Turn on its integration pod for their namespaces"
}

# Fails unless Kueue computes shares. Otherwise a tenant would never get back what others have borrowed.
check_fair_sharing() {
  local queue=clusterqueues.kueue.x-k8s.io/marea-demo
  cluster wait "$queue" --for condition=Active --timeout 60s >/dev/null ||
    fail "Kueue does not accept Marea's queues; see: kubectl describe $queue"
  [[ -n $(cluster get "$queue" -o 'jsonpath={.status.fairSharing}') ]] ||
    fail "Kueue runs without fair sharing. Copy fairSharing from k8s/fair-share/kueue/config.yaml to its configuration, and run k8s/install again"
}

# Prints lines for compute_capacity: `taint NODE KEY`, `has NODE RESOURCE AMOUNT` and `uses NODE RESOURCE AMOUNT NAMESPACE`.
list_amounts() {
  cluster get nodes -o 'go-template={{range .items}}{{$node := .metadata.name}}
    {{- range .spec.taints}}{{if ne .effect "PreferNoSchedule"}}taint {{$node}} {{.key}}{{"\n"}}{{end}}{{end}}
    {{- if not .spec.unschedulable}}{{range $name, $amount := .status.allocatable}}has {{$node}} {{$name}} {{$amount}}{{"\n"}}{{end}}{{end}}
    {{- end}}' || return
  cluster get pods --all-namespaces --field-selector 'status.phase!=Succeeded,status.phase!=Failed,spec.nodeName!=' -o \
    'go-template={{range .items}}{{if not .metadata.deletionTimestamp}}{{$node := .spec.nodeName}}{{$namespace := .metadata.namespace -}}
    uses {{$node}} pods 1 {{$namespace}}{{"\n"}}
    {{- range .spec.containers}}{{range $name, $amount := .resources.requests}}uses {{$node}} {{$name}} {{$amount}} {{$namespace}}{{"\n"}}{{end}}{{end}}
    {{- end}}{{end}}'
}

# compute_capacity TENANTS OVERRIDES: reads the lines of list_amounts, and prints `RESOURCE AMOUNT` for each resource
# that the nodes have.
compute_capacity() {
  USABLE_TAINTS=$USABLE_TAINTS awk -v tenants=" $1 " -v overrides="$2" -v reserve="$RESERVE_PERCENT" '
    function parse(text) {
      if (text ~ /m$/) return substr(text, 1, length(text) - 1) / 1000
      if (!match(text, /[kKMGTP]i?$/)) return text + 0
      return substr(text, 1, RSTART - 1) * (RLENGTH == 2 ? 1024 : 1000) ^ index("KMGTP", toupper(substr(text, RSTART, 1)))
    }
    BEGIN { total["cpu"] = total["memory"] = total["ephemeral-storage"] = total["pods"] = total["nvidia.com/gpu"] = 0 }
    $1 == "taint" && $3 !~ ENVIRON["USABLE_TAINTS"] { closed[$2] = 1 }
    $1 == "has" && !($2 in closed) && parse($4) > 0 { total[$3] += parse($4); usable[$2] = 1 }
    $1 == "uses" && ($2 in usable) && !index(tenants, " " $5 " ") { used[$3] += parse($4) }
    END {
      for (name in total) {
        free = total[name] - used[name]
        if (name ~ /^(cpu|memory|ephemeral-storage|pods)$/) free -= total[name] * reserve / 100
        if (free < 0) free = 0
        if (name == "cpu") amount[name] = sprintf("%.0fm", free * 1000)
        else if (free >= 2 ^ 20) amount[name] = sprintf("%.0fMi", int(free / 2 ^ 20))
        else amount[name] = int(free)
      }
      for (count = split(overrides, pairs, ","); count > 0; count--) {
        split(pairs[count], pair, "=")
        amount[pair[1]] = pair[2]
      }
      for (name in amount) print name, amount[name]
    }' | sort
}

# Writes the objects of fair-share. An annotation of the Cohort keeps the option --capacity for later runs.
apply_capacity() {
  local deadline=$((SECONDS + 60)) tenants amounts
  [[ -n $capacity ]] || capacity=$(cluster get cohorts.kueue.x-k8s.io marea --ignore-not-found \
    -o 'jsonpath={.metadata.annotations.marea\.dev/capacity}')
  [[ $capacity != nodes ]] || capacity=''
  tenants=$(list_namespaces marea.dev/tenant-namespace)
  amounts=$(list_amounts | compute_capacity "$tenants" "$capacity")
  create_overlay fair-share
  cat >"$work/part/kustomization.yaml" <<END
resources: [fair-share]
patches:
  - target: {kind: Cohort}
    patch: |-
      - {op: add, path: /metadata/annotations, value: {marea.dev/capacity: "$capacity"}}
      - op: replace
        path: /spec/resourceGroups/0/coveredResources
        value: [$(awk '{ printf "%s, ", $1 }' <<<"$amounts")]
      - op: replace
        path: /spec/resourceGroups/0/flavors/0/resources
        value: [$(awk '{ printf "{name: %s, nominalQuota: \"%s\"}, ", $1, $2 }' <<<"$amounts")]
END
  # Kueue's webhooks answer shortly after its pod is ready.
  until apply_objects --kustomize "$work/part" 2>"$work/errors"; do
    ((SECONDS < deadline)) || fail "cannot set the capacity for fair shares: $(cat "$work/errors")"
    sleep 2
  done
  say "The tenants share $(tr ' ' = <<<"$amounts" | paste -sd, - | sed 's/,/, /g')"
  ! grep -Eq '^(cpu|memory|pods) 0m?$' <<<"$amounts" || say 'Warning: no task can start with that. Add nodes, or set --capacity.'
}
