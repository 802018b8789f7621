//! Finds cells with which a ranking would have the wrong winner.

use cli_base::{CommandResult, failure::Failure, shell::quote_text, ui::escape_controls};
use contests::definition::{Measure, Order};

use super::{
    candidates::ExaminedFile,
    choices::split_choices,
    column::{ColumnSurvey, FittingType},
    column_use::ColumnUse,
    ranking::Candidate,
    roles::Role,
    survey::{FileSurvey, RowGroups},
};

/// Marks of somebody without a result, also within a longer text. Others, such as `NC`, may be a state or initials.
const UNFINISHED_MARKS: [&str; 5] = ["dnf", "dns", "dnq", "dsq", "dq"];
/// Whole remarks with the same meaning, in the languages of the voting pages.
const UNFINISHED_REMARKS: &str = "retired disqualified abandoned withdrawn withdrew cut didnotfinish didnotstart \
    retirado retirada descalificado descalificada abandono";
/// Seconds of the shortest time that may be minutes and seconds which a spreadsheet has taken for hours and minutes.
const MIN_MISREAD_TIME: f64 = 10.0 * 3_600.0;
/// Factor between such a time and the longest other one.
const MIN_MISREAD_FACTOR: f64 = 3.0;

fn object(message: &str, hint: &str) -> CommandResult {
    Err(Failure::usage(escape_controls(message)).hint(escape_controls(hint)))
}

/// Fails if the cells of a column that is counted have several choices which no field can separate.
pub fn check_choices(column: &ColumnSurvey) -> CommandResult {
    let is_text = matches!(column.find_type(ColumnUse::Other), FittingType::Text { .. });
    if is_text && split_choices(column.list_different(), '|', || false).is_some() {
        let message = format!(
            "`{}` has several choices per cell, which would count as one",
            column.heading
        );
        return object(
            &message,
            "replace `|` by `;` to count each choice with `max_choices`, or by ` + ` to count combinations",
        );
    }
    Ok(())
}

/// Fails unless every value of a ranking is a result that a field can hold.
pub fn check_values(
    file: &ExaminedFile<'_>,
    candidate: &Candidate,
    keys: &RowGroups,
) -> CommandResult {
    let Some(position) = candidate.measure.field() else {
        return Ok(());
    };
    let survey = file.survey;
    let column = &survey.columns[position];
    let heading = &column.heading;

    let usage = ColumnUse::of_measure(candidate.measure);
    match column.find_type(usage) {
        FittingType::Number(number) if usage == ColumnUse::Summed && !number.is_summable() => {
            return object(
                &format!("the numbers of `{heading}` are too large to add up"),
                "divide them, or use --best",
            );
        }
        FittingType::Number(_) => {
            if candidate.order == Order::Ascending
                && (column.has_times() || file.roles[position] == Role::Place)
            {
                check_zeros(survey, column)?;
            }
        }
        FittingType::Duration { .. } => check_hours(survey, column)?,
        _ => {
            let reason = column.explain_lack_of_numbers();
            let message = format!("`{heading}` cannot be the value of a ranking, because {reason}");
            return Err(Failure::usage(escape_controls(&message)));
        }
    }

    let is_lowest_sum =
        matches!(candidate.measure, Measure::Sum(_)) && candidate.order == Order::Ascending;
    if is_lowest_sum || keys.len() == survey.count_rows() {
        check_unfinished(file, column, candidate.order, is_lowest_sum)?;
    }
    Ok(())
}

/// Only a `duration` knows that zero is no result.
fn check_zeros(survey: &FileSurvey, column: &ColumnSurvey) -> CommandResult {
    let Some(row) = column
        .list_numbers()
        .iter()
        .position(|number| *number == Some(0.0))
    else {
        return Ok(());
    };
    let message = format!(
        "{}: a zero in `{}` would win",
        survey.locate_row(row),
        column.heading
    );
    object(
        &message,
        "empty the cells of those without a result, or write DNF",
    )
}

/// Excel saves a typed `24:43` as `24:43:00`, which then loses against `1:07:45`.
fn check_hours(survey: &FileSurvey, column: &ColumnSurvey) -> CommandResult {
    let times = column.list_numbers();
    let (long, short): (Vec<f64>, Vec<f64>) = times
        .iter()
        .flatten()
        .partition(|time| **time >= MIN_MISREAD_TIME);
    let longest_short = short.into_iter().fold(0.0, f64::max);

    if let Some(row) = times
        .iter()
        .position(|time| time.is_some_and(|time| time >= MIN_MISREAD_TIME))
        && longest_short > 0.0
        && long
            .iter()
            .all(|time| time % 60.0 == 0.0 && *time >= MIN_MISREAD_FACTOR * longest_short)
    {
        let message = format!(
            "{}: `{}` in `{}` looks like minutes and seconds that a spreadsheet has taken for hours and minutes",
            survey.locate_row(row),
            column.read_cell(row),
            column.heading
        );
        return object(
            &message,
            "write minutes as 0:24:43; if these are hours, write all times as numbers of minutes",
        );
    }
    Ok(())
}

/// Returns true for a cell such as `Did not finish`, `D.N.F.` or `Bo (DNF)`.
fn marks_unfinished(cell: &str) -> bool {
    let text = cell.to_lowercase().replace('.', "");
    let words: Vec<&str> = text
        .split(|character: char| !character.is_alphanumeric())
        .collect();
    let whole = words.concat();
    words.iter().any(|word| UNFINISHED_MARKS.contains(word))
        || UNFINISHED_REMARKS.split(' ').any(|remark| remark == whole)
}

/// Fails if a row is marked as unfinished, for example with `DNF`, but its value would beat somebody.
fn check_unfinished(
    file: &ExaminedFile<'_>,
    column: &ColumnSurvey,
    order: Order,
    is_summed: bool,
) -> CommandResult {
    let survey = file.survey;
    let remarks = [Role::Text, Role::Detail, Role::Place]
        .map(|role| file.list_columns(role))
        .concat();
    let sign = if order.is_descending() { -1.0 } else { 1.0 };

    let mut worst_finisher = f64::NEG_INFINITY;
    let mut unfinished = Vec::new();
    for row in 0..survey.count_rows() {
        let Some(number) = column
            .read_number(row)
            .filter(|number| !(column.has_clock && *number == 0.0))
        else {
            continue;
        };
        match remarks
            .iter()
            .map(|other| &survey.columns[*other])
            .find(|other| marks_unfinished(other.read_cell(row)))
        {
            Some(remark) => unfinished.push((row, remark, sign * number)),
            None => worst_finisher = worst_finisher.max(sign * number),
        }
    }

    let Some((row, remark, _)) = unfinished
        .into_iter()
        .find(|(.., loss)| is_summed || *loss < worst_finisher)
    else {
        return Ok(());
    };
    let message = format!(
        "{}: this row has `{}` in `{}`, but its `{}` in `{}` would get it a place",
        survey.locate_row(row),
        remark.read_cell(row),
        remark.heading,
        column.read_cell(row),
        column.heading
    );
    let hint = format!(
        "empty the values of such rows, or rank them all the same: --ignore-column {}",
        quote_text(&remark.heading)
    );
    object(&message, &hint)
}
