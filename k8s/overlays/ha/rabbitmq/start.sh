#!/bin/bash
# Starts a node of the cluster.
set -eu

# Erlang refuses a cookie that the group can read, such as a mounted Secret.
rm -f "$HOME/.erlang.cookie"
(umask 077 && printf %s "$COOKIE" >"$HOME/.erlang.cookie")

# The node exits if it cannot reach itself by its name.
until getent ahosts "${RABBITMQ_NODENAME#*@}" | grep -qwF "$ADDRESS"; do
  echo "waiting for DNS to know the address $ADDRESS"
  sleep 2
done

exec docker-entrypoint.sh rabbitmq-server
