//! Describes the outcome of a run.

use cli_base::ui::escape_controls;
use pieces::{ErrorOutput, FailedPiece, LargePieces, PipeErrors, RunStatus, format::format_number};

/// Returns the failed pieces, the conflicts and the totals, line by line. Pieces that failed alike share their lines.
pub fn describe_run(status: &RunStatus) -> Vec<String> {
    let mut groups: Vec<Vec<&FailedPiece>> = vec![];
    for failed in &status.failures {
        match groups.iter_mut().find(|group| group[0].is_like(failed)) {
            Some(group) => group.push(failed),
            None => groups.push(vec![failed]),
        }
    }

    let mut lines = vec![];
    for group in groups {
        let labels: Vec<&str> = group.iter().map(|failed| failed.label.as_str()).collect();
        let FailedPiece {
            reason,
            attempts,
            last_lines,
            ..
        } = group[0];

        let attempts = if *attempts > 1 {
            format!(" ({attempts} attempts)")
        } else {
            String::new()
        };
        lines.push(format!("failed: {}: {reason}{attempts}", labels.join("; ")));
        lines.extend(last_lines.iter().map(|line| format!("    {line}")));
    }

    if let Some(more @ 1..) = status.failed.checked_sub(status.failures.len() as u32) {
        lines.push(format!("failed: {} more", format_number(more)));
    }
    lines.extend(
        status
            .conflicts
            .iter()
            .map(|conflict| format!("same name: {conflict}")),
    );

    if status.total > 0 {
        lines.push(format!(
            "{}; {}",
            status.describe_counts(),
            status.describe_usage()
        ));
    }
    if let Some(cost) = &status.cost {
        lines.push(cost.describe());
        lines.extend(cost.advice.iter().cloned());
    }

    lines.extend(status.large_pieces.iter().map(LargePieces::describe));
    lines.extend(status.error_output.as_ref().map(ErrorOutput::describe));
    lines.extend(status.pipe_errors.as_ref().map(PipeErrors::describe));
    lines.iter().map(|line| escape_controls(line)).collect()
}
