//! Formats figures that may be unknown.

use document::amounts::format_number;
use maud::{Html, html};
use system_report::{
    api::{Flow, ServiceFlow},
    wording::{UNKNOWN, format_p99, format_rate, name_work},
};

fn render_known(text: Option<String>) -> Html {
    html! { @match text { Some(text) => (text), None => span.unknown { (UNKNOWN) } } }
}

pub fn render_count(count: Option<u64>) -> Html {
    render_known(count.map(format_number))
}

pub fn render_rate(per_second: Option<f64>) -> Html {
    render_known(per_second.map(format_rate))
}

/// Renders a percentile. A part without work has none.
pub fn render_p99(seconds: Option<f64>, work_per_second: Option<f64>) -> Html {
    render_known(format_p99(seconds, work_per_second))
}

/// Returns the class for the color of a part that has a finding.
pub fn find_tone(flow: &Flow, part: &str) -> Option<&'static str> {
    let finding = flow.findings.iter().find(|finding| finding.part == part)?;
    Some(if finding.critical { "stopped" } else { "slow" })
}

/// Renders replicas, rate, errors and p99.
pub fn render_service_figures(service: &ServiceFlow) -> Html {
    let has_errors = service.errors_per_second.is_some_and(|errors| errors > 0.0);
    html! {
        dl {
            dt { "replicas" } dd.replicas { (render_count(service.replicas)) }
            dt { (name_work(service)) } dd { (render_rate(service.work_per_second())) }
            dt { "errors" } dd.bad[has_errors] { (render_rate(service.errors_per_second)) }
            dt { "p99" } dd { (render_p99(service.p99_seconds, service.work_per_second())) }
        }
    }
}
