//! Charts of the last 15 minutes: the ballots, and the replicas of each service and rule beside the load that scales
//! them.

use document::amounts::format_count;
use maud::{Html, html};
use system_report::{
    api::{Flow, FlowHistory, FlowOrigin, RuleFlow, ScalingHistory, ServiceFlow, ServiceScaling},
    parts::OTHER_SERVICES,
    wording::{UNKNOWN, format_value},
};

use super::{
    chart::{LineKind, Times},
    figures::{render_count, render_rate, render_service_figures},
};
use crate::page::{Period, rule_path};

/// Renders the rates and the backlog of the ballots.
pub fn render_ballots(flow: &Flow, period: Period) -> Html {
    let ballots = &flow.ballots;

    html! {
        figure.chart #ballots {
            figcaption {
                strong { "Ballots" }
                span.key.k0 { "accepted " b #accepted-rate { (render_rate(ballots.accepted_per_second)) } }
                span.key.k2 { "counted " b #counted-rate { (render_rate(ballots.counted_per_second)) } }
                span { "waiting " b #waiting { (render_count(ballots.waiting)) } }
            }
            @if let Some(history) = &flow.history { (render_ballot_rates(history, period)) }
            @if ballots.accepted.is_some() {
                p.hint {
                    "Since the start: " span #accepted { (render_count(ballots.accepted)) } " accepted, "
                    span #counted { (render_count(ballots.counted)) } " counted"
                    @if let Some(duplicates @ 1..) = ballots.duplicates { ", " (format_count(duplicates, "duplicate")) }
                    @if let Some(refused @ 1..) = ballots.refused { ", " (render_count(Some(refused))) " over a limit or not valid" }
                }
            }
        }
    }
}

pub fn render_ballot_rates(history: &FlowHistory, period: Period) -> Html {
    let lines = [
        (LineKind::Main, "accepted", &*history.accepted),
        (LineKind::Second, "counted", &history.counted),
    ];
    Times {
        all: &history.times,
        period,
    }
    .render_chart("Ballots per second", &lines)
}

/// Renders the workloads that Marea's autoscaler scales.
pub fn render_rules(flow: &Flow, period: Period) -> Html {
    let Some(history) = &flow.history else {
        return html! {};
    };
    if flow.rules.is_empty() {
        return html! {};
    }
    html! {
        section aria-labelledby="flow-rules" #rules {
            h2 #flow-rules { "Scaling rules" }
            @for rule in &flow.rules {
                @if let Some(values) = history.rules.get(&rule.name) { (render_rule(rule, Times { all: &history.times, period }, values)) }
            }
        }
    }
}

fn render_rule(rule: &RuleFlow, times: Times<'_>, values: &ScalingHistory) -> Html {
    let unit = if rule.unit.is_empty() {
        "measured value"
    } else {
        &rule.unit
    };
    html! {
        figure.chart data-key=(rule.name) {
            figcaption {
                strong { a href=(rule_path(&rule.name)) { (rule.name) } }
                @if rule.simulated { span { span.badge.soft { "simulated" } " These replicas run no containers. Marea's own services get replicas only on a cluster." } }
            }
            (render_scaling(unit, rule.target, times, values))
        }
    }
}

/// Renders a chart for each service, and the figures of those that are in no pipeline.
pub fn render_services(flow: &Flow, period: Period) -> Html {
    let is_one_process = flow.source == FlowOrigin::Process;

    html! {
        section aria-labelledby="flow-load" {
            h2 #flow-load { (if is_one_process { "Load" } else { "Load and replicas" }) }
            @if is_one_process {
                p.hint { "On a cluster, these values scale the services. Here, each runs once, as a part of this process." }
            }
            div.charts.single[is_one_process] {
                @for service in &flow.services { (render_service(service, flow.history.as_ref(), period, is_one_process)) }
            }
        }
        section aria-labelledby="flow-others" {
            h2 #flow-others { "Other services" }
            div.nodes {
                @for service in OTHER_SERVICES.into_iter().filter_map(|name| flow.find_service(name)) {
                    div.node #{ "service-" (service.name) } { h3 { (service.name) } (render_service_figures(service)) }
                }
            }
        }
    }
}

fn render_service(
    service: &ServiceFlow,
    history: Option<&FlowHistory>,
    period: Period,
    is_one_process: bool,
) -> Html {
    let is_scaled = matches!(
        service.scaling,
        ServiceScaling::Load { .. } | ServiceScaling::Other
    );
    if !is_scaled && OTHER_SERVICES.contains(&service.name.as_str()) {
        return html! {};
    }

    let Some((times, values)) = history.and_then(|all| {
        Some((
            Times {
                all: &all.times,
                period,
            },
            all.services.get(&service.name)?,
        ))
    }) else {
        return html! {};
    };

    let unit = if service.queue.is_some() {
        "queued"
    } else {
        "requests/s"
    };
    let (target, note) = match service.scaling {
        ServiceScaling::Load {
            target,
            requests_target: Some(requests),
            min,
            max,
        } => {
            let most = format_count(max, "replica");
            (
                Some(target),
                format!(
                    "{min} to {most}, also one per {} requests/s",
                    format_value(requests)
                ),
            )
        }
        ServiceScaling::Load {
            target, min, max, ..
        } => (
            Some(target),
            format!("{min} to {}", format_count(max, "replica")),
        ),
        ServiceScaling::Other => (None, "scaled by another metric".to_owned()),
        ServiceScaling::Nothing => (None, "no HorizontalPodAutoscaler".to_owned()),
        ServiceScaling::Unknown => (None, "target unknown".to_owned()),
    };

    html! {
        figure.chart #{ "chart-" (service.name) } {
            figcaption { strong { (service.name) } span.soft { (if is_one_process { unit } else { &note }) } }
            @if is_one_process {
                (times.render_chart(unit, &[(LineKind::Main, unit, &values.load)]))
            } @else {
                (render_scaling(unit, target, times, values))
            }
        }
    }
}

/// Renders the load with the target of all replicas together, and the replicas beside it.
fn render_scaling(
    unit: &str,
    target: Option<f64>,
    times: Times<'_>,
    values: &ScalingHistory,
) -> Html {
    let targets: Vec<_> = values
        .replicas
        .iter()
        .map(|replicas| Some((*replicas)? * target?))
        .collect();
    let describe_last = |values: &[Option<f64>]| {
        values
            .last()
            .copied()
            .flatten()
            .map_or(UNKNOWN.to_owned(), format_value)
    };

    html! {
        div.beside {
            div {
                p.legend {
                    span.key.k0 { (unit) " " b { (describe_last(&values.load)) } }
                    @if let Some(target) = target { span.key.limit { "target " (format_value(target)) " per replica" } }
                }
                (times.render_chart(unit, &[(LineKind::Main, unit, &values.load), (LineKind::Target, "target", &targets)]))
            }
            div {
                p.legend { span.key.k0 { "replicas " b { (describe_last(&values.replicas)) } } }
                (times.render_chart("Replicas", &[(LineKind::Steps, "replicas", &values.replicas)]))
            }
        }
    }
}
