#!/bin/bash
# Starts a member of the replica set. Passes its arguments on to mongod.
set -eu

# MongoDB refuses a key that the group can read, such as a mounted Secret.
rm -f /tmp/member-key
(umask 077 && printf %s "$MEMBER_KEY" >/tmp/member-key)

# A member that cannot reach itself by its name assumes that it was removed from the set.
until getent ahosts "$HOSTNAME.mongodb" | grep -qwF "$ADDRESS"; do
  echo "waiting for DNS to know the address $ADDRESS"
  sleep 2
done

# Only one member of a new set may have data. The others copy the user from it.
[[ $HOSTNAME == mongodb-0 ]] || unset MONGO_INITDB_ROOT_USERNAME MONGO_INITDB_ROOT_PASSWORD

# By default, the oplog takes at least a quarter of the volume.
exec docker-entrypoint.sh mongod --replSet marea --keyFile /tmp/member-key --oplogSize 512 "$@"
