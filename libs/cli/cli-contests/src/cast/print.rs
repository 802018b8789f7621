//! Checks the ballots of a file on this computer, without sending them.

use std::io::{BufWriter, Write as _};

use cli_base::{CommandResult, failure::Failure, ui::Ui};
use contests::{Ballot, Definition, FieldValue, ballot::BallotError};
use serde_json::Value;

use super::{
    Fields, columns::ExpectedColumns, empty_file, problems::ProblemPrinter, records::Records,
    text::TextFile, unreadable, values::ValueTypes,
};
use crate::options::FileFormat;

/// Numbers of valid and invalid ballots in a file.
#[derive(Default)]
pub struct CheckedBallots {
    pub valid: u64,
    pub invalid: u64,
}

/// Runs `cast --print`.
pub fn print_ballots(
    file: &TextFile,
    format: FileFormat,
    records: Records,
    expected: &ExpectedColumns<'_>,
    ui: &mut Ui,
) -> CommandResult {
    let mut out = BufWriter::new(ui.writer());
    let checked = check_ballots(file, records, expected, |definition, ballot| {
        Ok(writeln!(
            out,
            "{}",
            Value::Object(list_fields(definition, ballot))
        )?)
    })?;
    out.flush()?;

    match checked {
        CheckedBallots {
            valid: 0,
            invalid: 0,
        } => Err(empty_file(file.path(), format)),
        CheckedBallots { invalid: 0, .. } => Ok(()),
        _ => Err(Failure::reported()),
    }
}

/// Prints the problems of invalid ballots, and passes on valid ones.
pub fn check_ballots(
    file: &TextFile,
    mut records: Records,
    expected: &ExpectedColumns<'_>,
    mut use_ballot: impl FnMut(&Definition, Ballot<'_>) -> CommandResult,
) -> Result<CheckedBallots, Failure> {
    let definition = expected.definition().ok_or_else(|| {
        Failure::failed("the fields of the contest are not known")
            .hint("use a token with the scope `ballots` or `read`, and a marea that is as new as the server")
    })?;
    let types = ValueTypes::of(expected.contest);
    let mut problems = ProblemPrinter::new(file.path(), records.is_array());
    let mut checked = CheckedBallots::default();
    while let Some(record) = records.next().map_err(|e| unreadable(file.path(), &e))? {
        let Some(ballot) = record.ballot else {
            continue;
        };
        let converted = ballot.and_then(|ballot| types.convert(ballot));
        let json = converted.map(|ballot| Value::Object(ballot).to_string());
        match json
            .as_deref()
            .map_err(String::clone)
            .and_then(|json| check_ballot(&definition, json))
        {
            Ok(ballot) => {
                checked.valid += 1;
                use_ballot(&definition, ballot)?;
            }
            Err(problem) => {
                checked.invalid += 1;
                problems.print_problem(record.line, &problem);
            }
        }
    }

    records.export.report_skipped();
    Ok(checked)
}

fn check_ballot<'j>(definition: &Definition, json: &'j str) -> Result<Ballot<'j>, String> {
    match definition.parse_ballot(json.as_bytes(), None) {
        Ok(ballot) => Ok(ballot),
        Err(BallotError::Invalid(faults)) => {
            let faults = faults
                .iter()
                .map(|fault| format!("{}: {} [{}]", fault.field, fault.message, fault.code));
            Err(faults.collect::<Vec<_>>().join("; "))
        }
        Err(BallotError::Json(error)) => Err(error.to_string()),
    }
}

fn list_fields(definition: &Definition, ballot: Ballot<'_>) -> Fields {
    let values =
        definition
            .fields
            .iter()
            .zip(ballot.values)
            .filter_map(|(field, value)| match value {
                FieldValue::Missing => None,
                FieldValue::Text(text) => Some((field.name.clone(), text.into())),
                FieldValue::Integer(units) => Some((field.name.clone(), field.to_json(units))),
            });
    let names = [("id", ballot.id), ("voter", ballot.voter)];
    values
        .chain(
            names
                .into_iter()
                .filter_map(|(name, text)| Some((name.to_owned(), text?.into()))),
        )
        .collect()
}
