//! Deletes the keys of a task.

use ::redis::cmd;
use task_model::TaskId;

use super::node::ClusterNode;
use crate::{Error, account::account_name};

#[cfg(test)]
mod tests;

/// Script that examines about a thousand keys of a database, deletes those that match, and returns the cursor for the
/// next call. A task has keys in all slots of a cluster, and a single `UNLINK` can only name keys of one slot. `SELECT`
/// has no effect after the script.
const DELETE_NEXT_KEYS: &str = "
if ARGV[3] ~= '0' then redis.call('SELECT', ARGV[3]) end
local page = redis.call('SCAN', ARGV[1], 'MATCH', ARGV[2], 'COUNT', 1000)
for _, key in ipairs(page[2]) do redis.call('UNLINK', key) end
return page[1]
";
/// Cursor of the first and of the last call.
const START: &str = "0";

/// Deletes all keys of the task on a master. Outside clusters, a task may have keys in several databases.
pub(super) async fn delete_keys(master: &ClusterNode, task: TaskId) -> Result<(), Error> {
    let pattern = format!("{}:*", account_name(task));
    let keyspace: String = master.run(cmd("INFO").arg("keyspace")).await?;
    for database in list_databases(&keyspace) {
        delete_keys_of_database(master, &pattern, database).await?;
    }
    Ok(())
}

async fn delete_keys_of_database(
    master: &ClusterNode,
    pattern: &str,
    database: &str,
) -> Result<(), Error> {
    let mut cursor = START.to_owned();
    loop {
        let arguments = [cursor.as_str(), pattern, database];
        cursor = master
            .run(cmd("EVAL").arg(DELETE_NEXT_KEYS).arg(0).arg(&arguments))
            .await?;
        if cursor == START {
            return Ok(());
        }
    }
}

/// Returns the numbers of the databases with keys, from lines such as `db3:keys=1,expires=0,avg_ttl=0`.
fn list_databases(keyspace: &str) -> Vec<&str> {
    let databases = keyspace
        .lines()
        .filter_map(|line| line.strip_prefix("db")?.split_once(':'));
    databases.map(|(number, _)| number).collect()
}
