//! Finds the field that a column of a table, or a key of a JSON object, holds.

use std::{ops::RangeInclusive, sync::Arc};

use client::Contest;
use contests::{
    Definition, decimal,
    definition::{BallotField, COMMON_FIELDS, FieldType, find_label},
    export::CURRENT,
};
use document::csv::normalize_name;
use serde_json::Value;

use super::{
    Fields,
    exported::{ExportColumn, REMOVED_COLUMN},
    places::PlaceColumn,
};
use crate::options::DecimalMark;

/// Names that pandas and R give a column of row numbers when they read it.
const ROW_NUMBER_NAMES: [&str; 2] = ["Unnamed: 0", "...1"];

/// Column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Column {
    /// Holds this field.
    Field(String),
    /// Holds one place of a ranked field.
    Place(PlaceColumn),
    /// Is skipped, as the user asked.
    Ignored,
    /// Says how a row of an export counts.
    Export(ExportColumn),
    /// Has no name, such as the empty columns that spreadsheets add at the end.
    Unnamed,
}

impl Column {
    /// Returns the field that the column holds, or holds a place of.
    pub fn find_field(&self) -> Option<&str> {
        match self {
            Self::Field(name) | Self::Place(PlaceColumn { field: name, .. }) => Some(name),
            Self::Ignored | Self::Export(_) | Self::Unnamed => None,
        }
    }
}

/// Columns that a file may have.
pub struct ExpectedColumns<'a> {
    /// Contest; `None` if it does not exist yet, or the token may not read it.
    pub contest: Option<&'a Contest>,
    /// Names of columns to skip.
    pub ignored: &'a [String],
    /// Decimal mark, if the user has named it.
    pub decimal_mark: Option<DecimalMark>,
}

impl ExpectedColumns<'_> {
    /// Returns the definition of the contest. A newer server may send one that cannot be parsed here. It checks every
    /// ballot anyway.
    pub fn definition(&self) -> Option<Definition> {
        Definition::parse_canonical_json(&self.contest?.more.get("definition")?.to_string()).ok()
    }

    /// Returns the names that columns may have.
    pub fn list_names(&self) -> ColumnNames {
        let fields = self
            .contest
            .and_then(|contest| contest.more.get("definition")?.get("fields")?.as_object());
        let mut labels: Vec<_> = fields
            .into_iter()
            .flatten()
            .map(|(name, field)| {
                let title = field.get("title").and_then(Value::as_str);
                (name.clone(), title.map(str::to_owned))
            })
            .collect();
        let are_known = !labels.is_empty();
        labels.extend(COMMON_FIELDS.map(|name| (name.to_owned(), None)));

        let fields = self
            .definition()
            .map(|definition| definition.fields)
            .unwrap_or_default();
        ColumnNames {
            labels,
            ranked: fields
                .into_iter()
                .filter(|field| field.is_ranked)
                .map(Arc::new)
                .collect(),
            are_known,
            ignored: self
                .ignored
                .iter()
                .map(|name| normalize_name(name))
                .collect(),
        }
    }

    /// Returns the decimal fields, each with the range of its whole numbers.
    pub fn list_decimal_fields(&self) -> Vec<(String, RangeInclusive<i64>)> {
        let fields = self
            .definition()
            .map(|definition| definition.fields)
            .unwrap_or_default();
        let ranges = fields
            .into_iter()
            .filter(|field| field.decimals > 0 && !field.is_duration)
            .filter_map(|field| {
                let FieldType::Integer { min, max } = field.field_type else {
                    return None;
                };
                let scale = decimal::scale(field.decimals);
                Some((field.name, min / scale..=max / scale))
            });
        ranges.collect()
    }

    /// Returns the required fields that no column holds, each between backticks.
    pub fn list_missing_fields(&self, columns: &[Column]) -> Vec<String> {
        let Some(definition) = self.definition() else {
            return vec![];
        };

        let is_export = columns
            .iter()
            .any(|column| matches!(column, Column::Export(_)));
        let needs_voter = definition.voters.required && !is_export;
        let fields = definition
            .fields
            .iter()
            .filter(|field| !field.optional && !field.draw);
        let required = fields
            .map(|field| field.name.as_str())
            .chain(needs_voter.then_some("voter"));

        required
            .filter(|name| {
                !columns
                    .iter()
                    .any(|column| column.find_field() == Some(*name))
            })
            .map(|name| format!("`{name}`"))
            .collect()
    }
}

/// Names that the columns of a file may have.
pub struct ColumnNames {
    /// Name and title of each field, followed by `id` and `voter`.
    labels: Vec<(String, Option<String>)>,
    /// Fields that may have one column per place.
    ranked: Vec<Arc<BallotField>>,
    /// False without a contest.
    pub are_known: bool,
    /// Normalized names of the columns to skip.
    ignored: Vec<String>,
}

impl ColumnNames {
    /// Returns true if this is the exact name of a field, `id` or `voter`.
    pub fn is_field(&self, name: &str) -> bool {
        self.labels.iter().any(|(own, _)| own == name)
    }

    /// Returns the column with this name, by the server's rule for the names of fields. An unknown name is kept.
    pub fn find_column(&self, name: &str) -> Column {
        if self.ignored.contains(&normalize_name(name)) {
            return Column::Ignored;
        }
        if name.is_empty() {
            return Column::Unnamed;
        }

        // `marea contest export` writes `fields.time` for a field `time`, because `time` is that of the ballot.
        if let Some(field) = name
            .strip_prefix("fields.")
            .filter(|field| self.is_field(field))
        {
            return Column::Field(field.to_owned());
        }

        let labels = self
            .labels
            .iter()
            .map(|(name, title)| (name.as_str(), title.as_deref()));
        let found = find_label(labels, name).and_then(|position| self.labels.get(position));

        if found.is_none() && ROW_NUMBER_NAMES.contains(&name) {
            return Column::Ignored;
        }
        if found.is_none()
            && let Some(place) = PlaceColumn::find(name, &self.ranked)
        {
            return Column::Place(place);
        }
        Column::Field(found.map_or(name, |(name, _)| name).to_owned())
    }

    /// Gives the keys of a JSON object the exact names of their fields, and leaves out ignored ones.
    ///
    /// # Errors
    /// Fails if two keys mean one field.
    pub fn rename_keys(&self, object: Fields) -> Result<Fields, String> {
        if self.ignored.is_empty() && object.keys().all(|name| self.is_field(name)) {
            return Ok(object);
        }
        let mut renamed = Fields::new();
        for (key, value) in object {
            let name = match self.find_column(&key) {
                Column::Field(name) => name,
                Column::Unnamed | Column::Export(_) | Column::Place(_) => key,
                Column::Ignored => continue,
            };
            if renamed.contains_key(&name) {
                return Err(format!("{name}: expected the field once [duplicate_field]"));
            }
            renamed.insert(name, value);
        }
        Ok(renamed)
    }
}

/// Marks the columns of an export, if these are its names. A field may be called `verdict` or `time`, too, but then it
/// has another column.
pub fn find_export_columns(names: &[String], columns: &mut [Column], expected: &ColumnNames) {
    let find = |columns: &[Column], name: &str| {
        names
            .iter()
            .position(|own| own == name)
            .filter(|position| holds_no_field(columns, *position, expected))
    };

    let Some(verdict) = find(columns, "verdict") else {
        return;
    };
    columns[verdict] = Column::Export(ExportColumn::Verdict {
        is_ignored: columns[verdict] == Column::Ignored,
    });
    if let Some(time) = find(columns, "time") {
        columns[time] = Column::Ignored;
    }

    for (name, column) in names.iter().zip(columns) {
        match name.split_once('.') {
            Some((CURRENT, field)) if expected.is_field(field) => {
                *column = Column::Export(ExportColumn::Current(field.to_owned()));
            }
            _ if name == REMOVED_COLUMN => *column = Column::Export(ExportColumn::Removed),
            _ => {}
        }
    }
}

/// Returns whether the column at `position` is anything but the only column of a field.
fn holds_no_field(columns: &[Column], position: usize, expected: &ColumnNames) -> bool {
    match &columns[position] {
        Column::Field(field) if expected.is_field(field) => {
            columns
                .iter()
                .filter(|other| **other == columns[position])
                .count()
                > 1
        }
        _ => true,
    }
}

/// Returns a field whose columns are not the places from 1 on, each once, or that also has a column of its own. Columns
/// such as `12`, `10` and `8` are points, and no places.
pub fn find_misnumbered(columns: &[Column]) -> Option<&str> {
    let places = columns.iter().filter_map(|column| match column {
        Column::Place(place) => Some(place),
        _ => None,
    });

    places.clone().map(|own| own.field.as_str()).find(|field| {
        let mut numbers = Vec::from_iter(
            places
                .clone()
                .filter(|own| own.field == *field)
                .map(|own| own.place),
        );
        numbers.sort_unstable();
        !numbers.iter().copied().eq(1..=numbers.len())
            || columns.contains(&Column::Field((*field).to_owned()))
    })
}
