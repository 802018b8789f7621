//! Register of the users that Marea has created on a Redis.

use std::collections::BTreeMap;

use ::redis::{Cmd, FromRedisValue, cmd};
use jiff::{SignedDuration, Timestamp};
use task_model::TaskId;

use super::{admin_client::AdminClient, node::ClusterNode, users::UserList};
use crate::Error;

#[cfg(test)]
mod tests;

/// Key of the hash. No task can read it, because the prefixes of tasks contain a colon.
const KEY: &str = "marea-task-users";
/// Time for which deleted users are remembered, so that they are deleted on nodes that return after an outage.
const DELETED_LIFETIME: SignedDuration = SignedDuration::from_hours(7 * 24);
/// Beginning of the value of a deleted user. The time follows, in seconds since 1970.
const DELETED: &str = "deleted ";
/// Script that sets a field with the command in its first argument, even if the memory is full. Otherwise a full Redis
/// would block the deletion that frees it. An entry takes about 100 bytes.
const WRITE_ENTRY: &str =
    "#!lua flags=allow-oom\nreturn redis.call(ARGV[1], KEYS[1], ARGV[2], ARGV[3])";

/// State of a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum UserEntry {
    /// The user exists. Contains the hash of its password.
    Active(String),
    /// The user was deleted at this time.
    Deleted(Timestamp),
}

impl UserEntry {
    pub fn deleted_now() -> Self {
        Self::Deleted(Timestamp::now())
    }

    fn encode(&self) -> String {
        match self {
            Self::Active(hash) => hash.clone(),
            Self::Deleted(time) => format!("{DELETED}{}", time.as_second()),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let Some(seconds) = text.strip_prefix(DELETED) else {
            return Some(Self::Active(text.to_owned()));
        };
        Timestamp::from_second(seconds.parse().ok()?)
            .ok()
            .map(Self::Deleted)
    }

    fn is_expired(&self, now: Timestamp) -> bool {
        matches!(self, Self::Deleted(time) if now.duration_since(*time) > DELETED_LIFETIME)
    }
}

/// Access to the register through the nodes of its Redis.
pub(super) struct Register<'a> {
    client: &'a AdminClient,
    nodes: &'a [ClusterNode],
}

impl<'a> Register<'a> {
    pub fn new(client: &'a AdminClient, nodes: &'a [ClusterNode]) -> Self {
        Self { client, nodes }
    }

    pub async fn put(&self, task: TaskId, entry: &UserEntry) -> Result<(), Error> {
        self.write("HSET", task, entry).await
    }

    /// Reads all entries, and deletes expired ones.
    pub async fn read(&self) -> Result<BTreeMap<TaskId, UserEntry>, Error> {
        let fields: BTreeMap<String, String> = self.run(cmd("HGETALL").arg(KEY)).await?;
        let entries = fields
            .iter()
            .filter_map(|(task, text)| Some((task.parse().ok()?, UserEntry::parse(text)?)));
        let now = Timestamp::now();
        let (expired, current): (BTreeMap<TaskId, UserEntry>, _) =
            entries.partition(|(_, entry)| entry.is_expired(now));
        for task in expired.keys() {
            self.run::<()>(cmd("HDEL").arg(KEY).arg(task.to_string()))
                .await?;
        }
        Ok(current)
    }

    /// Adds users that a node has and the register lacks. Redis may lose the last writes in a fail-over, or evict the
    /// register, and running tasks must keep their users then. A user that most nodes lack was deleted while the other
    /// nodes were away, and is added as deleted.
    pub async fn restore_lost(
        &self,
        entries: &mut BTreeMap<TaskId, UserEntry>,
        lists: &[Result<UserList, Error>],
    ) -> Result<(), Error> {
        for (task, user) in lists.iter().flatten().flatten() {
            if entries.contains_key(task) {
                continue;
            }
            let was_deleted = is_missing_on_most_nodes(*task, lists);
            let entry = if was_deleted {
                UserEntry::deleted_now()
            } else {
                UserEntry::Active(user.hash.clone())
            };
            self.write("HSETNX", *task, &entry).await?;
            entries.insert(*task, entry);
        }
        Ok(())
    }

    async fn write(&self, command: &str, task: TaskId, entry: &UserEntry) -> Result<(), Error> {
        let mut script = cmd("EVAL");
        script
            .arg(WRITE_ENTRY)
            .arg(1)
            .arg(KEY)
            .arg(command)
            .arg(task.to_string())
            .arg(entry.encode());
        self.run(&script).await
    }

    async fn run<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, Error> {
        self.client.run_on_key(self.nodes, command).await
    }
}

/// Counts nodes that did not answer as if they had the user.
fn is_missing_on_most_nodes(task: TaskId, lists: &[Result<UserList, Error>]) -> bool {
    let missing = lists
        .iter()
        .flatten()
        .filter(|users| !users.contains_key(&task))
        .count();
    missing * 2 > lists.len()
}
