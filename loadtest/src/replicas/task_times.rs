//! Measures a task of five ConfigMaps: alone, as a 50th revision, and after another tenant's burst.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::{
    cloud_storage::{CloudStorage, count_in_sequence},
    deployment::{Deployment, TASK_SERVICES},
    tenant::{TaskSender, write_config_maps},
};
use crate::{
    build::{BASELINE, Build, Compared},
    cpu::CpuTime,
    report::Row,
};

const OBJECTS: usize = 5;
/// Number of tasks or revisions of which the median counts.
const SAMPLES: u32 = 7;
const LATE_REVISION: u32 = 50;
const BURST_TIMEOUT: Duration = Duration::from_mins(10);
const CHECK_PAUSE: Duration = Duration::from_millis(100);
/// Tenant whose tasks are timed. The keys of its records contain this name.
const TIMED_TENANT: &str = "quiet";

/// From POST to DONE.
#[derive(Debug, Clone, Copy)]
struct Timing {
    seconds: f64,
    requests_in_sequence: usize,
}

/// Results of one build on its own servers.
#[derive(Debug)]
struct Round {
    alone: Timing,
    late_revision: Timing,
    after_burst: Timing,
    /// Tasks of the burst that were unfinished when the other tenant sent its task.
    waiting: usize,
    burst_seconds: f64,
}

/// Measures both builds, with a burst of this many tasks.
pub async fn measure(burst: usize, rounds: usize) -> Result<Vec<Row>> {
    let compared = Compared::measure(rounds, async |build| {
        Box::pin(measure_build(build, burst)).await
    })
    .await?;

    let [ours, baseline] =
        compared.find_medians(|round| round.after_burst.seconds / round.alone.seconds);
    let slowdown = ours.after_burst.seconds / ours.alone.seconds;
    let other_tenant = Row {
        what: format!(
            "another tenant's task, after a burst of {burst}, of which {} still wait",
            ours.waiting
        ),
        ours: format!(
            "{:.2} s; alone {:.2} s",
            ours.after_burst.seconds, ours.alone.seconds
        ),
        bare: format!(
            "{BASELINE}: {:.2} s; alone {:.2} s",
            baseline.after_burst.seconds, baseline.alone.seconds
        ),
        ratio: format!("{slowdown:.1} × alone"),
        goal: "≤ 3",
        met: slowdown <= 3.0,
    };

    let [ours, baseline] = compared
        .find_medians(|round| round.burst_seconds)
        .map(|round| round.burst_seconds);
    let whole_burst = Row {
        what: "that burst, until all its tasks are DONE".to_owned(),
        ours: format!("{ours:.1} s"),
        bare: format!("{BASELINE}: {baseline:.1} s"),
        ratio: format!("{:.2}", ours / baseline),
        goal: "≤ 1.1",
        met: ours <= 1.1 * baseline,
    };

    Ok(vec![
        other_tenant,
        whole_burst,
        describe_sequence(&compared, "a new task", |round| round.alone, (5, "≤ 5")),
        describe_sequence(
            &compared,
            "its 50th revision",
            |round| round.late_revision,
            (8, "≤ 8"),
        ),
    ])
}

fn describe_sequence(
    compared: &Compared<Round>,
    what: &str,
    select: fn(&Round) -> Timing,
    (limit, goal): (usize, &'static str),
) -> Row {
    let [ours, baseline] = compared
        .find_medians(|round| select(round).seconds)
        .map(select);
    Row {
        what: format!("requests to storage in sequence, POST → DONE, {what}"),
        ours: format!("{} in {:.2} s", ours.requests_in_sequence, ours.seconds),
        bare: format!(
            "{BASELINE}: {} in {:.2} s",
            baseline.requests_in_sequence, baseline.seconds
        ),
        ratio: format!("{:.2}", ours.seconds / baseline.seconds),
        goal,
        met: ours.requests_in_sequence <= limit,
    }
}

async fn measure_build(build: &Build, burst: usize) -> Result<Round> {
    let deployment = Deployment::start(build, &TASK_SERVICES, 1).await?;
    let storage = &deployment.storage;
    let quiet = TaskSender::create(&deployment, TIMED_TENANT).await?;
    let busy = TaskSender::create(&deployment, "busy").await?;

    let late_revision = time_late_revision(&quiet, storage).await?;
    let mut alone = vec![];
    for _ in 0..SAMPLES {
        alone.push(time_new_task(&quiet, storage).await?);
    }

    let all_outcomes = storage.count_writes("/outcome") + burst;
    let cpu = CpuTime::now();
    let began = Instant::now();
    let ids = busy.send_burst(burst).await?;
    let accepted_seconds = began.elapsed().as_secs_f64();
    let waiting = all_outcomes.saturating_sub(storage.count_writes("/outcome"));

    // Watches the storage, because asking for a thousand states would be a second burst. The other tenant's
    // task adds one outcome.
    let finishing = async {
        while storage.count_writes("/outcome") <= all_outcomes {
            ensure!(began.elapsed() < BURST_TIMEOUT, "the burst does not end");
            tokio::time::sleep(CHECK_PAUSE).await;
        }
        busy.wait_until_done(ids.last().context("the burst has no task")?, 1)
            .await?;
        Ok(began.elapsed().as_secs_f64())
    };
    let sent = Instant::now();
    let (after_burst, burst_seconds) = tokio::try_join!(time_new_task(&quiet, storage), finishing)?;
    let cpu = CpuTime::now().since(&cpu).per(burst as f64);
    busy.wait_for_all(&ids).await?;

    print_timeline(sent, storage);
    let round = Round {
        alone: find_median(alone),
        late_revision,
        after_burst,
        waiting,
        burst_seconds,
    };
    eprintln!(
        "replicas: {}: {round:.2?}; burst accepted in {accepted_seconds:.1} s; per task {cpu}",
        build.name
    );
    Ok(round)
}

/// Prints the timed tenant's requests to storage. The gaps between them show where its task has waited.
fn print_timeline(sent: Instant, storage: &CloudStorage) {
    for request in storage
        .list_requests_since(sent)
        .iter()
        .filter(|request| request.key.contains(TIMED_TENANT))
    {
        let [start, end] = [request.start, request.end].map(|time| (time - sent).as_secs_f64());
        eprintln!(
            "replicas: {start:6.2} to {end:.2} s: {:?} {}",
            request.operation, request.key
        );
    }
}

async fn time_new_task(tenant: &TaskSender, storage: &CloudStorage) -> Result<Timing> {
    let began = Instant::now();
    let id = tenant
        .client
        .submit_task(&tenant.write_next_task(OBJECTS))
        .await?
        .id
        .to_string();
    tenant.wait_until_done(&id, 1).await?;
    Ok(Timing::since(began, storage))
}

/// Returns the median of the revisions around [`LATE_REVISION`].
async fn time_late_revision(tenant: &TaskSender, storage: &CloudStorage) -> Result<Timing> {
    let id = tenant
        .client
        .submit_task(&write_config_maps("revised", OBJECTS, 1))
        .await?
        .id
        .to_string();
    tenant.wait_until_done(&id, 1).await?;

    let mut timings = vec![];
    for revision in 2..=LATE_REVISION + SAMPLES / 2 {
        let began = Instant::now();
        tenant
            .client
            .replace_task(&id, &write_config_maps("revised", OBJECTS, revision))
            .await?;
        tenant.wait_until_done(&id, revision).await?;
        if revision >= LATE_REVISION - SAMPLES / 2 {
            timings.push(Timing::since(began, storage));
        }
    }
    Ok(find_median(timings))
}

impl Timing {
    fn since(began: Instant, storage: &CloudStorage) -> Self {
        let seconds = began.elapsed().as_secs_f64();
        let mut requests = storage.list_requests_since(began);
        requests.retain(|request| request.key.contains(TIMED_TENANT));
        Self {
            seconds,
            requests_in_sequence: count_in_sequence(requests),
        }
    }
}

fn find_median(mut timings: Vec<Timing>) -> Timing {
    timings.sort_by(|one, other| one.seconds.total_cmp(&other.seconds));
    timings[timings.len() / 2]
}
