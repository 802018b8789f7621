//! Finds the type of a column from its values.

use std::collections::BTreeSet;

use contests::{
    decimal,
    definition::{DEFAULT_TEXT_LENGTH, MAX_TALLY_KEYS, MAX_TEXT_LENGTH, MAX_VALUES},
    duration,
    spelling::{fold_accents, join_lines},
};
use document::amounts::{format_count, format_phrase};
use serde_json::Value;

use super::{
    choices::split_choices,
    numbers::{NumberSurvey, NumberType},
};

/// Characters of a value that a message shows.
const MAX_SHOWN_LENGTH: usize = 40;
/// Words in the names of columns with telephone numbers, in the languages of the voting pages.
const PHONE_WORDS: [&str; 7] = [
    "phone",
    "telephone",
    "mobile",
    "tel",
    "telefono",
    "celular",
    "movil",
];
/// Fewest digits of a telephone number.
const MIN_PHONE_DIGITS: usize = 7;
/// Fewest rows from which consecutive numbers are taken for row numbers.
const MIN_NUMBERED_ROWS: u64 = 4;

/// Type of a field that takes all values of a column, and later ones.
#[derive(Debug, PartialEq, Eq)]
pub enum FittingType {
    Text {
        max_length: usize,
    },
    /// `true` or `false`.
    Flag,
    /// Lists of these values.
    Choices(Vec<String>),
    Number(NumberType),
    Duration {
        decimals: u8,
    },
}

impl FittingType {
    pub fn is_numeric(&self) -> bool {
        matches!(self, Self::Number(_) | Self::Duration { .. })
    }
}

/// What the values of a column have in common.
#[derive(Default)]
pub struct ColumnSurvey {
    /// Name in the file.
    pub heading: String,
    /// Number of ballots with a value.
    pub filled: u64,
    numbers: NumberSurvey,
    times: NumberSurvey,
    /// True if a time has a colon, and so is no number.
    has_clock: bool,
    /// Number of marks for a missing number, and the first of them.
    marks: u64,
    first_mark: Option<String>,
    /// First value that is no number, no time and no such mark.
    first_text: Option<String>,
    /// True if a value is not the number after the one before it.
    is_unordered: bool,
    last_number: Option<u64>,
    flags: u64,
    has_lists: bool,
    longest: usize,
    /// Different values, up to the most rows that a tally can have.
    different: BTreeSet<String>,
}

impl ColumnSurvey {
    pub fn new(heading: &str) -> Self {
        Self {
            heading: heading.to_owned(),
            ..Self::default()
        }
    }

    pub fn add_value(&mut self, value: &Value) {
        let text = match value {
            Value::Null => return,
            Value::Array(items) => return self.add_list(items),
            Value::String(text) => join_lines(text.trim().into()).into_owned(),
            other => other.to_string(),
        };
        if text.is_empty() {
            return;
        }

        self.filled += 1;
        self.flags += u64::from(value.is_boolean());
        let number = text.parse::<u64>().ok();
        self.is_unordered |= number.is_none_or(|own| {
            self.last_number
                .map_or(own > 1, |last| own.checked_sub(last) != Some(1))
        });
        self.last_number = number;

        let is_number = self.numbers.add_number(&text, value.is_number());
        let is_clock = self.times.add_time(&text) && text.contains(':');
        self.has_clock |= is_clock;
        if decimal::is_missing_mark(&text) {
            self.marks += 1;
            self.first_mark.get_or_insert_with(|| text.clone());
        } else if !is_number && !is_clock {
            self.first_text
                .get_or_insert_with(|| text.chars().take(MAX_SHOWN_LENGTH).collect());
        }
        self.remember(text);
    }

    fn add_list(&mut self, items: &[Value]) {
        self.has_lists = true;
        self.filled += u64::from(!items.is_empty());
        for item in items {
            self.remember(
                item.as_str()
                    .map_or_else(|| item.to_string(), |text| text.trim().to_owned()),
            );
        }
    }

    fn remember(&mut self, text: String) {
        self.longest = self.longest.max(text.chars().count());
        if self.different.len() < MAX_TALLY_KEYS && text.len() <= MAX_TEXT_LENGTH * 4 {
            self.different.insert(text);
        }
    }

    /// `is_summed` says that a tally must be able to add up the values.
    pub fn find_type(&self, is_summed: bool) -> FittingType {
        if self.has_lists && (1..=MAX_VALUES).contains(&self.different.len()) {
            return FittingType::Choices(self.different.iter().cloned().collect());
        }
        if self.flags > 0 && self.flags == self.filled {
            return FittingType::Flag;
        }

        let values = self.filled - self.marks;
        if self.has_clock
            && self.times.count == values
            && let Some(decimals) = self.times.fit_time()
        {
            return FittingType::Duration { decimals };
        }
        if self.numbers.count == values
            && let Some(number) = self.numbers.fit_number(is_summed)
        {
            return FittingType::Number(number);
        }

        let is_list = |separator| {
            self.first_text
                .is_some()
                .then(|| split_choices(&self.different, separator))?
        };
        if self.longest <= MAX_TEXT_LENGTH
            && !self.is_personal()
            && let Some(choices) = [';', ','].into_iter().find_map(is_list)
            && choices.iter().all(|choice| {
                choice.chars().count() <= DEFAULT_TEXT_LENGTH && !choice.contains(';')
            })
        {
            return FittingType::Choices(choices);
        }

        let max_length = (2 * self.longest)
            .next_multiple_of(100)
            .clamp(DEFAULT_TEXT_LENGTH, MAX_TEXT_LENGTH);
        FittingType::Text { max_length }
    }

    /// Returns true if some ballots have no value of this type.
    pub fn has_gaps(&self, field_type: &FittingType, ballots: u64) -> bool {
        self.filled < ballots || (field_type.is_numeric() && self.marks > 0)
    }

    /// Returns the notes and warnings about how the column is read.
    pub fn list_remarks(&self, field_type: &FittingType) -> Vec<String> {
        let heading = &self.heading;
        let mut remarks = Vec::new();
        match field_type {
            FittingType::Text { .. } => {
                if let Some(reason) = self.explain_text() {
                    remarks.push(format!(
                        "warning: `{heading}` is read as text, because {reason}"
                    ));
                }
                if split_choices(&self.different, '|').is_some() {
                    remarks.push(format!(
                        "warning: `{heading}` seems to have several choices per cell, but each cell counts as one; for a \
                         field with `max_choices`, replace `|` by `;`"
                    ));
                }
            }
            FittingType::Choices(values) if !self.has_lists => {
                let choices = format_count(values.len(), "choice");
                remarks.push(format!(
                    "note: `{heading}` has several of {choices} per cell; with `max_choices`, each counts in its own row"
                ));
            }
            _ => {}
        }

        if let Some(mark) = self.first_mark.as_ref().filter(|_| field_type.is_numeric()) {
            let cells = format_phrase(self.marks, "cell has", "cells have");
            remarks.push(format!(
                "note: in `{heading}`, {cells} a mark such as `{mark}`, which is read as no value"
            ));
        }
        remarks
    }

    /// Says why a column in which most values are numbers or times is a text all the same.
    pub fn explain_text(&self) -> Option<String> {
        let numeric = self.numbers.count.max(self.times.count);
        if 2 * numeric <= self.filled - self.marks || self.has_lists || self.is_personal() {
            return None;
        }

        let expected = if self.has_clock { "time" } else { "number" };
        Some(match &self.first_text {
            Some(text) => {
                format!(
                    "`{text}` is no {expected}; correct or empty such cells, or remove a title above the header row"
                )
            }
            None if self.has_clock => {
                "its times are too long, or mixed with other numbers".to_owned()
            }
            None => match self
                .different
                .iter()
                .find(|text| decimal::has_thousands_separators(text))
            {
                Some(text) => format!(
                    "`{text}` may have thousands or decimals; remove the separators of thousands"
                ),
                None => "its numbers are too long, or look like telephone numbers".to_owned(),
            },
        })
    }

    /// Says why the column has no values that a ranking could compare.
    pub fn explain_lack_of_numbers(&self) -> String {
        match (self.explain_text(), &self.first_text) {
            (Some(reason), _) => reason,
            (None, Some(text)) => {
                format!("it has texts such as `{text}`; expected numbers or times without a unit")
            }
            (None, None) => "it has no numbers".to_owned(),
        }
    }

    /// Returns the words of the heading, in lower case and without accents. `movieId` has two.
    pub fn list_words(&self) -> Vec<String> {
        let mut spaced = String::new();
        for character in self.heading.chars() {
            if character.is_uppercase() && spaced.ends_with(char::is_lowercase) {
                spaced.push(' ');
            }
            spaced.push(character);
        }

        let letters: String = fold_accents(&spaced).collect();
        letters
            .split(|c: char| !c.is_alphabetic())
            .filter(|word| !word.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// Returns true if the column seems to hold e-mail addresses or telephone numbers.
    pub fn is_personal(&self) -> bool {
        let is_address = |text: &String| {
            !text.contains(' ')
                && text
                    .split_once('@')
                    .is_some_and(|(user, host)| !user.is_empty() && host.contains('.'))
        };
        let is_phone =
            |text: &String| text.chars().filter(char::is_ascii_digit).count() >= MIN_PHONE_DIGITS;
        let has_word = self
            .list_words()
            .iter()
            .any(|word| PHONE_WORDS.contains(&word.as_str()));
        self.different.iter().any(is_address) || (has_word && self.different.iter().any(is_phone))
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

    /// Returns the number of different values, up to a limit.
    pub fn count_different(&self) -> usize {
        self.different.len()
    }

    /// Returns true if the values are choices of voters rather than times, names or comments, which seldom repeat.
    pub fn has_repeats(&self) -> bool {
        let different = self.different.len();
        (1..MAX_TALLY_KEYS).contains(&different)
            && (self.has_lists || 4 * different as u64 <= 3 * self.filled)
    }

    /// Returns true if the values count up from 0 or 1.
    pub fn numbers_rows(&self) -> bool {
        !self.is_unordered && self.filled >= MIN_NUMBERED_ROWS
    }

    /// Returns true if all values look like years, whose average interests nobody.
    pub fn has_years(&self) -> bool {
        self.different.iter().all(|text| {
            text.parse()
                .is_ok_and(|year: u32| (1_000..=2_200).contains(&year))
        })
    }
}
