//! The small form of the page `/system`, for the overview.

use maud::{Html, html};
use system_report::{
    api::{Flow, ServiceFlow},
    parts::PIPELINE_SERVICES,
};

use super::{
    LONGEST_PERIOD, PERIODS,
    charts::render_ballot_rates,
    figures::{find_tone, render_count, render_rate},
};
use crate::page::chart::render_periods;

/// Renders each pipeline in one line.
pub fn render_summary(flow: &Flow) -> Html {
    let (tasks, contests) = PIPELINE_SERVICES.split_at(4);
    html! {
        @if flow.problem.is_some() { p.soft { "No metrics." } }
        @else {
            div.pipelines {
                @for (title, services) in [("Tasks", tasks), ("Contests", contests)] {
                    ol.stages aria-label=(title) {
                        @for service in services.iter().filter_map(|name| flow.find_service(name)) { (render_step(flow, service)) }
                    }
                }
            }
        }
    }
}

/// Renders the chart of the ballots per second, if the flow has a history. Its other periods are on `/system`.
pub fn render_rate_chart(flow: &Flow) -> Html {
    html! {
        @if let Some(history) = &flow.history {
            figure.chart #ballot-rates {
                figcaption { strong { "Ballots per second" } (render_periods("/system?", &PERIODS, Some(LONGEST_PERIOD))) }
                (render_ballot_rates(history, LONGEST_PERIOD))
            }
        }
    }
}

fn render_step(flow: &Flow, service: &ServiceFlow) -> Html {
    html! {
        li class=[find_tone(flow, &service.name)] {
            strong { (service.name) }
            @if service.replicas != Some(1) { " × " (render_count(service.replicas)) }
            span.soft {
                @match service.name.as_str() {
                    "ingest" => { (render_rate(flow.ballots.accepted_per_second)) " accepted" }
                    "tally" => { (render_rate(flow.ballots.counted_per_second)) ", " (render_count(flow.ballots.waiting)) " waiting" }
                    _ => {
                        (render_rate(service.work_per_second()))
                        @if let Some(queue) = service.queue { ", " (render_count(queue.depth)) " queued" }
                    }
                }
            }
        }
    }
}
