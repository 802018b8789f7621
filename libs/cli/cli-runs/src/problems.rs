//! Prints a revision's problems: errors first, and a problem that many objects share only once.

use cli_base::ui::{Tone, Ui, escape_controls};
use task_model::{LogExcerpt, Problem, TaskName, problem::group_problems};

/// Maximum number of lines. In a large task, every object may have a problem.
const MAX_LINES: usize = 20;

/// Returns one line per problem of this task, errors first. Problems that differ only in their object share a line.
pub fn summarize(problems: &[Problem], task: &TaskName, ui: &Ui) -> Vec<String> {
    let groups = group_problems(problems);
    let mut lines = Vec::new();
    for (problem, n) in groups.iter().take(MAX_LINES) {
        let more = if *n > 1 {
            format!(" (and {} more)", n - 1)
        } else {
            String::new()
        };
        lines.push(format!("{}{more}", format_problem(problem, ui)));
    }

    if groups.len() > MAX_LINES {
        let more = groups.len() - MAX_LINES;
        let more = format!(
            "and {more} more; show all: {} status {task} -o wide",
            ui.program
        );
        lines.push(ui.paint(Tone::Dim, more));
    }
    lines
}

/// Formats a problem on one line like compilers do, so that editors can jump to it.
pub fn format_problem(problem: &Problem, ui: &Ui) -> String {
    let text = escape_controls(&problem.to_string());
    let (word, tone) = if problem.is_error() {
        ("error:", Tone::Bad)
    } else {
        ("warning:", Tone::Busy)
    };
    text.replacen(word, &ui.paint(tone, word), 1)
}

/// Returns the last lines of a crashed container, with a heading.
pub fn format_excerpt(excerpt: &LogExcerpt, ui: &Ui) -> String {
    let heading = format!(
        "last lines of {}, container `{}`:",
        excerpt.object, excerpt.container
    );
    let lines = excerpt
        .lines
        .iter()
        .map(|line| format!("\n    {}", escape_controls(line)));
    ui.paint(Tone::Dim, escape_controls(&heading)) + &lines.collect::<String>()
}

/// Returns the first error of a revision in one line.
pub fn describe_first(problems: &[Problem]) -> String {
    let first = problems.iter().find(|problem| problem.is_error());
    first.map_or_else(
        || "the task has ended early".to_owned(),
        |problem| escape_controls(&problem.to_string()),
    )
}

#[cfg(test)]
mod tests {
    use cli_base::options::{ColorWhen, OutputFormat};

    use super::*;

    #[test]
    fn many_problems_end_with_the_command_that_shows_all() {
        let ui = Ui::new("marea".to_owned(), OutputFormat::Table, ColorWhen::Never);
        let problems: Vec<Problem> = (0..MAX_LINES + 2)
            .map(|n| Problem::error("refused", format!("reason {n}")))
            .collect();
        let lines = summarize(&problems, &"shop".parse().expect("a name"), &ui);
        assert_eq!(
            lines.last().expect("lines"),
            "and 2 more; show all: marea status shop -o wide"
        );
    }
}
