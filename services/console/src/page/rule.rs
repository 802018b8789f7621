//! The page of one scaling rule: charts, decisions with their reasons, and forms to pause and resume the rule.

mod chart;
#[cfg(test)]
mod tests;

use client::{MeasurementSeries, RuleStatus};
use jiff::Timestamp;
use maud::{Html, html};
use scaling::{ManualReplicas, Mode, RecordedDecision};

use super::{
    TablePage,
    chart::{Period, render_periods},
    frame::{Frame, NavigationItem},
    message::render_message,
    rules::{condition_badge, rule_path},
};
use crate::{
    account::Account,
    time::{format_exact, render_age},
};

/// Seconds after which the page reloads without script.
const REFRESH: u32 = 10;
/// Decisions per page of the table.
const PAGE_SIZE: usize = 50;
/// Maximum number of decisions that the API returns.
const MAX_DECISIONS: usize = 1_000;
/// Choices for the length of a pause, in hours; 0 has no end.
const PAUSES: [(u32, &str); 4] = [
    (0, "until somebody resumes it"),
    (1, "for 1 hour"),
    (8, "for 8 hours"),
    (24, "for 24 hours"),
];

/// Periods to choose from.
const PERIODS: [Option<Period>; 4] = [
    Some(Period::Hour),
    Some(Period::SixHours),
    Some(Period::Day),
    Some(Period::Week),
];

/// Rule with everything that its page shows.
#[derive(Debug, Clone)]
pub struct RuleDetails {
    /// The rule.
    pub rule: RuleStatus,
    /// Decisions of the period, newest first.
    pub decisions: Vec<RecordedDecision>,
    /// Values of the period by metric.
    pub series: Vec<MeasurementSeries>,
    /// Period.
    pub period: Period,
    /// Number of the page of decisions, from 0.
    pub page: usize,
    /// End of the period.
    pub now: Timestamp,
}

/// Renders the page of a rule.
pub fn rule(details: &RuleDetails, is_simulated: bool, signed_in: Option<&Account>) -> Html {
    let RuleDetails { rule, period, .. } = details;
    let path = rule_path(&rule.name);
    let content = html! {
        div.heading { h1 { (rule.name) } (render_periods(&format!("{path}?"), &PERIODS, Some(*period))) }
        (super::render_simulation_note(is_simulated))
        div #live data-changes={ (path) "/changes?since=" (period.as_str()) "&page=" (details.page) } { (rule_live(details)) }
        section data-needs="scaling" { (render_pause_form(rule, &path, signed_in)) }
        p { a href="/autoscaling" { "All scaling rules" } }
    };
    Frame {
        refresh: Some(REFRESH),
        ..Frame::new(&rule.name, NavigationItem::Scaling, signed_in)
    }
    .around(&content)
}

/// Renders the live part of the page.
pub fn rule_live(details: &RuleDetails) -> Html {
    html! {
        (render_facts(&details.rule))
        (chart::render_replicas(details))
        @for series in &details.series { (chart::render_metric(series, details)) }
        h2 #decisions { "Decisions" }
        (render_decisions(details))
    }
}

fn render_facts(rule: &RuleStatus) -> Html {
    let last = rule.last_decision.as_ref();

    html! {
        dl.facts {
            div { dt { "State" } dd { (condition_badge(rule)) } }
            div { dt { "Replicas" } dd { @match last { Some(last) => (last.replicas()), None => "unknown" } } }
            div { dt { "Limits" } dd { (rule.limits.min) " to " (rule.limits.max) } }
            div.wide { dt { "Workload" } dd { (rule.workload) } }
            @if let Some(pause) = rule.pause {
                div.wide {
                    dt { @if pause.down_only { "Scale-down paused" } @else { "Paused" } }
                    dd { "until " (pause.until.map_or_else(|| "somebody resumes the rule".to_owned(), format_exact)) }
                }
            }
            @if let Some(manual) = rule.manual {
                div.wide {
                    dt { "Manual override" }
                    dd {
                        @match manual {
                            ManualReplicas::Zero => "until a person scales up",
                            ManualReplicas::Held { until } => { "until " (format_exact(until)) },
                        }
                    }
                }
            }
        }

        @if rule.pause.is_some() || rule.manual.is_some() {
            form.row method="post" action={ (rule_path(&rule.name)) "/resume" } data-needs="scaling" data-key="resume" {
                button.primary type="submit" { "Resume" }
            }
        }
        @if let Some(problem) = &rule.problem { p.bad role="alert" { "Not applied: " (render_message(problem)) } }
        @if let Some(last) = last {
            ul {
                @for answer in &last.decision.metrics {
                    li { (render_message(&answer.describe())) }
                }
            }
        }
    }
}

// The roles keep the table a table for screen readers on phones, where CSS shows each row as a card.
fn render_decisions(details: &RuleDetails) -> Html {
    if details.decisions.is_empty() {
        return html! { p.soft { "No decisions in this period." } };
    }

    let page = TablePage::new(details.page, PAGE_SIZE, details.decisions.len());
    let path = format!(
        "{}?since={}",
        rule_path(&details.rule.name),
        details.period.as_str()
    );

    html! {
        div.scroll tabindex="0" role="region" aria-labelledby="decisions" #decision-table {
            table.cards role="table" {
                caption {
                    "Newest first; repeated decisions are left out"
                    @if let Some(rows) = page.describe() { "; " (rows) }
                    @if details.decisions.len() >= MAX_DECISIONS { "; the period may have older ones" }
                }
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Time" }
                        th.number scope="col" role="columnheader" { "Replicas" }
                        th scope="col" role="columnheader" { "Reason" }
                    }
                }
                tbody role="rowgroup" {
                    @for recorded in page.select(&details.decisions) { (render_decision(recorded, details.now)) }
                }
            }
        }
        (page.render_links("decisions", |number| format!("{path}&page={number}#decisions")))
    }
}

fn render_decision(recorded: &RecordedDecision, now: Timestamp) -> Html {
    let decision = &recorded.decision;
    html! {
        tr role="row" {
            td role="cell" { (render_age(recorded.at, now)) }
            td.number role="cell" data-label="replicas" { @if decision.from != decision.to { (decision.from) " → " } (decision.to) }
            td.message role="cell" { (render_message(&decision.reason.text)) @if !recorded.applied { " (observed, not applied)" } }
        }
    }
}

/// Renders the form that pauses the rule. It is outside of the live part, which would reset it.
fn render_pause_form(rule: &RuleStatus, path: &str, signed_in: Option<&Account>) -> Html {
    html! {
        h2 { "Pause" }
        @if rule.mode == Mode::Paused { p.hint { "The rule's file has " code { "mode: paused" } "." } }
        // The name of a tenant's rule has a slash.
        @if signed_in.is_some() && !rule.name.contains('/') {
            p.hint { "This rule belongs to the administrator. Only administrators can pause or resume it." }
        }

        form.row method="post" action={ (path) "/pause" } {
            div.whole {
                label for="hours" { "Keep the number of replicas" }
                select #hours name="hours" { @for (hours, text) in PAUSES { option value=(hours) { (text) } } }
            }
            div.tick {
                input #down_only type="checkbox" name="down_only" value="true";
                label for="down_only" { "Scale-down only" }
            }
            button type="submit" { "Pause" }
        }
    }
}
