//! Medal tables: a tally by two fields, with the values of one down and those of the other across.

use std::collections::BTreeMap;

use contests::standings::RankingKind;
use maud::{Html, html};

use super::{
    format_decimal,
    standings::{NO_VALUE, TitledTally, name_value},
};

#[cfg(test)]
mod tests;

/// A tally arranged by its two fields.
pub(super) struct MedalTable<'a> {
    tally: TitledTally<'a>,
    /// Position of the field whose values are the rows.
    down: usize,
    /// Position of the field whose values are the columns.
    pub across: usize,
    pub columns: Vec<String>,
    /// Rows by total, highest first.
    pub rows: Vec<MedalRow<'a>>,
    pub decimals: u8,
}

pub(super) struct MedalRow<'a> {
    pub name: &'a str,
    /// One value per column.
    pub values: Vec<Option<i64>>,
    pub total: Option<i64>,
}

impl<'a> MedalTable<'a> {
    /// Arranges a tally by whichever of its fields has few values.
    pub(super) fn find(tally: TitledTally<'a>) -> Option<Self> {
        Self::new(tally, 1).or_else(|| Self::new(tally, 0))
    }

    /// Arranges a tally with this part of its key across. Returns `None` if it does not have two fields, if that one
    /// has many possible values, if rows are missing, or if totals would mislead: of averages, of best values, and where
    /// the lowest wins.
    pub(super) fn new(tally: TitledTally<'a>, part: usize) -> Option<Self> {
        let fields: [usize; 2] = tally.rules.by.as_slice().try_into().ok()?;
        let ranking = tally.ranking;
        let empty = match ranking.kind {
            RankingKind::Count | RankingKind::Points(_) => Some(0),
            RankingKind::Sum(_) => None,
            RankingKind::Average { .. }
            | RankingKind::Best(_)
            | RankingKind::Runoff { .. }
            | RankingKind::Combined(_) => return None,
        };
        if !ranking.order.is_descending()
            || ranking.rows.len() < ranking.total
            || ranking.others.is_some()
        {
            return None;
        }

        let field = &tally.definition.fields[fields[part]];
        let mut columns = field.list_few_values()?;
        columns.extend(field.optional.then(String::new));

        let mut rows: BTreeMap<&str, Vec<Option<i64>>> = BTreeMap::new();
        for row in &ranking.rows {
            let position = columns
                .iter()
                .position(|known| Some(known) == row.key.get(part))?;
            let values = rows
                .entry(row.key.get(1 - part)?)
                .or_insert_with(|| vec![empty; columns.len()]);
            values[position] = row.value.as_ref().map(|value| value.units);
        }

        let mut rows: Vec<_> = rows
            .into_iter()
            .map(|(name, values)| MedalRow {
                name,
                total: values.iter().flatten().copied().reduce(i64::saturating_add),
                values,
            })
            .collect();
        // Equal rows stay ordered by name.
        rows.sort_by_key(|row| (row.name.is_empty(), std::cmp::Reverse(row.total)));

        let decimals = ranking
            .rows
            .iter()
            .find_map(|row| row.value.as_ref())
            .map_or(0, |value| value.decimals);
        Some(Self {
            tally,
            down: fields[1 - part],
            across: fields[part],
            columns,
            rows,
            decimals,
        })
    }

    pub(super) fn format(&self, units: Option<i64>) -> String {
        units.map_or(NO_VALUE.to_owned(), |units| {
            format_decimal(units, self.decimals)
        })
    }

    // The roles keep the table a table for screen readers on phones, where CSS shows each row as a card.
    pub(super) fn render(&self) -> Html {
        html! {
            div.scroll tabindex="0" role="region" aria-label="Totals" #medals {
                table.medals.cards role="table" {
                    thead role="rowgroup" {
                        tr role="row" {
                            th scope="col" role="columnheader" { (self.tally.definition.fields[self.down].caption()) }
                            @for column in &self.columns { th.number scope="col" role="columnheader" { (name_value(column)) } }
                            th.number scope="col" role="columnheader" { "Total" }
                        }
                    }
                    tbody role="rowgroup" { @for row in &self.rows { (self.render_row(row)) } }
                }
            }
        }
    }

    fn render_row(&self, row: &MedalRow<'_>) -> Html {
        html! {
            tr data-key=(row.name) role="row" {
                th.message scope="row" role="rowheader" { (name_value(row.name)) }
                @for (column, value) in self.columns.iter().zip(&row.values) {
                    td.number.soft[value.unwrap_or(0) == 0] role="cell" data-label=(name_value(column)) { (self.format(*value)) }
                }
                td.number role="cell" data-label="total" { strong { (self.format(row.total)) } }
            }
        }
    }
}
