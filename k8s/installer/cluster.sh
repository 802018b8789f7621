# shellcheck shell=bash disable=SC2154 # the scripts set the variables
# Part of k8s/install and k8s/uninstall: refuses unsuitable clusters, and keeps Marea's objects apart from those of others.

# Oldest minor version of Kubernetes that accepts the manifests.
MIN_MINOR=31
# minikube's default provisioner. It creates its folders on one node, and does not keep their pods there.
MINIKUBE_PROVISIONER=k8s.io/minikube-hostpath

check_access() {
  cluster get --raw /version --request-timeout 20s >/dev/null || fail "the cluster of the context $context does not answer"
  [[ $(cluster auth can-i create clusterroles --all-namespaces || true) == yes ]] ||
    fail "the user of the context $context may not create ClusterRoles; use an administrator of the cluster"
}

# Refuses an installation that Helm or Argo CD manages. It has cluster-wide objects of the same names.
check_manager() {
  local marks
  marks=$(in_marea get clusterrole/marea-runner deployment/entrypoint --ignore-not-found -o 'jsonpath={..metadata.annotations}')
  [[ $marks != *meta.helm.sh/release-name* ]] || fail 'Helm has installed Marea on this cluster; see docs/operation/helm.md'
  [[ $marks != *argocd.argoproj.io/tracking-id* ]] || fail 'Argo CD has installed Marea on this cluster; change its applications instead'
}

check_version() {
  local minor
  minor=$(cluster get --raw /version | tr -d ' \n' | sed 's/.*"minor":"\([0-9]*\).*/\1/')
  ((minor >= MIN_MINOR)) || fail "the cluster runs Kubernetes 1.$minor; Marea needs 1.$MIN_MINOR or later"
}

check_storage() {
  local provisioner nodes volumes
  # Of several defaults, the newest counts.
  provisioner=$(cluster get storageclasses --sort-by metadata.creationTimestamp --no-headers -o \
    'custom-columns=:.metadata.annotations.storageclass\.kubernetes\.io/is-default-class,:.provisioner' |
    awk '$1 == "true" { found = $2 } END { print found }')
  [[ -n $provisioner ]] || fail 'the cluster has no default StorageClass, which the volumes of the stores need'

  nodes=$(cluster get nodes -o name | wc -l)
  ((nodes > 1)) || return 0
  volumes=$(cluster get persistentvolumes --no-headers -o \
    'custom-columns=:.metadata.name,:.spec.claimRef.namespace,:.status.phase,:.metadata.annotations.pv\.kubernetes\.io/provisioned-by' |
    awk -v minikube="$MINIKUBE_PROVISIONER" '$2 == "marea" && $3 == "Bound" && $4 == minikube { print $1 }' | xargs)
  [[ -z $volumes ]] ||
    fail "the volumes $volumes are host paths of minikube, so a store that moves to another node loses its data. Remove the added nodes with minikube node delete, or move to a new installation as in docs/operation/backup.md"
  [[ $provisioner != "$MINIKUBE_PROVISIONER" ]] ||
    fail "the default StorageClass has minikube's host paths, so a store that moves to another node would lose its data. Use one node, or run: minikube addons disable default-storageclass && minikube addons enable storage-provisioner-rancher"
}

# Prints `marea` if the namespace marea has Marea's label, `other` if it lacks it, and nothing if it does not exist.
find_namespace_owner() {
  local found
  found=$(cluster get namespace marea --ignore-not-found -o 'jsonpath={.kind} {.metadata.labels.app\.kubernetes\.io/part-of}') || return
  case $found in
    'Namespace marea') echo marea ;;
    Namespace*) echo other ;;
  esac
}

# Refuses to take over objects of others. Sets `namespace_owner`.
check_foreign_objects() {
  local servers
  if [[ -n $(cluster get namespaces --field-selector metadata.name=demo --selector '!marea.dev/tenant-namespace' -o name) ]]; then
    fail 'the namespace demo exists and is not one of Marea. Marea would restrict its pods, so move them and delete it'
  fi

  namespace_owner=$(find_namespace_owner)
  if [[ $namespace_owner == other && -n $(in_marea get pods,deployments,statefulsets,services -o name) ]]; then
    fail 'the namespace marea has workloads or Services of others. Marea would cut off their network, so move them'
  fi

  servers=$(cluster get apiservices -o 'jsonpath={range .items[*]}{.spec.group} {.spec.service.namespace}{"\n"}{end}' |
    awk '$1 ~ /^(custom|external)\.metrics\.k8s\.io$/ && $2 != "marea" { print $2 }' | sort -u | xargs)
  [[ -z $servers ]] || ! grep -q '^ *- .*monitoring/adapter$' "$here/overlays/single/kustomization.yaml" ||
    fail "an adapter in the namespace $servers serves the cluster's custom or external metrics, and Marea's would replace it. Remove monitoring/adapter from k8s/overlays/single/kustomization.yaml"
}

# Creates the namespace marea. Its annotations tell k8s/uninstall that it existed before, and k8s/team of --no-isolation.
apply_namespace() {
  [[ $namespace_owner != other ]] || cluster annotate namespace marea --overwrite marea.dev/adopted=true >/dev/null
  cluster apply --server-side --force-conflicts --filename "$here/base/namespace.yaml" >/dev/null
  cluster annotate namespace marea --overwrite "marea.dev/isolation=$wants_isolation" >/dev/null
}
