//! Finds out from the other cells of its column what a number means: whether `1,200` has thousands, and which unit all
//! its numbers have.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use contests::{
    Definition,
    decimal::{self, MAX_DECIMALS},
    definition::{BallotField, COMMON_FIELDS, FieldType},
};
use serde_json::Value;

use super::{Fields, heading::Heading};
use crate::options::DecimalMark;

/// Advice for a number such as `1,200`.
pub const DECIMAL_MARK_ADVICE: &str =
    "name the file's decimal mark with --decimal-mark point or --decimal-mark comma";

/// Returns true if the problem of a row has that advice.
pub fn needs_decimal_mark(problem: &str) -> bool {
    problem.contains(DECIMAL_MARK_ADVICE)
}

/// Returns true for a small whole number, which has no unit and one meaning. Most cells are such.
fn is_plain_number(cell: &str) -> bool {
    (1..=9).contains(&cell.len()) && cell.bytes().all(|byte| byte.is_ascii_digit())
}

/// Units of the numbers in a column.
#[derive(Debug, Clone, Default)]
pub struct UnitSurvey {
    first: Option<String>,
    /// First unit that differs from `first`.
    other: Option<String>,
    /// True if a number other than zero has no unit.
    has_bare_number: bool,
}

impl UnitSurvey {
    /// Notes the unit of a trimmed cell, and returns the rest of it.
    pub fn take_unit(&mut self, cell: &str) -> String {
        let split = decimal::split_unit(cell)
            .filter(|(number, _)| decimal::round(number, MAX_DECIMALS).is_some());
        let Some((number, unit)) = split else {
            self.has_bare_number |=
                decimal::round(cell, MAX_DECIMALS).is_some_and(|number| number.units != 0);
            return cell.to_owned();
        };

        let first = self.first.get_or_insert_with(|| unit.to_owned());
        if !decimal::is_same_unit(first, unit) {
            self.other.get_or_insert_with(|| unit.to_owned());
        }
        number
    }

    /// Returns the unit of all numbers. Only a currency sign may be left out, because `950` is not `950k`.
    ///
    /// # Errors
    /// Says how the units differ.
    pub fn find_unit(&self) -> Result<Option<&str>, String> {
        match (&self.first, &self.other) {
            (Some(first), Some(other)) => Err(format!(
                "its numbers have the units `{first}` and `{other}`; convert them to one"
            )),
            (Some(first), None) if self.has_bare_number && !decimal::is_currency(first) => {
                Err(format!(
                    "only some of its numbers have the unit `{first}`; give it to all, or to none"
                ))
            }
            (first, _) => Ok(first.as_deref()),
        }
    }
}

/// What the cells of a column say about its points, commas and units.
#[derive(Debug, Clone, Default)]
pub struct NotationSurvey {
    /// Certain separators of thousands, as in `1,200.5`.
    separators: BTreeSet<char>,
    /// Certain decimal marks, as in `7,5`.
    decimal_marks: BTreeSet<char>,
    units: UnitSurvey,
    /// True if a cell is no number.
    has_texts: bool,
}

impl NotationSurvey {
    /// Looks at a trimmed cell.
    pub fn add_cell(&mut self, cell: &str) {
        if is_plain_number(cell) {
            self.units.has_bare_number |= cell.bytes().any(|digit| digit != b'0');
            return;
        }
        if cell.is_empty() || decimal::is_missing_mark(cell) {
            return;
        }

        let number = self.units.take_unit(cell);
        if let Some(separator) = decimal::find_separator(&number) {
            self.separators.insert(separator);
        } else if decimal::round(&number, MAX_DECIMALS).is_none() {
            self.has_texts = true;
        } else if !decimal::has_thousands_separators(&number) {
            let marks = number
                .chars()
                .filter(|character| matches!(character, '.' | ','));
            self.decimal_marks.extend(marks);
        }
    }

    /// Returns the column's separator of thousands, if its cells agree on one. `usual_mark` is the decimal mark that
    /// goes with the table's separator of cells: a column that certainly uses it has thousands at the other mark.
    fn find_separator(&self, usual_mark: DecimalMark) -> Option<char> {
        let implied = self
            .decimal_marks
            .contains(&usual_mark.to_char())
            .then_some(usual_mark.to_separator());
        let separator = self.separators.first().copied().or(implied)?;
        (self.separators.len() <= 1 && !self.decimal_marks.contains(&separator) && !self.has_texts)
            .then_some(separator)
    }
}

/// How one column writes its numbers.
#[derive(Default)]
struct Notation {
    separator: Option<char>,
    /// Marks that certainly begin decimals.
    decimal_marks: BTreeSet<char>,
    /// Unit to remove.
    unit: Option<String>,
}

impl Notation {
    fn of_mark(mark: DecimalMark) -> Self {
        Self {
            separator: Some(mark.to_separator()),
            decimal_marks: BTreeSet::from([mark.to_char()]),
            unit: None,
        }
    }

    /// Returns the only way to read a number such as `1,200`; `None` if there is nothing to settle, or no way to do so.
    fn settle(&self, number: &str) -> Option<String> {
        let may_separate = |mark: &char| decimal::parse_grouped(number, *mark).is_some();
        if let Some(separator) = self.separator.filter(may_separate) {
            return Some(number.replace(separator, ""));
        }

        // Four decimals are no group of thousands.
        let has_decimals = self.decimal_marks.iter().any(may_separate)
            && decimal::find_separator(number).is_none();
        has_decimals.then(|| format!("{number}0"))
    }
}

/// How the columns of a file write their numbers.
pub struct Notations {
    by_field: BTreeMap<String, Notation>,
    /// For the keys of JSON objects, if the contest is unknown.
    default: Option<Notation>,
}

impl Notations {
    /// Takes the surveys of a table's columns by their field, or none for JSON. `asked` is `--decimal-mark`.
    pub fn new(
        definition: Option<&Definition>,
        surveys: &HashMap<String, NotationSurvey>,
        usual_mark: DecimalMark,
        asked: Option<DecimalMark>,
    ) -> Self {
        let mut by_field = BTreeMap::new();
        let Some(definition) = definition else {
            // Any column may be one of texts, which must keep their characters.
            for (name, survey) in surveys {
                let notation = match asked {
                    Some(mark) => Notation::of_mark(mark),
                    None => Notation {
                        separator: survey.find_separator(usual_mark),
                        ..Notation::default()
                    },
                };
                by_field.insert(name.clone(), notation);
            }
            return Self {
                by_field,
                default: asked.map(Notation::of_mark),
            };
        };

        for field in definition.fields.iter().filter(|field| is_numeric(field)) {
            let survey = surveys.get(&field.name).cloned().unwrap_or_default();
            let mut notation = match asked {
                Some(mark) => Notation::of_mark(mark),
                None => Notation {
                    separator: survey.find_separator(usual_mark),
                    decimal_marks: survey.decimal_marks,
                    unit: None,
                },
            };
            if !field.is_duration {
                let found = survey.units.find_unit().ok().flatten();
                notation.unit = field.unit.as_deref().or(found).map(str::to_owned);
            }
            by_field.insert(field.name.clone(), notation);
        }
        Self {
            by_field,
            default: None,
        }
    }

    /// Writes the numbers of a ballot so that they mean the same without their column.
    ///
    /// # Errors
    /// If a number of a table still has two meanings that its field would take.
    pub fn rewrite_numbers(
        &self,
        mut ballot: Fields,
        heading: Option<&Heading>,
    ) -> Result<Fields, String> {
        for (name, value) in &mut ballot {
            let (Value::String(cell), Some(notation)) = (value, self.find_notation(name)) else {
                continue;
            };
            if is_plain_number(cell) {
                continue;
            }

            let text = decimal::remove_unit(cell.trim(), notation.unit.as_deref());
            let (number, unit) =
                decimal::split_unit(&text).unwrap_or_else(|| (text.to_string(), ""));
            *cell = match notation.settle(&number) {
                Some(settled) => settled + unit,
                None if heading.is_some_and(|heading| heading.may_be_thousands(name, &number)) => {
                    return Err(format!(
                        "{name}: `{cell}` may have thousands or decimals; {DECIMAL_MARK_ADVICE} [wrong_type]"
                    ));
                }
                None => text.to_string(),
            };
        }
        Ok(ballot)
    }

    fn find_notation(&self, field: &str) -> Option<&Notation> {
        if COMMON_FIELDS.contains(&field) {
            return None;
        }
        self.by_field.get(field).or(self.default.as_ref())
    }
}

/// Returns true for a field of numbers or times.
pub fn is_numeric(field: &BallotField) -> bool {
    matches!(field.field_type, FieldType::Integer { .. })
}
