//! `scaling`: commands for scaling rules.

mod explain;
mod files;
mod list;
mod rule_texts;

use cli_base::{
    CommandResult,
    connect::create_client,
    failure::Failure,
    options::GlobalOptions,
    ui::{Tone, Ui},
};
use client::{Client, RuleCondition, RuleStatus};

use crate::options::{PauseOptions, ScalingCommand};

/// Runs the command `scaling`.
pub async fn run(command: ScalingCommand, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    match command {
        ScalingCommand::List => list::run(&create_client(global)?, ui).await,
        ScalingCommand::Explain(options) => {
            explain::run(&create_client(global)?, &options, ui).await
        }
        ScalingCommand::Check(options) => files::check(&options, ui),
        ScalingCommand::Pause(options) => pause(&create_client(global)?, &options, ui).await,
        ScalingCommand::Resume { rule } => resume(&create_client(global)?, &rule, ui).await,
        ScalingCommand::Replay(options) => {
            files::replay(&create_client(global)?, &options, ui).await
        }
    }
}

async fn pause(client: &Client, options: &PauseOptions, ui: &mut Ui) -> CommandResult {
    let PauseOptions {
        rule,
        until,
        down_only,
    } = options;
    let status = client
        .pause_scaling(rule, *until, *down_only)
        .await
        .map_err(rule_failure)?;

    let what = if *down_only { "steps down of " } else { "" };
    let name = &status.name;
    let end = match until {
        Some(until) => until.strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
        None => format!("you run `{} scaling resume {name}`", ui.program),
    };
    Ok(ui.print_result(
        &status,
        name,
        format_args!("paused {what}{name} until {end}"),
    )?)
}

async fn resume(client: &Client, rule: &str, ui: &mut Ui) -> CommandResult {
    let status = client.resume_scaling(rule).await.map_err(rule_failure)?;
    Ok(ui.print_result(
        &status,
        &status.name,
        format_args!("resumed {}", status.name),
    )?)
}

/// Converts a failed request about a rule. If the rule does not exist, the hint names the command that lists all rules.
fn rule_failure(error: client::Error) -> Failure {
    Failure::with_list_hint(error, "scaling list")
}

/// Returns the condition of a rule in its color.
fn condition_tone(rule: &RuleStatus) -> Tone {
    match rule.condition() {
        RuleCondition::Active => Tone::Good,
        RuleCondition::Observing | RuleCondition::Starting => Tone::Plain,
        RuleCondition::SetByHand | RuleCondition::DownPaused | RuleCondition::Paused => Tone::Busy,
        RuleCondition::MetricMissing | RuleCondition::NotApplied => Tone::Bad,
    }
}

/// Returns the number of replicas, as far as the rule has seen it.
fn format_replicas(rule: &RuleStatus) -> String {
    rule.last_decision.as_ref().map_or_else(
        || "-".to_owned(),
        |recorded| recorded.replicas().to_string(),
    )
}
