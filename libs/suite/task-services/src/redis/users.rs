//! Users of tasks on one node.

use std::collections::{BTreeMap, HashMap};

use ::redis::{Value, cmd, from_redis_value};
use sha2::{Digest, Sha256};
use task_model::TaskId;

use super::{commands::CommandRules, failed, node::ClusterNode};
use crate::{
    Error,
    account::{account_name, parse_account_name},
};

#[cfg(test)]
mod tests;

/// User of each task.
pub(super) type UserList = BTreeMap<TaskId, ListedUser>;

/// Text between the key prefix of a task and the fingerprint of its command rules, in a second key pattern. The pattern
/// grants nothing that the first one does not. It shows whether a user has the current rules, which cannot be compared
/// directly because Redis 7.0 rewrites them.
const RULES_MARK: &str = ":marea-rules-";

/// User as a node lists it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ListedUser {
    /// Hash of the password.
    pub hash: String,
    /// [Fingerprint](CommandRules::fingerprint) of the command rules; empty if the user has none.
    pub fingerprint: String,
}

/// Returns the hash by which Redis stores a password.
pub(super) fn hash_password(password: &str) -> String {
    hex::encode(Sha256::digest(password))
}

/// Creates or updates the user. Connections with another password are closed.
pub(super) async fn set_user(
    node: &ClusterNode,
    task: TaskId,
    hash: &str,
    rules: &CommandRules,
) -> Result<(), Error> {
    let name = account_name(task);
    let hashes = read_field(node, &name, "passwords").await?;
    if hashes.is_some_and(|hashes| !hashes.iter().any(|old| old == hash)) {
        // Closes the connections. If the update fails afterwards, its repetition finds no user and has nothing to
        // close.
        delete_user(node, task).await?;
    }

    let mut command = cmd("ACL");
    // One command, so that the user never lacks a rule.
    command
        .arg("SETUSER")
        .arg(&name)
        .arg("reset")
        .arg("on")
        .arg(format!("#{hash}"));
    command
        .arg(format!("~{name}:*"))
        .arg(format!("&{name}:*"))
        .arg(format!("~{name}{RULES_MARK}{}", rules.fingerprint()));
    command.arg("-@all").arg(rules.as_slice());
    node.run(&command).await
}

/// Returns the values of a field of a user; `None` if there is no such user.
async fn read_field(
    node: &ClusterNode,
    name: &str,
    field: &str,
) -> Result<Option<Vec<String>>, Error> {
    let user: Option<HashMap<String, Value>> =
        node.run(cmd("ACL").arg("GETUSER").arg(name)).await?;
    let values = user.and_then(|mut user| user.remove(field));
    values
        .map(|values| from_redis_value(values).map_err(failed))
        .transpose()
}

/// Deletes the user and closes its connections. Succeeds if there is no such user.
pub(super) async fn delete_user(node: &ClusterNode, task: TaskId) -> Result<(), Error> {
    node.run(cmd("ACL").arg("DELUSER").arg(account_name(task)))
        .await
}

/// Returns the users of all tasks.
pub(super) async fn list_users(node: &ClusterNode) -> Result<UserList, Error> {
    let lines: Vec<String> = node.run(cmd("ACL").arg("LIST")).await?;
    Ok(lines.iter().filter_map(|line| parse_user(line)).collect())
}

/// Parses `user NAME on … #HASH … ~PATTERN …`.
fn parse_user(line: &str) -> Option<(TaskId, ListedUser)> {
    let mut words = line.split(' ').skip(1);
    let task = parse_account_name(words.next()?)?;
    let hash = words.find_map(|word| word.strip_prefix('#'))?.to_owned();
    let fingerprint = words
        .find_map(|word| word.split_once(RULES_MARK))
        .map_or("", |(_, fingerprint)| fingerprint);
    Some((
        task,
        ListedUser {
            hash,
            fingerprint: fingerprint.to_owned(),
        },
    ))
}

/// Returns true if the default user needs no password.
pub(super) async fn is_open_to_everybody(node: &ClusterNode) -> Result<bool, Error> {
    let flags = read_field(node, "default", "flags")
        .await?
        .unwrap_or_default();
    Ok(["on", "nopass"]
        .iter()
        .all(|wanted| flags.iter().any(|flag| flag == wanted)))
}
