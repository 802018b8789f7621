//! Finds the type of a column from its values.

use std::collections::BTreeSet;

use contests::{
    decimal::{self, MAX_DECIMALS},
    definition::{DEFAULT_TEXT_LENGTH, MAX_INTEGER, MAX_SUMMED, MAX_TEXT_LENGTH, MAX_VALUES},
    spelling::{fold_accents, join_lines},
};
use serde_json::Value;

/// Number of different values that are remembered per column: the highest default number of rows in a tally.
const MAX_REMEMBERED: usize = 10_000;
/// Fewest decimals of a decimal field. Their number cannot change after the first ballot.
const MIN_DECIMALS: u8 = 2;
/// Factor by which the limits of a number exceed the values in the file, at least.
const ROOM: i64 = 100;
/// Characters of a value that a message shows.
const MAX_SHOWN_LENGTH: usize = 40;
/// Words in the names of columns with telephone numbers, in the languages of the voting pages.
const PHONE_WORDS: [&str; 7] = ["phone", "telephone", "mobile", "tel", "telefono", "celular", "movil"];
/// Fewest digits of a telephone number.
const MIN_PHONE_DIGITS: usize = 7;
/// Marks before decimals, or between thousands.
const MARKS: [char; 2] = ['.', ','];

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
    /// Limits are whole numbers.
    Number {
        decimals: u8,
        min: i64,
        max: i64,
    },
}

/// What the values of a column have in common.
#[derive(Default)]
pub struct ColumnSurvey {
    /// Name in the file.
    pub heading: String,
    /// Number of ballots with a value.
    pub filled: u64,
    /// Lowest and highest number, in units of [`MAX_DECIMALS`].
    range: Option<(i128, i128)>,
    decimals: u8,
    /// For each of [`MARKS`]: true if it may separate thousands in some value.
    may_group: [bool; 2],
    /// For each of [`MARKS`]: true if it is certainly the decimal mark in some value.
    marks_decimals: [bool; 2],
    /// Number of values that are no numbers.
    texts: u64,
    /// The first of them.
    first_text: Option<String>,
    flags: u64,
    has_lists: bool,
    longest: usize,
    different: BTreeSet<String>,
}

impl ColumnSurvey {
    pub fn new(heading: &str) -> Self {
        Self { heading: heading.to_owned(), ..Self::default() }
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
        if self.add_number(&text, value.is_number()).is_none() {
            self.texts += 1;
            self.first_text.get_or_insert_with(|| text.chars().take(MAX_SHOWN_LENGTH).collect());
        }
        self.remember(text);
    }

    fn add_list(&mut self, items: &[Value]) {
        self.has_lists = true;
        self.filled += u64::from(!items.is_empty());
        for item in items {
            self.remember(item.as_str().map_or_else(|| item.to_string(), |text| text.trim().to_owned()));
        }
    }

    fn remember(&mut self, text: String) {
        self.longest = self.longest.max(text.chars().count());
        if self.different.len() < MAX_REMEMBERED && text.len() <= MAX_TEXT_LENGTH * 4 {
            self.different.insert(text);
        }
    }

    /// Returns `None` if the text is no number. `007` and `+502…` are none, because they would lose characters.
    fn add_number(&mut self, text: &str, is_json_number: bool) -> Option<()> {
        let has_prefix = matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..] | [b'+', ..]);
        let parse = |decimals| Some((decimal::parse_typed(text, decimals)?, decimals));
        let (units, decimals) = (0..=MAX_DECIMALS).find_map(parse).filter(|_| !has_prefix)?;
        let number = i128::from(units) * i128::from(decimal::scale(MAX_DECIMALS - decimals));
        let (low, high) = self.range.unwrap_or((number, number));
        self.range = Some((low.min(number), high.max(number)));
        // `8.0` is a rating that happens to be whole.
        let has_mark = text.contains(MARKS) && !text.contains(['e', 'E']);
        self.decimals = self.decimals.max(decimals).max(u8::from(has_mark));
        for (position, mark) in MARKS.into_iter().enumerate().filter(|(_, mark)| text.contains(*mark)) {
            let may_group = !is_json_number && decimal::parse_grouped(text, mark).is_some();
            self.may_group[position] |= may_group;
            self.marks_decimals[position] |= !may_group;
        }
        Some(())
    }

    pub fn find_type(&self) -> FittingType {
        if self.has_lists && (1..=MAX_VALUES).contains(&self.different.len()) {
            return FittingType::Choices(self.different.iter().cloned().collect());
        }
        if self.flags > 0 && self.flags == self.filled {
            return FittingType::Flag;
        }
        let max_length = (2 * self.longest).next_multiple_of(100).clamp(DEFAULT_TEXT_LENGTH, MAX_TEXT_LENGTH);
        self.find_number_type().unwrap_or(FittingType::Text { max_length })
    }

    fn find_number_type(&self) -> Option<FittingType> {
        let is_ambiguous = self.may_group.iter().zip(self.marks_decimals).any(|(groups, marks)| *groups && !marks);
        let (low, high) = self.range.filter(|_| self.texts == 0 && !is_ambiguous)?;
        let decimals = if self.decimals == 0 { 0 } else { self.decimals.max(MIN_DECIMALS) };
        let largest =
            low.unsigned_abs().max(high.unsigned_abs()).div_ceil(decimal::scale(MAX_DECIMALS).unsigned_abs().into());
        let largest = i64::try_from(largest).ok()?;
        // The lower limit allows an average.
        let limits = [MAX_SUMMED, MAX_INTEGER].map(|units| units / decimal::scale(decimals));
        let limit = limits.into_iter().find(|limit| largest <= *limit)?;
        let max = (10_i64.pow(largest.max(1).ilog10() + 1) * ROOM).min(limit);
        Some(FittingType::Number { decimals, min: if low < 0 { -max } else { 0 }, max })
    }

    /// Says why a column in which most values are numbers is a text all the same.
    pub fn explain_text(&self) -> Option<String> {
        let is_numeric = 2 * self.texts < self.filled && !self.has_lists && !self.is_personal();
        match (&self.first_text, self.find_type()) {
            _ if !is_numeric => None,
            (Some(text), FittingType::Text { .. }) => {
                Some(format!("`{text}` is no number; correct that cell, or remove a title above the heading"))
            }
            (None, FittingType::Text { .. }) => {
                Some("its numbers are too long, or may have separators of thousands".to_owned())
            }
            _ => None,
        }
    }

    /// Returns true if the column seems to hold e-mail addresses or telephone numbers.
    pub fn is_personal(&self) -> bool {
        let heading: String = fold_accents(&self.heading).collect();
        let is_address = |text: &String| {
            !text.contains(' ')
                && text.split_once('@').is_some_and(|(user, host)| !user.is_empty() && host.contains('.'))
        };
        let has_word = heading.split(|c: char| !c.is_alphabetic()).any(|word| PHONE_WORDS.contains(&word));
        self.different.iter().any(is_address)
            || (has_word
                && self
                    .different
                    .iter()
                    .any(|text| text.chars().filter(char::is_ascii_digit).count() >= MIN_PHONE_DIGITS))
    }

    /// Returns the lowest and the highest number.
    pub fn format_range(&self) -> Option<[String; 2]> {
        let divisor = i128::from(decimal::scale(MAX_DECIMALS - self.decimals));
        let format = |number: i128| Some(decimal::format(i64::try_from(number / divisor).ok()?, self.decimals));
        self.range.and_then(|(low, high)| Some([format(low)?, format(high)?]))
    }

    /// Returns the number of different values, up to a limit.
    pub fn count_different(&self) -> usize {
        self.different.len()
    }

    /// Returns true if the values are choices of voters rather than times, names or comments, which seldom repeat.
    pub fn has_repeats(&self) -> bool {
        let different = self.different.len();
        (1..MAX_REMEMBERED).contains(&different) && (self.has_lists || 4 * different as u64 <= 3 * self.filled)
    }

    /// Returns true if all values look like years, whose average interests nobody.
    pub fn has_years(&self) -> bool {
        self.different.iter().all(|text| text.parse().is_ok_and(|year: u32| (1_000..=2_200).contains(&year)))
    }
}
