# shellcheck shell=bash disable=SC2154 # k8s/install sets the variables
# Part of k8s/install: builds Marea's images, and gets them to the cluster.

# Prefix of images that exist only on the nodes. Without a host, a node that lacks one would ask a public registry.
LOCAL_REGISTRY=localhost/marea

# Sets `loader` to the command that takes an image into the cluster, and `profile` to that of minikube.
select_loader() {
  profile=$(cluster get nodes -o 'jsonpath={.items[0].metadata.labels.minikube\.k8s\.io/name}')
  if [[ -n $registry ]]; then
    loader=(docker push)
  elif [[ $context == kind-* ]]; then
    loader=(kind load docker-image --name "${context#kind-}")
  elif [[ $context == k3d-* ]]; then
    loader=(k3d image import --cluster "${context#k3d-}")
  elif [[ -n $profile ]]; then
    loader=(minikube image load --profile "$profile" -)
  else
    fail "the context $context is not one of kind, k3d or minikube. Add --registry PREFIX to build and push the images, and also --tag TAG if they exist already" 2
  fi
  command -v "${loader[0]}" >/dev/null || fail "${loader[0]} is not installed"
  docker info >/dev/null 2>&1 || fail 'Docker does not answer, and the images need it. Start it, or name existing images with --tag'
}

# Sets `platform` to that of the nodes, which may differ from this computer's.
select_platform() {
  local architectures
  architectures=$(cluster get nodes -o 'jsonpath={range .items[*]}{.status.nodeInfo.architecture}{"\n"}{end}' | sort -u | xargs)
  [[ $architectures =~ ^[a-z0-9]+$ ]] ||
    fail "expected nodes of one architecture, but found: ${architectures:-no node}. Push images for all of them, and name these with --registry and --tag"
  platform=linux/$architectures
}

# check_import IMAGE: fails if the cluster lacks an image. k3d and minikube also exit with 0 after a failed import.
check_import() {
  local node listed advice='Check the free disk space of Docker, and run k8s/install again'
  if [[ ${loader[0]} == k3d ]]; then
    for node in $(cluster get nodes -o 'jsonpath={.items[*].metadata.name}'); do
      docker exec "$node" crictl inspecti "$1" >/dev/null || fail "k3d has not imported $1 into the node $node. $advice"
    done
  elif [[ ${loader[0]} == minikube ]]; then
    listed=$(minikube image ls --profile "$profile")
    grep -Fqx "$1" <<<"$listed" || fail "minikube has not imported $1. $advice"
  fi
}

# build_image PROGRAM NAME PROGRAMS: builds and loads an image, and sets `built`, its tag. The tag follows from the content,
# so Kubernetes replaces only the pods whose program has changed. The first call compiles all PROGRAMS.
build_image() {
  local id
  say "Building the image of $1"
  # An attestation contains the time, so each build would have another id.
  BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker build --platform "$platform" --file "$here/../docker/Dockerfile" \
    --build-arg "JOBS=${JOBS:-}" --build-arg "PROGRAMS=$3" --build-arg "BIN=$1" --tag "$2:build" "$here/.." >&2
  id=$(docker image inspect --format '{{.Id}}' "$2:build")
  id=${id#sha256:}
  built=${id:0:12}
  docker tag "$2:build" "$2:$built"
  if [[ ${loader[0]} == minikube ]]; then
    # Given a name, minikube 1.38 takes `localhost` for a user of a public registry.
    docker save "$2:$built" | "${loader[@]}" >&2
  else
    "${loader[@]}" "$2:$built" >&2
  fi
  check_import "$2:$built"
}

# provide_image PROGRAM PROGRAMS: builds an image unless --tag names it, and prints its entry.
provide_image() {
  local name=${registry:-$LOCAL_REGISTRY}/$1
  built=$tag
  [[ -n $tag ]] || build_image "$1" "$name" "$2"
  echo "  - {name: marea/$1, newName: \"$name\", newTag: \"$built\"}"
}

# Prints the entries of `images` for a kustomization.
provide_images() {
  local program programs objects
  programs=$(grep -Evx 'marea|swj' "$here/../docker/programs" | xargs)
  for program in $programs; do provide_image "$program" "$programs"; done

  objects=$(kubectl kustomize "$here/overlays/$overlay")
  [[ $objects != *'image: marea/kafka-bridge'* ]] || provide_image kafka-bridge kafka-bridge
}
