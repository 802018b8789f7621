//! One way to rank the rows of a file, and the options that choose it.

use cli_base::shell::quote_text;
use contests::definition::{Measure, Order};

use super::survey::FileSurvey;

/// A ranking of a file. Numbers are positions of columns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub by: Vec<usize>,
    pub measure: Measure,
    pub order: Order,
    pub min_ballots: Option<u32>,
}

impl Candidate {
    pub fn count(by: Vec<usize>, order: Order) -> Self {
        Self {
            by,
            measure: Measure::Count,
            order,
            min_ballots: None,
        }
    }

    /// Returns the options that choose it.
    pub fn format_options(&self, survey: &FileSurvey) -> String {
        let name = |column: usize| quote_text(&survey.columns[column].heading);
        let mut options: Vec<String> = self
            .by
            .iter()
            .map(|column| format!("--by {}", name(*column)))
            .collect();
        options.push(match self.measure {
            Measure::Count => "--count".to_owned(),
            Measure::Sum(column) => format!("--sum {}", name(column)),
            Measure::Average(column) => format!("--average {}", name(column)),
            Measure::Best(column) => format!("--best {}", name(column)),
        });

        if self.order == Order::Ascending {
            options.push("--lowest".to_owned());
        } else if self.measure != Measure::Count {
            options.push("--highest".to_owned());
        }
        options.extend(
            self.min_ballots
                .map(|count| format!("--min-ballots {count}")),
        );
        options.join(" ")
    }
}
