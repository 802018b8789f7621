//! `scaling check` and `replay`, which read rule files.

use std::{path::Path, slice};

use cli_base::{
    CommandResult,
    failure::Failure,
    report,
    table::{Table, cell},
    time::format_age,
    ui::{Tone, Ui, format_count},
};
use cli_runs::problems::format_problem;
use client::{Client, Error};
use document::duration;
use jiff::Timestamp;
use manifests::{TASK_ID_PLACEHOLDER, annotations::SCALING_RULES};
use metric_sources::catalog;
use scaling::{
    RuleFile, SourceDefinition, TenantScope,
    replay::{ReplayReport, Usage},
    strategy::format_number,
};
use serde_json::json;
use task_model::{Problem, SourceFile, Tenant};

use super::{
    rule_failure,
    rule_texts::{find_rule_texts, find_unread_rules},
};
use crate::{
    check::{print_verdict, require_text},
    local_sources,
    options::{CheckRulesOptions, ReplayOptions},
    sources::Sources,
};

#[cfg(test)]
mod tests;

/// Replaces the placeholder for a task's id. Has the same length, so that the columns of problems are right.
const EXAMPLE_TASK_ID: &str = "id-of-task";

pub fn check(options: &CheckRulesOptions, ui: &mut Ui) -> CommandResult {
    let sources = Sources::read(&options.files, false)?;
    let scope = options
        .namespace
        .as_deref()
        .map(|name| read_scope(name, options.sources.as_deref(), ui))
        .transpose()?;
    let (problems, rules) = check_files(&sources, scope.as_ref());
    let ok = !problems.iter().any(Problem::is_error);
    if !ui.print_json_or_yaml(&json!({ "ok": ok, "rules": rules, "problems": problems }))? {
        let read = format_count(sources.files.len() + sources.problems.len(), "file");
        print_verdict(&problems, &read, &describe_rules(rules), ui)?;
    }
    if ok { Ok(()) } else { Err(Failure::reported()) }
}

/// Describes the number of rules for the verdict. If there are none, says where a manifest has them.
fn describe_rules(rules: usize) -> String {
    match rules {
        0 => format!(
            ", no scaling rules (in manifests, they are in ConfigMaps with the label {SCALING_RULES})"
        ),
        _ => format!(", {}", format_count(rules, "rule")),
    }
}

/// Returns the errors and warnings of all files, and the number of valid rules. The rules in a ConfigMap are those of
/// the tenant that owns its namespace.
fn check_files(sources: &Sources, scope: Option<&TenantScope>) -> (Vec<Problem>, usize) {
    let mut problems = sources.problems.clone();
    let mut rules = 0;
    for file in &sources.files {
        let unread = find_unread_rules(&file.content);
        problems.extend(unread.into_iter().map(|problem| Problem {
            file: file.name.clone(),
            ..problem
        }));

        for text in find_rule_texts(&file.content) {
            let own = text
                .namespace
                .as_deref()
                .map(|name| create_local_scope(name, &[]));
            let part = SourceFile {
                name: file.name.clone(),
                content: text.content.clone(),
            };

            let found = match parse_file(&part, scope.or(own.as_ref())) {
                Ok(parsed) => {
                    rules += parsed.rules.len();
                    parsed.warnings
                }
                Err(found) => found,
            };
            problems.extend(found.into_iter().map(|problem| text.locate(problem)));
        }
    }

    (
        problems
            .into_iter()
            .map(|problem| sources.locate(problem))
            .collect(),
        rules,
    )
}

/// Returns the limits of the tenant that owns a namespace. `shared` is the administrator's rule file.
fn read_scope(namespace: &str, shared: Option<&Path>, ui: &Ui) -> Result<TenantScope, Failure> {
    let mut sources = vec![];
    if let Some(path) = shared {
        let (read, file) = read_file(path, ui)?;
        let parsed =
            parse_file(&file, None).map_err(|problems| report_problems(&read, problems, ui))?;
        sources = parsed.sources;
    }
    Ok(create_local_scope(namespace, &sources))
}

/// Returns the limits and sources of a tenant as `marea up` has them. It shares its own sources with its user.
fn create_local_scope(namespace: &str, shared: &[SourceDefinition]) -> TenantScope {
    let own = local_sources::define_sources();
    TenantScope::new(
        namespace,
        Tenant::local().max_replicas,
        own.iter().chain(shared),
    )
}

/// Parses a file. Its problems and warnings name the file.
fn parse_file(file: &SourceFile, scope: Option<&TenantScope>) -> Result<RuleFile, Vec<Problem>> {
    let name_all = |problems: Vec<Problem>| -> Vec<Problem> {
        problems
            .into_iter()
            .map(|problem| Problem {
                file: file.name.clone(),
                ..problem
            })
            .collect()
    };

    let mut text = file.content.clone();
    if scope.is_some() {
        // A task's rules are in a ConfigMap of its tenant, and get the id when the task is rendered.
        text = text.replace(TASK_ID_PLACEHOLDER, EXAMPLE_TASK_ID);
    }

    let parsed = RuleFile::parse_in_scope(&text, &catalog(), scope).map_err(name_all)?;
    Ok(RuleFile {
        warnings: name_all(parsed.warnings),
        ..parsed
    })
}

/// Reads a single file.
fn read_file(path: &Path, ui: &Ui) -> Result<(Sources, SourceFile), Failure> {
    let mut sources = Sources::read(slice::from_ref(&path.to_owned()), false)?;
    require_text(&sources, ui)?;
    match (sources.files.pop(), sources.files.is_empty()) {
        (Some(file), true) => Ok((sources, file)),
        _ => Err(Failure::usage(format!(
            "{} has several files; name one",
            path.display()
        ))),
    }
}

/// Prints the problems of a file to stderr, and returns the failure.
fn report_problems(sources: &Sources, problems: Vec<Problem>, ui: &Ui) -> Failure {
    let errors = format_count(
        problems.iter().filter(|problem| problem.is_error()).count(),
        "error",
    );
    for problem in problems {
        report!("{}", format_problem(&sources.locate(problem), ui));
    }
    Failure::failed(format!("the scaling rules have {errors}"))
}

pub async fn replay(client: &Client, options: &ReplayOptions, ui: &mut Ui) -> CommandResult {
    let (sources, file) = read_file(&options.file, ui)?;
    let since = duration::format(options.since);
    let start_up = duration::format(options.start_up);

    let reports = match client
        .replay_scaling(&file.content, &since, &start_up)
        .await
    {
        Err(Error::Refused(refusal))
            if refusal.body.status == 422 && !refusal.body.errors.is_empty() =>
        {
            let problems = refusal.body.errors.into_iter().map(|problem| Problem {
                file: file.name.clone(),
                ..problem
            });
            return Err(report_problems(&sources, problems.collect(), ui));
        }
        answer => answer.map_err(rule_failure)?,
    };

    if ui.print_json_or_yaml(&json!({ "reports": reports }))? {
        return Ok(());
    }

    report_table(&reports).print(ui)?;
    for report in &reports {
        for query in &report.not_recorded {
            let word = ui.paint(Tone::Busy, "warning:");
            ui.print_line(format_args!(
                "{word} {}: not recorded in this period: {query}",
                report.rule
            ))?;
        }
    }
    Ok(())
}

/// Returns two rows per rule: the replay, and the recording that it is compared with.
fn report_table(reports: &[ReplayReport]) -> Table {
    let mut table = Table::new(&["RULE", "", "REPLICA-HOURS", "TIME OVERLOADED", "CHANGES"]);
    for report in reports {
        let usages = [
            (report.rule.as_str(), "replayed", Some(report.replayed)),
            ("", "recorded", report.recorded),
        ];
        for (rule, run, usage) in usages {
            let mut row = vec![rule.into(), cell(Tone::Dim, run)];
            let numbers = usage.map_or_else(|| ["-"; 3].map(str::to_owned), format_usage);
            row.extend(numbers.map(|text| cell(Tone::Plain, text)));
            table.row(row);
        }
    }
    table
}

fn format_usage(usage: Usage) -> [String; 3] {
    let seconds = i64::try_from(usage.seconds_above_limit).unwrap_or(i64::MAX);
    let end = Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX);
    let overloaded = format_age(Timestamp::UNIX_EPOCH, end);
    [
        format_number(usage.replica_hours),
        overloaded,
        usage.changes.to_string(),
    ]
}
