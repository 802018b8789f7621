#!/bin/bash
# Succeeds if this node runs in a cluster of three, even if one is down. No client reaches it before that, because a
# quorum queue starts with the nodes that the cluster has at its declaration.
set -eu

# Much cheaper than rabbitmqctl.
: </dev/tcp/127.0.0.1/5672
rabbitmqctl eval '[_, _, _ | _] = rabbit_nodes:list_members().'
