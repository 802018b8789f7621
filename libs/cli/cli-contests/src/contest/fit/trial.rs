//! Counts a file as a server with the planned contest would.

use std::{
    collections::HashMap,
    hash::{BuildHasher as _, RandomState},
};

use cli_base::{
    CommandResult,
    failure::Failure,
    text_file::TextFile,
    ui::{escape_controls, format_count},
};
use client::Contest;
use contests::{
    Definition, Standings,
    definition::MAX_TALLY_KEYS,
    gate::ContestState,
    standings::{Counts, Ranking, StandingsFilter, StandingsStatus},
};
use document::amounts::{format_number, format_phrase};
use serde_json::{Value, json};

use super::{file::write_contest, plan::ContestPlan, survey::FileSurvey};
use crate::{
    cast::{check_ballots, columns::ExpectedColumns, records::Records, rounding::check_rounding},
    options::{FileFormat, InitOptions},
};

/// A file of ballots, and how to read it.
pub struct Trial<'a> {
    pub file: &'a TextFile,
    pub format: FileFormat,
    pub options: &'a InitOptions,
    pub survey: &'a FileSurvey,
}

impl Trial<'_> {
    /// Returns the text of the contest's file.
    pub fn write_contest(&self, plan: &ContestPlan<'_>) -> String {
        write_contest(self.options, self.file.path(), self.survey, plan)
    }

    /// Returns the first rows of the board, and notes in the plan how many keys each tally needs.
    ///
    /// # Errors
    /// If the contest would not count every row of the file.
    pub fn rank(&self, plan: &mut ContestPlan<'_>, rows: usize) -> Result<Ranking, Failure> {
        let (definition, contest) = self.describe_contest(plan)?;
        let counts = self.count_ballots(&definition, &contest)?;

        for tally in &mut plan.tallies {
            tally.keys = counts.count_keys(&tally.name);
            if tally.keys > MAX_TALLY_KEYS {
                let [keys, limit] = [tally.keys, MAX_TALLY_KEYS].map(format_number);
                let message = format!(
                    "the ranking `{}` needs {keys} rows, but a tally has at most {limit}",
                    tally.name
                );
                return Err(Failure::usage(message)
                    .hint("split the file, or rank by a column with fewer values: --by COLUMN"));
            }
        }

        let board = &definition.tallies[definition.board].name;
        let filter = StandingsFilter {
            tally: Some(board),
            top: Some(rows),
            ..StandingsFilter::default()
        };
        let mut standings = Standings::rank(
            &definition,
            &counts,
            StandingsStatus::new(ContestState::Open),
            filter,
        );
        Ok(standings.tallies.remove(board).unwrap_or_default())
    }

    /// Fails if the contest would round different values of a ranking to equal ones.
    pub fn check_rounding(&self, plan: &ContestPlan<'_>) -> CommandResult {
        let (_, contest) = self.describe_contest(plan)?;
        check_rounding(self.file, self.format, &self.expect_columns(&contest))
    }

    fn expect_columns<'c>(&'c self, contest: &'c Contest) -> ExpectedColumns<'c> {
        let reading = &self.options.reading;
        ExpectedColumns {
            contest: Some(contest),
            ignored: &reading.ignored_columns,
            decimal_mark: reading.decimal_mark,
        }
    }

    fn count_ballots(&self, definition: &Definition, contest: &Contest) -> Result<Counts, Failure> {
        let expected = self.expect_columns(contest);
        let records = Records::open(self.file, self.format, &expected)?;
        let hasher = RandomState::new();
        let mut counts = Counts::default();
        let mut contents = HashMap::new();
        let mut conflicting = 0_u64;
        let checked = check_ballots(self.file, records, &expected, |own, ballot| {
            if let Some(id) = &ballot.id {
                let content = hasher.hash_one(format!("{:?}", (&ballot.voter, &ballot.values)));
                if let Some(earlier) = contents.insert(id.to_string(), content) {
                    if earlier != content {
                        conflicting += 1;
                    }
                    return Ok(());
                }
            }

            // The contest from JSON has its fields in another order.
            let values: Vec<_> = definition
                .fields
                .iter()
                .filter_map(|field| Some(ballot.values[own.field_position(&field.name)?].clone()))
                .collect();
            counts.add_ballot(definition, &values);
            Ok(())
        })?;

        let path = &self.survey.path;
        if checked.invalid > 0 {
            let ballots = format_count(checked.valid + checked.invalid, "ballot");
            return Err(Failure::failed(format!(
                "no contest can accept {} of the {ballots} in {path}",
                checked.invalid
            ))
            .hint("correct the file, or leave out a field: --ignore-column NAME"));
        }
        if conflicting > 0 {
            let rows = format_phrase(conflicting, "row has", "rows have");
            return Err(Failure::usage(format!("in {path}, {rows} the `id` of a different row, and would not count"))
                .hint("to rank by that column, rename it; to count all rows without it, add --ignore-column id"));
        }
        Ok(counts)
    }

    /// Returns the contest, also as a server would describe it.
    fn describe_contest(&self, plan: &ContestPlan<'_>) -> Result<(Definition, Contest), Failure> {
        let parsed = Definition::parse(&self.write_contest(plan)).map_err(|problems| {
            let first = problems
                .first()
                .map(|problem| format!("{}: {}", problem.field, problem.message));
            let message = format!(
                "no contest fits {}: {}",
                self.survey.path,
                first.unwrap_or_default()
            );
            Failure::failed(escape_controls(&message))
                .hint("leave out the field: --ignore-column NAME")
        })?;
        let definition = parsed.with_plain_quotes();

        let Definition {
            name, title, kind, ..
        } = &definition;
        let whole: Value =
            serde_json::from_str(definition.canonical_json()).expect("a definition is JSON");
        let contest = json!({ "name": name, "title": title, "kind": kind, "state": "open", "definition": whole });
        let contest = serde_json::from_value(contest).expect("these are the fields of a contest");
        Ok((definition, contest))
    }
}
