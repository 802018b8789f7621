//! Measures a task of five ConfigMaps that follows another tenant's burst.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use jiff::Timestamp;

use super::{
    cloud_storage::CloudStorage,
    deployment::{Deployment, TASK_SERVICES},
    task_times::{TIMED_TENANT, time_new_tasks},
    tenant::TaskSender,
};
use crate::{build::Build, cpu::CpuTime, report::Row};

const BURST_TIMEOUT: Duration = Duration::from_mins(10);
const CHECK_PAUSE: Duration = Duration::from_millis(100);
/// Limit of the time after a burst, as a multiple of the time alone.
const MAX_SLOWDOWN: f64 = 3.0;

/// Load of the busy tenant.
#[derive(Debug, Clone, Copy)]
pub struct Burst {
    /// Number of tasks, each of one ConfigMap.
    pub tasks: usize,
    /// Number of concurrent requests. The more there are, the faster the burst arrives in the queues.
    pub connections: usize,
}

/// Times in seconds.
#[derive(Debug)]
struct Round {
    alone: f64,
    after_burst: f64,
    /// Tasks of the burst that were unfinished when the other tenant sent its task.
    waiting: usize,
    whole_burst: f64,
}

/// Returns a row per round, because the slowest one counts.
pub async fn measure(burst: Burst, rounds: usize) -> Result<Vec<Row>> {
    let build = Build::current()?;
    let deployment = Deployment::start(&build, &TASK_SERVICES, 1).await?;
    let quiet = TaskSender::create(&deployment, TIMED_TENANT).await?;
    let busy = TaskSender::create(&deployment, "busy").await?;

    let mut rows = vec![];
    for _ in 0..rounds {
        let round = measure_round(burst, &quiet, &busy, &deployment.storage).await?;
        let slowdown = round.after_burst / round.alone;
        rows.push(Row {
            what: format!(
                "another tenant's task after {} from {} connections, of which {} still wait; all are DONE in {:.1} s",
                burst.tasks, burst.connections, round.waiting, round.whole_burst
            ),
            ours: format!("{:.2} s", round.after_burst),
            bare: format!("alone: {:.2} s", round.alone),
            ratio: format!("{slowdown:.1}"),
            goal: "≤ 3",
            met: slowdown <= MAX_SLOWDOWN,
        });
    }
    Ok(rows)
}

async fn measure_round(
    burst: Burst,
    quiet: &TaskSender,
    busy: &TaskSender,
    storage: &CloudStorage,
) -> Result<Round> {
    let alone = time_new_tasks(quiet, storage).await?.seconds;

    let all_outcomes = storage.count_writes("/outcome") + burst.tasks;
    let cpu = CpuTime::now();
    let began = Instant::now();
    let ids = busy.send_from(burst.connections, burst.tasks).await?;
    let accepted = began.elapsed().as_secs_f64();
    let waiting = all_outcomes.saturating_sub(storage.count_writes("/outcome"));

    let sent = (Instant::now(), Timestamp::now());
    let id = quiet.run_timed_task().await?;
    let after_burst = sent.0.elapsed().as_secs_f64();

    // Watches the storage, because asking for a thousand states would be a second burst. The other tenant's task adds
    // one outcome.
    while storage.count_writes("/outcome") <= all_outcomes {
        ensure!(began.elapsed() < BURST_TIMEOUT, "the burst does not end");
        tokio::time::sleep(CHECK_PAUSE).await;
    }
    let whole_burst = began.elapsed().as_secs_f64();
    let cpu = CpuTime::now().since(&cpu).per(burst.tasks as f64);
    busy.wait_for_all(&ids).await?;

    print_timeline(quiet, &id, sent, storage).await?;
    let round = Round {
        alone,
        after_burst,
        waiting,
        whole_burst,
    };
    eprintln!("replicas: {round:.2?}; accepted in {accepted:.1} s; per task {cpu}");
    Ok(round)
}

/// Prints the requests to storage and the facts of a task. The gaps between them show where it has waited.
async fn print_timeline(
    tenant: &TaskSender,
    id: &str,
    (sent, sent_at): (Instant, Timestamp),
    storage: &CloudStorage,
) -> Result<()> {
    let mut steps = vec![];
    for request in storage.list_requests_since(sent) {
        if request.key.contains(TIMED_TENANT) {
            let times = [request.start, request.end].map(|time| (time - sent).as_secs_f64());
            steps.push((times, format!("{:?} {}", request.operation, request.key)));
        }
    }

    let status = tenant.client.get_status(id).await?;
    for transition in status.revisions.iter().flat_map(|one| &one.transitions) {
        let stored = transition.stamps.stored.unwrap_or(transition.time);
        let times =
            [transition.time, stored].map(|time| time.duration_since(sent_at).as_secs_f64());
        steps.push((times, format!("{}, until it is stored", transition.event)));
    }

    steps.sort_by(|(one, _), (other, _)| one[0].total_cmp(&other[0]));
    for ([start, end], step) in steps {
        eprintln!("replicas: {start:6.2} to {end:.2} s: {step}");
    }
    Ok(())
}
