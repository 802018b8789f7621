//! Measures the work that one, two and four replicas of each service complete. Each replica of the measured service gets
//! the same small share of a core, so that the service is the bottleneck and the machine is not. Consumers find a
//! backlog that follows their measured rate, and the other services get more requests than they can answer.

use std::cell::RefCell;

use anyhow::{Result, ensure};
use client::Client;
use futures::{StreamExt, TryStreamExt, stream};
use testkit::CpuLimit;

use super::{
    deployment::{Deployment, TASK_SERVICES, VOTE_SERVICES, sum_metric},
    limited_rates::{Backlog, Conditions, measure_each, measure_server, wait_for_work},
    plot::{WorkRates, draw_work},
    tenant::TaskSender,
    voter::VoteSender,
};
use crate::{build::Build, report::Row};

/// Tasks that pass the pipeline together while facts pile up. Few, so that all parts of that backlog are alike.
const TASKS_PER_WAVE: usize = 200;
const FACTS_PER_TASK: usize = 4;
const VOTES_PER_REQUEST: usize = 16;
/// First guesses for the work per second of one limited replica.
const GUESSED_TASKS: f64 = 25.0;
const GUESSED_FACTS: f64 = 200.0;
const GUESSED_VOTES: f64 = 4_000.0;

/// Measures all six services, and draws the plot.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    ensure!(
        CpuLimit::is_available(),
        "the part `work` needs root, to limit CPU time; choose others with --part"
    );
    let build = Build::current()?;
    let mut services = Box::pin(measure_task_services(&build, seconds)).await?;

    let status_worker = measure_each(
        ("status-worker", "facts"),
        GUESSED_FACTS,
        async |replicas, expected| {
            Box::pin(measure_status_worker(&build, replicas, expected, seconds)).await
        },
    )
    .await?;
    services.push(status_worker);
    services.push(Box::pin(measure_ingest(&build, seconds)).await?);

    let tally = measure_each(
        ("tally", "votes"),
        GUESSED_VOTES,
        async |replicas, expected| {
            Box::pin(measure_tally(&build, replicas, expected, seconds)).await
        },
    )
    .await?;
    services.push(tally);

    draw_work(&services)?;

    let rows = services.iter().map(
        |WorkRates {
             service,
             unit,
             by_replicas,
         }| {
            let [one, two, four] = [0, 1, 2].map(|index| by_replicas[index].1);
            Row {
                what: format!(
                    "{service}, {} cores per replica",
                    Conditions::of(service).cores
                ),
                ours: format!("four replicas: {four:.1} {unit}/s; two: {two:.1}"),
                bare: format!("one: {one:.1}"),
                ratio: format!("{:.2}", four / one),
                goal: "≥ 3.4",
                met: four >= 3.4 * one,
            }
        },
    );
    Ok(rows.collect())
}

/// Measures the three services that bring a task to its cluster. Each leaves the backlog for the next.
async fn measure_task_services(build: &Build, seconds: u32) -> Result<Vec<WorkRates>> {
    let mut deployment = Deployment::start(build, &TASK_SERVICES, 1).await?;
    let tenant = TaskSender::create(&deployment, "shop").await?;
    for service in TASK_SERVICES {
        deployment.scale_down(service, 0).await?;
    }

    let ids = RefCell::new(vec![]);
    let entrypoint = measure_server(
        &mut deployment,
        ("entrypoint", "tasks"),
        seconds,
        Some(&tenant.token),
        async |client: &Client| {
            let accepted = client.submit_task(&tenant.write_next_task(1)).await?;
            ids.borrow_mut().push(accepted.id.to_string());
            Ok(())
        },
    )
    .await?;

    let send_tasks = async |_: &Deployment<'_>, wanted: usize| {
        let missing = wanted.saturating_sub(ids.borrow().len());
        let sent = tenant.send_burst(missing).await?;
        ids.borrow_mut().extend(sent);
        Ok(ids.borrow().len())
    };
    let count_rendered =
        async |deployment: &Deployment<'_>| Ok(deployment.storage.count_writes("/rendered") as f64);
    let backlog = Backlog {
        count_work: &count_rendered,
        fill: &send_tasks,
    };
    let manager = backlog
        .measure_consumer(
            &mut deployment,
            ("yaml-manager", "tasks"),
            (GUESSED_TASKS, seconds),
        )
        .await?;

    let backlog = Backlog {
        count_work: count_applied,
        fill: async |deployment: &Deployment<'_>, wanted: usize| {
            let tasks = send_tasks(deployment, wanted).await?;
            wait_for_work(deployment, tasks, &count_rendered).await?;
            Ok(tasks)
        },
    };
    let applier = backlog
        .measure_consumer(
            &mut deployment,
            ("cluster-applier", "tasks"),
            (GUESSED_TASKS, seconds),
        )
        .await?;

    deployment.scale_up("status-worker", 1, None).await?;
    tenant.wait_for_all(&ids.take()).await?;
    Ok(vec![entrypoint, manager, applier])
}

/// Uses new servers, because running replicas would handle the facts as fast as the pipeline makes them.
async fn measure_status_worker(
    build: &Build,
    replicas: usize,
    expected: f64,
    seconds: u32,
) -> Result<Option<f64>> {
    let mut deployment = Deployment::start(build, &TASK_SERVICES[..3], 1).await?;
    let tenant = TaskSender::create(&deployment, "shop").await?;
    // Only the first replica would search for lost states, and so make the others look better.
    deployment
        .settings
        .push(("MAREA_REFOLD_SECONDS", "0".to_owned()));

    let ids = RefCell::new(vec![]);
    let count_tasks = || ids.borrow().len();
    let backlog = Backlog {
        count_work: async |deployment: &Deployment<'_>| {
            let urls = deployment.list_urls("status-worker");
            sum_metric(&urls, "status_worker_batch_size_sum").await
        },
        fill: async |deployment: &Deployment<'_>, wanted: usize| {
            while count_tasks() * FACTS_PER_TASK < wanted {
                let earlier = count_tasks();
                let sent = tenant.send_burst(TASKS_PER_WAVE).await?;
                ids.borrow_mut().extend(sent);
                wait_for_work(deployment, earlier, &count_applied).await?;
            }
            wait_for_work(deployment, count_tasks(), &count_applied).await?;
            Ok(count_tasks() * FACTS_PER_TASK)
        },
    };
    let rate = backlog
        .measure_replicas(
            &mut deployment,
            ("status-worker", replicas),
            expected,
            seconds,
        )
        .await?;

    deployment.lift_limits("status-worker")?;
    tenant.wait_for_all(&ids.take()).await?;
    Ok(rate)
}

async fn count_applied(deployment: &Deployment<'_>) -> Result<f64> {
    Ok(deployment.storage.count_writes("/outcome") as f64)
}

/// Uses new servers, because a tally that joins later first reads the ledger so far.
async fn measure_tally(
    build: &Build,
    replicas: usize,
    expected: f64,
    seconds: u32,
) -> Result<Option<f64>> {
    let mut deployment = Deployment::prepare(build, &VOTE_SERVICES).await?;
    deployment.scale_up("ingest", 1, None).await?;
    let client = Client::new(&deployment.list_urls("ingest")[0], None)?;
    let voter = VoteSender::new();

    let backlog = Backlog {
        count_work: async |deployment: &Deployment<'_>| {
            let urls = deployment.list_urls("tally");
            sum_metric(&urls, "tally_finished_ballots_total").await
        },
        fill: async |_: &Deployment<'_>, wanted: usize| {
            let requests = stream::iter(0..wanted.div_ceil(VOTES_PER_REQUEST))
                .map(|_| voter.send_array(&client, VOTES_PER_REQUEST));
            requests.buffer_unordered(8).try_collect::<()>().await?;
            Ok(voter.count_sent())
        },
    };
    let rate = backlog
        .measure_replicas(&mut deployment, ("tally", replicas), expected, seconds)
        .await?;

    deployment.lift_limits("tally")?;
    voter.wait_until_counted(&deployment).await?;
    Ok(rate)
}

async fn measure_ingest(build: &Build, seconds: u32) -> Result<WorkRates> {
    let mut deployment = Deployment::start(build, &["tally"], 1).await?;
    let voter = VoteSender::new();
    let rates = measure_server(
        &mut deployment,
        ("ingest", "votes"),
        seconds,
        None,
        async |client: &Client| voter.send_one(client).await,
    )
    .await?;
    voter.wait_until_counted(&deployment).await?;
    Ok(rates)
}
