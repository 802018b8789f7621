//! `scaling explain`: shows what a rule does, and why.

use cli_base::{
    CommandResult,
    options::OutputFormat,
    ui::{Tone, Ui, escape_controls},
};
use client::{Client, RuleStatus};
use document::duration;
use scaling::RecordedDecision;
use serde_json::json;

use super::{condition_tone, format_replicas, rule_failure};
use crate::options::ExplainOptions;

pub async fn run(client: &Client, options: &ExplainOptions, ui: &mut Ui) -> CommandResult {
    let since = duration::format(options.since);
    let rule = client
        .scaling_rule(&options.rule)
        .await
        .map_err(rule_failure)?;
    let mut decisions = client
        .scaling_decisions(&rule.name, &since)
        .await
        .map_err(rule_failure)?;
    decisions.truncate(options.limit);

    if ui.print_json_or_yaml(&json!({ "rule": rule, "decisions": decisions }))? {
        return Ok(());
    }
    if ui.format == OutputFormat::Name {
        return Ok(ui.print_line(&rule.name)?);
    }

    print_rule(&rule, ui)?;
    ui.print_line("")?;
    if decisions.is_empty() {
        return Ok(ui.print_line(format_args!("no decisions in the last {since}"))?);
    }
    // The latest decision comes last, where a terminal shows it.
    decisions
        .iter()
        .rev()
        .try_for_each(|decision| print_decision(decision, ui))
}

fn print_rule(rule: &RuleStatus, ui: &mut Ui) -> CommandResult {
    let condition = ui.paint(condition_tone(rule), rule.condition().as_str());
    let limits = rule.limits;
    ui.print_line(format_args!("rule      {}", rule.name))?;
    ui.print_line(format_args!("workload  {}", rule.workload))?;
    ui.print_line(format_args!("state     {condition}"))?;
    ui.print_line(format_args!(
        "replicas  {}, limits {} to {}",
        format_replicas(rule),
        limits.min,
        limits.max
    ))?;

    for answer in rule
        .last_decision
        .iter()
        .flat_map(|recorded| &recorded.decision.metrics)
    {
        let text = escape_controls(&answer.describe());
        ui.print_line(format_args!("metric    {text}"))?;
    }

    if let Some(problem) = &rule.problem {
        let text = ui.paint(Tone::Bad, escape_controls(problem));
        ui.print_line(format_args!("problem   {text}"))?;
    }
    Ok(())
}

/// Prints a decision as `2026-07-01 18:04:15 UTC  7 → 9: 96 requests/s per replica, above 80`.
fn print_decision(recorded: &RecordedDecision, ui: &mut Ui) -> CommandResult {
    let time = ui.paint(Tone::Dim, recorded.at.strftime("%Y-%m-%d %H:%M:%S UTC"));
    let decision = escape_controls(&recorded.decision.to_string());
    let note = if recorded.applied {
        ""
    } else {
        " (observed, not applied)"
    };
    Ok(ui.print_line(format_args!("{time}  {decision}{note}"))?)
}
