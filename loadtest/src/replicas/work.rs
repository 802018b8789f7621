//! Measures the work that one, two and four replicas of each service complete. Each replica of the measured service gets
//! the same small share of a core, so that the service is the bottleneck and the machine is not. Consumers find a
//! backlog, and the other services get more requests than they can answer.

use std::{
    cell::{Cell, RefCell},
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, ensure};
use client::Client;
use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use testkit::{CpuLimit, until};

use super::{
    deployment::{Deployment, TASK_SERVICES, VOTE_SERVICES, sum_metric},
    plot::{WorkRates, draw_work},
    tenant::TaskSender,
    voter::VoteSender,
};
use crate::{build::Build, cpu::CpuTime, report::Row};

const REPLICAS: [usize; 3] = [1, 2, 4];
/// Part of its share of a core that a single replica must use. Otherwise, more replicas would only hide latency.
const MIN_USED_SHARE: f64 = 0.8;
const CLIENTS_PER_REPLICA: usize = 32;
/// Time after the start of replicas that is not measured.
const WARM_UP: Duration = Duration::from_secs(5);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// Time in which services without a limit work off a backlog.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(5);
/// Tasks that pass the pipeline together while facts pile up. Few, so that all parts of that backlog are alike.
const TASKS_PER_WAVE: usize = 200;
const FACTS_PER_TASK: usize = 4;
const VOTES_PER_REQUEST: usize = 16;
/// Backlogs per second of `--seconds`.
const BACKLOG_TASKS: usize = 500;
const BACKLOG_FACTS: usize = 2_400;
/// Also per replica.
const BACKLOG_VOTES: usize = 22_000;
/// Tally is measured longer, so that several of its sweeps count.
const TALLY_TIME_FACTOR: u32 = 3;

/// Measures all six services, and draws the plot.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    ensure!(CpuLimit::is_available(), "the part `work` needs root, to limit CPU time; choose others with --part");
    let build = Build::current()?;
    let mut services =
        vec![Box::pin(measure_ingest(&build, seconds)).await?, Box::pin(measure_tally(&build, seconds)).await?];
    services.extend(Box::pin(measure_task_services(&build, seconds)).await?);
    draw_work(&services)?;

    let rows = services.iter().map(|WorkRates { service, unit, by_replicas }| {
        let [one, two, four] = [0, 1, 2].map(|index| by_replicas[index].1);
        Row {
            what: format!("{service}, {} cores per replica", choose_cores(service)),
            ours: format!("four replicas: {four:.1} {unit}/s; two: {two:.1}"),
            bare: format!("one: {one:.1}"),
            ratio: format!("{:.2}", four / one),
            goal: "≥ 3.4",
            met: four >= 3.4 * one,
        }
    });
    Ok(rows.collect())
}

/// Returns the cores per replica. They are this few because a task costs the servers ten times as much as any service.
fn choose_cores(service: &str) -> f64 {
    match service {
        "status-worker" => 0.0125,
        "ingest" | "tally" => 0.05,
        _ => 0.025,
    }
}

async fn measure_task_services(build: &Build, seconds: u32) -> Result<Vec<WorkRates>> {
    let mut deployment = Deployment::start(build, &TASK_SERVICES[..3], 1).await?;
    // Only the first status-worker would search for lost states, and so make the others look better.
    deployment.settings.push(("MAREA_REFOLD_SECONDS", "0".to_owned()));
    let tenant = TaskSender::create(&deployment, "shop").await?;
    let count_rendered = async |deployment: &Deployment<'_>| Ok(deployment.storage.count_writes("/rendered") as f64);
    let count_applied = async |deployment: &Deployment<'_>| Ok(deployment.storage.count_writes("/outcome") as f64);
    let count_facts = async |deployment: &Deployment<'_>| {
        sum_metric(&deployment.list_urls("status-worker"), "status_worker_batch_size_sum").await
    };

    let mut ids = vec![];
    while ids.len() * FACTS_PER_TASK < BACKLOG_FACTS * seconds as usize {
        let earlier = ids.len();
        ids.extend(tenant.send_burst(TASKS_PER_WAVE).await?);
        wait_for_work(&deployment, earlier, &count_applied).await?;
    }
    wait_for_work(&deployment, ids.len(), &count_applied).await?;
    let facts = ids.len() * FACTS_PER_TASK;
    let status = measure_consumer(&mut deployment, ("status-worker", "facts"), seconds, facts, &count_facts).await?;
    deployment.settings.clear();

    for service in TASK_SERVICES {
        deployment.scale_down(service, 0).await?;
    }
    let wanted = ids.len() + BACKLOG_TASKS * seconds as usize;
    let ids = RefCell::new(ids);
    let submit = async |client: &Client| {
        let accepted = client.submit_task(&tenant.write_next_task(1)).await?;
        ids.borrow_mut().push(accepted.id.to_string());
        Ok(())
    };
    let entrypoint =
        measure_server(&mut deployment, ("entrypoint", "tasks"), seconds, Some(&tenant.token), submit).await?;
    let mut ids = ids.into_inner();
    ids.extend(tenant.send_burst(wanted.saturating_sub(ids.len())).await?);

    let tasks = ids.len();
    set_burst_aside(&mut deployment, "yaml-manager").await?;
    let manager = measure_consumer(&mut deployment, ("yaml-manager", "tasks"), seconds, tasks, &count_rendered).await?;
    set_burst_aside(&mut deployment, "cluster-applier").await?;
    let applier =
        measure_consumer(&mut deployment, ("cluster-applier", "tasks"), seconds, tasks, &count_applied).await?;

    deployment.scale_up("status-worker", 1, None).await?;
    tenant.wait_for_all(&ids).await?;
    Ok(vec![entrypoint, manager, applier, status])
}

/// Lets a consumer move its backlog to the overflow queue. Otherwise, only the first measurement would include that.
async fn set_burst_aside(deployment: &mut Deployment<'_>, service: &'static str) -> Result<()> {
    deployment.scale_up(service, 1, None).await?;
    tokio::time::sleep(WARM_UP).await;
    deployment.scale_down(service, 0).await
}

/// Starts each number of replicas on new servers, because a tally that joins later first reads the ledger so far.
async fn measure_tally(build: &Build, seconds: u32) -> Result<WorkRates> {
    let count_votes = async |deployment: &Deployment<'_>| {
        sum_metric(&deployment.list_urls("tally"), "tally_finished_ballots_total").await
    };

    let mut by_replicas = vec![];
    for replicas in REPLICAS {
        let mut deployment = Deployment::prepare(build, &VOTE_SERVICES).await?;
        deployment.scale_up("ingest", 1, None).await?;
        let client = Client::new(&deployment.list_urls("ingest")[0], None)?;
        let voter = VoteSender::new();
        let backlog = replicas * BACKLOG_VOTES * seconds as usize;
        let requests =
            stream::iter(0..backlog / VOTES_PER_REQUEST).map(|_| voter.send_array(&client, VOTES_PER_REQUEST));
        requests.buffer_unordered(8).try_collect::<()>().await?;

        let seconds = seconds * TALLY_TIME_FACTOR;
        let rate = measure_backlog(&mut deployment, ("tally", replicas), seconds, backlog, &count_votes).await?;
        by_replicas.push((replicas, rate));

        deployment.lift_limits("tally")?;
        voter.wait_until_counted(&deployment).await?;
    }
    Ok(WorkRates { service: "tally", unit: "votes", by_replicas })
}

async fn measure_ingest(build: &Build, seconds: u32) -> Result<WorkRates> {
    let mut deployment = Deployment::start(build, &["tally"], 1).await?;
    let voter = VoteSender::new();
    let cast = async |client: &Client| voter.send_one(client).await;
    let rates = measure_server(&mut deployment, ("ingest", "votes"), seconds, None, cast).await?;
    voter.wait_until_counted(&deployment).await?;
    Ok(rates)
}

/// Measures a service that answers requests. Its replicas then continue without limits.
async fn measure_server(
    deployment: &mut Deployment<'_>,
    (service, unit): (&'static str, &'static str),
    seconds: u32,
    token: Option<&String>,
    send: impl AsyncFn(&Client) -> Result<()>,
) -> Result<WorkRates> {
    let mut by_replicas = vec![];
    for replicas in REPLICAS {
        deployment.scale_up(service, replicas, Some(choose_cores(service))).await?;
        let urls = deployment.list_urls(service);
        let clients = urls.iter().map(|url| Client::new(url, token.cloned())).collect::<Result<Vec<_>, _>>()?;

        let answered = Cell::new(0.0);
        let is_measured = Cell::new(false);
        let senders = clients.iter().cycle().take(replicas * CLIENTS_PER_REPLICA).map(async |client| {
            while !is_measured.get() {
                send(client).await?;
                answered.set(answered.get() + 1.0);
            }
            anyhow::Ok(())
        });
        let measuring = async {
            let rate = measure_rate(service, replicas, seconds, async || Ok(answered.get())).await;
            is_measured.set(true);
            rate
        };
        by_replicas.push((replicas, tokio::try_join!(measuring, try_join_all(senders))?.0));
    }

    deployment.lift_limits(service)?;
    Ok(WorkRates { service, unit, by_replicas })
}

/// Measures a service that has a backlog until `count_work` reaches `all_work`. Its replicas then finish without limits.
async fn measure_consumer(
    deployment: &mut Deployment<'_>,
    (service, unit): (&'static str, &'static str),
    seconds: u32,
    all_work: usize,
    count_work: &impl AsyncFn(&Deployment<'_>) -> Result<f64>,
) -> Result<WorkRates> {
    let mut by_replicas = vec![];
    for replicas in REPLICAS {
        let rate = measure_backlog(deployment, (service, replicas), seconds, all_work, count_work).await?;
        by_replicas.push((replicas, rate));
    }

    deployment.lift_limits(service)?;
    wait_for_work(deployment, all_work, count_work).await?;
    Ok(WorkRates { service, unit, by_replicas })
}

/// Returns the rate at which this many limited replicas work off a backlog.
async fn measure_backlog(
    deployment: &mut Deployment<'_>,
    (service, replicas): (&'static str, usize),
    seconds: u32,
    all_work: usize,
    count_work: &impl AsyncFn(&Deployment<'_>) -> Result<f64>,
) -> Result<f64> {
    deployment.scale_up(service, replicas, Some(choose_cores(service))).await?;
    let rate = measure_rate(service, replicas, seconds, async || count_work(deployment).await).await?;

    let left = all_work as f64 - count_work(deployment).await?;
    ensure!(left > rate, "{service} has used up its backlog; this machine needs a smaller share of a core");
    Ok(rate)
}

async fn wait_for_work(
    deployment: &Deployment<'_>,
    wanted: usize,
    count_work: &impl AsyncFn(&Deployment<'_>) -> Result<f64>,
) -> Result<()> {
    let is_done = || async {
        let done = count_work(deployment).await?;
        ensure!(done >= wanted as f64, "{done} of {wanted} are done");
        Ok(())
    };
    until("the backlog", DRAIN_TIMEOUT, is_done).await.map_err(|why| anyhow!(why))
}

/// Returns the work per second. Services finish their work in lumps, so this is the slope of a line through many samples.
async fn measure_rate(
    service: &str,
    replicas: usize,
    seconds: u32,
    count_work: impl AsyncFn() -> Result<f64>,
) -> Result<f64> {
    tokio::time::sleep(WARM_UP).await;
    let cpu = CpuTime::now();
    let began = Instant::now();
    let mut samples = vec![];
    while began.elapsed().as_secs() <= seconds.into() {
        let work = count_work().await?;
        samples.push((began.elapsed().as_secs_f64(), work));
        tokio::time::sleep(SAMPLE_INTERVAL).await;
    }

    let middle = samples.iter().map(|(time, _)| time).sum::<f64>() / samples.len() as f64;
    let rise: f64 = samples.iter().map(|(time, work)| (time - middle) * work).sum();
    let rate = rise / samples.iter().map(|(time, _)| (time - middle).powi(2)).sum::<f64>();

    let cpu = CpuTime::now().since(&cpu).per(began.elapsed().as_secs_f64());
    eprintln!("replicas: {replicas} × {service}: {rate:.1}/s; per second {cpu}");
    ensure!(rate > 0.0, "{service} has completed no work");
    let used_share = cpu.of(service) / choose_cores(service);
    ensure!(replicas > 1 || used_share >= MIN_USED_SHARE, "{service} is not limited by its CPU time");
    Ok(rate)
}
