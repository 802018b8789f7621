//! Turns a report into tables that fit 80 columns.

use cli_base::{
    table::{Cell, Table, cell},
    time::format_time,
    ui::Tone,
};
use document::amounts::format_number;
use system_report::{
    api::{BallotFlow, Flow, FlowFinding, FlowOrigin, RuleFlow, ServiceFlow, ServiceScaling},
    parts::DEAD_LETTERS,
    wording::{
        NO_FINDINGS, UNKNOWN, describe_origin, describe_problem, describe_store, format_p99,
        format_rate, format_value, name_work,
    },
};

/// Returns the sections of the output, the most important first.
pub fn build_sections(flow: &Flow) -> Vec<Table> {
    if let Some(problem) = &flow.problem {
        return vec![build_paragraph(Tone::Busy, &describe_problem(problem))];
    }

    let mut sections = vec![
        list_findings(&flow.findings),
        list_services(flow),
        build_paragraph(Tone::Plain, &describe_ballots(&flow.ballots)),
        list_queues(flow),
    ];
    if !flow.rules.is_empty() {
        sections.push(list_rules(&flow.rules));
    }
    sections.push(list_stores(flow));

    let measured = flow
        .measured
        .map(|at| format!(" Measured at {}.", format_time(at)))
        .unwrap_or_default();
    sections.push(build_paragraph(
        Tone::Dim,
        &(describe_origin(flow.source) + &measured),
    ));
    sections
}

/// Returns a table with one cell, whose text is wrapped.
pub fn build_paragraph(tone: Tone, text: &str) -> Table {
    let mut table = Table::continued();
    table.row(vec![cell(tone, text)]);
    table
}

fn list_findings(findings: &[FlowFinding]) -> Table {
    if findings.is_empty() {
        return build_paragraph(Tone::Good, &format!("{NO_FINDINGS}."));
    }

    let mut table = Table::continued();
    for finding in findings {
        let severity = if finding.critical {
            "critical"
        } else {
            "warning"
        };
        let text = format!("{}. See {}", finding.text, finding.runbook);
        table.row(vec![cell(choose_tone(finding), severity), text.into()]);
    }
    table
}

fn list_services(flow: &Flow) -> Table {
    let has_autoscalers = flow.source != FlowOrigin::Process;
    let mut columns = vec!["SERVICE", "REPLICAS", "RATE", "ERRORS", "P99"];
    if has_autoscalers {
        columns.push("TARGET");
    }

    let mut table = Table::new(&columns);
    for service in &flow.services {
        let work = service.work_per_second();
        let mut row = vec![
            cell(find_tone(flow, &service.name), &service.name),
            show_figure(format_replicas(service)),
            show_figure(
                work.map(|rate| format!("{} {}/s", format_value(rate), name_work(service))),
            ),
            show_figure(service.errors_per_second.map(format_rate)),
            show_figure(format_p99(service.p99_seconds, work)),
        ];
        if has_autoscalers {
            row.push(show_figure(format_target(service)));
        }
        table.row(row);
    }
    table
}

/// Formats the replicas with the limits of their autoscaler: `3 (1-10)`.
fn format_replicas(service: &ServiceFlow) -> Option<String> {
    let replicas = service.replicas?;
    match service.scaling {
        ServiceScaling::Load { min, max, .. } => Some(format!("{replicas} ({min}-{max})")),
        _ => Some(replicas.to_string()),
    }
}

/// Formats the load per replica that the autoscaler aims at.
fn format_target(service: &ServiceFlow) -> Option<String> {
    match service.scaling {
        ServiceScaling::Load {
            target,
            requests_target: Some(requests),
            ..
        } => Some(format!(
            "{} or {}",
            format_value(target),
            format_rate(requests)
        )),
        ServiceScaling::Load { target, .. } if service.queue.is_some() => {
            Some(format!("{} queued", format_value(target)))
        }
        ServiceScaling::Load { target, .. } => Some(format_rate(target)),
        ServiceScaling::Other => Some("other".to_owned()),
        ServiceScaling::Nothing => Some("none".to_owned()),
        ServiceScaling::Unknown => None,
    }
}

fn describe_ballots(ballots: &BallotFlow) -> String {
    let accepted = ballots
        .accepted_per_second
        .map_or(UNKNOWN.to_owned(), format_rate);
    let counted = ballots
        .counted_per_second
        .map_or(UNKNOWN.to_owned(), format_rate);
    let waiting = ballots.waiting.map_or(UNKNOWN.to_owned(), format_number);
    format!("Ballots: accepted {accepted}, counted {counted}, waiting {waiting}")
}

fn list_queues(flow: &Flow) -> Table {
    let mut table = Table::new(&["QUEUE", "DEPTH", "IN", "OUT"]);
    for queue in &flow.queues {
        table.row(vec![
            queue.name.as_str().into(),
            show_figure(queue.figures.depth.map(format_number)),
            show_figure(queue.figures.in_per_second.map(format_rate)),
            show_figure(queue.figures.out_per_second.map(format_rate)),
        ]);
    }

    let dead_letters = show_figure(flow.dead_letters.map(format_number));
    table.row(vec![
        cell(find_tone(flow, DEAD_LETTERS), "dead letters"),
        dead_letters,
    ]);
    table
}

fn list_rules(rules: &[RuleFlow]) -> Table {
    let mut table = Table::new(&["SCALING RULE", "REPLICAS", "LOAD"]);
    for rule in rules {
        let note = if rule.simulated { " (simulated)" } else { "" };
        let replicas = rule.replicas.map(|replicas| format!("{replicas}{note}"));

        let value = rule.value.map_or(UNKNOWN.to_owned(), |value| {
            format!("{} {}", format_value(value), rule.unit)
        });
        let target = rule
            .target
            .map(|target| format!(", target {} per replica", format_value(target)));
        let load = format!("{}{}", value.trim_end(), target.unwrap_or_default());

        table.row(vec![
            rule.name.as_str().into(),
            show_figure(replicas),
            load.into(),
        ]);
    }
    table
}

fn list_stores(flow: &Flow) -> Table {
    let mut table = Table::new(&["STORE", "STATE", "CALLS", "P99"]);
    for store in &flow.stores {
        let tone = if store.is_failing() {
            Tone::Bad
        } else {
            Tone::Plain
        };
        table.row(vec![
            store.title.as_str().into(),
            cell(tone, describe_store(store, flow)),
            show_figure(store.calls_per_second.map(format_rate)),
            show_figure(format_p99(store.p99_seconds, store.calls_per_second)),
        ]);
    }
    table
}

fn show_figure(text: Option<String>) -> Cell {
    text.map_or_else(|| cell(Tone::Dim, UNKNOWN), Cell::from)
}

/// Returns the color of a part's most serious finding.
fn find_tone(flow: &Flow, part: &str) -> Tone {
    flow.findings
        .iter()
        .find(|finding| finding.part == part)
        .map_or(Tone::Plain, choose_tone)
}

fn choose_tone(finding: &FlowFinding) -> Tone {
    if finding.critical {
        Tone::Bad
    } else {
        Tone::Busy
    }
}
