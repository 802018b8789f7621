//! Keeps the rows of a tally in order while its counters change.

use std::{borrow::Cow, iter};

use super::{
    Counters,
    rows::{Cell, Column, Fraction, identify_key},
    sort_key::{NO_NUMBER, push_integer},
    value_format::ValueFormat,
};
use crate::{
    Definition,
    definition::{BallotField, Tally},
    ledger::{KEY_SEPARATOR, Moment, OTHERS_KEY},
    spelling::normalized,
    text_map::TextMap,
};

/// Ends the part of a sort key that decides the place. The row's id follows.
const RANK_END: char = ' ';
/// Separates an id from one of its keys. No text of a ballot contains it.
const ID_END: char = '\0';
/// Begins the sort keys of [`RowGroup::OnlyListed`].
const ONLY_LISTED: &str = "3";

/// Parts of a ranking, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowGroup {
    /// Rows with a value.
    Ranked,
    /// Rows with fewer values than `min_ballots`, and rows that a missing result would improve.
    TooFew,
    /// The row of the ballots that lack all fields of the key. It cannot win.
    WithoutKey,
    /// Listed values without a value, by their position in the list.
    OnlyListed(usize),
    /// Other rows without a value.
    WithoutValue,
}

impl RowGroup {
    /// Returns the beginning of the sort keys of its rows.
    fn to_sort_key(self) -> String {
        match self {
            Self::Ranked => "0".to_owned(),
            Self::TooFew => "1".to_owned(),
            Self::WithoutKey => "2".to_owned(),
            Self::OnlyListed(position) => {
                let mut key = ONLY_LISTED.to_owned();
                push_integer(&mut key, position as i128);
                key
            }
            Self::WithoutValue => "4".to_owned(),
        }
    }
}

/// Returns the sort key of a row with a place, from numbers that are lower for better rows.
pub(super) fn join_sort_key(numbers: &[i128], id: &str) -> String {
    let mut key = RowGroup::Ranked.to_sort_key();
    for number in numbers {
        push_integer(&mut key, *number);
    }
    format!("{key}{RANK_END}{id}")
}

pub(super) fn extract_id(sort_key: &str) -> &str {
    sort_key.split_once(RANK_END).map_or("", |(_, id)| id)
}

/// Returns the part of a sort key that rows with the same place share.
pub(super) fn extract_tie(sort_key: &str) -> &str {
    if sort_key.starts_with(ONLY_LISTED) {
        return ONLY_LISTED;
    }
    sort_key.split_once(RANK_END).map_or("", |(rank, _)| rank)
}

/// One row of a [`SortedTally`].
#[derive(Debug)]
pub(super) struct SortedRow {
    /// One of the spellings under which it was counted.
    pub(super) key: String,
    pub(super) group: RowGroup,
    pub(super) value: Option<Fraction>,
    /// Values in the tallies that break ties.
    pub(super) then: Vec<Option<Fraction>>,
    reached: Option<Moment>,
}

/// Computes single rows of a tally from one state of the counters.
pub(super) struct RowReader<'c> {
    tally: &'c Tally,
    fields: Vec<&'c BallotField>,
    /// The tally, and then those that break its ties.
    pub(super) columns: Vec<Column<'c>>,
    /// Values that have a row without any ballot.
    choices: Vec<Cow<'c, str>>,
}

impl<'c> RowReader<'c> {
    pub(super) fn new(
        definition: &'c Definition,
        tally: &'c Tally,
        counters: &'c Counters,
    ) -> Self {
        let tallies = iter::once(tally).chain(definition.list_tie_breakers(tally));
        let columns = Vec::from_iter(tallies.map(|one| Column::new(definition, one, counters)));

        // Beyond the limit of keys, a choice may have ballots but no row.
        let choices = if columns[0].others.is_none() {
            definition.list_choices(tally)
        } else {
            vec![]
        };

        Self {
            tally,
            fields: definition.list_key_fields(tally),
            columns,
            choices: choices.into_iter().map(normalized).collect(),
        }
    }

    /// Returns for each column whether it is cut. While that stays the same, a row changes only with its own counters.
    pub(super) fn list_cuts(&self) -> Vec<bool> {
        Vec::from_iter(self.columns.iter().map(|column| column.others.is_some()))
    }

    /// Returns the id of the row to which the counters with this key belong, if any.
    fn identify<'k>(&self, key: &'k str) -> Option<Cow<'k, str>> {
        let mut parts = key.split(KEY_SEPARATOR).zip(&self.fields);
        let is_removed = parts.any(|(part, field)| field.is_removed(part));
        (key != OTHERS_KEY && !is_removed).then(|| identify_key(key, &self.fields))
    }

    /// Returns what each column has for a row.
    fn read_cells<'k>(&self, id: &'k str, aliases: &'k TextMap<()>) -> Vec<Option<Cell<'k>>> {
        let others = aliases.list_prefixed(format!("{id}{ID_END}"));
        let mut keys = Vec::from_iter(others.map(|(key, ())| key));
        if self.identify(id).is_some_and(|own| own == id) {
            keys.push(id);
            keys.sort_unstable();
        }

        let columns = self.columns.iter();
        columns.map(|column| column.read_cell(&keys)).collect()
    }

    /// Returns the row, if it is listed or any column has it.
    fn to_row(&self, id: &str, cells: &[Option<Cell<'_>>]) -> Option<SortedRow> {
        let tally = self.tally;
        let listed = self.choices.iter().position(|choice| choice == id);
        let key = match listed {
            Some(_) => id,
            None => cells.iter().flatten().next()?.key,
        };

        let columns = cells.iter().zip(&self.columns);
        let mut values =
            columns.map(|(cell, column)| cell.map_or(column.default, |cell| cell.value));
        let value = values.next()?;
        let then = values.map(|value| value.filter(|value| !value.is_incomplete));

        let is_blank =
            !self.fields.is_empty() && key.chars().all(|character| character == KEY_SEPARATOR);
        let is_zero =
            self.columns[0].default.is_some() && value.is_some_and(|value| value.numerator == 0);
        // Otherwise a count of 0 need not be the last place.
        let is_zero_last = tally.then.is_empty() && tally.order.is_descending();
        let group = match (value, listed) {
            (None, _) if is_blank => return None,
            (Some(_), _) if is_blank => RowGroup::WithoutKey,
            (Some(_), Some(position)) if is_zero && is_zero_last => RowGroup::OnlyListed(position),
            (Some(value), _) if value.has_too_few(tally) => RowGroup::TooFew,
            (Some(_), _) => RowGroup::Ranked,
            (None, Some(position)) if tally.then.is_empty() => RowGroup::OnlyListed(position),
            (None, _) => RowGroup::WithoutValue,
        };

        Some(SortedRow {
            key: key.to_owned(),
            group,
            value,
            then: then.collect(),
            reached: cells[0].and_then(|cell| cell.reached),
        })
    }

    /// Returns a text that sorts before those of worse rows. Equal rows are ordered by id.
    fn to_sort_key(&self, id: &str, row: &SortedRow) -> String {
        let mut key = row.group.to_sort_key();
        if let Some(stages) = row.value.and_then(|value| value.count_stages(self.tally)) {
            push_integer(&mut key, -i128::from(stages));
        }

        for (value, column) in iter::once(&row.value).chain(&row.then).zip(&self.columns) {
            match value {
                Some(value) => value.push_sort_key(&mut key, column.tally.order),
                None => key.push(NO_NUMBER),
            }
        }

        match row.reached.map(|moment| moment.order) {
            Some((time, batch, position)) => {
                let (high, low) = batch.as_u64_pair();
                for number in [time.into(), high.into(), low.into(), position.into()] {
                    push_integer(&mut key, number);
                }
            }
            None if self.tally.first_wins_ties => key.push(NO_NUMBER),
            None => {}
        }

        key.push(RANK_END);
        key + id
    }
}

/// The order of all rows of a tally. Their values stay in the counters, so each method needs a reader of those.
#[derive(Debug)]
pub(super) struct SortedTally {
    pub(super) sort_keys: TextMap<()>,
    /// Ids, each with a key that is another spelling or an earlier name of it.
    aliases: TextMap<()>,
    /// One per column.
    pub(super) formats: Vec<ValueFormat>,
}

impl SortedTally {
    pub(super) fn new(definition: &Definition, tally: &Tally, counters: &Counters) -> Self {
        let reader = RowReader::new(definition, tally, counters);
        let columns = reader.columns.iter();
        let mut sorted = Self {
            sort_keys: TextMap::default(),
            aliases: TextMap::default(),
            formats: Vec::from_iter(columns.map(|one| ValueFormat::new(definition, one.tally))),
        };

        let nothing = Counters::default();
        let mut ids =
            sorted.list_changed_ids(&RowReader::new(definition, tally, &nothing), &reader);
        for choice in &reader.choices {
            ids.insert(choice, ());
        }
        sorted.change_rows(&reader, &ids, 1);
        sorted
    }

    /// Adds (1) or removes (-1) the rows with these ids.
    pub(super) fn change_rows(&mut self, reader: &RowReader<'_>, ids: &TextMap<()>, change: isize) {
        for (id, ()) in ids.iter_from(0) {
            self.change_row(reader, id, change);
        }
    }

    /// Returns the ids of the rows whose counters differ, and notes new aliases.
    pub(super) fn list_changed_ids(
        &mut self,
        old: &RowReader<'_>,
        new: &RowReader<'_>,
    ) -> TextMap<()> {
        let mut ids = TextMap::default();
        let columns = old.columns.iter().zip(&new.columns);

        for key in columns.flat_map(|(old, new)| old.list_changed_keys(new)) {
            let Some(id) = new.identify(key) else {
                continue;
            };
            if id != key {
                self.aliases.insert(&format!("{id}{ID_END}{key}"), ());
            }
            ids.insert(&id, ());
        }
        ids
    }

    fn change_row(&mut self, reader: &RowReader<'_>, id: &str, change: isize) {
        let cells = reader.read_cells(id, &self.aliases);
        for (cell, format) in cells.iter().zip(&mut self.formats) {
            if let Some(value) = cell.and_then(|cell| cell.value) {
                format.count_value(value, change);
            }
        }

        let Some(row) = reader.to_row(id, &cells) else {
            return;
        };
        let sort_key = reader.to_sort_key(id, &row);
        if change > 0 {
            self.sort_keys.insert(&sort_key, ());
        } else {
            self.sort_keys.remove(&sort_key);
        }
    }

    pub(super) fn count_rows(&self) -> usize {
        self.sort_keys.len()
    }

    pub(super) fn count_rows_before(&self, group: RowGroup) -> usize {
        self.sort_keys.count_before(&group.to_sort_key())
    }

    pub(super) fn read_row(&self, reader: &RowReader<'_>, id: &str) -> Option<SortedRow> {
        reader.to_row(id, &reader.read_cells(id, &self.aliases))
    }

    /// Returns the rows with their places, after skipping some.
    pub(super) fn list_rows(
        &self,
        reader: &RowReader<'_>,
        offset: usize,
    ) -> impl Iterator<Item = (Option<u64>, SortedRow)> {
        let sort_keys = self.sort_keys.iter_from(offset);
        sort_keys.filter_map(move |(sort_key, ())| {
            let (rank, id) = sort_key.split_once(RANK_END)?;
            let row = self.read_row(reader, id)?;

            let better = match (row.group, row.value) {
                (RowGroup::Ranked, _) => Some(self.sort_keys.count_before(rank)),
                (RowGroup::OnlyListed(_), Some(_)) => {
                    Some(self.count_rows_before(RowGroup::TooFew))
                }
                _ => None,
            };
            Some((better.map(|rows| rows as u64 + 1), row))
        })
    }

    /// Returns the position of the row with this key, in any spelling and under any earlier name.
    pub(super) fn find_position(&self, reader: &RowReader<'_>, key: &str) -> Option<usize> {
        let key = normalized(key);
        let id = identify_key(&key, &reader.fields);
        let row = self.read_row(reader, &id)?;
        Some(self.sort_keys.count_before(&reader.to_sort_key(&id, &row)))
    }
}
