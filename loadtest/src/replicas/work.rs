//! Measures the work that one, two and four replicas of each service complete. Each replica of the measured service gets
//! the same small share of a core, so that the service is the bottleneck and the machine is not. Consumers find a
//! backlog, and the other services get more requests than they can answer.

use std::cell::RefCell;

use anyhow::{Result, ensure};
use client::Client;
use futures::{StreamExt, TryStreamExt, stream};
use testkit::CpuLimit;

use super::{
    deployment::{Deployment, TASK_SERVICES, VOTE_SERVICES, sum_metric},
    limited_rates::{
        Conditions, REPLICAS, measure_backlog, measure_consumer, measure_server, wait_for_work,
    },
    plot::{WorkRates, draw_work},
    tenant::TaskSender,
    voter::VoteSender,
};
use crate::{build::Build, report::Row};

/// Tasks that pass the pipeline together while facts pile up. Few, so that all parts of that backlog are alike.
const TASKS_PER_WAVE: usize = 200;
const FACTS_PER_TASK: usize = 4;
const VOTES_PER_REQUEST: usize = 16;
/// Backlogs per second of `--seconds`.
const BACKLOG_TASKS: usize = 600;
const BACKLOG_FACTS: usize = 2_400;
/// Also per replica.
const BACKLOG_VOTES: usize = 22_000;

/// Measures all six services, and draws the plot.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    ensure!(
        CpuLimit::is_available(),
        "the part `work` needs root, to limit CPU time; choose others with --part"
    );
    let build = Build::current()?;
    let mut services = Box::pin(measure_task_services(&build, seconds)).await?;
    services.push(Box::pin(measure_status_worker(&build, seconds)).await?);
    services.push(Box::pin(measure_ingest(&build, seconds)).await?);
    services.push(Box::pin(measure_tally(&build, seconds)).await?);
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
    let submit = async |client: &Client| {
        let accepted = client.submit_task(&tenant.write_next_task(1)).await?;
        ids.borrow_mut().push(accepted.id.to_string());
        Ok(())
    };
    let entrypoint = measure_server(
        &mut deployment,
        ("entrypoint", "tasks"),
        seconds,
        Some(&tenant.token),
        submit,
    )
    .await?;
    let mut ids = ids.into_inner();
    ids.extend(
        tenant
            .send_burst((BACKLOG_TASKS * seconds as usize).saturating_sub(ids.len()))
            .await?,
    );

    let mut services = vec![entrypoint];
    for (service, record) in [
        ("yaml-manager", "/rendered"),
        ("cluster-applier", "/outcome"),
    ] {
        let count_tasks =
            async |deployment: &Deployment<'_>| Ok(deployment.storage.count_writes(record) as f64);
        services.push(
            measure_consumer(
                &mut deployment,
                (service, "tasks"),
                seconds,
                ids.len(),
                &count_tasks,
            )
            .await?,
        );
    }

    deployment.scale_up("status-worker", 1, None).await?;
    tenant.wait_for_all(&ids).await?;
    Ok(services)
}

async fn measure_status_worker(build: &Build, seconds: u32) -> Result<WorkRates> {
    let mut deployment = Deployment::start(build, &TASK_SERVICES[..3], 1).await?;
    let tenant = TaskSender::create(&deployment, "shop").await?;
    let count_applied =
        async |deployment: &Deployment<'_>| Ok(deployment.storage.count_writes("/outcome") as f64);
    let count_facts = async |deployment: &Deployment<'_>| {
        sum_metric(
            &deployment.list_urls("status-worker"),
            "status_worker_batch_size_sum",
        )
        .await
    };

    let mut ids = vec![];
    while ids.len() * FACTS_PER_TASK < BACKLOG_FACTS * seconds as usize {
        let earlier = ids.len();
        ids.extend(tenant.send_burst(TASKS_PER_WAVE).await?);
        wait_for_work(&deployment, earlier, &count_applied).await?;
    }
    wait_for_work(&deployment, ids.len(), &count_applied).await?;

    // Only the first replica would search for lost states, and so make the others look better.
    deployment
        .settings
        .push(("MAREA_REFOLD_SECONDS", "0".to_owned()));
    let facts = ids.len() * FACTS_PER_TASK;
    let rates = measure_consumer(
        &mut deployment,
        ("status-worker", "facts"),
        seconds,
        facts,
        &count_facts,
    )
    .await?;
    tenant.wait_for_all(&ids).await?;
    Ok(rates)
}

/// Starts each number of replicas on new servers, because a tally that joins later first reads the ledger so far.
async fn measure_tally(build: &Build, seconds: u32) -> Result<WorkRates> {
    let count_votes = async |deployment: &Deployment<'_>| {
        sum_metric(
            &deployment.list_urls("tally"),
            "tally_finished_ballots_total",
        )
        .await
    };

    let mut by_replicas = vec![];
    for replicas in REPLICAS {
        let mut deployment = Deployment::prepare(build, &VOTE_SERVICES).await?;
        deployment.scale_up("ingest", 1, None).await?;
        let client = Client::new(&deployment.list_urls("ingest")[0], None)?;
        let voter = VoteSender::new();
        let backlog = replicas * BACKLOG_VOTES * seconds as usize;
        let requests = stream::iter(0..backlog / VOTES_PER_REQUEST)
            .map(|_| voter.send_array(&client, VOTES_PER_REQUEST));
        requests.buffer_unordered(8).try_collect::<()>().await?;

        let rate = measure_backlog(
            &mut deployment,
            ("tally", replicas),
            seconds,
            backlog,
            &count_votes,
        )
        .await?;
        by_replicas.push((replicas, rate));

        deployment.lift_limits("tally")?;
        voter.wait_until_counted(&deployment).await?;
    }
    Ok(WorkRates {
        service: "tally",
        unit: "votes",
        by_replicas,
    })
}

async fn measure_ingest(build: &Build, seconds: u32) -> Result<WorkRates> {
    let mut deployment = Deployment::start(build, &["tally"], 1).await?;
    let voter = VoteSender::new();
    let cast = async |client: &Client| voter.send_one(client).await;
    let rates = measure_server(&mut deployment, ("ingest", "votes"), seconds, None, cast).await?;
    voter.wait_until_counted(&deployment).await?;
    Ok(rates)
}
