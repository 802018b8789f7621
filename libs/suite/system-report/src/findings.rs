//! Says in words where work piles up or fails.

use document::amounts::{format_count, format_phrase};
use jiff::SignedDuration;

use crate::{
    Measure, Reading,
    api::{Flow, FlowFinding, FlowOrigin, ServiceFlow, ServiceScaling, StoreFlow},
    parts::{BALLOTS, BROKER, DEAD_LETTERS, PIPELINE_SERVICES, STORES},
};

#[cfg(test)]
mod tests;

/// Shortest delay that is reported. A consumer that keeps up always has some unfinished messages.
const MIN_DELAY_SECONDS: f64 = 2.0;
/// Fewest messages that are reported while the consumer handles some. Below that, its rate says little.
const MIN_DEPTH: u64 = 10;
/// Time for which a queue must have had messages before a consumer that handles none is reported.
const MIN_STANDSTILL: SignedDuration = SignedDuration::from_secs(4);
/// Smallest share of a service's work whose failure is reported.
const MIN_ERROR_SHARE: f64 = 0.01;
/// Fewest failures that are reported. At a low rate, a single one would be a large share.
const MIN_ERRORS: f64 = 3.0;

/// Lists the findings, causes before their effects.
pub fn list_findings(flow: &Flow, readings: &[Reading]) -> Vec<FlowFinding> {
    let mut findings: Vec<_> = find_outages(flow, readings.last()).collect();
    findings.extend(readings.last().into_iter().flat_map(find_lost_ballots));
    findings.extend(flow.stores.iter().filter_map(find_slow_store));
    findings.extend(flow.services.iter().filter_map(find_missing_service));
    findings.extend(
        flow.services
            .iter()
            .filter_map(|service| find_backlog(service, flow, readings)),
    );
    findings.extend(
        flow.services
            .iter()
            .filter_map(|service| find_errors(service, flow.source, readings.last()?)),
    );
    findings.extend(
        flow.services
            .iter()
            .filter_map(|service| find_reached_maximum(service, readings.last()?)),
    );
    findings.extend(find_unknown_queues(flow));
    findings.extend(
        flow.dead_letters
            .filter(|letters| *letters > 0)
            .map(|letters| {
                let text = format!(
                    "{} for your decision",
                    format_phrase(letters, "dead letter waits", "dead letters wait")
                );
                warn(DEAD_LETTERS, text, "dead-letters")
            }),
    );

    findings.sort_by_key(|finding| !finding.critical);
    findings
}

fn warn(part: &str, text: String, runbook: &str) -> FlowFinding {
    FlowFinding {
        part: part.to_owned(),
        critical: false,
        text,
        runbook: format!("docs/runbooks/{runbook}.md"),
    }
}

fn alert(part: &str, text: String, runbook: &str) -> FlowFinding {
    FlowFinding {
        critical: true,
        ..warn(part, text, runbook)
    }
}

fn find_outages(flow: &Flow, now: Option<&Reading>) -> impl Iterator<Item = FlowFinding> {
    flow.stores
        .iter()
        .zip(&STORES)
        .filter(|(figures, _)| figures.is_failing())
        .map(move |(figures, store)| {
            // All embedded stores are one database.
            let name = if figures.title == store.server {
                store.server
            } else {
                "The database of marea up"
            };

            if now.and_then(|now| now.get(Measure::Reachable, store.name)) == Some(0.0) {
                FlowFinding {
                    part: figures.name.clone(),
                    critical: true,
                    text: format!("{name} does not answer, so {}", store.outage),
                    runbook: "docs/runbooks/outages.md".to_owned(),
                }
            } else if figures.refuses_writes == Some(true) {
                alert(
                    store.name,
                    format!("{name} refuses writes, so {}", store.outage),
                    "store-refuses-writes",
                )
            } else {
                warn(
                    store.name,
                    format!("Some replicas get no answer from {name}"),
                    "pods-unavailable",
                )
            }
        })
}

fn find_slow_store(store: &StoreFlow) -> Option<FlowFinding> {
    if store.is_failing() || !store.is_slow() {
        return None;
    }

    let text = format!(
        "{} is slow: some calls take {}",
        store.title,
        format_delay(store.p99_seconds?)
    );
    Some(warn(&store.name, text, "outages"))
}

fn find_lost_ballots(now: &Reading) -> impl Iterator<Item = FlowFinding> {
    now.list_parts(Measure::Lost).filter_map(|log_name| {
        let lost = now
            .get(Measure::Lost, log_name)
            .filter(|lost| *lost > 0.0)? as u64;
        let contest = log_name.replace('~', ", round ");
        let text = format!(
            "The contest {contest} has lost {}",
            format_count(lost, "accepted ballot")
        );
        Some(alert(BALLOTS, text, "ballots-lost"))
    })
}

fn find_missing_service(service: &ServiceFlow) -> Option<FlowFinding> {
    let name = service.name.as_str();
    let is_missing = service.replicas == Some(0) && PIPELINE_SERVICES.contains(&name);
    is_missing.then(|| {
        alert(
            name,
            format!("{name} has no replica that answers"),
            "pods-unavailable",
        )
    })
}

fn find_backlog(service: &ServiceFlow, flow: &Flow, readings: &[Reading]) -> Option<FlowFinding> {
    let name = service.name.as_str();
    let queue = service.queue?;
    let depth = queue.depth.filter(|depth| *depth > 0)?;

    let amount = match flow.ballots.waiting {
        Some(ballots @ 1..) if name == "tally" => format_count(ballots, "ballot"),
        _ if name == "tally" => format_phrase(depth, "batch of ballots", "batches of ballots"),
        _ => format_count(depth, "message"),
    };
    let behind = format!("{name} is {amount} behind");

    match queue.out_per_second {
        Some(rate) if rate > 0.0 => {
            let seconds = depth as f64 / rate;
            let is_late = depth >= MIN_DEPTH && seconds >= MIN_DELAY_SECONDS;
            // The rate may be that from before an outage, which would promise too much.
            let has_outage =
                service.replicas == Some(0) || flow.stores.iter().any(StoreFlow::is_failing);
            let text = if has_outage {
                behind
            } else {
                format!("{behind}, about {}", format_delay(seconds))
            };
            is_late.then(|| warn(name, text, "queue-age"))
        }
        _ if !has_waited(name, readings) => {
            (depth >= MIN_DEPTH).then(|| warn(name, behind, "queue-age"))
        }
        Some(_) => Some(alert(
            name,
            format!("{behind}, and has stalled"),
            "queue-age",
        )),
        None => Some(warn(name, behind, "queue-age")),
    }
}

/// Returns true if the queues of a service had messages some seconds before the last reading, too.
fn has_waited(service: &str, readings: &[Reading]) -> bool {
    let Some(now) = readings.last() else {
        return false;
    };
    let earlier = readings
        .iter()
        .rfind(|reading| now.at.duration_since(reading.at) >= MIN_STANDSTILL);
    earlier
        .and_then(|reading| reading.get(Measure::Depth, service))
        .is_some_and(|depth| depth > 0.0)
}

fn format_delay(seconds: f64) -> String {
    match seconds {
        ..90.0 => format!("{seconds:.0} s"),
        ..5_400.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.0} h", seconds / 3_600.0),
    }
}

fn find_errors(service: &ServiceFlow, origin: FlowOrigin, now: &Reading) -> Option<FlowFinding> {
    let seconds = match origin {
        FlowOrigin::Process => now.window.as_secs_f64(),
        FlowOrigin::Prometheus => 60.0,
    };
    if (service.errors_per_second? * seconds).round() < MIN_ERRORS {
        return None;
    }
    let messages = service
        .queue
        .and_then(|queue| queue.out_per_second)
        .unwrap_or_default();
    let work = service.requests_per_second? + messages;
    let share = (service.errors_per_second? / work).min(1.0);
    let what = if service.queue.is_some() {
        "messages and requests"
    } else {
        "requests"
    };
    let text = format!(
        "{} fails {:.0} % of its {what}",
        service.name,
        share * 100.0
    );
    (share >= MIN_ERROR_SHARE).then(|| warn(&service.name, text, "error-budget-burns"))
}

fn find_reached_maximum(service: &ServiceFlow, now: &Reading) -> Option<FlowFinding> {
    let ServiceScaling::Load {
        target,
        requests_target,
        max,
        ..
    } = service.scaling
    else {
        return None;
    };
    let load = if service.queue.is_some() {
        now.get(Measure::Backlog, &service.name)
    } else {
        service.load()
    };
    let loads = [
        load.map(|load| (load, target)),
        service.requests_per_second.zip(requests_target),
    ];
    let is_above_target = loads
        .into_iter()
        .flatten()
        .any(|(load, target)| load > target * max as f64);

    let needs_more = service.replicas? >= max && is_above_target;
    let text = format!(
        "{} needs more than its maximum of {}",
        service.name,
        format_count(max, "replica")
    );
    needs_more.then(|| warn(&service.name, text, "replicas-missing"))
}

/// Reports queues without a depth, unless an outage of the broker explains them.
fn find_unknown_queues(flow: &Flow) -> Option<FlowFinding> {
    let is_broker_down = flow
        .stores
        .iter()
        .any(|store| store.name == BROKER && store.answers == Some(false));
    let unknown = flow
        .services
        .iter()
        .filter(|service| service.queue.is_some_and(|queue| queue.depth.is_none()));
    let unknown: Vec<_> = unknown.map(|service| service.name.as_str()).collect();
    let text = format!(
        "The depth of the queues is unknown for {}",
        unknown.join(", ")
    );
    (flow.measured.is_some() && !is_broker_down && !unknown.is_empty())
        .then(|| warn(BROKER, text, "scaling-is-blind"))
}
