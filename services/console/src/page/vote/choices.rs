//! Values of free texts that voters have already chosen.

use std::collections::BTreeMap;

use contests::{Definition, Standings, standings::RankingKind};

#[cfg(test)]
mod tests;

/// Maximum number of values per field.
const MAX_CHOICES: usize = 50;

/// Returns the values that the standings show of each field with free text, most frequent first. Tallies by one field
/// come first, because they rank its values.
pub fn collect_choices(
    definition: &Definition,
    standings: &Standings,
) -> BTreeMap<String, Vec<String>> {
    let mut rankings: Vec<_> = standings.tallies.values().collect();
    rankings.sort_by_key(|ranking| (ranking.by.len(), ranking.kind != RankingKind::Count));
    let free = definition
        .fields
        .iter()
        .filter(|field| field.is_typed())
        .map(|field| &field.name);

    let values = |name: &String| {
        let mut values: Vec<String> = Vec::new();
        for ranking in &rankings {
            let Some(part) = ranking.by.iter().position(|field| field == name) else {
                continue;
            };
            for value in ranking.rows.iter().filter_map(|row| row.key.get(part)) {
                if values.len() < MAX_CHOICES && !value.is_empty() && !values.contains(value) {
                    values.push(value.clone());
                }
            }
        }

        if standings.hidden {
            values.sort();
        }
        values
    };

    free.map(|name| (name.clone(), values(name))).collect()
}
