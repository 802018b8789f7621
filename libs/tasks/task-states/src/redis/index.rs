//! Indexes of a tenant's tasks. Each index is a sorted set ordered by member, so that adding is idempotent and the
//! newest id is last.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use redis::cmd;
use redis_client::{Client, CommandError};
use task_model::{Fact, TaskId, TaskKey, TaskName, TenantName};

use crate::{Error, id_suffix};

/// Sorts after all hexadecimal digits and the hyphen.
const AFTER_DIGITS: char = 'g';

fn ids_key(tenant: &TenantName) -> String {
    format!("marea:ids:{tenant}")
}

fn names_key(tenant: &TenantName) -> String {
    format!("marea:names:{tenant}")
}

fn suffixes_key(tenant: &TenantName) -> String {
    format!("marea:suffixes:{tenant}")
}

fn name_member(name: &TaskName, id: TaskId) -> String {
    format!("{name}/{id}")
}

pub(super) async fn add_tasks(client: &Client, facts: &[&Fact]) -> Result<(), Error> {
    let mut by_tenant = BTreeMap::<&TenantName, BTreeSet<(TaskId, &TaskName)>>::new();
    for fact in facts {
        by_tenant
            .entry(&fact.tenant)
            .or_default()
            .insert((fact.task, &fact.name));
    }

    let adds = by_tenant.into_iter().flat_map(|(tenant, tasks)| {
        let names = tasks
            .iter()
            .map(|(id, name)| name_member(name, *id))
            .collect();
        let ids = tasks.iter().map(|(id, _)| id.to_string()).collect();
        let suffixes = tasks
            .iter()
            .map(|(id, _)| id_suffix::reverse_id(*id))
            .collect();
        [
            (ids_key(tenant), ids),
            (names_key(tenant), names),
            (suffixes_key(tenant), suffixes),
        ]
    });

    try_join_all(adds.map(|(key, members)| insert_members(client, key, members))).await?;
    Ok(())
}

async fn insert_members(
    client: &Client,
    key: String,
    members: Vec<String>,
) -> Result<(), CommandError> {
    let mut command = cmd("ZADD");
    command.arg(&key);
    for member in members {
        // With equal scores, Redis sorts by member.
        command.arg(0).arg(member);
    }
    client.run(&key, &command).await
}

/// Returns the members between two values, in the order of `command`.
async fn read_range(
    client: &Client,
    command: &str,
    key: &str,
    (from, to): (&str, &str),
    limit: usize,
) -> Result<Vec<String>, CommandError> {
    client
        .run(
            key,
            cmd(command)
                .arg(key)
                .arg(from)
                .arg(to)
                .arg("LIMIT")
                .arg(0)
                .arg(limit),
        )
        .await
}

pub(super) async fn remove_task(
    client: &Client,
    key: &TaskKey,
    name: Option<&TaskName>,
) -> Result<(), Error> {
    let mut removals = vec![
        (ids_key(&key.tenant), key.id.to_string()),
        (suffixes_key(&key.tenant), id_suffix::reverse_id(key.id)),
    ];
    removals.extend(name.map(|name| (names_key(&key.tenant), name_member(name, key.id))));
    try_join_all(removals.into_iter().map(|(key, member)| async move {
        client
            .run::<()>(&key, cmd("ZREM").arg(&key).arg(member))
            .await
    }))
    .await?;
    Ok(())
}

pub(super) async fn list_ids(
    client: &Client,
    tenant: &TenantName,
    before: Option<TaskId>,
    limit: usize,
) -> Result<Vec<TaskId>, Error> {
    let max = before.map_or_else(|| "+".to_owned(), |id| format!("({id}"));
    let found = read_range(
        client,
        "ZREVRANGEBYLEX",
        &ids_key(tenant),
        (&max, "-"),
        limit,
    )
    .await?;
    Ok(found.iter().filter_map(|id| id.parse().ok()).collect())
}

pub(super) async fn find_by_name(
    client: &Client,
    tenant: &TenantName,
    name: &TaskName,
) -> Result<Option<TaskId>, Error> {
    let min = format!("[{name}/");
    let max = format!("({name}/{AFTER_DIGITS}");
    let found = read_range(
        client,
        "ZREVRANGEBYLEX",
        &names_key(tenant),
        (&max, &min),
        1,
    )
    .await?;
    Ok(found
        .first()
        .and_then(|member| member.rsplit('/').next()?.parse().ok()))
}

pub(super) async fn find_by_suffix(
    client: &Client,
    tenant: &TenantName,
    suffix: &str,
) -> Result<Vec<TaskId>, Error> {
    let reversed = id_suffix::reverse(suffix);
    let min = format!("[{reversed}");
    let max = format!("({reversed}{AFTER_DIGITS}");
    let found = read_range(
        client,
        "ZRANGEBYLEX",
        &suffixes_key(tenant),
        (&min, &max),
        2,
    )
    .await?;

    Ok(found
        .iter()
        .filter_map(|digits| id_suffix::restore_id(digits))
        .collect())
}
