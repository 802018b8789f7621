//! `contest init --from`: writes a contest file that accepts the ballots of a file.

mod column;
mod file;
#[cfg(test)]
mod tests;

use std::path::Path;

use cli_base::{
    failure::Failure,
    report,
    text_file::{TextFile, unreadable},
    ui::{escape_controls, format_count},
};
use client::Contest;
use contests::{
    Definition,
    definition::{COMMON_FIELDS, MAX_FIELDS},
};
use document::csv::normalize_name;
use serde_json::{Value, json};

use self::column::ColumnSurvey;
use crate::{
    cast::{Fields, check_ballots, columns::ExpectedColumns, empty_file, read_file, records::Records},
    options::{FileFormat, InitOptions},
};

/// Labels of the row that adds up a spreadsheet.
const TOTAL_WORDS: [&str; 5] = ["total", "totals", "totales", "sum", "suma"];

/// Returns the text of the contest file. Prints the problems of ballots that the contest would refuse all the same.
pub fn fit_contest(path: &Path, options: &InitOptions) -> Result<String, Failure> {
    if path == Path::new("-") {
        return Err(Failure::usage("--from needs a file, because it is read twice"));
    }
    let ignored = &options.reading.ignored_columns;
    let (file, format) = read_file(path, &options.reading, "written")?;
    let records = Records::open(&file, format, &ExpectedColumns { contest: None, ignored })?;
    records.report_title(&file);
    let survey = FileSurvey::read(&file, format, records)?;
    let text = file::write_contest(&options.name, options.kind, path, &survey);
    let contest = describe_contest(&text, path)?;
    let expected = ExpectedColumns { contest: Some(&contest), ignored };
    let checked = check_ballots(&file, Records::open(&file, format, &expected)?, &expected, |_| Ok(()))?;
    if checked.valid == 0 {
        return Err(Failure::failed(format!("no contest can accept any ballot of {}", path.display()))
            .hint("correct the file, or leave out a field: --ignore-column NAME"));
    }
    if checked.invalid > 0 {
        let ballots = format_count(checked.valid + checked.invalid, "ballot");
        report!("warning: the contest will refuse {} of the {ballots} in {}", checked.invalid, path.display());
    }
    if survey.ends_with_total {
        report!("warning: the last row of {} looks like a total; remove it, or it counts as a ballot", path.display());
    }
    for column in &survey.columns {
        if let Some(reason) = column.explain_text() {
            report!("warning: {}", escape_controls(&format!("`{}` is read as text, because {reason}", column.heading)));
        }
    }
    Ok(text)
}

/// Returns the contest as a server would describe it.
fn describe_contest(text: &str, path: &Path) -> Result<Contest, Failure> {
    let definition = Definition::parse(text).map_err(|problems| {
        let first = problems.first().map(|problem| format!("{}: {}", problem.field, problem.message));
        let message = format!("no contest fits {}: {}", path.display(), first.unwrap_or_default());
        Failure::failed(escape_controls(&message)).hint("leave out the field: --ignore-column NAME")
    })?;
    let Definition { name, title, kind, .. } = &definition;
    let whole: Value = serde_json::from_str(definition.canonical_json()).expect("a definition is JSON");
    let contest = json!({ "name": name, "title": title, "kind": kind, "state": "open", "definition": whole });
    Ok(serde_json::from_value(contest).expect("these are the fields of a contest"))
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
                Some(Err(problem)) => _ = first_problem.get_or_insert(format!("{path}:{}: {problem}", record.line)),
                None => {}
            }
            if survey.columns.len() > MAX_FIELDS {
                let names: Vec<&str> = survey.columns.iter().map(|column| column.heading.as_str()).collect();
                let message = format!("a contest has at most {MAX_FIELDS} fields, and {path} has {}", names.join(", "));
                return Err(Failure::usage(escape_controls(&message)).hint("leave out some: --ignore-column NAME"));
            }
        }
        match first_problem {
            Some(problem) if survey.ballots == 0 => Err(Failure::failed(escape_controls(&problem))),
            _ if survey.ballots == 0 => Err(empty_file(file.path(), format)),
            _ if survey.columns.is_empty() => Err(Failure::usage(format!("{path} has no field but `id` and `voter`"))),
            _ => Ok(survey),
        }
    }

    fn add_ballot(&mut self, ballot: &Fields, text: &[u8]) {
        self.ballots += 1;
        let mut texts = ballot.values().filter_map(Value::as_str).map(|text| text.trim().trim_end_matches(':'));
        self.ends_with_total = texts.any(|text| TOTAL_WORDS.iter().any(|word| word.eq_ignore_ascii_case(text)));
        let mut values: Vec<(&String, &Value)> = ballot.iter().collect();
        if self.columns.is_empty() {
            // A JSON object is sorted by its keys once it is parsed.
            let text = String::from_utf8_lossy(text);
            values.sort_by_cached_key(|(name, _)| text.find(&json!(name).to_string()).unwrap_or(usize::MAX));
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
        let find = |is_same: &dyn Fn(&str) -> bool| self.columns.iter().position(|column| is_same(&column.heading));
        let position = find(&|own| own == name).or_else(|| find(&|own| normalize_name(own) == normalize_name(name)));
        let position = position.unwrap_or_else(|| {
            self.columns.push(ColumnSurvey::new(name));
            self.columns.len() - 1
        });
        self.columns.get_mut(position)
    }
}
