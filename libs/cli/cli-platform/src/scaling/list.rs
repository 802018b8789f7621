//! `scaling list`: lists rules, and the problems of their files.

use cli_base::{
    CommandResult,
    options::OutputFormat,
    table::{Table, cell},
    time::format_age,
    ui::Ui,
};
use cli_runs::problems::format_problem;
use client::{Client, RuleStatus};
use jiff::Timestamp;

use super::{condition_tone, format_replicas};

pub async fn run(client: &Client, ui: &mut Ui) -> CommandResult {
    let all = client.scaling_rules().await?;
    if ui.print_json_or_yaml(&all)? {
        return Ok(());
    }

    if ui.format == OutputFormat::Name {
        return Ok(all
            .rules
            .iter()
            .try_for_each(|rule| ui.print_line(&rule.name))?);
    }

    if all.rules.is_empty() {
        ui.print_line("no scaling rules")?;
    } else {
        rule_table(&all.rules, ui.format == OutputFormat::Wide).print(ui)?;
    }

    for (index, problem) in all.problems.iter().enumerate() {
        let gap = if index == 0 { "\n" } else { "" };
        let line = format!("{gap}{}", format_problem(problem, ui));
        ui.print_line(line)?;
    }
    Ok(())
}

fn rule_table(rules: &[RuleStatus], wide: bool) -> Table {
    let mut columns = vec!["RULE", "WORKLOAD", "STATE", "REPLICAS", "LIMITS", "REASON"];
    if wide {
        columns.insert(5, "DECIDED");
    }

    let mut table = Table::new(&columns);
    let now = Timestamp::now();
    for rule in rules {
        let mut row = vec![
            rule.name.as_str().into(),
            rule.workload.to_string().into(),
            cell(condition_tone(rule), rule.condition().as_str()),
            format_replicas(rule).into(),
            format!("{}-{}", rule.limits.min, rule.limits.max).into(),
            describe_reason(rule).into(),
        ];

        if wide {
            let decided = rule
                .last_decision
                .as_ref()
                .map_or("-".to_owned(), |last| format_age(last.at, now));
            row.insert(5, decided.into());
        }
        table.row(row);
    }
    table
}

/// Returns why the rule is not applied, or the reason for its last decision.
fn describe_reason(rule: &RuleStatus) -> &str {
    let last = rule
        .last_decision
        .as_ref()
        .map(|recorded| recorded.decision.reason.text.as_str());
    rule.problem.as_deref().or(last).unwrap_or("-")
}
