//! Prints the results of checks.

use std::collections::BTreeMap;

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    time::format_time,
    ui::{Ui, escape_controls},
};
use cli_runs::problems::format_problem;
use jiff::Timestamp;
use serde_json::json;
use task_model::{TaskName, text::join_lines};

use super::check::{HeadCheck, HeadState};

/// Prints a line only if it differs from the last one about the same thing.
#[derive(Default)]
pub(super) struct Printer {
    /// True if the lines name their task, because there are several.
    pub names_tasks: bool,
    is_silent: bool,
    printed: BTreeMap<String, String>,
}

impl Printer {
    /// Returns a printer that reports nothing.
    pub(super) fn silent() -> Self {
        Self {
            is_silent: true,
            ..Self::default()
        }
    }
    pub(super) fn print_result(
        &mut self,
        name: &TaskName,
        result: &Result<HeadCheck, Failure>,
        ui: &mut Ui,
    ) -> CommandResult {
        let prefix = if self.names_tasks {
            format!("{name}: ")
        } else {
            String::new()
        };
        let check = match result {
            Ok(check) => check,
            Err(failure) => {
                self.report(
                    name.as_str(),
                    &format!("error: {prefix}{}", failure.message()),
                );
                return Ok(());
            }
        };

        print_warnings(check, ui);
        if !self.is_new(name.as_str(), &check.describe()) {
            return Ok(());
        }
        let revision = check.find_revision();
        let document = json!({
            "time": Timestamp::now(),
            "task": name,
            "commit": check.head,
            "revision": revision.map(|known| known.revision),
            "state": revision.map(|known| known.state),
            "summary": check.describe(),
        });
        let label = if matches!(check.state, HeadState::Refused | HeadState::Unreadable) {
            "error: "
        } else {
            ""
        };
        Ok(match ui.format {
            OutputFormat::Json => ui.print_line(document),
            OutputFormat::Yaml => ui
                .print_text("---\n")
                .and_then(|()| ui.print_json_or_yaml(&document))
                .map(drop),
            OutputFormat::Name => ui.print_line(name),
            _ => ui.print_line(format_args!(
                "{} {label}{prefix}{}",
                format_now(),
                escape_controls(&check.describe())
            )),
        }?)
    }

    /// Prints a line about a topic to stderr.
    pub(super) fn report(&mut self, topic: &str, line: &str) {
        if !self.is_silent && self.is_new(topic, line) {
            report!("{} {}", format_now(), escape_controls(&join_lines(line)));
        }
    }

    /// Lets the next line about a topic be printed in any case.
    pub(super) fn forget(&mut self, topic: &str) {
        self.printed.remove(topic);
    }

    fn is_new(&mut self, topic: &str, line: &str) -> bool {
        self.printed
            .insert(topic.to_owned(), line.to_owned())
            .is_none_or(|earlier| earlier != line)
    }
}

/// Prints the warnings about a chart, which the server cannot repeat, to stderr.
pub(super) fn print_warnings(check: &HeadCheck, ui: &Ui) {
    for warning in &check.warnings {
        report!("{}", format_problem(warning, ui));
    }
}

fn format_now() -> String {
    format_time(Timestamp::now())
}
