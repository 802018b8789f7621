//! Figures for the page `/system`, which this process measures itself.
//!
//! It measures once per step of the history, and once per second while somebody looks. It asks its stores whether they
//! answer only in the second case.

mod probe;
mod request_owner;
mod totals;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use autoscaler::{Autoscaler, system::FlowSource};
use axum::{
    Json, Router,
    extract::{FromRequestParts as _, State},
    http::request::Parts,
    routing::get,
};
use bootstrap::{
    Caller, Context, HttpError, ReadinessReport, http::is_from_this_computer, telemetry,
};
use cli_platform::local_sources::BALLOTS_PATH;
use futures::{
    FutureExt as _,
    future::{join_all, try_join_all},
};
use jiff::Timestamp;
use messaging::{
    Bus,
    topology::{DEAD_LETTER_QUEUE, ballot_groups, pipeline_queues},
};
use system_report::{
    HISTORY_LENGTH, HISTORY_STEP, Installation, Measure, Reading,
    api::{BallotFlow, Flow, FlowOrigin, RuleFlow, ServiceScaling},
    build_report, describe_ballots,
    parts::{self, BALLOTS, CONSUMERS, DEAD_LETTERS, STORES, find_consumer, list_services},
};
use tokio::{
    sync::Mutex,
    time::{Instant, MissedTickBehavior},
};
use tokio_util::sync::CancellationToken;

use self::{probe::Probe, totals::Totals};
use crate::settings::Settings;

/// Time for which all viewers get the same measurement.
const MAX_AGE: Duration = Duration::from_millis(900);
/// Greatest age of the depths of the queues, which a broker may be slow to report.
const MAX_DEPTH_AGE: Duration = Duration::from_secs(1);
/// Longest wait for them.
const DEPTH_TIMEOUT: Duration = Duration::from_millis(250);
/// Greatest age of the checks of the stores.
const MAX_CHECK_AGE: Duration = Duration::from_secs(4);
/// Longest wait for them if there are no recent ones. A store that hangs makes them take 2 s.
const CHECK_TIMEOUT: Duration = Duration::from_millis(2_100);
/// Shortest period over which rates are averaged. A little less than a step, whose length varies.
const MIN_RATE_WINDOW: Duration = Duration::from_millis(4_500);
/// Period that percentiles cover.
const PERCENTILE_WINDOW: Duration = Duration::from_mins(1);
/// Maximum number of scaling rules in the report.
const MAX_RULES: usize = 3;

/// Depths by the name of a queue, a consumer, or [`DEAD_LETTERS`]. Unknown ones are left out. The embedded bus
/// also has [`BALLOTS`]: all batches, including the delayed ones.
type Depths = BTreeMap<&'static str, f64>;

/// Measures this process.
pub struct ProcessFlow {
    autoscaler: Autoscaler,
    replaced_stores: Vec<&'static str>,
    /// Holding this lock makes concurrent viewers share a measurement.
    recording: Mutex<Recording>,
    report: Mutex<ReportCache>,
}

struct Recording {
    depths: Probe<Depths>,
    /// Totals of the last minute, one per step, oldest first.
    earlier: VecDeque<Sample>,
    /// Readings of the last 15 minutes, one per step.
    history: VecDeque<Reading>,
    latest: Option<Arc<Measurement>>,
    /// Difference between queued and finished ballots when the embedded queues were last at rest. Ballots of an earlier
    /// run, dead letters and repeated deliveries change it.
    difference_at_rest: Option<f64>,
}

/// Totals and depths at one moment.
#[derive(Clone)]
struct Sample {
    at: Instant,
    totals: Totals,
    depths: Depths,
}

struct Measurement {
    sample: Sample,
    /// The history, and then the reading of this moment.
    readings: Vec<Reading>,
    rules: Vec<RuleFlow>,
}

struct ReportCache {
    outages: Probe<ReadinessReport>,
    /// Last report, with the time of its sample.
    last: Option<(Instant, Arc<Flow>)>,
}

impl ProcessFlow {
    pub fn new(context: &Context, settings: &Settings, autoscaler: Autoscaler) -> Arc<Self> {
        let bus = context.bus.clone();
        let is_embedded = settings.platform.amqp.is_empty();
        let depths = Probe::new(MAX_DEPTH_AGE, DEPTH_TIMEOUT, move || {
            read_depths(bus.clone(), is_embedded).boxed()
        });

        let readiness = context.readiness.clone();
        let outages = Probe::new(MAX_CHECK_AGE, CHECK_TIMEOUT, move || {
            let readiness = readiness.clone();
            async move { readiness.check_all().await }.boxed()
        });

        let recording = Recording {
            depths,
            earlier: VecDeque::new(),
            history: VecDeque::new(),
            latest: None,
            difference_at_rest: None,
        };
        Arc::new(Self {
            autoscaler,
            replaced_stores: list_replaced_stores(settings),
            recording: Mutex::new(recording),
            report: Mutex::new(ReportCache {
                outages,
                last: None,
            }),
        })
    }

    /// Adds a reading to the history at each step, until `stop`.
    pub async fn record_history(self: Arc<Self>, stop: CancellationToken) {
        let mut steps = tokio::time::interval(HISTORY_STEP);
        steps.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while stop.run_until_cancelled(steps.tick()).await.is_some() {
            let mut recording = self.recording.lock().await;
            let measurement = self.measure(&mut recording).await;
            recording.keep(&measurement);
        }
    }

    /// Returns the route of the data source `marea-ballots`. The autoscaler sends no token to it.
    pub fn route_source(self: &Arc<Self>) -> Router {
        Router::new()
            .route(BALLOTS_PATH, get(Self::show_ballots))
            .with_state(self.clone())
    }

    async fn show_ballots(
        State(flow): State<Arc<Self>>,
        mut head: Parts,
    ) -> Result<Json<BallotFlow>, HttpError> {
        if !is_from_this_computer(&head) {
            Caller::from_request_parts(&mut head, &())
                .await?
                .require_contest_reader()?;
        }
        Ok(Json(flow.read_ballots().await))
    }

    async fn share_measurement(&self) -> Arc<Measurement> {
        let mut recording = self.recording.lock().await;
        match recording
            .latest
            .clone()
            .filter(|latest| latest.sample.at.elapsed() < MAX_AGE)
        {
            Some(latest) => latest,
            None => self.measure(&mut recording).await,
        }
    }

    async fn measure(&self, recording: &mut Recording) -> Arc<Measurement> {
        let depths = recording.depths.read().await.unwrap_or_default();
        let sample = Sample {
            at: Instant::now(),
            totals: Totals::parse(&telemetry::render_metrics()),
            depths,
        };
        recording.note_rest(&sample);
        let mut reading = recording.compare(&sample);

        let rules = self
            .autoscaler
            .list_rule_figures(MAX_RULES, self.replaced_stores.contains(&parts::KUBERNETES));
        for rule in &rules {
            reading.set(
                Measure::RuleMetric,
                &rule.name,
                rule.value.unwrap_or(f64::NAN),
            );
            reading.set(
                Measure::RuleReplicas,
                &rule.name,
                rule.replicas.map_or(f64::NAN, |replicas| replicas as f64),
            );
        }

        // The clock may have jumped, for example while the computer slept.
        recording
            .history
            .retain(|old| reading.at - HISTORY_LENGTH <= old.at && old.at < reading.at);
        let readings = recording.history.iter().cloned().chain([reading]).collect();
        recording
            .latest
            .insert(Arc::new(Measurement {
                sample,
                readings,
                rules,
            }))
            .clone()
    }
}

#[async_trait]
impl FlowSource for ProcessFlow {
    async fn read_flow(&self) -> Arc<Flow> {
        let mut cache = self.report.lock().await;
        if let Some((_, flow)) = cache.last.as_ref().filter(|(at, _)| at.elapsed() < MAX_AGE) {
            return flow.clone();
        }

        let outages = cache.outages.read().await;
        let measurement = self.share_measurement().await;
        let mut readings = measurement.readings.clone();
        if let Some((now, outages)) = readings.last_mut().zip(outages) {
            for store in &STORES {
                let answers = !outages
                    .list_silent_parts()
                    .any(|part| store.checks.contains(&part));
                let refuses = outages
                    .refusing
                    .keys()
                    .any(|part| store.checks.contains(part));
                now.set(Measure::Refusing, store.name, u8::from(refuses).into());
                now.set(Measure::Reachable, store.name, u8::from(answers).into());
            }
        }

        let installation = Installation {
            source: FlowOrigin::Process,
            problem: None,
            scaling: list_services()
                .map(|service| (service, ServiceScaling::Nothing))
                .collect(),
            replaced_stores: self.replaced_stores.clone(),
            rules: measurement.rules.clone(),
        };

        let flow = Arc::new(build_report(&readings, installation));
        cache.last = Some((measurement.sample.at, flow.clone()));
        flow
    }

    async fn read_ballots(&self) -> BallotFlow {
        describe_ballots(&self.share_measurement().await.readings)
    }
}

impl Recording {
    /// Notes the difference of the totals if no ballot waits, and none has come or gone since the previous sample.
    fn note_rest(&mut self, now: &Sample) {
        let read_totals =
            |sample: &Sample| (sample.totals.queued_ballots, sample.totals.finished_ballots);
        let is_unchanged = self
            .latest
            .as_ref()
            .is_none_or(|latest| read_totals(&latest.sample) == read_totals(now));
        if is_unchanged && now.depths.get(BALLOTS) == Some(&0.0) {
            self.difference_at_rest = Some(now.totals.queued_ballots - now.totals.finished_ballots);
        }
    }

    /// Turns a sample into a reading, by comparing it with earlier ones.
    fn compare(&self, now: &Sample) -> Reading {
        // The first sample has no period, so its rates are unknown.
        let oldest = self.earlier.front().unwrap_or(now);
        let before = self
            .earlier
            .iter()
            .rfind(|sample| now.at - sample.at >= MIN_RATE_WINDOW)
            .unwrap_or(oldest);

        let mut reading = Reading::new(Timestamp::now(), now.at - before.at);
        now.totals.add_rates(&before.totals, &mut reading);
        now.totals.add_percentiles(&oldest.totals, &mut reading);
        list_services().for_each(|service| reading.set(Measure::Replicas, service, 1.0));

        if let Some(at_rest) = self.difference_at_rest {
            let waiting = now.totals.queued_ballots - now.totals.finished_ballots - at_rest;
            let is_empty = now.depths.get(BALLOTS) == Some(&0.0);
            reading.set(
                Measure::Waiting,
                BALLOTS,
                if is_empty { 0.0 } else { waiting.max(0.0) },
            );
        }

        for (part, depth) in &now.depths {
            reading.set(Measure::Depth, part, *depth);
            if let Some(earlier) = before.depths.get(part) {
                reading.set(
                    Measure::Growth,
                    part,
                    (depth - earlier) / reading.window.as_secs_f64(),
                );
            }
        }
        reading
    }

    fn keep(&mut self, measurement: &Measurement) {
        self.history
            .extend(measurement.readings.last().map(Reading::to_history));
        self.earlier
            .retain(|old| measurement.sample.at - old.at < PERCENTILE_WINDOW);
        self.earlier.push_back(measurement.sample.clone());
    }
}

async fn read_depths(bus: Arc<dyn Bus>, is_embedded: bool) -> Depths {
    let read = async |queue: &'static str| {
        let depth = bus.queue_depth(queue).await.ok();
        (
            queue,
            depth.map(|depth| (depth.ready + depth.unacknowledged) as f64),
        )
    };
    let names: Vec<_> = pipeline_queues().map(|queue| queue.name).collect();
    let (queues, (_, dead_letters)) = tokio::join!(
        join_all(names.into_iter().map(read)),
        read(DEAD_LETTER_QUEUE)
    );

    let sums = CONSUMERS.map(|consumer| {
        let own = queues
            .iter()
            .filter(|(queue, _)| find_consumer(queue) == Some(consumer));
        (consumer, own.map(|(_, depth)| *depth).sum())
    });
    let batches = if is_embedded {
        count_batches(&*bus).await
    } else {
        None
    };

    let all = queues
        .into_iter()
        .chain(sums)
        .chain([(DEAD_LETTERS, dead_letters), (BALLOTS, batches)]);
    all.filter_map(|(part, depth)| Some((part, depth?)))
        .collect()
}

/// Counts the batches of ballots in all queues, including the delayed ones.
async fn count_batches(bus: &dyn Bus) -> Option<f64> {
    let groups = try_join_all(ballot_groups().map(|group| bus.count_waiting(group)))
        .await
        .ok()?;
    Some(groups.iter().sum::<u64>() as f64)
}

fn list_replaced_stores(settings: &Settings) -> Vec<&'static str> {
    let stores = [
        (parts::BROKER, settings.platform.amqp.is_empty()),
        (parts::OBJECT_STORAGE, settings.platform.blobs.is_empty()),
        (parts::REDIS, settings.platform.redis.is_empty()),
        (parts::MONGODB, settings.tally.mongo.is_empty()),
        (parts::KUBERNETES, settings.own.kube_context.is_empty()),
    ];
    stores
        .into_iter()
        .filter(|(_, is_replaced)| *is_replaced)
        .map(|(name, _)| name)
        .collect()
}
