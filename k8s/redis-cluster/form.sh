#!/bin/sh
# Creates a Redis Cluster of six nodes: three masters with one replica each, on different hosts where possible. Repairs an
# existing one after its pods have moved, failed over, or lost a volume. `form.sh meet` only repairs.
set -eu
export VALKEYCLI_AUTH="$PASSWORD" REDISCLI_AUTH="$PASSWORD" LC_ALL=C

# ask ADDRESS COMMAND…: prints nothing if the node does not answer.
ask() { valkey-cli -t 2 -h "$@" | tr -d '\r'; }

# Prints a line per node that answers, sorted by host: HOST ADDRESS ID ROLE ID_OF_ITS_MASTER. A node with neither slots
# nor a master has the role `empty`.
list_nodes() {
  for i in 0 1 2 3 4 5; do
    # CLUSTER MEET requires addresses.
    address=$(getent hosts "redis-$i.redis" | awk '{ print $1; exit }')
    [ -n "$address" ] || continue

    host=$(ask "$address" config get availability-zone | sed -n 2p)
    ask "$address" cluster nodes | awk -v place="${host:-unknown} $address" '
      $3 ~ /myself/ { print place, $1, ($3 ~ /slave/ ? "replica" : NF > 8 ? "master" : "empty"), $4 }'
  done | sort
}

list_addresses() { echo "$nodes" | awk -v role="$1" '$4 ~ role { print $2 }'; }
count_nodes() { list_addresses "$1" | wc -l; }

# Takes every second node, because neighbours in the list may share a host.
create_masters() {
  # shellcheck disable=SC2046 # one word per node
  valkey-cli --cluster create $(list_addresses empty | awk 'NR % 2 { print $1 ":6379" }') --cluster-yes
}

# If the addresses of all pods changed at once, the nodes cannot find each other.
introduce_nodes() {
  for node in $(list_addresses .); do
    known=$(ask "$node" cluster nodes)
    echo "$nodes" | while read -r _ address id _; do
      echo "$known" | grep -qF "$id $address:" || echo "$node meets $address: $(ask "$node" cluster meet "$address" 6379)"
    done
  done
}

# Gives an empty node to a master without a replica. Takes the master on the next host, so that the last node is not
# left with the one on its own.
add_replica() {
  echo "$nodes" | awk '
    $4 == "empty" && !node { node = $2; host = $1 }
    $4 == "master" { ids[++masters] = $3; hosts[masters] = $1 }
    $4 == "replica" { has_replica[$5] = 1 }
    END {
      for (i = masters; i > 0; i--) {
        if (has_replica[ids[i]]) continue
        first = ids[i]
        if (hosts[i] > host) following = ids[i]
      }
      if (node && first) print node, (following ? following : first)
    }' | while read -r node master; do
    echo "$node replicates $master: $(ask "$node" cluster replicate "$master")"
  done
}

# A failover needs the votes of two masters, so no host should have two of them.
spread_masters() {
  echo "$nodes" | awk '
    $4 == "master" { masters[$1]++; host[$3] = $1 }
    $4 == "replica" { master[$2] = $5; host[$2] = $1 }
    END { for (node in master) if (!masters[host[node]] && masters[host[master[node]]] > 1) { print node; exit } }' |
    while read -r node; do
      ask "$node" info replication | grep -q '^master_link_status:up' || continue
      echo "$node replaces its master: $(ask "$node" cluster failover)"
    done
}

is_complete() {
  [ "$(count_nodes 'master|replica')" -eq 6 ] || return 1

  for node in $(list_addresses .); do
    [ "$(ask "$node" cluster info | grep -cxE 'cluster_state:ok|cluster_slots_ok:16384')" -eq 2 ] || return 1
  done
}

for _ in $(seq 30); do
  nodes=$(list_nodes)

  if [ "$(count_nodes empty)" -eq 6 ]; then
    if [ "${1:-}" = meet ]; then
      echo 'the cluster does not exist yet; the Job redis-form creates it'
      exit 0
    fi
    create_masters
  elif [ "$(count_nodes 'master|replica')" -gt 0 ]; then
    introduce_nodes
    # A node that does not answer may be the replica that seems to be missing.
    [ "$(count_nodes .)" -lt 6 ] || add_replica
  fi

  if is_complete; then
    spread_masters
    echo 'the cluster is ready'
    exit 0
  fi
  sleep 2
done

printf 'expected six connected nodes that serve all slots; these answer:\n%s\n' "$nodes" >&2
echo 'if all six answer and this persists, delete their claims and pods; Marea computes the contents again' >&2
exit 1
