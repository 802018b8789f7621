# shellcheck shell=bash
# The checks of docker/try-compose. They run in the copy of the project, next to a running engine.
: "${work:?}" "${new_compose:?}"
gateway=http://127.0.0.1:8080
ballots_per_round=5000
ballots_sent=0
rounds=0
variant=()

compose() { docker compose "${variant[@]}" -f docker/compose.yaml -f docker/trial/override.yaml "$@" </dev/null; }
# The command line in its container, with the administrator's token, and on the machine, with a tenant's.
as_administrator() { compose run --rm --no-TTY marea "$@"; }
as_tenant() { MAREA_SERVER=$gateway MAREA_TOKEN=$token out/bin/marea "$@"; }

# quietly COMMAND…: shows the output, and the state of the containers, only if the command fails.
quietly() {
  "$@" >"$work/output" 2>&1 && return
  tail -n 30 "$work/output" >&2
  compose ps --all --format '{{.Service}}: {{.Status}}' >&2
  compose logs --no-color --tail 4 | cut -c 1-300 >&2
  fail "$*"
}

# expect NAME WANTED ACTUAL
expect() { [[ $2 == "$3" ]] || fail "$1: expected '$2', got '$3'"; }

start_project() {
  step "up --wait $*"
  quietly compose up --wait --wait-timeout 180 "$@"
  # Without any further waiting, as a user's next command.
  quietly as_administrator tenant list
  ! grep -i pulling "$work/output" || fail 'Compose asked a registry for the command line'
}

create_tenant() {
  step 'tenant and token'
  quietly compose exec --no-TTY kubernetes kubectl create namespace team-a
  quietly as_administrator tenant set team-a --namespace team-a
  token=$(as_administrator token create --tenant team-a --scope read --scope write --scope ballots 2>/dev/null)
  check_doctor
}

# Runs in the container, with the tenant's token: the administrator's may not read tasks.
check_doctor() { MAREA_TOKEN=$token quietly compose run --rm --no-TTY marea doctor; }

check_containers() {
  local service containers
  mapfile -t containers < <(compose ps --quiet)
  expect 'restarted containers' '' \
    "$(docker inspect --format '{{if .RestartCount}}{{.Name}}{{end}}' "${containers[@]}" | xargs)"
  for service in $(compose ps --services | grep -E 'rabbitmq|redis|mongo'); do
    expect "user of $service" 999 "$(compose exec --no-TTY "$service" stat -c %u /proc/1)"
  done
  ! compose logs gateway | grep 'open file' || fail 'the gateway may open too few files'
}

# Runs the health check before the server, as happens when a machine is slow.
check_early_health_check() {
  local check
  step "RabbitMQ's health check before its server"
  mapfile -t check < <(compose config --format json | jq -r '.services.rabbitmq.healthcheck.test[1:][]')
  expect 'owner of .erlang.cookie' rabbitmq "$(docker run --rm --network none --entrypoint sh rabbitmq:4.1-management \
    -c '"$@" >/dev/null 2>&1; stat -c %U ~/.erlang.cookie' - "${check[@]}")"
}

counts_are_exact() {
  curl --silent --show-error --fail "$gateway/contests/bands/audit" --header "Authorization: Bearer $token" |
    tee /dev/stderr | jq --exit-status --argjson sent "$ballots_sent" '.settled and .counted == $sent' || return 1
  # The audit comes from MongoDB, the standings from Redis.
  curl --silent --show-error --fail "$gateway/contests/bands/standings?tally=bands" --header "Authorization: Bearer $token" |
    jq --exit-status --argjson sent "$ballots_sent" '[.tallies.bands.rows[].value] | add == $sent'
}

# Sends a file of ballots twice, which must count once, and one vote without a token.
check_votes() {
  local file=$work/bands.$((++rounds)).ndjson
  out/bin/marea contest generate bands --count "$ballots_per_round" --seed "$rounds" >"$file"
  quietly as_tenant cast "$file"
  quietly as_tenant cast "$file" --rows all
  quietly curl --silent --show-error --fail-with-body "$gateway/votes" \
    --json '{"name": "Alux Nahual", "album": "Leyenda", "year": 1989, "rank": 5}'
  ballots_sent=$((ballots_sent + ballots_per_round + 1))
  wait_for "exactly $ballots_sent votes" counts_are_exact
  step "$ballots_sent votes counted exactly"
}

# check_task NAME: applies a ConfigMap as a new task.
check_task() {
  jq -n --arg name "$1" '{apiVersion: "v1", kind: "ConfigMap", metadata: {$name, namespace: "team-a"}, data: {$name}}' \
    >"$work/$1.json"
  quietly as_tenant apply -f "$work/$1.json" --name "$1" --wait --timeout 2m
  expect_done "$1"
  step "task $1 is DONE"
}

expect_done() {
  expect "state of the task $1" DONE "$(as_tenant status "$1" -o json | jq -r .state)"
  expect "ConfigMap $1" "$1" \
    "$(compose exec --no-TTY kubernetes kubectl get configmap --namespace team-a "$1" -o 'jsonpath={.data.name}')"
}

# Marea creates a login on each server for tasks, and deletes it with the task. No pod is needed for that.
check_servers_for_tasks() {
  jq -n '{apiVersion: "apps/v1", kind: "Deployment",
    metadata: {name: "worker", namespace: "team-a", annotations: {"marea.dev/needs": "rabbitmq, redis, storage"}},
    spec: {replicas: 0, selector: {matchLabels: {app: "worker"}},
      template: {metadata: {labels: {app: "worker"}}, spec: {containers: [{name: "worker", image: "localhost/worker:1"}]}}}}' \
    >"$work/worker.json"
  quietly as_tenant apply -f "$work/worker.json" --name worker --wait --timeout 2m
  expect 'credentials of the task' true "$(compose exec --no-TTY kubernetes kubectl get secrets --namespace team-a -o json |
    jq 'any(.items[].data; .AMQP_URL and .REDIS_URL and .AWS_ACCESS_KEY_ID)')"
  quietly as_tenant delete worker --wait --timeout 2m
  step 'a task got logins for RabbitMQ, Redis and storage'
}

prometheus_sees_all_services() {
  curl --silent --show-error --fail http://127.0.0.1:9090/api/v1/query --data-urlencode 'query=sum(up{job="marea"})' |
    jq --exit-status '.data.result[0].value[1] == "9"'
}

gateway_is_healthy() { [[ $(compose ps --format '{{.Health}}' gateway) == healthy ]]; }

# Sets ALERTS_URL to a server on this machine that appends each request to a file, and stops tally.
check_alerts() {
  local address webhook
  expect 'Alertmanager without ALERTS_URL' '' "$(compose ps --all --quiet alertmanager)"
  address=$(docker network inspect marea_default | jq -r '.[0].Id[:12]' |
    xargs -I ID ip -json -4 address show br-ID | jq -r '.[0].addr_info[0].local')
  python3 -c '
import http.server, sys
class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["content-length"])).decode(), flush=True)
        self.send_response(200)
        self.end_headers()
http.server.HTTPServer((sys.argv[1], 9999), Webhook).serve_forever()' "$address" >"$work/alerts" 2>/dev/null &
  webhook=$!
  echo "ALERTS_URL='http://$address:9999/hook?a=b&c=d'" >>docker/.env
  start_project
  quietly compose stop tally
  step 'waiting for the alerts'
  WAIT_SECONDS=300 wait_for 'the alerts about tally' jq --exit-status --slurp \
    '[.[].alerts[].labels | .alertname + " " + (.service // "")] | unique | debug == ["NoConsumer ", "ServiceIsDown tally"]' \
    "$work/alerts"
  kill "$webhook"
  # `up --wait` fails at once while a container is unhealthy.
  quietly compose start tally
  wait_for 'the gateway' gateway_is_healthy
  sed -i /^ALERTS_URL=/d docker/.env
  start_project
  expect 'Alertmanager after the removal of ALERTS_URL' '' "$(compose ps --all --quiet alertmanager)"
  step 'a stopped tally was reported at the webhook'
}

# RabbitMQ 4.1.3 may print a list of nodes as one text, so the checks count the names.
check_clusters() {
  expect 'RabbitMQ nodes' 3 "$(compose exec --no-TTY --user rabbitmq rabbitmq rabbitmqctl cluster_status --formatter json |
    jq '.running_nodes | tostring | indices("@") | length')"
  expect 'Redis nodes' 6 "$(compose exec --no-TTY redis-1 valkey-cli cluster nodes | grep -cw connected)"
}

# Queues from before the cluster get their replicas one by one.
queues_are_replicated() {
  compose exec --no-TTY --user rabbitmq rabbitmq rabbitmqctl list_queues type members --formatter json |
    jq --exit-status '[.[] | select(.type == "quorum") | .members | tostring | indices("@") | length]
      | unique | debug == [3]' &&
    compose exec --no-TTY --user rabbitmq rabbitmq rabbitmq-queues check_if_node_is_quorum_critical
}

restart_project() {
  step down
  quietly compose down
  start_project
  check_doctor
  wait_for 'the earlier votes' counts_are_exact
  expect_done first
  step 'token, votes and task survived'
}

# Replaces all services, after making the running ones seem to have an earlier stored format.
check_format_change() {
  local services=(entrypoint status-worker yaml-manager cluster-applier ingest tally autoscaler versions) began events
  step 'a change of the stored format'
  quietly compose run --rm --no-TTY --entrypoint sh old-services -c 'echo 7 >~/format'
  ! compose up --detach --force-recreate tally >"$work/output" 2>&1 || fail 'a new tally has started beside old services'

  began=$(date +%s.%N)
  start_project --force-recreate "${services[@]}" gateway
  events=$(docker events --since "$began" --until "$(date +%s.%N)" --filter event=start --filter event=die \
    --format '{{.Action}} {{index .Actor.Attributes "com.docker.compose.service"}}')
  expect 'order of the events' 'die start' "$(grep -Fw "${services[@]/#/-e}" <<<"$events" | cut -d' ' -f1 | uniq | xargs)"
  wait_for 'the earlier votes' counts_are_exact
}

run_checks() {
  unset "${!MAREA_@}" "${!COMPOSE_@}"
  export HOME=$work
  docker/init
  check_early_health_check
  start_project --build
  create_tenant
  check_votes
  check_task first
  check_servers_for_tasks
  wait_for 'Prometheus to see all services' prometheus_sees_all_services
  check_containers
  check_alerts

  use_compose "$new_compose"
  restart_project
  check_votes
  check_format_change
  check_task second
  check_servers_for_tasks
  check_containers

  step 'with docker/ha.env'
  variant=(--env-file docker/.env --env-file docker/ha.env)
  restart_project
  check_clusters
  check_votes
  check_task third
  check_containers
  step 'waiting for replicas'
  wait_for 'three replicas of each queue' queues_are_replicated
  # A node that stopped before the others waits for them at its next start.
  step 'stopping the first RabbitMQ node'
  quietly compose stop rabbitmq
  check_votes
  restart_project
  check_clusters
  check_votes
  quietly compose down --volumes
  step 'all checks passed'
}
