//! Says how a column is read.

use contests::{decimal, duration};
use document::amounts::{format_count, format_phrase};

use super::{ColumnSurvey, FittingType};
use crate::{cast::notation::DECIMAL_MARK_ADVICE, contest::fit::column_use::ColumnUse};

impl ColumnSurvey {
    /// Returns the notes on how the column is read.
    pub fn list_notes(&self, field_type: &FittingType) -> Vec<String> {
        let heading = &self.heading;
        let mut notes = Vec::new();
        match field_type {
            FittingType::Text { .. }
                if self.is_mostly_numeric()
                    && !self.find_type(ColumnUse::Best).is_numeric()
                    && !self.is_personal() =>
            {
                let reason = self.explain_lack_of_numbers();
                notes.push(format!("no ranking uses the numbers of `{heading}`, which is read as text, because {reason}"));
            }
            FittingType::Choices(_) if self.is_ranked(field_type) => {
                notes.push(format!(
                    "`{heading}` has choices in the voter's order, which an instant runoff counts; for points, replace `runoff` by \
                     `points: [3, 2, 1]`; for ticked boxes, remove `ranked` and `runoff`"
                ));
            }
            FittingType::Choices(_) if self.survey_orders().do_differ => {
                notes.push(format!(
                    "`{heading}` is read as ticked boxes, although their orders differ; if they are the voters' preferences, give \
                     the field `ranked: true`, and its tally `runoff: true`"
                ));
            }
            FittingType::Choices(values) if !self.has_lists => {
                let choices = format_count(values.len(), "choice");
                notes.push(format!(
                    "`{heading}` has several of {choices} per cell; with `max_choices`, each counts in its own row"
                ));
            }
            _ => {}
        }

        if let Some(mark) = &self.first_mark
            && field_type.is_numeric()
        {
            let cells = format_phrase(self.marks, "cell has", "cells have");
            notes.push(format!(
                "in `{heading}`, {cells} a mark such as `{mark}`, which is read as no value"
            ));
        }
        notes
    }

    /// Says why the column has no values that a ranking could compare.
    pub fn explain_lack_of_numbers(&self) -> String {
        let expected = if self.has_clock { "time" } else { "number" };
        if let Some(text) = &self.first_text {
            return format!("`{text}` is no {expected}; correct or empty such cells");
        }
        if self.count_numeric() == 0 {
            return "it has no numbers".to_owned();
        }
        if self.has_clock {
            return "its times are too long, or mixed with other numbers".to_owned();
        }
        if let Err(difference) = self.units.find_unit() {
            return difference;
        }

        let grouped = self.different.iter().find(|text| {
            decimal::has_thousands_separators(&decimal::remove_unit(text, self.find_unit()))
        });
        match grouped {
            Some(text) if self.numbers.is_ambiguous() => {
                format!("`{text}` may have thousands or decimals; {DECIMAL_MARK_ADVICE}")
            }
            _ => "its numbers are too large; divide them".to_owned(),
        }
    }

    /// Describes the values in the file.
    pub fn describe_values(&self, field_type: &FittingType) -> String {
        match field_type {
            FittingType::Number(_) => self.numbers.format_range(decimal::format),
            FittingType::Duration { .. } => self.times.format_range(duration::format),
            FittingType::Choices(values) => format_count(values.len(), "value"),
            FittingType::Text { .. } | FittingType::Flag => {
                format_count(self.different.len(), "value")
            }
        }
    }
}
