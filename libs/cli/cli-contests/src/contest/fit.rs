//! `contest init --from`: writes a contest file that accepts the ballots of a file.

mod candidates;
mod choices;
mod column;
mod column_use;
mod field_names;
mod file;
mod numbers;
mod objections;
mod places;
mod plan;
mod question;
mod ranking;
mod request;
mod roles;
mod survey;
#[cfg(test)]
mod tests;
mod trial;

use std::path::Path;

use cli_base::{
    failure::Failure,
    report,
    table::Table,
    ui::{Ui, escape_controls, format_count},
};
use contests::standings::Ranking;

use self::{
    candidates::{ExaminedFile, Proposal},
    plan::ContestPlan,
    question::ask_for_ranking,
    request::Request,
    survey::FileSurvey,
    trial::Trial,
};
use super::standings::{describe_values, ranking_table};
use crate::{
    cast::{columns::ExpectedColumns, read_file, records::Records},
    options::{InitOptions, RankingOptions},
};

/// Number of rows of the ranking that are shown.
const SHOWN_ROWS: usize = 5;

/// A contest for a file of ballots.
pub struct FittedContest {
    /// Text of its file.
    pub text: String,
    /// First rows of its board, with the ballots of the file.
    pub ranking: Ranking,
    /// True if the user has not said how to rank.
    is_unasked: bool,
}

impl FittedContest {
    /// Says what the board ranks.
    pub fn describe_ranking(&self) -> String {
        let ranking = &self.ranking;
        let mut text = format!(
            "ranking {} by {}: {}",
            ranking.by.join(" and "),
            describe_values(ranking),
            format_count(ranking.total, "row")
        );
        if let Some(scores) = ranking.min_ballots {
            text += &format!("; a place needs {}", format_count(scores, "score"));
        }
        if self.is_unasked {
            text += "; for another ranking, use --by, --sum, --average, --best or --lowest";
        }
        text
    }

    pub fn create_table(&self) -> Table {
        create_table(&self.ranking)
    }
}

fn create_table(ranking: &Ranking) -> Table {
    ranking_table(ranking, &describe_values(ranking))
}

/// Fits a contest to a file, and prints notes on how it is read. `can_ask` is true on a terminal.
///
/// # Errors
/// If the ranking is in doubt and nobody chooses one, if it would be wrong, or if a row would not count.
pub fn fit_contest(
    path: &Path,
    options: &InitOptions,
    can_ask: bool,
    ui: &Ui,
) -> Result<FittedContest, Failure> {
    if path == Path::new("-") {
        return Err(Failure::usage(
            "--from needs a file, because it is read twice",
        ));
    }

    let reading = &options.reading;
    let (file, format) = read_file(path, reading, "written")?;
    let expected = ExpectedColumns {
        contest: None,
        ignored: &reading.ignored_columns,
        decimal_mark: reading.decimal_mark,
    };
    let mut records = Records::open(&file, format, &expected)?;
    records.join_places();
    records.report_title(&file);
    if records.has_row_numbers() {
        report!("note: the first column has no name; row numbers in it are skipped");
    }

    let survey = FileSurvey::read(&file, format, records)?;
    let examined = ExaminedFile::new(&survey);
    let trial = Trial {
        file: &file,
        format,
        options,
        survey: &survey,
    };
    let mut plan = match examined.propose(&Request::new(&survey, options)?)? {
        Proposal::Votes(choices) => ContestPlan::for_votes(&examined, &choices)?,
        Proposal::Certain(ranking) => ContestPlan::for_ranking(&examined, &ranking)?,
        Proposal::Doubtful(candidates) => {
            let ranking = ask_for_ranking(&examined, &trial, candidates, can_ask, ui)?;
            ContestPlan::for_ranking(&examined, &ranking)?
        }
    };

    let ranking = trial.rank(&mut plan, SHOWN_ROWS)?;
    trial.check_rounding(&plan)?;
    for field in &plan.fields {
        for note in field.column.list_notes(&field.field_type) {
            report!("note: {}", escape_controls(&note));
        }
    }

    Ok(FittedContest {
        text: trial.write_contest(&plan),
        ranking,
        is_unasked: options.ranking == RankingOptions::default(),
    })
}
