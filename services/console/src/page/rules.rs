//! The list of scaling rules.

use client::{RuleCondition, RuleStatus, ScalingOverview};
use jiff::Timestamp;
use maud::{Html, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    TablePage,
    frame::{Frame, NavigationItem},
    message::render_message,
    render_problems,
};
use crate::{account::Account, time::render_age};

#[cfg(test)]
mod tests;

/// Seconds after which the page reloads without script.
const REFRESH: u32 = 10;
/// Rules per page.
const PAGE_SIZE: usize = 100;
/// Characters that a path segment may contain unescaped.
const UNESCAPED_CHARACTERS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// Returns the path of a rule's page. The name of a tenant's rule contains a slash.
pub fn rule_path(name: &str) -> String {
    format!(
        "/autoscaling/{}",
        utf8_percent_encode(name, UNESCAPED_CHARACTERS)
    )
}

/// Renders a page of the list of scaling rules.
pub fn rules(
    all: &ScalingOverview,
    number: usize,
    now: Timestamp,
    is_simulated: bool,
    signed_in: Option<&Account>,
) -> Html {
    let content = html! {
        h1 { "Scaling rules" }
        (super::render_simulation_note(is_simulated))
        div #live data-changes={ "/changes/autoscaling?page=" (number) } { (rules_live(all, number, now)) }
    };
    Frame {
        refresh: Some(REFRESH),
        ..Frame::new("Scaling rules", NavigationItem::Scaling, signed_in)
    }
    .around(&content)
}

/// Renders the live part of the page.
pub fn rules_live(all: &ScalingOverview, number: usize, now: Timestamp) -> Html {
    let page = TablePage::new(number, PAGE_SIZE, all.rules.len());

    html! {
        @if all.rules.is_empty() {
            div.note {
                p { "No scaling rules yet. To try one, run:" }
                pre { code { "marea up --scaling-rules rules.yaml" } }
            }
        } @else {
            (render_table(page.select(&all.rules), now))
            (page.render_links("rules", |number| format!("/autoscaling?page={number}")))
        }
        @if !all.problems.is_empty() {
            h2 #problems { "Problems of rule files" }
            @if all.problems.iter().any(|problem| problem.is_error()) {
                p.hint {
                    "Files with errors keep their last valid rules in force. "
                    "If a file was never valid, only its rules without errors apply."
                }
            }
            (render_problems(&all.problems))
        }
    }
}

// The roles keep the table a table for screen readers on phones, where CSS shows each row as a card.
fn render_table(rules: &[RuleStatus], now: Timestamp) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Scaling rules" #rules {
            table.cards role="table" {
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Rule" }
                        th scope="col" role="columnheader" { "State" }
                        th.number scope="col" role="columnheader" { "Replicas" }
                        th.number scope="col" role="columnheader" { "Limits" }
                        th scope="col" role="columnheader" { "Reason" }
                        th scope="col" role="columnheader" { "Decided" }
                    }
                }
                tbody role="rowgroup" { @for rule in rules { (render_row(rule, now)) } }
            }
        }
    }
}

fn render_row(rule: &RuleStatus, now: Timestamp) -> Html {
    let last = rule.last_decision.as_ref();
    let reason = last.map(|recorded| recorded.decision.reason.text.as_str());
    html! {
        tr data-key=(rule.name) role="row" {
            th scope="row" role="rowheader" { a href=(rule_path(&rule.name)) { (rule.name) } }
            td role="cell" { (condition_badge(rule)) }
            td.number role="cell" data-label="replicas" { @match last { Some(last) => (last.replicas()), None => span.soft { "?" } } }
            td.number role="cell" data-label="limits" { (rule.limits.min) " to " (rule.limits.max) }
            td.message role="cell" { (render_message(rule.problem.as_deref().or(reason).unwrap_or("–"))) }
            td role="cell" { @if let Some(last) = last { (render_age(last.at, now)) } }
        }
    }
}

/// Renders what a rule does, in words and color.
pub(super) fn condition_badge(rule: &RuleStatus) -> Html {
    let condition = rule.condition();
    let tone = match condition {
        RuleCondition::Active => "good",
        RuleCondition::Observing | RuleCondition::Starting => "soft",
        RuleCondition::SetByHand | RuleCondition::DownPaused | RuleCondition::Paused => "busy",
        RuleCondition::MetricMissing | RuleCondition::NotApplied => "bad",
    };
    html! { span class={ "badge " (tone) } { (condition.as_str()) } }
}
