//! Measures the rate of replicas that have only a small share of a core each.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, ensure};
use client::Client;
use futures::future::try_join_all;
use testkit::until;

use super::{deployment::Deployment, plot::WorkRates};
use crate::cpu::CpuTime;

const REPLICAS: [usize; 3] = [1, 2, 4];
/// Part of its share of a core that a single replica must use. Otherwise, more replicas would only hide latency.
const MIN_USED_SHARE: f64 = 0.8;
const CLIENTS_PER_REPLICA: usize = 32;
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// Time in which services without a limit work off a backlog.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(5);
/// Factor by which a backlog exceeds the expected work. It covers the slow start of limited replicas.
const BACKLOG_MARGIN: f64 = 1.5;

/// Work that waits for a consumer.
pub struct Backlog<C, F> {
    /// Returns the work that is done.
    pub count_work: C,
    /// Sends work until there is at least this much in all, and returns how much there is.
    pub fill: F,
}

/// Conditions under which a service is measured.
pub struct Conditions {
    /// Per replica. This few because a task costs the servers ten times as much as any service.
    pub cores: f64,
    /// Time after the start of replicas that is not measured.
    warm_up: Duration,
    /// Measured time, as a multiple of `--seconds`.
    time_factor: u32,
}

impl Conditions {
    pub fn of(service: &str) -> Self {
        let usual = Self {
            cores: 0.05,
            warm_up: Duration::from_secs(5),
            time_factor: 1,
        };
        // A replica begins all tasks of its prefetch at once, and finishes them together.
        let in_waves = Self {
            warm_up: Duration::from_secs(20),
            time_factor: 2,
            ..usual
        };

        match service {
            "entrypoint" => Self {
                cores: 0.025,
                time_factor: 2,
                ..usual
            },
            "yaml-manager" => Self {
                cores: 0.025,
                ..in_waves
            },
            "cluster-applier" => in_waves,
            "status-worker" => Self {
                cores: 0.0125,
                ..usual
            },
            // Includes several sweeps.
            "tally" => Self {
                time_factor: 3,
                ..usual
            },
            _ => usual,
        }
    }

    fn count_seconds(&self, seconds: u32) -> f64 {
        self.warm_up.as_secs_f64() + f64::from(seconds * self.time_factor)
    }
}

/// Measures a service that answers requests. Its replicas then continue without limits.
pub async fn measure_server(
    deployment: &mut Deployment<'_>,
    (service, unit): (&'static str, &'static str),
    seconds: u32,
    token: Option<&String>,
    send: impl AsyncFn(&Client) -> Result<()>,
) -> Result<WorkRates> {
    let mut by_replicas = vec![];
    for replicas in REPLICAS {
        deployment
            .scale_up(service, replicas, Some(Conditions::of(service).cores))
            .await?;
        let urls = deployment.list_urls(service);
        let clients = urls
            .iter()
            .map(|url| Client::new(url, token.cloned()))
            .collect::<Result<Vec<_>, _>>()?;

        let answered = Cell::new(0.0);
        let is_measured = Cell::new(false);
        let senders = clients
            .iter()
            .cycle()
            .take(replicas * CLIENTS_PER_REPLICA)
            .map(async |client| {
                while !is_measured.get() {
                    send(client).await?;
                    answered.set(answered.get() + 1.0);
                }
                anyhow::Ok(())
            });
        let measuring = async {
            let rate = measure_rate(service, replicas, seconds, async || Ok(answered.get())).await;
            is_measured.set(true);
            rate?.check(service, replicas)
        };
        by_replicas.push((
            replicas,
            tokio::try_join!(measuring, try_join_all(senders))?.0,
        ));
    }

    deployment.lift_limits(service)?;
    Ok(WorkRates {
        service,
        unit,
        by_replicas,
    })
}

impl<C, F> Backlog<C, F>
where
    C: AsyncFn(&Deployment<'_>) -> Result<f64>,
    F: AsyncFn(&Deployment<'_>, usize) -> Result<usize>,
{
    /// Measures each number of replicas of the consumer. They then finish without limits. The earlier ones keep working
    /// while the backlog is filled, so filling must be much faster.
    pub async fn measure_consumer(
        &self,
        deployment: &mut Deployment<'_>,
        (service, unit): (&'static str, &'static str),
        (guess, seconds): (f64, u32),
    ) -> Result<WorkRates> {
        let rates = measure_each((service, unit), guess, async |replicas, expected| {
            self.measure_replicas(deployment, (service, replicas), expected, seconds)
                .await
        })
        .await?;

        deployment.lift_limits(service)?;
        let all_work = (self.fill)(deployment, 0).await?;
        wait_for_work(deployment, all_work, &self.count_work).await?;
        Ok(rates)
    }

    /// Returns the rate at which this many limited replicas work off a backlog for the `expected` rate; `None` if they use
    /// it up.
    pub async fn measure_replicas(
        &self,
        deployment: &mut Deployment<'_>,
        (service, replicas): (&'static str, usize),
        expected: f64,
        seconds: u32,
    ) -> Result<Option<f64>> {
        let conditions = Conditions::of(service);
        let mut done = 0.0;
        if !deployment.list_urls(service).is_empty() {
            done = (self.count_work)(deployment).await?;
        }
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "an estimate above zero"
        )]
        let wanted =
            (done + BACKLOG_MARGIN * expected * conditions.count_seconds(seconds)) as usize;
        let all_work = (self.fill)(deployment, wanted).await?;

        deployment
            .scale_up(service, replicas, Some(conditions.cores))
            .await?;
        let count_work = async || (self.count_work)(deployment).await;
        let measured = measure_rate(service, replicas, seconds, count_work).await?;

        if all_work as f64 - count_work().await? <= measured.rate.max(0.0) {
            return Ok(None);
        }
        measured.check(service, replicas).map(Some)
    }
}

/// Calls `attempt` with each number of replicas and their expected rate, which begins with a `guess` for one replica. If
/// that returns `None`, it is repeated with twice the rate.
pub async fn measure_each(
    (service, unit): (&'static str, &'static str),
    guess: f64,
    mut attempt: impl AsyncFnMut(usize, f64) -> Result<Option<f64>>,
) -> Result<WorkRates> {
    let mut by_replicas = vec![];
    let mut replica_rate = guess;

    for replicas in REPLICAS {
        let rate = loop {
            if let Some(rate) = attempt(replicas, replica_rate * replicas as f64).await? {
                break rate;
            }
            eprintln!("replicas: {service} has used up its backlog; measuring again");
            replica_rate *= 2.0;
        };
        replica_rate = rate / replicas as f64;
        by_replicas.push((replicas, rate));
    }

    Ok(WorkRates {
        service,
        unit,
        by_replicas,
    })
}

pub async fn wait_for_work(
    deployment: &Deployment<'_>,
    wanted: usize,
    count_work: &impl AsyncFn(&Deployment<'_>) -> Result<f64>,
) -> Result<()> {
    until("the backlog", DRAIN_TIMEOUT, || async {
        let done = count_work(deployment).await?;
        ensure!(done >= wanted as f64, "{done} of {wanted} are done");
        Ok(())
    })
    .await
    .map_err(|why| anyhow!(why))
}

/// Result of limited replicas.
struct LimitedRate {
    /// Work per second.
    rate: f64,
    /// CPU time of all replicas, as a part of the share of one.
    used_share: f64,
}

impl LimitedRate {
    /// Returns the rate, if the service was the bottleneck.
    fn check(self, service: &str, replicas: usize) -> Result<f64> {
        ensure!(self.rate > 0.0, "{service} has completed no work");
        ensure!(
            replicas > 1 || self.used_share >= MIN_USED_SHARE,
            "{service} is not limited by its CPU time"
        );
        Ok(self.rate)
    }
}

/// Measures the work per second. Services finish their work in lumps, so this is the slope of a line through many samples.
async fn measure_rate(
    service: &str,
    replicas: usize,
    seconds: u32,
    count_work: impl AsyncFn() -> Result<f64>,
) -> Result<LimitedRate> {
    let Conditions {
        cores,
        warm_up,
        time_factor,
    } = Conditions::of(service);
    tokio::time::sleep(warm_up).await;

    let cpu = CpuTime::now();
    let began = Instant::now();
    let mut samples = vec![];
    while began.elapsed().as_secs() <= u64::from(seconds * time_factor) {
        let work = count_work().await?;
        samples.push((began.elapsed().as_secs_f64(), work));
        tokio::time::sleep(SAMPLE_INTERVAL).await;
    }

    let middle = samples.iter().map(|(time, _)| time).sum::<f64>() / samples.len() as f64;
    let rise: f64 = samples
        .iter()
        .map(|(time, work)| (time - middle) * work)
        .sum();
    let rate = rise
        / samples
            .iter()
            .map(|(time, _)| (time - middle).powi(2))
            .sum::<f64>();

    let cpu = CpuTime::now()
        .since(&cpu)
        .per(began.elapsed().as_secs_f64());
    eprintln!("replicas: {replicas} × {service}: {rate:.1}/s; per second {cpu}");
    let used_share = cpu.of(service) / cores;
    Ok(LimitedRate { rate, used_share })
}
