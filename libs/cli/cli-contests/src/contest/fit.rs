//! `contest init --from`: writes a contest file that accepts the ballots of a file.

mod choices;
mod column;
mod file;
mod numbers;
mod plan;
#[cfg(test)]
mod tests;

use std::{collections::HashSet, path::Path};

use cli_base::{
    failure::Failure,
    report,
    table::Table,
    text_file::{TextFile, unreadable},
    ui::{escape_controls, format_count},
};
use client::Contest;
use contests::{
    Definition, Standings,
    definition::{BallotField, COMMON_FIELDS, MAX_FIELDS, MAX_TALLY_KEYS},
    gate::ContestState,
    standings::{Counts, Ranking, StandingsFilter, StandingsStatus},
};
use document::{
    amounts::{format_number, format_phrase},
    csv::normalize_name,
};
use serde_json::{Value, json};

use self::{column::ColumnSurvey, plan::ContestPlan};
use super::standings::{describe_values, ranking_table};
use crate::{
    cast::{
        Fields, check_ballots, columns::ExpectedColumns, empty_file, read_file, records::Records,
        rounding::report_rounding,
    },
    options::{FileFormat, InitOptions, RankingOptions},
};

/// Labels of the row that adds up a spreadsheet.
const TOTAL_WORDS: [&str; 5] = ["total", "totals", "totales", "sum", "suma"];
/// Number of rows of the ranking that are shown.
const SHOWN_ROWS: usize = 5;

/// A contest for a file of ballots.
pub struct FittedContest {
    /// Text of its file.
    pub text: String,
    /// First rows of its board, with the ballots of the file.
    pub ranking: Ranking,
    /// True if the user has not said how to rank.
    is_guessed: bool,
}

impl FittedContest {
    /// Says what the board ranks.
    pub fn describe_ranking(&self) -> String {
        let ranking = &self.ranking;
        let rows = format_count(ranking.total, "row");
        let is_unusual = ranking.is_duration && ranking.order.is_descending();
        let order = if is_unusual {
            " (the longest wins, unless you add --lowest)"
        } else {
            ""
        };
        let chosen = format!(
            "ranking {} by {}{order}: {rows}",
            ranking.by.join(" and "),
            describe_values(ranking)
        );
        let options = "for another ranking, use --by, --sum, --average, --best or --lowest";
        if self.is_guessed {
            format!("{chosen}; {options}")
        } else {
            chosen
        }
    }

    pub fn create_table(&self) -> Table {
        ranking_table(&self.ranking, "")
    }
}

/// Fits a contest to a file. Prints what it has noticed, and the problems of ballots that it would refuse all the same.
pub fn fit_contest(path: &Path, options: &InitOptions) -> Result<FittedContest, Failure> {
    if path == Path::new("-") {
        return Err(Failure::usage(
            "--from needs a file, because it is read twice",
        ));
    }

    let ignored = &options.reading.ignored_columns;
    let (file, format) = read_file(path, &options.reading, "written")?;
    let records = Records::open(
        &file,
        format,
        &ExpectedColumns {
            contest: None,
            ignored,
        },
    )?;
    records.report_title(&file);
    if records.has_row_numbers() {
        report!("note: the first column has no name; row numbers in it are skipped");
    }

    let survey = FileSurvey::read(&file, format, records)?;
    let mut plan = ContestPlan::new(&survey, options)?;
    let (definition, contest) =
        describe_contest(&file::write_contest(options, path, &survey, &plan), path)?;
    let expected = ExpectedColumns {
        contest: Some(&contest),
        ignored,
    };
    let counts = count_ballots(&file, format, &expected, &definition)?;

    if survey.ends_with_total {
        report!(
            "warning: the last row of {} looks like a total; remove it, or it counts as a ballot",
            path.display()
        );
    }
    for field in &plan.fields {
        for remark in field.column.list_remarks(&field.field_type) {
            report!("{}", escape_controls(&remark));
        }
    }
    report_rounding(&file, format, &expected)?;

    for tally in &mut plan.tallies {
        tally.keys = counts.count_keys(&tally.name);
        if tally.keys > MAX_TALLY_KEYS {
            let [keys, limit] = [tally.keys, MAX_TALLY_KEYS].map(format_number);
            report!(
                "warning: `{}` needs {keys} rows, but `max_keys` allows only {limit}",
                tally.name
            );
        }
    }

    let board = &definition.tallies[definition.board].name;
    let filter = StandingsFilter {
        tally: Some(board),
        top: Some(SHOWN_ROWS),
        ..StandingsFilter::default()
    };
    let mut standings = Standings::rank(
        &definition,
        &counts,
        StandingsStatus::new(ContestState::Open),
        filter,
    );
    Ok(FittedContest {
        text: file::write_contest(options, path, &survey, &plan),
        ranking: standings.tallies.remove(board).unwrap_or_default(),
        is_guessed: options.ranking == RankingOptions::default(),
    })
}

/// Counts the ballots as a server would.
fn count_ballots(
    file: &TextFile,
    format: FileFormat,
    expected: &ExpectedColumns<'_>,
    definition: &Definition,
) -> Result<Counts, Failure> {
    let mut counts = Counts::default();
    let mut ids = HashSet::new();
    // The contest from JSON has its fields in another order.
    let checked = check_ballots(
        file,
        Records::open(file, format, expected)?,
        expected,
        |own, ballot| {
            if ballot.id.is_none_or(|id| ids.insert(id.into_owned())) {
                let find_value = |field: &BallotField| {
                    Some(ballot.values[own.field_position(&field.name)?].clone())
                };
                counts.add_ballot(
                    definition,
                    &Vec::from_iter(definition.fields.iter().filter_map(find_value)),
                );
            }
            Ok(())
        },
    )?;

    let path = file.path().display();
    if checked.valid == 0 {
        return Err(
            Failure::failed(format!("no contest can accept any ballot of {path}"))
                .hint("correct the file, or leave out a field: --ignore-column NAME"),
        );
    }
    if checked.invalid > 0 {
        let ballots = format_count(checked.valid + checked.invalid, "ballot");
        report!(
            "warning: the contest will refuse {} of the {ballots} in {path}",
            checked.invalid
        );
    }
    if counts.totals.counted < checked.valid {
        let rows = format_phrase(
            checked.valid - counts.totals.counted,
            "row repeats",
            "rows repeat",
        );
        report!(
            "warning: {rows} the `id` of an earlier one, and will not count; to count all, add --ignore-column id"
        );
    }
    Ok(counts)
}

/// Returns the contest, also as a server would describe it.
fn describe_contest(text: &str, path: &Path) -> Result<(Definition, Contest), Failure> {
    let definition = Definition::parse(text)
        .map(Definition::with_plain_quotes)
        .map_err(|problems| {
            let first = problems
                .first()
                .map(|problem| format!("{}: {}", problem.field, problem.message));
            let message = format!(
                "no contest fits {}: {}",
                path.display(),
                first.unwrap_or_default()
            );
            Failure::failed(escape_controls(&message))
                .hint("leave out the field: --ignore-column NAME")
        })?;
    let Definition {
        name, title, kind, ..
    } = &definition;
    let whole: Value =
        serde_json::from_str(definition.canonical_json()).expect("a definition is JSON");
    let contest =
        json!({ "name": name, "title": title, "kind": kind, "state": "open", "definition": whole });
    Ok((
        definition,
        serde_json::from_value(contest).expect("these are the fields of a contest"),
    ))
}

/// What the ballots of a file have in common.
#[derive(Default)]
struct FileSurvey {
    ballots: u64,
    /// True if the last ballot has one of [`TOTAL_WORDS`] as a value.
    ends_with_total: bool,
    /// Columns in the order of the file, without `id` and `voter`.
    columns: Vec<ColumnSurvey>,
}

impl FileSurvey {
    fn read(file: &TextFile, format: FileFormat, mut records: Records) -> Result<Self, Failure> {
        let path = file.path().display();
        let mut survey = Self::default();
        for name in records.list_columns() {
            survey.find_column(name);
        }
        let mut first_problem = None;
        while let Some(record) = records.next().map_err(|e| unreadable(file.path(), &e))? {
            match record.ballot {
                Some(Ok(ballot)) => survey.add_ballot(&ballot, &record.text),
                Some(Err(problem)) => {
                    _ = first_problem.get_or_insert(format!("{path}:{}: {problem}", record.line))
                }
                None => {}
            }
            if survey.columns.len() > MAX_FIELDS {
                let names: Vec<&str> = survey
                    .columns
                    .iter()
                    .map(|column| column.heading.as_str())
                    .collect();
                let message = format!(
                    "a contest has at most {MAX_FIELDS} fields, and {path} has {}",
                    names.join(", ")
                );
                return Err(Failure::usage(escape_controls(&message))
                    .hint("leave out some: --ignore-column NAME"));
            }
        }
        match first_problem {
            Some(problem) if survey.ballots == 0 => Err(Failure::failed(escape_controls(&problem))),
            _ if survey.ballots == 0 => Err(empty_file(file.path(), format)),
            _ if survey.columns.is_empty() => Err(Failure::usage(format!(
                "{path} has no field but `id` and `voter`"
            ))),
            _ => Ok(survey),
        }
    }

    fn add_ballot(&mut self, ballot: &Fields, text: &[u8]) {
        self.ballots += 1;
        let mut texts = ballot
            .values()
            .filter_map(|value| Some(value.as_str()?.split([':', '(']).next()?.trim()));
        self.ends_with_total = texts.any(|text| {
            TOTAL_WORDS
                .iter()
                .any(|word| word.eq_ignore_ascii_case(text))
        });
        let mut values: Vec<(&String, &Value)> = ballot.iter().collect();
        if self.columns.is_empty() {
            // A JSON object is sorted by its keys once it is parsed.
            let text = String::from_utf8_lossy(text);
            values.sort_by_cached_key(|(name, _)| {
                text.find(&json!(name).to_string()).unwrap_or(usize::MAX)
            });
        }
        for (name, value) in values {
            if let Some(column) = self.find_column(name) {
                column.add_value(value);
            }
        }
    }

    /// Returns the column with this name in any letter case, and adds it if it is new.
    fn find_column(&mut self, name: &str) -> Option<&mut ColumnSurvey> {
        if COMMON_FIELDS.contains(&name) {
            return None;
        }
        let find = |is_same: &dyn Fn(&str) -> bool| {
            self.columns
                .iter()
                .position(|column| is_same(&column.heading))
        };
        let position = find(&|own| own == name)
            .or_else(|| find(&|own| normalize_name(own) == normalize_name(name)));
        let position = position.unwrap_or_else(|| {
            self.columns.push(ColumnSurvey::new(name));
            self.columns.len() - 1
        });
        self.columns.get_mut(position)
    }
}
