//! Logs to stderr, metrics for Prometheus, and traces by OTLP/HTTP.
//!
//! Alerts on logs use counters of warnings, errors and panics. Kibana's alerts would need a license to send messages
//! and depend on Elasticsearch, and `overlays/single` has no log collector.

mod log_filter;
mod metric_list;
mod payloads;
mod readable_fields;
#[cfg(test)]
mod tests;
mod traces;

use std::{
    io::IsTerminal,
    sync::{
        LazyLock, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use metrics::Counter;
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use opentelemetry::trace::TracerProvider;
use opentelemetry_sdk::trace::SdkTracerProvider;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::{
    EnvFilter, Layer, Registry,
    filter::FilterExt,
    layer::{Context, SubscriberExt},
    util::SubscriberInitExt,
};

pub use self::metric_list::{METRICS, Metric, MetricType};
use self::{log_filter::parse_filter, payloads::without_payloads};
use crate::{Platform, config::ConfigError};

/// Time limit for sending the remaining traces at exit.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// Time between two aggregations of histograms.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Buckets for durations in seconds, from a publish on the embedded bus to a slow task.
const DURATION_BUCKETS: [f64; 20] = [
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 16.0,
    25.0, 40.0, 60.0, 180.0, 600.0,
];
/// Buckets for batch sizes.
const SIZE_BUCKETS: [f64; 13] = [
    1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0, 200.0, 500.0, 1_000.0, 2_000.0, 5_000.0, 10_000.0,
];

static PROMETHEUS: LazyLock<PrometheusHandle> = LazyLock::new(|| {
    let builder = PrometheusBuilder::new();
    let builder =
        builder.set_buckets_for_metric(Matcher::Suffix("_seconds".into()), &DURATION_BUCKETS);
    let builder = builder
        .and_then(|b| b.set_buckets_for_metric(Matcher::Suffix("_size".into()), &SIZE_BUCKETS));
    let recorder = builder.expect("the bounds are not empty").build_recorder();
    let handle = recorder.handle();
    // Fails if another recorder is installed already. Then /metrics is empty, and everything else works.
    let _ = metrics::set_global_recorder(recorder);
    metric_list::register_help_texts();
    // Recorded values stay in memory until they are aggregated, which may never happen without a scrape.
    let aggregator = handle.clone();
    let upkeep = std::thread::Builder::new()
        .name("metrics-upkeep".to_owned())
        .spawn(move || {
            loop {
                #[expect(
                    clippy::disallowed_methods,
                    reason = "a thread of its own, which outlives every runtime"
                )]
                std::thread::sleep(UPKEEP_INTERVAL);
                aggregator.run_upkeep();
            }
        });
    // If the thread could not start, only scrapes aggregate the values.
    drop(upkeep);
    handle
});

static TRACES: OnceLock<SdkTracerProvider> = OnceLock::new();

/// Installs the metrics recorder. Further calls do nothing.
pub fn install_metrics() {
    LazyLock::force(&PROMETHEUS);
}

/// See [`count_logged_lines`].
static LOGGED_LINES: AtomicU64 = AtomicU64::new(0);

/// Returns the metrics in Prometheus' text format.
pub fn render_metrics() -> String {
    PROMETHEUS.run_upkeep();
    PROMETHEUS.render()
}

/// Installs logs, metrics and traces. May be called once per process; traces need a Tokio runtime.
pub fn install(
    service: &'static str,
    version: &'static str,
    platform: &Platform,
) -> Result<(), ConfigError> {
    crate::install_tls();
    install_metrics();

    let mut plan = traces::ExportPlan::new(&platform.otlp, &traces::read_variable);
    let warnings = std::mem::take(&mut plan.warnings);
    let provider = plan.start(traces::describe_process(
        service,
        version,
        &traces::read_variable,
    ))?;
    let tracer = provider.map(|provider| TRACES.get_or_init(|| provider).tracer("marea"));
    // Traces include spans at `info` whatever the log filter is.
    let traces = tracer.map(|t| {
        tracing_opentelemetry::layer()
            .with_tracer(t)
            .with_filter(select_own_spans())
    });

    let logs = create_log_layer(&platform.log_format)?
        .with_filter(parse_filter(&platform.log)?.and(without_payloads()));
    // Counts do not depend on the log filter.
    let counted = LineCounter::new().with_filter(parse_filter("warn")?.and(without_payloads()));
    let installed = tracing_subscriber::registry()
        .with(logs)
        .with(counted)
        .with(traces)
        .try_init();
    installed.map_err(|e| ConfigError(format!("telemetry is installed already: {e}")))?;

    count_panics();
    log_filter::warn_about_unknown_level(&platform.log);
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    Ok(())
}

/// Counts logged warnings and errors, so that alerts need only metrics, and no search in the logs.
struct LineCounter {
    errors: Counter,
    warnings: Counter,
}

impl LineCounter {
    /// Creates the counters at zero. Prometheus does not see an increase in a series that starts at one.
    fn new() -> Self {
        let lines = |level| metrics::counter!("log_lines_total", "level" => level);
        Self {
            errors: lines("ERROR"),
            warnings: lines("WARN"),
        }
    }
}

impl<S: Subscriber> Layer<S> for LineCounter {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        match *event.metadata().level() {
            Level::ERROR => self.errors.increment(1),
            Level::WARN => self.warnings.increment(1),
            _ => {}
        }
    }
}

/// Counts every panic, caught or not, because each one is a bug.
fn count_panics() {
    let panics = metrics::counter!("panics_total");
    let previous_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        panics.increment(1);
        previous_hook(panic);
    }));
}

/// Sends the remaining traces. Called once, at exit.
pub async fn flush() {
    let Some(provider) = TRACES.get().cloned() else {
        return;
    };
    // `shutdown` blocks its thread until the exporter is done. The exporter is a task of this runtime, so `shutdown`
    // must not occupy a thread that runs tasks.
    let flushed = tokio::task::spawn_blocking(move || provider.shutdown());
    if tokio::time::timeout(FLUSH_TIMEOUT, flushed).await.is_err() {
        tracing::warn!("time limit reached; some traces were not sent");
    }
}

/// Returns true if traces are sent.
pub(crate) fn sends_traces() -> bool {
    TRACES.get().is_some()
}

/// Returns the output for logs. Called once per line.
fn open_log_output() -> std::io::Stderr {
    LOGGED_LINES.fetch_add(1, Ordering::Relaxed);
    std::io::stderr()
}

/// Returns the number of lines that this process has logged to stderr, for programs that draw on the same terminal.
pub fn count_logged_lines() -> u64 {
    LOGGED_LINES.load(Ordering::Relaxed)
}

fn create_log_layer(format: &str) -> Result<Box<dyn Layer<Registry> + Send + Sync>, ConfigError> {
    let terminal = std::io::stderr().is_terminal();
    let layer = tracing_subscriber::fmt::layer().with_writer(open_log_output);
    match (format, terminal) {
        ("json", _) | ("auto", false) => Ok(layer
            .json()
            .flatten_event(true)
            .with_current_span(true)
            .boxed()),
        ("pretty", _) | ("auto", true) => {
            let layer = layer.with_ansi(terminal).with_target(false).compact();
            Ok(layer.fmt_fields(readable_fields::ReadableFields).boxed())
        }
        _ => Err(ConfigError(format!(
            "the setting `log_format` is `{format}`: expected json, pretty or auto"
        ))),
    }
}

/// Selects the spans of this workspace. Spans of client libraries would make traces much larger without helping users.
/// Spans of `messaging` are left out, because the handler's own span covers the same message and continues its trace.
fn select_own_spans() -> EnvFilter {
    const CRATES: [&str; 11] = [
        "autoscaler",
        "bootstrap",
        "entrypoint",
        "yaml_manager",
        "cluster_applier",
        "apply_engine",
        "status_worker",
        "ingest",
        "tally",
        "versions",
        "console",
    ];
    EnvFilter::new(
        CRATES
            .iter()
            .fold("off".to_owned(), |all, name| format!("{all},{name}=info")),
    )
}
