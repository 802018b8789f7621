//! The small form of the page `/system`, with which the overview begins.

use flow::{
    api::{Flow, ServiceFlow},
    parts::PIPELINE_SERVICES,
};
use maud::{Markup, html};

use super::{
    figures::{find_tone, render_count, render_rate},
    render_findings,
};

/// Renders the findings, and each pipeline in one line.
pub fn render_summary(flow: &Flow) -> Markup {
    let (tasks, contests) = PIPELINE_SERVICES.split_at(4);
    html! {
        (render_findings(flow))
        @if flow.problem.is_none() {
            div.ways {
                @for (title, services) in [("Tasks", tasks), ("Contests", contests)] {
                    ol.way aria-label=(title) {
                        @for service in services.iter().filter_map(|name| flow.find_service(name)) { (render_step(flow, service)) }
                    }
                }
            }
        }
    }
}

fn render_step(flow: &Flow, service: &ServiceFlow) -> Markup {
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
