//! Measures a task of five ConfigMaps: as a new task, and as a 50th revision.

use std::time::Instant;

use anyhow::Result;

use super::{
    cloud_storage::{CloudStorage, count_in_sequence},
    deployment::{Deployment, TASK_SERVICES},
    tenant::{TIMED_OBJECTS, TaskSender, write_config_maps},
};
use crate::{
    build::{BASELINE, Build, Compared},
    report::Row,
};

/// Number of tasks or revisions of which the median counts.
const SAMPLES: u32 = 7;
const LATE_REVISION: u32 = 50;
/// Tenant whose tasks are timed. The keys of its records contain this name.
pub const TIMED_TENANT: &str = "quiet";

/// From POST to DONE.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    pub seconds: f64,
    requests_in_sequence: usize,
}

/// Results of one build on its own servers.
#[derive(Debug)]
struct Round {
    alone: Timing,
    late_revision: Timing,
}

/// Measures both builds.
pub async fn measure(rounds: usize) -> Result<Vec<Row>> {
    let compared =
        Compared::measure(rounds, async |build| Box::pin(measure_build(build)).await).await?;

    Ok(vec![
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

async fn measure_build(build: &Build) -> Result<Round> {
    let deployment = Deployment::start(build, &TASK_SERVICES, 1).await?;
    let storage = &deployment.storage;
    let tenant = TaskSender::create(&deployment, TIMED_TENANT).await?;

    let late_revision = time_late_revision(&tenant, storage).await?;
    let alone = time_new_tasks(&tenant, storage).await?;
    Ok(Round {
        alone,
        late_revision,
    })
}

/// Returns the median of new tasks, which run one after the other.
pub async fn time_new_tasks(tenant: &TaskSender, storage: &CloudStorage) -> Result<Timing> {
    let mut timings = vec![];
    for _ in 0..SAMPLES {
        let began = Instant::now();
        tenant.run_timed_task().await?;
        timings.push(Timing::since(began, storage));
    }
    Ok(find_median(timings))
}

/// Returns the median of the revisions around [`LATE_REVISION`].
async fn time_late_revision(tenant: &TaskSender, storage: &CloudStorage) -> Result<Timing> {
    let id = tenant
        .client
        .submit_task(&write_config_maps("revised", TIMED_OBJECTS, 1))
        .await?
        .id
        .to_string();
    tenant.wait_until_done(&id, 1).await?;

    let mut timings = vec![];
    for revision in 2..=LATE_REVISION + SAMPLES / 2 {
        let began = Instant::now();
        tenant
            .client
            .replace_task(&id, &write_config_maps("revised", TIMED_OBJECTS, revision))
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
