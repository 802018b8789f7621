//! Reads the answer to `CLUSTER SHARDS`.

use std::collections::HashMap;

use ::redis::{FromRedisValue, Value, from_redis_value};
use redis_client::Address;

#[cfg(test)]
mod tests;

/// A map in the answer.
pub(super) type Fields = HashMap<String, Value>;

/// Working node of a cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Member {
    pub address: Address,
    pub is_master: bool,
}

/// Returns all nodes that have not failed. `queried` is the host of the node that answered, because a node that does
/// not know its own host omits it.
///
/// # Errors
/// If slots have no working master, because their keys cannot be deleted now.
pub(super) fn parse_shards(
    shards: Vec<Fields>,
    tls: bool,
    queried: &str,
) -> Result<Vec<Member>, String> {
    let mut members = Vec::new();
    for mut shard in shards {
        let slots: Vec<u16> = take(&mut shard, "slots")?;
        let mut working = Vec::new();
        for mut node in take::<Vec<Fields>>(&mut shard, "nodes")? {
            // `fail` in Redis 7, `failed` in its documentation.
            if !take::<String>(&mut node, "health")?.starts_with("fail") {
                working.push(parse_member(&mut node, tls, queried)?);
            }
        }

        if !slots.is_empty() && !working.iter().any(|member| member.is_master) {
            return Err(format!(
                "no working master serves the hash slots from {}",
                slots[0]
            ));
        }
        members.extend(working);
    }
    Ok(members)
}

fn parse_member(node: &mut Fields, tls: bool, queried: &str) -> Result<Member, String> {
    let host =
        take::<Option<String>>(node, "endpoint")?.filter(|host| !host.is_empty() && host != "?");
    let port = take(node, if tls { "tls-port" } else { "port" })?;
    let address = Address {
        host: host.unwrap_or_else(|| queried.to_owned()),
        port,
    };
    Ok(Member {
        address,
        is_master: take::<String>(node, "role")? == "master",
    })
}

fn take<T: FromRedisValue>(fields: &mut Fields, name: &str) -> Result<T, String> {
    let value = fields
        .remove(name)
        .ok_or_else(|| format!("CLUSTER SHARDS lacks the field `{name}`"))?;
    from_redis_value(value).map_err(|error| error.to_string())
}
