# shellcheck shell=bash disable=SC2154 # the scripts set the variables
# Part of k8s/install, uninstall and change-password: reads and writes Secrets. An installation creates those that are
# missing, and never changes a password. Passwords do not appear in the arguments of programs, which other users of the
# computer can read.

# Secrets with public passwords in the overlay, where Kustomize appends a hash to their names.
OVERLAY_SECRETS='stores marea-platform marea-tally marea-ingest rabbitmq-definitions'
# Password of the stores in the overlay.
PUBLIC_PASSWORD=single
# Secret that exists while k8s/change-password has not finished.
CHANGE_SECRET=marea-password-change
# The other Secrets that the scripts create.
# shellcheck disable=SC2034 # k8s/uninstall uses it
INSTALLED_SECRETS="marea-keys task-servers marea-tasks marea-admin marea-demo marea-grafana marea-alerts $CHANGE_SECRET"
# Replica set of the overlay `ha`.
MONGODB_MEMBERS=mongodb-0.mongodb:27017,mongodb-1.mongodb:27017,mongodb-2.mongodb:27017

random() { od -An -N"$1" -tx1 /dev/urandom | tr -d ' \n'; }

has_secret() {
  local found
  found=$(in_marea get secret "$1" --ignore-not-found -o name) || fail "cannot read the Secret $1"
  [[ -n $found ]]
}

# create_secret NAME KEY=VALUE…
create_secret() {
  printf '%s\n' "${@:2}" >"$work/secret"
  in_marea create secret generic "$1" --from-env-file "$work/secret" >/dev/null
}

ensure_secret() { has_secret "$1" || create_secret "$@"; }

# write_secret NAME KEY VALUE: sets one key of an existing Secret.
write_secret() {
  printf '{"data": {"%s": "%s"}}' "$2" "$(printf %s "$3" | base64 | tr -d '\n')" >"$work/secret"
  in_marea patch secret "$1" --type merge --patch-file "$work/secret" >/dev/null
}

# find_overlay_secret NAME: prints the name with a hash that the workloads use, if the overlay was applied by hand.
find_overlay_secret() {
  local used
  used=$(in_marea get deployments,statefulsets -o 'jsonpath={..secretKeyRef.name} {..secretName}') || return
  tr ' ' '\n' <<<"$used" | grep -Ex "$1-[a-z0-9]{10}" | sort -u | sed -n 1p || true
}

# Refuses to create new passwords for existing data, because MongoDB would not accept them.
check_passwords() {
  local volume previous
  # A released volume counts too, because minikube gives its folder to the next claim of the same name.
  volume=$(cluster get persistentvolumes --no-headers -o custom-columns=:.metadata.name,:.spec.claimRef.namespace,:.spec.claimRef.name |
    awk '$2 == "marea" && $3 ~ /^data-mongodb-[0-9]$/ { print $1 }' | xargs)
  previous=$(find_overlay_secret stores)
  [[ -z $volume || -n $previous ]] || has_secret stores ||
    fail "the volume $volume has data of Marea, but the Secret stores with its passwords is missing. Restore the Secret, or delete the data: run k8s/uninstall --purge, and delete the volumes that are left"
}

has_secrets_key() {
  local found
  found=$(in_marea get secret marea-keys --ignore-not-found -o 'jsonpath={.data.secrets-key}') || fail 'cannot read the Secret marea-keys'
  [[ -n $found ]]
}

# Refuses to replace a lost key, because a new one could not decrypt the Secrets of tasks.
check_secrets_key() {
  local had_key
  had_key=$(in_marea get secret stores --ignore-not-found -o 'jsonpath={.metadata.annotations.marea\.dev/has-secrets-key}')
  [[ -z $had_key ]] || has_secrets_key ||
    fail 'the Secrets of tasks are encrypted, but their key secrets-key in the Secret marea-keys is missing. Restore it, or see docs/operation/backup.md#secrets-of-tasks'
}

# Also gives a key to an installation that has none. A setting MAREA_SECRETS_KEY in the overlay takes precedence.
ensure_secrets_key() {
  ensure_secret marea-keys "secrets-key=$(random 32)"
  has_secrets_key || write_secret marea-keys secrets-key "$(random 32)"
  in_marea annotate secret stores --overwrite marea.dev/has-secrets-key=true >/dev/null
}

# Keeps the passwords of an overlay that was applied by hand.
copy_overlay_secrets() {
  local name previous
  for name in $OVERLAY_SECRETS; do
    ! has_secret "$name" || continue
    previous=$(find_overlay_secret "$name")
    [[ -n $previous ]] || continue
    # shellcheck disable=SC2016 # variables of the template
    in_marea get secret "$previous" -o \
      'go-template={apiVersion: v1, kind: Secret, metadata: {name: '"$name"'}, data: { {{range $key, $value := .data}}"{{$key}}": "{{$value}}", {{end}} }}' |
      { echo ---; cat; } | in_marea create --filename - >/dev/null
  done
}

ensure_store_secrets() {
  local password s3 definitions keys=(user=marea "password=$(random 24)" "s3-secret=$(random 24)")
  local redis_scheme=redis redis=redis:6379 mongo='mongodb:27017/marea?'
  if [[ $overlay == ha ]]; then
    keys+=("rabbitmq-cookie=$(random 32)" "mongodb-key=$(random 32)")
    redis_scheme='redis-cluster'
    redis="redis-0.redis:6379?node=redis-1.redis:6379$(printf '&node=redis-%s.redis:6379' 2 3 4 5)"
    mongo="$MONGODB_MEMBERS/marea?replicaSet=marea&"
  fi

  copy_overlay_secrets
  # The other Secrets take their passwords from this one, so an interrupted run can be repeated.
  ensure_secret stores "${keys[@]}"
  password=$(read_secret stores password)
  s3=$(read_secret stores s3-secret)
  ensure_secret marea-platform "amqp=amqp://marea:$password@rabbitmq:5672/%2f" "redis=$redis_scheme://:$password@$redis" \
    "blobs-options=aws_endpoint=http://s3:7070,aws_region=us-east-1,aws_allow_http=true,aws_access_key_id=marea,aws_secret_access_key=$s3" \
    "internal-token=$(random 32)"
  ensure_secret marea-tally "mongo=mongodb://marea:$password@${mongo}authSource=admin"
  ensure_secret marea-ingest "draw-key=$(random 32)"
  definitions=$(tr -d '\r\n' <"$here/overlays/single/definitions.json")
  ensure_secret rabbitmq-definitions "definitions.json=${definitions/\"$PUBLIC_PASSWORD\"/\"$password\"}"
}

ensure_task_secrets() {
  local host=task-servers.marea password
  ensure_secret task-servers "password=$(random 32)"
  password=$(read_secret task-servers password)
  ensure_secret marea-tasks "rabbitmq=amqp://$host:5672" "rabbitmq-admin=http://marea:$password@$host:15672" \
    "redis=redis://$host:6379" "redis-admin=redis://:$password@$host:6379" storage=s3://tasks \
    "storage-options=aws_endpoint=http://$host:7070,aws_access_key_id=marea,aws_secret_access_key=$password" \
    "storage-iam=http://$host:7071" "secret=$(random 32)"
}

ensure_secrets() {
  ensure_store_secrets
  ensure_secrets_key
  ensure_task_secrets
  ensure_secret marea-admin "token=mrt_$(random 6)_$(random 32)"
}

# Prints a number that changes when a Secret of the services does, and says nothing about their content.
fingerprint_secrets() {
  in_marea get secrets marea-platform marea-tally marea-ingest marea-tasks marea-admin marea-embed marea-keys marea-kafka --ignore-not-found \
    -o 'jsonpath={..metadata.uid} {.items[*].metadata.resourceVersion}' | cksum | cut -d' ' -f1
}

warn_of_unfinished_change() {
  ! has_secret "$CHANGE_SECRET" ||
    say "Warning: a change of passwords is not complete. Run k8s/change-password $(read_secret "$CHANGE_SECRET" part)."
}

warn_of_public_passwords() {
  [[ $(read_secret stores password) != "$PUBLIC_PASSWORD" ]] ||
    say 'Warning: the stores keep the public passwords of the overlay, so only the network policies protect them. Run k8s/change-password for stores, s3 and internal-token.'
}
