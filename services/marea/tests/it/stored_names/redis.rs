//! Keys and fields in Redis.

use std::{collections::BTreeSet, time::Duration};

use task_model::{TaskId, TaskKey};
use task_states::{StateStore, redis::RedisStateStore};
use testkit::RedisCluster;

use super::{installation::Installation, json_keys::mask_ids};

/// Longer than the test reads.
const LEASE_TIME: Duration = Duration::from_secs(60);

/// Adds the keys of the tenant, its tasks and its contest, and the fields of hashes.
pub async fn collect_names(installation: &Installation, names: &mut BTreeSet<String>) {
    let (redis, tenant) = (&installation.redis, installation.tenant);
    let states = RedisStateStore::connect(&redis.url())
        .await
        .expect("Redis answers");
    let key = TaskKey {
        tenant: tenant.parse().expect("a name"),
        id: TaskId::new(),
    };
    let lease = states
        .acquire_lease(&key, "test", LEASE_TIME)
        .await
        .expect("an answer")
        .expect("a new task is free");
    let index = format!("marea:ids:{tenant}");
    let mut owners = ask_master(redis, &index, &["ZRANGE", &index, "0", "-1"]).await;
    owners.extend([
        tenant.to_owned(),
        "the-contest".to_owned(),
        key.id.to_string(),
    ]);
    for node in 0..redis.urls().len() {
        let keys = redis.ask(node, &["KEYS", "*"]).await.expect("an answer");
        for key in keys
            .lines()
            .filter(|key| owners.iter().any(|owner| key.contains(owner)))
        {
            collect_key(redis, key, names).await;
        }
    }
    states.release_lease(&lease).await.expect("an answer");
}

async fn collect_key(redis: &RedisCluster, key: &str, names: &mut BTreeSet<String>) {
    let name = mask_ids(key);
    match ask_master(redis, key, &["TYPE", key])
        .await
        .concat()
        .as_str()
    {
        // Expired meanwhile.
        "none" => {}
        "hash" => {
            let fields = ask_master(redis, key, &["HKEYS", key]).await;
            names.extend(
                fields
                    .iter()
                    .map(|field| format!("redis hash {name} {}", mask_ids(field).escape_default())),
            );
        }
        kind => {
            names.insert(format!("redis {kind} {name}"));
        }
    }
}

/// Sends a command to the master of a key, and returns the elements of the response.
async fn ask_master(redis: &RedisCluster, key: &str, command: &[&str]) -> Vec<String> {
    let master = redis.master_of(key).await.expect("a master");
    redis
        .ask(master, command)
        .await
        .expect("an answer")
        .lines()
        .map(str::to_owned)
        .collect()
}
