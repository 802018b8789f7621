//! Draws the services in the order in which work passes them, with the queues between them, and lists the stores.

use maud::{Html, html};
use system_report::{
    api::{Flow, FlowOrigin, ServiceFlow, StoreFlow},
    parts::{DEAD_LETTERS, KUBERNETES, MONGODB, OBJECT_STORAGE, REDIS},
    wording::describe_store,
};

use super::{
    charts::render_ballots,
    figures::{find_tone, render_count, render_p99, render_rate, render_service_figures},
};
use crate::page::Period;

/// A service in a pipeline.
struct Stage {
    service: &'static str,
    job: &'static str,
    /// Stores that it writes to.
    stores: &'static [&'static str],
}

const TASK_STAGES: [Stage; 4] = [
    Stage {
        service: "entrypoint",
        job: "accepts POST /yaml",
        stores: &[OBJECT_STORAGE],
    },
    Stage {
        service: "yaml-manager",
        job: "validates and renders",
        stores: &[OBJECT_STORAGE],
    },
    Stage {
        service: "cluster-applier",
        job: "applies and watches",
        stores: &[KUBERNETES],
    },
    Stage {
        service: "status-worker",
        job: "serves GET /status",
        stores: &[REDIS],
    },
];
const CONTEST_STAGES: [Stage; 2] = [
    Stage {
        service: "ingest",
        job: "accepts votes and scores",
        stores: &[],
    },
    Stage {
        service: "tally",
        job: "counts each ballot once",
        stores: &[MONGODB, REDIS],
    },
];

pub fn render_tasks(flow: &Flow) -> Html {
    html! {
        section aria-labelledby="flow-tasks" {
            h2 #flow-tasks { "Tasks" }
            div.pipeline { @for stage in &TASK_STAGES { (render_stage(flow, stage)) } }
        }
    }
}

pub fn render_contests(flow: &Flow, period: Period) -> Html {
    html! {
        section aria-labelledby="flow-contests" {
            h2 #flow-contests { "Contests" }
            div.pipeline {
                @for stage in &CONTEST_STAGES { (render_stage(flow, stage)) }
                (render_ballots(flow, period))
            }
        }
    }
}

/// Renders a service, after its queue if it has one.
fn render_stage(flow: &Flow, stage: &Stage) -> Html {
    let Some(service) = flow.find_service(stage.service) else {
        return html! {};
    };
    let stores = flow
        .stores
        .iter()
        .filter(|store| stage.stores.contains(&store.name.as_str()));
    html! {
        (render_queue(flow, service))
        div #{ "service-" (service.name) } class={ "node " (find_tone(flow, &service.name).unwrap_or_default()) } {
            h3 { (service.name) }
            p.job { (stage.job) }
            (render_service_figures(service))
            ul.uses { @for store in stores { li class=(find_store_tone(flow, store)) { (store.title) } } }
        }
    }
}

fn render_queue(flow: &Flow, consumer: &ServiceFlow) -> Html {
    let Some(queue) = consumer.queue else {
        return html! {};
    };

    let is_moving = queue.out_per_second.is_some_and(|rate| rate > 0.0);
    let tone = if queue.depth == Some(0) {
        None
    } else {
        find_tone(flow, &consumer.name)
    };

    html! {
        div #{ "queue-" (consumer.name) } class={ "queue " (tone.unwrap_or_default()) (if is_moving { " moving" } else { "" }) }
            role="group" aria-label={ "Queue of " (consumer.name) } {
            p.depth { strong { (render_count(queue.depth)) } (if consumer.name == "tally" { " batches queued" } else { " queued" }) }
            div.arrow {}
            dl {
                dt { "in" } dd { (render_rate(queue.in_per_second)) }
                dt { "out" } dd { (render_rate(queue.out_per_second)) }
            }
        }
    }
}

/// Returns red only for a store that has stopped, so that it stands out from those that are slow or partly reachable.
fn find_store_tone(flow: &Flow, store: &StoreFlow) -> &'static str {
    match flow
        .findings
        .iter()
        .find(|finding| finding.part == store.name)
    {
        Some(finding) if finding.critical => "bad",
        Some(_) => "busy",
        None if store.answers.is_some() => "good",
        None => "soft",
    }
}

/// Renders the stores, and the dead letters.
pub fn render_stores(flow: &Flow) -> Html {
    html! {
        section aria-labelledby="flow-stores" {
            h2 #flow-stores { "Stores" }
            div.nodes {
                @for store in &flow.stores {
                    div #{ "store-" (store.name) } class={ "node " (find_tone(flow, &store.name).unwrap_or_default()) } {
                        h3 { (store.title) }
                        p class={ "job " (find_store_tone(flow, store)) } { (describe_store(store, flow)) }
                        dl {
                            dt { "calls" } dd { (render_rate(store.calls_per_second)) }
                            dt { "p99" } dd { (render_p99(store.p99_seconds, store.calls_per_second)) }
                        }
                    }
                }
                div #dead-letters class={ "node " (find_tone(flow, DEAD_LETTERS).unwrap_or_default()) } {
                    h3 { "Dead letters" }
                    p.job { "unprocessed messages" }
                    dl { dt { "waiting" } dd { (render_count(flow.dead_letters)) } }
                }
            }
        }
    }
}

/// Renders each queue, including the groups of ballot queues that the drawing adds up.
pub fn render_queue_table(flow: &Flow) -> Html {
    html! {
        @if !flow.queues.is_empty() {
            h2 #flow-queues { "Queues" }
            div.scroll tabindex="0" role="region" aria-labelledby="flow-queues" #queue-table {
                table.queues {
                    @if flow.source == FlowOrigin::Prometheus { caption { "A group of ballot queues appears with its first ballot." } }
                    thead { tr { th scope="col" { "Queue" } @for title in ["Depth", "In", "Out"] { th.number scope="col" { (title) } } } }
                    tbody {
                        @for queue in &flow.queues {
                            tr data-key=(queue.name) {
                                th scope="row" { (queue.name) }
                                td.number { (render_count(queue.figures.depth)) }
                                td.number { (render_rate(queue.figures.in_per_second)) }
                                td.number { (render_rate(queue.figures.out_per_second)) }
                            }
                        }
                    }
                }
            }
        }
    }
}
