//! Finds the type of a column from its values.

mod notes;

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
};

use contests::{
    decimal::{self, MAX_DECIMALS},
    definition::{DEFAULT_TEXT_LENGTH, MAX_TEXT_LENGTH, MAX_VALUES},
    duration,
    spelling::{fold_accents, fold_typed, join_lines},
};
use serde_json::Value;

use super::{
    choices::{ListOrders, split_cell, split_choices},
    column_use::ColumnUse,
    numbers::{NumberSurvey, NumberType},
};
use crate::cast::notation::UnitSurvey;

/// Number of rows whose cells are kept to compare rankings.
pub const MAX_KEPT_ROWS: usize = 200_000;
/// Number of different values that are kept of a column.
const MAX_KEPT_VALUES: usize = 100_000;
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
/// Words in the names of columns whose lists are in the voter's order, in the same languages.
const ORDER_WORDS: [&str; 11] = [
    "rank",
    "ranked",
    "ranking",
    "order",
    "preference",
    "preferences",
    "orden",
    "ordena",
    "preferencia",
    "preferencias",
    "clasifica",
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
    /// Words of the heading, in lower case and without accents. `movieId` has two.
    pub words: Vec<String>,
    /// Number of ballots with a value.
    pub filled: u64,
    numbers: NumberSurvey,
    times: NumberSurvey,
    /// True if a time has a colon, and so is no number.
    pub has_clock: bool,
    units: UnitSurvey,
    /// Number of marks for a missing number, and the first of them.
    marks: u64,
    first_mark: Option<String>,
    /// First value that is no number, no time and no such mark.
    first_text: Option<String>,
    /// First and last row with such a value.
    pub first_text_row: Option<usize>,
    pub last_text_row: Option<usize>,
    /// True if a value is not the number after the one before it.
    is_unordered: bool,
    last_number: Option<u64>,
    flags: u64,
    has_lists: bool,
    /// Different lists of JSON, each joined by semicolons.
    lists: BTreeSet<String>,
    /// True if it is joined from one column per place.
    pub has_places: bool,
    orders: OnceCell<ListOrders>,
    longest: usize,
    /// Different values, up to the most rows that a tally can have.
    different: BTreeSet<String>,
    /// Cells of the kept rows, up to the last one that is filled.
    cells: Vec<Box<str>>,
    /// Numbers or seconds in `cells`. Parsed when they are first needed.
    parsed: OnceCell<Vec<Option<f64>>>,
}

impl ColumnSurvey {
    pub fn new(heading: &str) -> Self {
        Self {
            heading: heading.to_owned(),
            words: split_words(heading),
            ..Self::default()
        }
    }

    /// Adds the value of a row. Rows that are not kept all have the number [`MAX_KEPT_ROWS`].
    pub fn add_value(&mut self, value: &Value, row: usize) {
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
        if value.is_boolean() {
            self.flags += 1;
        }
        let number = text.parse::<u64>().ok();
        self.is_unordered |= number.is_none_or(|own| {
            self.last_number
                .map_or(own > 1, |last| own.checked_sub(last) != Some(1))
        });
        self.last_number = number;

        let is_number = self
            .numbers
            .add_number(&self.units.take_unit(&text), value.is_number());
        let is_clock = self.times.add_time(&text) && text.contains(':');
        self.has_clock |= is_clock;
        if decimal::is_missing_mark(&text) {
            self.marks += 1;
            self.first_mark.get_or_insert_with(|| text.clone());
        } else if !is_number && !is_clock {
            self.first_text
                .get_or_insert_with(|| text.chars().take(MAX_SHOWN_LENGTH).collect());
            self.first_text_row.get_or_insert(row);
            self.last_text_row = Some(row);
        }

        if row < MAX_KEPT_ROWS {
            self.cells.resize(row, Box::default());
            self.cells.push(text.as_str().into());
        }
        self.remember(text);
    }

    fn add_list(&mut self, items: &[Value]) {
        self.has_lists = true;
        if !items.is_empty() {
            self.filled += 1;
        }
        let texts = Vec::from_iter(items.iter().map(|item| {
            item.as_str()
                .map_or_else(|| item.to_string(), |text| text.trim().to_owned())
        }));
        if self.lists.len() < MAX_KEPT_VALUES && items.len() <= MAX_VALUES {
            self.lists.insert(texts.join(";"));
        }
        texts.into_iter().for_each(|text| self.remember(text));
    }

    fn survey_orders(&self) -> &ListOrders {
        self.orders.get_or_init(|| {
            ListOrders::survey(if self.has_lists {
                &self.lists
            } else {
                &self.different
            })
        })
    }

    /// Returns true if a field of this type should keep the order of the lists. Some forms list ticked boxes in the order
    /// of the clicks, so different orders alone do not show that.
    pub fn is_ranked(&self, field_type: &FittingType) -> bool {
        if !matches!(field_type, FittingType::Choices(_)) {
            return false;
        }
        let orders = self.survey_orders();
        let has_word = self
            .words
            .iter()
            .any(|word| ORDER_WORDS.contains(&word.as_str()));
        self.has_places || (orders.do_differ && (orders.are_complete || has_word))
    }

    fn remember(&mut self, text: String) {
        self.longest = self.longest.max(text.chars().count());
        if self.different.len() < MAX_KEPT_VALUES && text.len() <= MAX_TEXT_LENGTH * 4 {
            self.different.insert(text);
        }
    }

    pub fn find_type(&self, usage: ColumnUse) -> FittingType {
        if self.has_places {
            let choices = self.different.iter().flat_map(|cell| split_cell(cell, ';'));
            let by_spelling =
                BTreeMap::from_iter(choices.map(|choice| (fold_typed(&choice), choice)));
            return FittingType::Choices(by_spelling.into_values().collect());
        }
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
        let has_fitting_unit = self
            .units
            .find_unit()
            .is_ok_and(|unit| unit.is_none() || usage != ColumnUse::Other);
        if self.numbers.count == values
            && has_fitting_unit
            && let Some(number) = self.numbers.fit_number(usage)
        {
            return FittingType::Number(number);
        }

        if self.longest <= MAX_TEXT_LENGTH
            && !self.is_personal()
            && self.first_text.is_some()
            && let Some(choices) = [';', ','].into_iter().find_map(|separator| {
                split_choices(&self.different, separator, || {
                    self.survey_orders().do_differ
                })
            })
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

    /// Returns the unit of all its numbers.
    pub fn find_unit(&self) -> Option<&str> {
        self.units.find_unit().ok().flatten()
    }

    pub fn has_mixed_units(&self) -> bool {
        self.units.find_unit().is_err()
    }

    /// Returns the number of values that are numbers or times.
    pub fn count_numeric(&self) -> u64 {
        self.numbers.count.max(self.times.count)
    }

    pub fn is_mostly_numeric(&self) -> bool {
        !self.has_lists && 2 * self.count_numeric() > self.filled - self.marks
    }

    /// Returns true if most kept cells that have a value pass a test.
    pub fn is_mostly(&self, test: impl Fn(&str) -> bool) -> bool {
        let filled = self
            .cells
            .iter()
            .filter(|cell| !cell.is_empty() && !decimal::is_missing_mark(cell));
        let (passed, failed): (Vec<_>, Vec<_>) = filled.partition(|cell| test(cell));
        passed.len() > failed.len()
    }

    /// Returns the number of kept rows up to its last value.
    pub fn count_cells(&self) -> usize {
        self.cells.len()
    }

    pub fn read_cell(&self, row: usize) -> &str {
        self.cells.get(row).map_or("", |cell| cell)
    }

    /// Returns the number in a kept row, or the seconds of its time.
    pub fn read_number(&self, row: usize) -> Option<f64> {
        self.list_numbers().get(row).copied().flatten()
    }

    /// Returns the numbers of the kept rows up to its last value.
    pub fn list_numbers(&self) -> &[Option<f64>] {
        self.parsed.get_or_init(|| {
            self.cells
                .iter()
                .map(|cell| self.parse_cell_number(cell))
                .collect()
        })
    }

    /// Parses a number, or a time as seconds.
    fn parse_cell_number(&self, cell: &str) -> Option<f64> {
        if cell.contains(':') {
            let units = duration::parse(cell, MAX_DECIMALS)?;
            return Some(units as f64 / decimal::scale(MAX_DECIMALS) as f64);
        }
        decimal::to_float(&decimal::remove_unit(cell, self.find_unit()))
            .filter(|number| number.is_finite())
    }

    /// Returns the different values, up to a limit.
    pub fn list_different(&self) -> &BTreeSet<String> {
        &self.different
    }

    /// Returns true if the column seems to hold e-mail addresses or telephone numbers.
    pub fn is_personal(&self) -> bool {
        let has_word = self
            .words
            .iter()
            .any(|word| PHONE_WORDS.contains(&word.as_str()));
        self.different.iter().any(|text| is_mail_address(text))
            || (has_word && self.different.iter().any(|text| is_phone_number(text)))
    }

    /// Returns the number of different values, up to a limit.
    pub fn count_different(&self) -> usize {
        self.different.len()
    }

    /// Returns true if the values are choices of voters rather than times, names or comments, which seldom repeat.
    pub fn has_repeats(&self) -> bool {
        let different = self.different.len();
        (1..MAX_KEPT_VALUES).contains(&different)
            && (self.has_lists || 4 * different as u64 <= 3 * self.filled)
    }

    /// Returns true if the values count up from 0 or 1.
    pub fn numbers_rows(&self) -> bool {
        !self.is_unordered && self.filled >= MIN_NUMBERED_ROWS
    }
}

fn is_phone_number(text: &str) -> bool {
    text.chars().filter(char::is_ascii_digit).count() >= MIN_PHONE_DIGITS
}

fn is_mail_address(text: &str) -> bool {
    !text.contains(' ')
        && text
            .split_once('@')
            .is_some_and(|(user, host)| !user.is_empty() && host.contains('.'))
}

fn split_words(heading: &str) -> Vec<String> {
    let mut spaced = String::new();
    for character in heading.chars() {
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
