//! Notices columns in which a form has put all ticked boxes into one cell.

use std::collections::{BTreeMap, BTreeSet};

use contests::{
    ballot::split_at_commas,
    definition::{MAX_TEXT_LENGTH, MAX_VALUES},
    spelling::fold_typed,
};

/// With commas, one in this many different cells must have several choices. Names such as `Hong Kong, China` are rarer.
const CELLS_PER_LIST: usize = 5;

/// Returns the choices in these different cells, if a separator seems to divide them.
pub fn split_choices(cells: &BTreeSet<String>, separator: char) -> Option<Vec<String>> {
    let split = |cell: &'_ String| -> Vec<String> {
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
    };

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
    let is_choice = |part: &String| match separator {
        ',' => single.iter().any(|alone| alone.first() == Some(part)),
        _ => choices[&fold_typed(part)].1 > 1,
    };
    let plausible = lists
        .iter()
        .filter(|parts| parts.iter().any(is_choice))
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
    let fits = |length: &&usize| {
        total += **length;
        total <= MAX_TEXT_LENGTH + 1
    };
    lengths.iter().take_while(fits).count()
}
