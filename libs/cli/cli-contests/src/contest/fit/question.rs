//! Shows the rankings that a file allows, and lets the user choose one.

use std::io;

use cli_base::{
    failure::Failure,
    report,
    ui::{Ui, escape_controls},
};

use super::{
    candidates::ExaminedFile, create_table, plan::ContestPlan, ranking::Candidate, trial::Trial,
};

/// Number of rows that are shown of each ranking.
const SHOWN_ROWS: usize = 3;

/// Prints the first rows of each ranking with its options, and asks for one if `can_ask` is true.
///
/// # Errors
/// If nobody chooses one.
pub fn ask_for_ranking(
    file: &ExaminedFile<'_>,
    trial: &Trial<'_>,
    candidates: Vec<Candidate>,
    can_ask: bool,
    ui: &Ui,
) -> Result<Candidate, Failure> {
    let mut offered = Vec::new();
    let mut objections: Vec<Failure> = Vec::new();
    for candidate in candidates {
        match ContestPlan::for_ranking(file, &candidate) {
            Ok(mut plan) => {
                let ranking = trial.rank(&mut plan, SHOWN_ROWS)?;
                report!(
                    "{}) {}",
                    offered.len() + 1,
                    escape_controls(&candidate.format_options(file.survey))
                );
                create_table(&ranking).report(ui);
                report!("");
                offered.push(candidate);
            }
            Err(objection)
                if objections
                    .iter()
                    .any(|known| known.message() == objection.message()) => {}
            Err(objection) => objections.push(objection),
        }
    }

    if offered.is_empty() && !objections.is_empty() {
        return Err(objections.remove(0));
    }
    for objection in objections {
        report!("note: {}", objection.message());
    }
    if can_ask && let Some(position) = read_answer(offered.len()) {
        return Ok(offered.swap_remove(position));
    }

    let example = offered
        .first()
        .map(|first| first.format_options(file.survey))
        .unwrap_or_default();
    let message = format!(
        "{} does not show how to rank it; nothing was written",
        file.survey.path
    );
    let hint = format!("run the command again with the options of a ranking, such as: {example}");
    Err(Failure::usage(message).hint(escape_controls(&hint)))
}

/// Returns the position of the chosen ranking; `None` after an empty answer.
fn read_answer(choices: usize) -> Option<usize> {
    loop {
        eprint!("Which ranking? Type its number, or nothing to stop: ");
        let answer = io::stdin().lines().next()?.ok()?;
        match answer.trim().parse::<usize>() {
            Ok(number) if (1..=choices).contains(&number) => return Some(number - 1),
            _ if answer.trim().is_empty() => return None,
            _ => {}
        }
    }
}
