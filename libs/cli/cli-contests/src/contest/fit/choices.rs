//! Notices columns in which a form has put all ticked boxes into one cell, or the choices in a voter's order.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use contests::{
    ballot::split_at_commas,
    definition::{MAX_TEXT_LENGTH, MAX_VALUES},
    spelling::fold_typed,
};

/// With commas, one in this many different cells must have several choices. Names such as `Hong Kong, China` are rarer.
const CELLS_PER_LIST: usize = 5;

/// Returns the choices in one cell.
pub fn split_cell(cell: &str, separator: char) -> Vec<String> {
    let parts: Vec<&str> = if separator == ',' {
        split_at_commas(cell).collect()
    } else {
        cell.split(separator).collect()
    };
    parts
        .into_iter()
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .map(str::to_owned)
        .collect()
}

/// What the different cells of a column with lists say about their order.
#[derive(Debug, Default)]
pub struct ListOrders {
    /// True if two choices occur in both orders.
    pub do_differ: bool,
    /// True if most lists have the same, greatest length, as when everybody ranks all choices, or the best three.
    pub are_complete: bool,
}

impl ListOrders {
    pub fn survey(cells: &BTreeSet<String>) -> Self {
        let separator = if cells.iter().any(|cell| cell.contains(';')) {
            ';'
        } else {
            ','
        };
        let mut neighbors = HashSet::new();
        let mut lengths = BTreeMap::<usize, usize>::new();
        for cell in cells {
            let list = Vec::from_iter(
                split_cell(cell, separator)
                    .iter()
                    .map(|choice| fold_typed(choice)),
            );
            *lengths.entry(list.len()).or_default() += 1;
            neighbors.extend(
                list.windows(2)
                    .map(|pair| (pair[0].clone(), pair[1].clone())),
            );
        }

        let mut pairs = neighbors.iter();
        Self {
            do_differ: pairs.any(|(one, other)| {
                one != other && neighbors.contains(&(other.clone(), one.clone()))
            }),
            are_complete: lengths
                .values()
                .next_back()
                .is_some_and(|longest| 4 * longest > 3 * cells.len()),
        }
    }
}

/// Returns the choices in these different cells, if a separator seems to divide them. Where the orders of the lists
/// differ, no cell needs to have a choice alone.
pub fn split_choices(
    cells: &BTreeSet<String>,
    separator: char,
    do_orders_differ: impl FnOnce() -> bool,
) -> Option<Vec<String>> {
    let split = |cell: &String| split_cell(cell, separator);

    // Each choice in its first spelling, with the number of different cells that have it.
    let mut choices = BTreeMap::<String, (String, usize)>::new();
    for part in cells.iter().flat_map(split) {
        choices.entry(fold_typed(&part)).or_insert((part, 0)).1 += 1;
        if choices.len() > MAX_VALUES {
            return None;
        }
    }

    let (lists, single): (Vec<_>, Vec<_>) =
        cells.iter().map(split).partition(|parts| parts.len() > 1);
    let needs_single = separator == ','
        && !(single.is_empty() && lists.iter().any(|parts| parts.len() > 2) && do_orders_differ());
    let plausible = lists
        .iter()
        .filter(|parts| {
            parts.iter().any(|part| {
                if needs_single {
                    single.iter().any(|alone| alone.first() == Some(part))
                } else {
                    choices[&fold_typed(part)].1 > 1
                }
            })
        })
        .count();
    let is_common =
        separator != ',' || (lists.len() > 1 && lists.len() * CELLS_PER_LIST >= cells.len());

    (is_common && 2 * plausible > lists.len())
        .then(|| choices.into_values().map(|(text, _)| text).collect())
}

/// Returns the highest `max_choices` with which every ballot fits into a field.
pub fn count_fitting_choices(values: &[String]) -> usize {
    let mut lengths: Vec<usize> = values
        .iter()
        .map(|value| value.chars().count() + 1)
        .collect();
    lengths.sort_unstable_by(|one, other| other.cmp(one));

    let mut total = 0;
    lengths
        .iter()
        .take_while(|length| {
            total += **length;
            total <= MAX_TEXT_LENGTH + 1
        })
        .count()
}
