#!/bin/sh
# Succeeds if this node is in a working cluster, and has slots or the data of its master.
set -eu
export VALKEYCLI_AUTH="$PASSWORD" REDISCLI_AUTH="$PASSWORD"

valkey-cli cluster info | grep -q '^cluster_state:ok'
valkey-cli cluster nodes | grep -q 'myself,master.* connected [0-9]' ||
  valkey-cli info replication | grep -q '^master_link_status:up'
