//! The page `/system`: both pipelines with their live figures, the stores, and charts of the last 15 minutes.

mod chart;
mod charts;
mod figures;
mod pipelines;
mod runbook;
mod summary;

use document::text::format_sentence;
use maud::{Html, html};
pub use runbook::{find_runbook_path, render_runbook};
pub use summary::{render_rate_chart, render_summary};
use system_report::{
    api::Flow,
    wording::{NO_FINDINGS, describe_origin, describe_problem},
};

use super::{
    Period,
    chart::render_periods,
    frame::{Frame, NavigationItem},
    message::render_message,
};
use crate::{account::Account, assets::SYSTEM_STYLES, time::format_exact};

/// Seconds after which the page reloads without script.
const REFRESH: u32 = 5;
/// Period that the API's history covers.
pub const LONGEST_PERIOD: Period = Period::QuarterHour;
/// Periods to choose from.
const PERIODS: [Option<Period>; 3] = [
    Some(Period::Minute),
    Some(Period::FiveMinutes),
    Some(LONGEST_PERIOD),
];

/// Renders the page.
pub fn render_page(flow: &Flow, period: Period, signed_in: Option<&Account>) -> Html {
    let content = html! {
        div.heading { h1 { "System" } (render_periods("/system?", &PERIODS, Some(period))) }
        div #live data-changes={ "/changes/system?since=" (period.as_str()) } { (render_live(flow, period)) }
    };
    let frame = Frame::new("System", NavigationItem::System, signed_in);
    Frame {
        refresh: Some(REFRESH),
        more_styles: Some(&SYSTEM_STYLES),
        ..frame
    }
    .around(&content)
}

/// Renders the live part of the page.
pub fn render_live(flow: &Flow, period: Period) -> Html {
    html! {
        (render_findings(flow))
        (pipelines::render_tasks(flow))
        (pipelines::render_contests(flow, period))
        (charts::render_rules(flow, period))
        (pipelines::render_stores(flow))
        (charts::render_services(flow, period))
        (pipelines::render_queue_table(flow))
        p.hint #origin {
            (describe_origin(flow.source)) " "
            @if let Some(at) = flow.measured { "Measured at " time datetime=(at) { (format_exact(at)) } ". " }
            code { "GET /system/flow" } " returns the same figures."
        }
    }
}

/// Returns the text that a screen reader announces. It has no figures, so that it rarely changes.
pub fn announce_flow(flow: &Flow) -> String {
    let mut parts: Vec<_> = flow
        .findings
        .iter()
        .map(|finding| finding.part.as_str())
        .collect();
    parts.sort_unstable();
    parts.dedup();
    match &flow.problem {
        Some(problem) => format_sentence(problem),
        None if parts.is_empty() => NO_FINDINGS.to_owned(),
        None => format!("Attention needed: {}", parts.join(", ")),
    }
}

/// Renders the findings, or the reason why nothing is known.
fn render_findings(flow: &Flow) -> Html {
    html! {
        div #findings {
            @if let Some(problem) = &flow.problem {
                p.reason.busy { (render_message(&describe_problem(problem))) }
            } @else if flow.findings.is_empty() {
                p.reason.good { strong { (NO_FINDINGS) "." } }
            }
            @for finding in &flow.findings {
                p class={ "reason " (if finding.critical { "bad" } else { "busy" }) } {
                    strong { (finding.text) "." }
                    @if let Some(path) = find_runbook_path(&finding.runbook) { " " a href=(path) { "Runbook" } }
                }
            }
        }
    }
}
