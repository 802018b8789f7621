//! Hash of a task: its facts by member, its version, and in a large hash its last revision.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use futures::future::try_join_all;
use redis::cmd;
use redis_client::Client;
use task_model::{Fact, FactBody, Revision, TaskId, TaskKey, TaskStatus, status};

use super::scripts;
use crate::{
    Error, PURGE_MEMORY, fact_json,
    recent::{RECENT_REVISIONS, is_conclusive},
};

/// Length of the precedence in a value: digits of the largest `u64`.
const PRECEDENCE_DIGITS: usize = 20;
/// Field of the version.
const VERSION_FIELD: &str = "version";
/// Limit of facts per script call. Lua accepts some 8,000 arguments, and a fact needs two.
const MAX_FACTS_PER_CALL: usize = 500;

/// Braces limit Redis' slot calculation to the id, so that a task's hash and its lease share a slot.
pub(super) fn hash_key(id: TaskId) -> String {
    format!("marea:{{{id}}}")
}

/// Fact of a task that has no others.
pub(super) struct LoneFact<'a> {
    pub fact: &'a Fact,
    /// True if the fact was ignored, because its task is purged.
    pub is_purged: bool,
}

/// Adds facts to all their tasks concurrently. Up to 500 facts of a task are added atomically. Returns for each fact
/// whether it was stored, and one fact of each task that has no others.
pub(super) async fn add_facts<'a>(
    client: &Client,
    facts: &'a [Fact],
) -> Result<(Vec<bool>, Vec<LoneFact<'a>>), Error> {
    let mut by_task = BTreeMap::<TaskId, Vec<usize>>::new();
    for (index, fact) in facts.iter().enumerate() {
        by_task.entry(fact.task).or_default().push(index);
    }

    let mut chunks = Vec::new();
    let mut calls = Vec::new();
    for (id, indexes) in &by_task {
        for chunk in indexes.chunks(MAX_FACTS_PER_CALL) {
            chunks.push(chunk);
            calls.push(add_task_facts(
                client,
                *id,
                chunk.iter().map(|index| &facts[*index]).collect(),
            ));
        }
    }
    let answers = try_join_all(calls).await?;

    let mut are_new = vec![false; facts.len()];
    let mut lone = Vec::new();
    for (chunk, (code, taken)) in chunks.into_iter().zip(answers) {
        for position in taken {
            are_new[chunk[position]] = true;
        }
        if code > 0 {
            lone.push(LoneFact {
                fact: &facts[chunk[0]],
                is_purged: code == 2,
            });
        }
    }
    Ok((are_new, lone))
}

/// Adds facts of one task. Returns the answer of [`scripts::ADD_FACTS`].
async fn add_task_facts(
    client: &Client,
    id: TaskId,
    facts: Vec<&Fact>,
) -> Result<(u8, Vec<usize>), Error> {
    let mut arguments = Vec::with_capacity(2 * facts.len());
    for fact in facts {
        arguments.push(fact.set_member().into_bytes());
        arguments.push(encode_value(fact).into_bytes());
    }
    let (code, taken) = scripts::ADD_FACTS
        .run(client, &[hash_key(id)], &arguments)
        .await?;
    Ok((code, taken))
}

fn encode_value(fact: &Fact) -> String {
    format!(
        "{:0PRECEDENCE_DIGITS$}{}",
        fact.precedence(),
        fact_json::encode(fact)
    )
}

pub(super) async fn read_status(
    client: &Client,
    key: &TaskKey,
) -> Result<Option<Arc<TaskStatus>>, Error> {
    let hash = hash_key(key.id);
    let fields = client.run(&hash, cmd("HGETALL").arg(&hash)).await?;
    Ok(decode_status(key, &fields))
}

pub(super) async fn read_recent_status(
    client: &Client,
    key: &TaskKey,
) -> Result<Option<Arc<TaskStatus>>, Error> {
    let mut arguments = vec![RECENT_REVISIONS.to_string().into_bytes()];
    arguments.extend(FactBody::TYPE_NAMES.map(Vec::from));
    let (is_whole, fields): (bool, _) = scripts::READ_RECENT
        .run(client, &[hash_key(key.id)], &arguments)
        .await?;

    let status = decode_status(key, &fields);
    if is_whole || status.as_deref().is_some_and(is_conclusive) {
        Ok(status)
    } else {
        read_status(client, key).await
    }
}

fn decode_status(key: &TaskKey, fields: &HashMap<String, String>) -> Option<Arc<TaskStatus>> {
    let version = fields
        .get(VERSION_FIELD)
        .and_then(|v| v.parse().ok())
        .unwrap_or_default();
    // Only the values of facts are longer than a precedence.
    let bodies = fields
        .values()
        .filter_map(|value| value.get(PRECEDENCE_DIGITS..));
    let facts: Vec<Fact> = bodies
        .filter_map(|body| fact_json::decode(key, body))
        .collect();

    // Hides tasks of other tenants.
    let own = status::compute_status(&facts).filter(|status| status.tenant == key.tenant);
    own.map(|status| Arc::new(TaskStatus { version, ..status }))
}

/// Returns a task's version, or 0 if there is no such task.
pub(super) async fn read_version(client: &Client, key: &TaskKey) -> Result<u64, Error> {
    let hash = hash_key(key.id);
    let version: Option<u64> = client
        .run(&hash, cmd("HGET").arg(&hash).arg(VERSION_FIELD))
        .await?;
    Ok(version.unwrap_or_default())
}

pub(super) async fn delete_facts(client: &Client, key: &TaskKey) -> Result<(), Error> {
    let hash = hash_key(key.id);
    Ok(client.run(&hash, cmd("DEL").arg(&hash)).await?)
}

pub(super) async fn mark_purged(client: &Client, id: TaskId) -> Result<(), Error> {
    let seconds = PURGE_MEMORY.as_secs().to_string().into_bytes();
    let _expires: bool = scripts::MARK_PURGED
        .run(client, &[hash_key(id)], &[seconds])
        .await?;
    Ok(())
}

pub(super) async fn delete_revisions(
    client: &Client,
    id: TaskId,
    revisions: &[Revision],
) -> Result<(), Error> {
    let arguments: Vec<_> = revisions
        .iter()
        .map(|revision| format!("{revision:06}").into_bytes())
        .collect();
    let _removed: u64 = scripts::REMOVE_REVISIONS
        .run(client, &[hash_key(id)], &arguments)
        .await?;
    Ok(())
}
