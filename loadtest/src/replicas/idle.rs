//! Measures what three replicas of every service cost while nothing changes. Each contest is open and has a vote, a
//! client follows standings at each tally, and readiness is probed as in Kubernetes.

use std::{
    collections::BTreeMap,
    fmt,
    ops::Range,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use client::{Client, ContestSource, PutContestOptions};
use futures::{StreamExt, TryStreamExt, stream};
use testkit::http;

use super::{
    cloud_storage::StorageRequest,
    deployment::{Deployment, sum_metric},
    tenant::TaskSender,
};
use crate::{
    build::{BASELINE, Build},
    cpu::CpuTime,
    report::Row,
};

/// All services that use storage or the broker.
const SERVICES: [&str; 8] = [
    "entrypoint",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
    "ingest",
    "tally",
    "autoscaler",
    "versions",
];
const REPLICAS: usize = 3;
/// Numbers of tenants, each with [`TASKS_PER_TENANT`] and [`CONTESTS_PER_TENANT`].
const SIZES: [usize; 2] = [2, 20];
const TASKS_PER_TENANT: usize = 100;
const CONTESTS_PER_TENANT: usize = 10;
/// Time after the last change that is not measured, because the services still follow that change.
const SETTLE_TIME: Duration = Duration::from_secs(70);
const MEASURED_TIME: Duration = Duration::from_mins(1);
/// As in `k8s/base`.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
const SECONDS_PER_MONTH: f64 = 30.0 * 86_400.0;
const PUBLISHES_METRIC: &str = "rabbitmq_global_messages_received_total";

struct IdleCost {
    dollars_per_month: f64,
    /// Per second, like the other fields.
    requests: f64,
    publishes: f64,
    cpu: CpuTime,
}

/// Measures the baseline with the first size, and this build with both.
pub async fn measure() -> Result<Vec<Row>> {
    let baseline = Box::pin(measure_build(&Build::baseline().await?, &SIZES[..1]))
        .await?
        .remove(0);
    let ours = Box::pin(measure_build(&Build::current()?, &SIZES)).await?;

    let rows = SIZES.iter().zip(ours).map(|(tenants, cost)| Row {
        what: format!(
            "idle, {REPLICAS} replicas, {} tasks and {} open contests",
            tenants * TASKS_PER_TENANT,
            tenants * CONTESTS_PER_TENANT
        ),
        ours: cost.to_string(),
        bare: format!("{BASELINE}, with the smaller numbers: {baseline}"),
        ratio: format!("{:.2}", cost.dollars_per_month / baseline.dollars_per_month),
        goal: "≤ $30, 25 requests/s and 15 publishes/s",
        met: cost.dollars_per_month <= 30.0 && cost.requests <= 25.0 && cost.publishes <= 15.0,
    });
    Ok(rows.collect())
}

async fn measure_build(build: &Build, sizes: &[usize]) -> Result<Vec<IdleCost>> {
    let deployment = Deployment::start(build, &SERVICES, REPLICAS).await?;
    let mut costs = vec![];
    let mut tenants = 0;
    for &size in sizes {
        add_tenants(&deployment, tenants..size).await?;
        tenants = size;

        let mut streams = vec![];
        for (number, url) in deployment.list_urls("tally").iter().enumerate() {
            streams.push(
                Client::new(url, None)?
                    .standings_stream(&format!("contest-0-{number}"), &[])
                    .await?,
            );
        }
        tokio::time::sleep(SETTLE_TIME).await;

        let cost = measure_cost(&deployment).await?;
        eprintln!(
            "replicas: {}, idle, {tenants} tenants: {cost}; per second {}",
            build.name, cost.cpu
        );
        costs.push(cost);
        drop(streams);
    }
    Ok(costs)
}

async fn add_tenants(deployment: &Deployment<'_>, numbers: Range<usize>) -> Result<()> {
    let additions = stream::iter(numbers).map(async |number| {
        let tenant = TaskSender::create(deployment, &format!("tenant-{number}")).await?;
        let tasks = async {
            tenant
                .wait_for_all(&tenant.send_burst(TASKS_PER_TENANT).await?)
                .await
        };
        let contests = stream::iter(0..CONTESTS_PER_TENANT).map(async |contest| {
            add_contest(&tenant.client, &format!("contest-{number}-{contest}")).await
        });
        tokio::try_join!(tasks, contests.buffer_unordered(4).try_collect::<()>()).map(drop)
    });
    additions.buffer_unordered(2).try_collect().await
}

async fn add_contest(client: &Client, name: &str) -> Result<()> {
    let file = format!(
        "name: {name}\ntitle: Songs\nkind: votes\nfields: {{song: {{type: string}}}}\ntallies: {{songs: {{by: [song]}}}}\n"
    );
    client
        .put_contest(
            name,
            ContestSource::File(&file),
            PutContestOptions::default(),
        )
        .await?;
    client
        .cast(name, br#"{"id": "first", "song": "a"}"#.into())
        .await?;
    Ok(())
}

async fn measure_cost(deployment: &Deployment<'_>) -> Result<IdleCost> {
    let broker = [deployment.servers.rabbit.metrics(0).to_owned()];
    let publishes_before = sum_metric(&broker, PUBLISHES_METRIC).await?;
    ensure!(
        publishes_before > 0.0,
        "the broker does not count publishes"
    );
    let cpu = CpuTime::now();
    let began = Instant::now();

    while began.elapsed() < MEASURED_TIME {
        let probes = SERVICES
            .iter()
            .flat_map(|service| deployment.list_urls(service));
        let probes = probes.map(async |url| {
            http()
                .get(format!("{url}/readyz"))
                .send()
                .await?
                .error_for_status()
        });
        tokio::join!(
            futures::future::try_join_all(probes),
            tokio::time::sleep(PROBE_INTERVAL)
        )
        .0?;
    }

    let seconds = began.elapsed().as_secs_f64();
    let requests = deployment.storage.list_requests_since(began);
    print_requests(&requests, seconds);
    Ok(IdleCost {
        dollars_per_month: requests.iter().map(StorageRequest::dollars).sum::<f64>() / seconds
            * SECONDS_PER_MONTH,
        requests: requests.len() as f64 / seconds,
        cpu: CpuTime::now()
            .since(&cpu)
            .without(&["loadtest", "versitygw", "kube-apiserver", "etcd"])
            .per(seconds),
        publishes: (sum_metric(&broker, PUBLISHES_METRIC).await? - publishes_before) / seconds,
    })
}

/// Prints the rates by kind of request.
fn print_requests(requests: &[StorageRequest], seconds: f64) {
    let mut counts = BTreeMap::<String, f64>::new();
    for request in requests {
        let parts = request.key.split('/').map(|part| {
            if part.contains(char::is_numeric) {
                "*"
            } else {
                part
            }
        });
        let pattern = parts.collect::<Vec<_>>().join("/");
        *counts
            .entry(format!(
                "{:?} {pattern} {}",
                request.operation,
                request.status.as_u16()
            ))
            .or_default() += 1.0;
    }

    for (kind, count) in counts {
        eprintln!("replicas: {:7.2}/s {kind}", count / seconds);
    }
}

impl fmt::Display for IdleCost {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            dollars_per_month,
            requests,
            publishes,
            cpu,
        } = self;
        let cores = cpu.total();
        write!(
            out,
            "${dollars_per_month:.0} a month, {requests:.1} requests/s, {publishes:.1} publishes/s, {cores:.2} cores"
        )
    }
}
