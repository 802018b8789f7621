//! Commands that tasks may use.

use std::collections::HashSet;

use ::redis::cmd;
use sha2::{Digest, Sha256};

use super::node::ClusterNode;
use crate::Error;

#[cfg(test)]
mod tests;

/// Key patterns restrict only commands that name their keys, so nothing here lists or changes other keys, scripts,
/// functions or connections. Commands are allowed by name, because categories grow: in Valkey 9.1, `@keyspace` includes
/// `CLUSTERSCAN`, which lists the keys of all tasks. One paragraph per topic.
const ALLOWED: &str = "
    copy del dump exists expire expireat expiretime memory|usage move object|encoding object|freq object|help
    object|idletime object|refcount persist pexpire pexpireat pexpiretime pttl rename renamenx touch ttl type unlink

    append decr decrby delex delifeq digest get getdel getex getrange getset incr incrby incrbyfloat lcs mget mset
    msetex msetnx psetex set setex setnx setrange strlen substr

    bitcount bitfield bitfield_ro bitop bitpos getbit setbit pfadd pfcount pfmerge

    blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset ltrim
    rpop rpoplpush rpush rpushx

    hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget hmset
    hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals

    sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember smove spop srandmember srem
    sscan sunion sunionstore

    bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop
    zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex
    zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore

    xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup|create xgroup|createconsumer xgroup|delconsumer
    xgroup|destroy xgroup|help xgroup|setid xinfo|consumers xinfo|groups xinfo|help xinfo|stream xlen xpending xrange
    xread xreadgroup xrevrange xsetid xtrim

    geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore

    psubscribe publish pubsub|numsub pubsub|shardnumsub punsubscribe spublish ssubscribe subscribe sunsubscribe
    unsubscribe

    discard exec multi unwatch watch eval eval_ro evalsha evalsha_ro fcall fcall_ro script|exists script|load

    acl|whoami asking auth client|caching client|capa client|getname client|getredir client|help client|id client|info
    client|no-touch client|reply client|setinfo client|setname client|trackinginfo cluster|info cluster|keyslot
    cluster|myid cluster|nodes cluster|shards cluster|slots command echo hello info ping quit readonly readwrite reset
    select time wait waitaof
";

/// Rules that allow the commands on one node.
pub(super) struct CommandRules(Vec<String>);

impl CommandRules {
    /// Asks the node for its commands, because it refuses a rule for a command that it does not know.
    pub async fn read(node: &ClusterNode) -> Result<Self, Error> {
        let known: Vec<String> = node.run(cmd("COMMAND").arg("LIST")).await?;
        Ok(Self::select(&known))
    }

    fn select(known: &[String]) -> Self {
        let known: HashSet<&str> = known.iter().map(String::as_str).collect();
        let allowed = ALLOWED
            .split_whitespace()
            .filter(|name| known.contains(name));
        Self(allowed.map(|name| format!("+{name}")).collect())
    }

    /// Returns the arguments for `ACL SETUSER`.
    pub fn as_slice(&self) -> &[String] {
        &self.0
    }

    /// Returns a short text that changes with the rules.
    pub fn fingerprint(&self) -> String {
        hex::encode(&Sha256::digest(self.0.join(" "))[..8])
    }
}
