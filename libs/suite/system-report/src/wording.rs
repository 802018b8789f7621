//! Words and formats that the page `/system` and `marea system` share.

use document::amounts::format_number;

use crate::api::{Flow, FlowOrigin, ServiceFlow, StoreFlow};

/// Stands for a figure that could not be measured.
pub const UNKNOWN: &str = "unknown";
/// Summary of a report without findings.
pub const NO_FINDINGS: &str = "No problems found";

/// Formats a value with enough decimals to distinguish it from zero: `0`, `0.02`, `3.4`, `1,250`.
pub fn format_value(value: f64) -> String {
    match value {
        ..=0.0 => "0".to_owned(),
        ..0.095 => format!("{:.2}", value.max(0.01)),
        ..9.95 => format!("{value:.1}").trim_end_matches(".0").to_owned(),
        _ => format_number(value.round() as u64),
    }
}

/// Formats a rate: `3.4/s`.
pub fn format_rate(per_second: f64) -> String {
    format!("{}/s", format_value(per_second))
}

/// Formats a percentile, unless it is unknown. A part without work has none, and is `idle`.
pub fn format_p99(seconds: Option<f64>, work_per_second: Option<f64>) -> Option<String> {
    match seconds {
        Some(seconds @ ..0.9995) => Some(format!("{} ms", format_value(seconds * 1_000.0))),
        Some(seconds) => Some(format!("{} s", format_value(seconds))),
        None if work_per_second == Some(0.0) => Some("idle".to_owned()),
        None => None,
    }
}

/// Returns the unit of [`ServiceFlow::work_per_second`].
pub fn name_work(service: &ServiceFlow) -> &'static str {
    match service.queue {
        Some(_) if service.name == "tally" => "batches",
        Some(_) => "messages",
        None => "requests",
    }
}

/// Returns the state of a store.
pub fn describe_store(store: &StoreFlow, flow: &Flow) -> &'static str {
    let has_warning = flow
        .findings
        .iter()
        .any(|finding| finding.part == store.name && !finding.critical);

    match (store.answers, store.refuses_writes) {
        (Some(false), _) if has_warning => "partly reachable",
        (Some(false), _) => "unreachable",
        (_, Some(true)) => "refuses writes",
        (Some(true), _) if store.is_slow() => "slow",
        (Some(true), _) => "online",
        (None, _) => "state unknown",
    }
}

/// Says why a report has no figures.
pub fn describe_problem(problem: &str) -> String {
    format!("The figures are unknown: {problem}.")
}

/// Says where the figures come from, and which time they cover.
pub fn describe_origin(origin: FlowOrigin) -> String {
    let (source, period) = match origin {
        FlowOrigin::Process => (
            "All services run in one process, which measures itself",
            "5 to 10 seconds",
        ),
        FlowOrigin::Prometheus => ("The figures come from Prometheus", "a minute"),
    };
    format!("{source}. Rates are averages over {period}, and p99 covers the last minute.")
}
