//! Formats figures that may be unknown.

use document::amounts::format_number;
use maud::{Markup, html};
use system_report::api::{Flow, ServiceFlow};

/// Formats a value with as many decimals as tell it from zero: `0`, `0.02`, `3.4`, `1,250`.
pub fn format_value(value: f64) -> String {
    match value {
        ..=0.0 => "0".to_owned(),
        ..0.095 => format!("{:.2}", value.max(0.01)),
        ..9.95 => format!("{value:.1}").trim_end_matches(".0").to_owned(),
        _ => format_number(value.round() as u64),
    }
}

fn render_known(text: Option<String>) -> Markup {
    html! { @match text { Some(text) => (text), None => span.unknown { "unknown" } } }
}

pub fn render_count(count: Option<u64>) -> Markup {
    render_known(count.map(format_number))
}

pub fn render_rate(per_second: Option<f64>) -> Markup {
    render_known(per_second.map(|rate| format!("{}/s", format_value(rate))))
}

/// Renders a percentile. A part without work has none.
pub fn render_p99(seconds: Option<f64>, work_per_second: Option<f64>) -> Markup {
    render_known(match seconds {
        Some(seconds @ ..0.9995) => Some(format!("{} ms", format_value(seconds * 1_000.0))),
        Some(seconds) => Some(format!("{} s", format_value(seconds))),
        None => work_per_second.filter(|rate| *rate == 0.0).map(|_| "idle".to_owned()),
    })
}

/// Returns the class for the color of a part that has a finding.
pub fn find_tone(flow: &Flow, part: &str) -> Option<&'static str> {
    let finding = flow.findings.iter().find(|finding| finding.part == part)?;
    Some(if finding.critical { "stopped" } else { "slow" })
}

/// Renders replicas, rate, errors and p99.
pub fn render_service_figures(service: &ServiceFlow) -> Markup {
    let has_errors = service.errors_per_second.is_some_and(|errors| errors > 0.0);
    let unit = match service.queue {
        Some(_) if service.name == "tally" => "batches",
        Some(_) => "messages",
        None => "requests",
    };
    html! {
        dl {
            dt { "replicas" } dd.replicas { (render_count(service.replicas)) }
            dt { (unit) } dd.rate { (render_rate(service.work_per_second())) }
            dt { "errors" } dd.bad[has_errors] { (render_rate(service.errors_per_second)) }
            dt { "p99" } dd { (render_p99(service.p99_seconds, service.work_per_second())) }
        }
    }
}
