//! Kills the process at random moments. `TESTKIT_SEED` repeats a run.

use std::{collections::BTreeSet, time::Duration};

use client::Client;
use futures::future::join_all;
use rand::{SeedableRng as _, rngs::StdRng};
use task_model::Health;
use testkit::until;
use tokio::time::sleep;

use super::stored_data::StoredData;
use crate::{
    killed::{STOP_TIMEOUT, Up},
    plan::{Objects, Script, Wanted, seeded},
};

/// Number of tasks.
const TASKS: usize = 100;
/// Time between two POSTs: sending all tasks takes about as long as all kills.
const POST_INTERVAL: Duration = Duration::from_millis(200);
/// Number of kills.
const KILLS: usize = 20;
/// Time limit for finishing everything after the last kill: a delay of 15 s, two more for checks of redelivered
/// messages, and the work of a debug build.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(75);

#[tokio::test(flavor = "multi_thread")]
async fn every_task_ends_correctly_while_the_process_is_killed_20_times() {
    let mut random = seeded();
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("data");
    let up = Up::start(&data, &[]);
    up.ready().await;
    up.process.kill();
    let stored = StoredData::begin(&data);
    up.process.restart();

    let client = Client::new(&up.url, None)
        .expect("a URL")
        .retry_for(testkit::HANG_TIMEOUT);
    let plans = Script::draw_all(TASKS, 10, &mut random);
    let paced = plans.iter().zip(0..).map(async |(plan, number)| {
        sleep(POST_INTERVAL * number).await;
        plan.run(&client).await
    });
    let kills = up.kill_at_random(KILLS, StdRng::from_rng(&mut random));
    let (wanted, ()) = tokio::join!(join_all(paced), kills);

    let checked = check_everything(&client, &stored, &wanted).await;
    checked.unwrap_or_else(|e| panic!("{e}\n{}", up.process.tail()));
    up.process.terminate();
    assert_eq!(
        up.process.await_end(STOP_TIMEOUT).await.expect("it stops"),
        Some(0)
    );
}

/// Checks every task, the cluster, the queues and the Jobs.
async fn check_everything(
    client: &Client,
    stored: &StoredData,
    wanted: &[Wanted],
) -> Result<(), String> {
    let ended = until("every task as asked", SETTLE_TIMEOUT, || {
        check_ended(client, wanted)
    })
    .await;
    ended.map_err(|error| {
        format!(
            "{error}\nqueued: {}\n{}",
            stored.messages().join(", "),
            stored.jobs().join("\n")
        )
    })?;
    until(
        "exactly the objects asked for",
        SETTLE_TIMEOUT,
        async || check_objects(stored, wanted),
    )
    .await?;
    let empty = |found: Vec<String>| {
        if found.is_empty() {
            Ok(())
        } else {
            Err(found.join("\n"))
        }
    };
    until("empty queues", SETTLE_TIMEOUT, async || {
        empty(stored.messages())
    })
    .await?;
    empty(find_wrong_runs(stored, wanted))
}

/// Returns every `kind: Job` that ran twice, or never although its task still exists.
fn find_wrong_runs(stored: &StoredData, wanted: &[Wanted]) -> Vec<String> {
    let runs = stored.runs();
    let twice = runs
        .iter()
        .filter(|(_, runs)| **runs > 1)
        .map(|(job, _)| format!("{job} ran twice"));
    let jobs = wanted
        .iter()
        .flat_map(|one| one.objects.keys())
        .filter_map(|name| name.strip_prefix("Job/"));
    let never = jobs
        .filter(|job| !runs.contains_key(*job))
        .map(|job| format!("{job} never ran"));
    twice.chain(never).collect()
}

async fn check_ended(client: &Client, wanted: &[Wanted]) -> Result<(), String> {
    let wrong = join_all(wanted.iter().map(|one| describe_difference(client, one))).await;
    let wrong: Vec<_> = wrong.into_iter().flatten().collect();
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(format!("{} tasks: {}", wrong.len(), wrong.join("\n")))
    }
}

/// Describes a task whose state is not the expected one.
async fn describe_difference(client: &Client, one: &Wanted) -> Option<String> {
    let status = match client.get_status(&one.id).await {
        Ok(status) => status,
        Err(error) => return Some(format!("{}: {error}", one.name)),
    };
    let objects: BTreeSet<_> = status
        .objects
        .iter()
        .map(|o| o.object.to_string())
        .collect();
    let right = (status.state, status.desired_revision, status.health)
        == (one.state, one.revision, Health::Healthy)
        && objects.iter().eq(one.objects.keys())
        && status.objects.iter().all(|o| o.health == Health::Healthy);
    (!right).then(|| format!("{}: {status:?}", one.name))
}

/// Checks that the cluster has exactly the expected objects, including one parent per task.
fn check_objects(stored: &StoredData, wanted: &[Wanted]) -> Result<(), String> {
    let left: Vec<_> = wanted
        .iter()
        .filter(|one| !one.objects.is_empty())
        .collect();
    let parents = left
        .iter()
        .filter_map(|one| Some((one.parent()?, String::new())));
    let expected: Objects = left
        .iter()
        .flat_map(|one| one.objects.clone())
        .chain(parents)
        .collect();
    let found = stored.objects(&left.iter().map(|one| one.id.as_str()).collect());
    let without = |a: &Objects, b: &Objects| -> Vec<_> {
        a.iter()
            .filter(|(name, value)| b.get(*name) != Some(value))
            .map(|(n, v)| format!("{n} {v}"))
            .collect()
    };
    let (extra, missing) = (without(&found, &expected), without(&expected, &found));
    let right = extra.is_empty() && missing.is_empty();
    if right {
        Ok(())
    } else {
        Err(format!("left over: {extra:?}; missing: {missing:?}"))
    }
}
