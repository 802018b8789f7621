//! Finds the columns that the options of `contest init` name.

use cli_base::{failure::Failure, ui::escape_controls};
use contests::definition::{COMMON_FIELDS, Measure, Order, find_label, shorten_title};

use super::{column::ColumnSurvey, field_names::name_fields, survey::FileSurvey};
use crate::options::{InitOptions, KindName};

/// What the user has said about the ranking. Numbers are positions of columns.
pub struct Request {
    pub by: Vec<usize>,
    pub measure: Option<Measure>,
    pub order: Option<Order>,
    pub min_ballots: Option<u32>,
    /// False with `--kind scores`.
    pub has_votes: bool,
}

impl Request {
    pub fn new(survey: &FileSurvey, options: &InitOptions) -> Result<Self, Failure> {
        let asked = &options.ranking;
        let mut by = Vec::new();
        for columns in &asked.by {
            match find_column(survey, columns) {
                Err(_) if columns.contains(',') => {
                    for column in columns.split(',') {
                        by.push(find_column(survey, column.trim())?);
                    }
                }
                found => by.push(found?),
            }
        }

        let measure = match (&asked.sum, &asked.average, &asked.best) {
            (Some(column), ..) => Some(Measure::Sum(find_column(survey, column)?)),
            (_, Some(column), _) => Some(Measure::Average(find_column(survey, column)?)),
            (.., Some(column)) => Some(Measure::Best(find_column(survey, column)?)),
            _ => asked.count.then_some(Measure::Count),
        };
        if asked.min_ballots.is_some() && measure.is_none() {
            return Err(Failure::usage("--min-ballots needs --sum or --average"));
        }

        let used = by.iter().copied().chain(measure.and_then(Measure::field));
        if let Some(column) = used
            .map(|column| &survey.columns[column])
            .find(|column| column.is_personal())
        {
            return Err(refuse_personal(column));
        }

        let order = if asked.lowest {
            Some(Order::Ascending)
        } else {
            asked.highest.then_some(Order::Descending)
        };
        Ok(Self {
            by,
            measure,
            order,
            min_ballots: asked.min_ballots,
            has_votes: options.kind == KindName::Votes,
        })
    }
}

fn find_column(survey: &FileSurvey, wanted: &str) -> Result<usize, Failure> {
    let headings = survey.list_headings();
    let names = name_fields(survey);
    let titles: Vec<_> = headings
        .iter()
        .map(|heading| shorten_title(heading))
        .collect();
    let labels = names
        .iter()
        .zip(&titles)
        .map(|(name, title)| (name.as_str(), Some(&**title)));
    if let Some(position) = find_label(labels, wanted) {
        return Ok(position);
    }

    let message = if COMMON_FIELDS
        .iter()
        .any(|name| name.eq_ignore_ascii_case(wanted))
    {
        format!(
            "a column `{wanted}` identifies ballots, and cannot be ranked; give it another name"
        )
    } else {
        let suggestion = document::format_suggestion(wanted, headings.iter().copied());
        format!("the file has no column `{wanted}`{suggestion}")
    };
    let hint = format!("its columns are {}", headings.join(", "));
    Err(Failure::usage(escape_controls(&message)).hint(escape_controls(&hint)))
}

pub fn refuse_personal(column: &ColumnSurvey) -> Failure {
    let message = format!(
        "`{}` is personal, because it has e-mail addresses or telephone numbers, and a ranking is public",
        column.heading
    );
    Failure::usage(escape_controls(&message))
        .hint("add a column with names that everybody may see, and rank by it: --by COLUMN")
}
