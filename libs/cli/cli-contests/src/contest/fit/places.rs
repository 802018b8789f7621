//! Compares a ranking with the file's own columns of places.

use cli_base::{failure::Failure, shell::quote_text, ui::escape_controls};
use contests::definition::{Measure, Order};

use super::{
    column_use::ColumnUse,
    ranking::Candidate,
    roles::{Role, parse_place},
    survey::{FileSurvey, RowGroups},
};

/// Factor by which the opposite order must have fewer conflicts with the places to be the right one.
const CONFLICT_FACTOR: usize = 4;

/// A column of places.
struct PlaceColumn {
    position: usize,
    /// One per kept row.
    places: Vec<Option<u64>>,
    /// Rows that compete with each other, such as those of one race.
    divisions: RowGroups,
    /// True if the places are one ranking of all rows.
    is_overall: bool,
}

impl PlaceColumn {
    fn new(survey: &FileSurvey, position: usize) -> Self {
        let rows: Vec<usize> = (0..survey.count_rows()).collect();
        let places: Vec<_> = rows
            .iter()
            .map(|row| parse_place(survey.columns[position].read_cell(*row)))
            .collect();
        let is_overall = is_one_ranking(&places, &rows);

        let mut divisions = vec![rows];
        if !is_overall {
            let recurring =
                (0..survey.columns.len()).filter(|column| survey.columns[*column].has_repeats());
            let mut groupings = recurring.map(|column| survey.group_rows(&[column]));
            divisions = groupings
                .find(|groups| {
                    groups.iter().all(|rows| {
                        rows.iter().any(|row| places[*row] == Some(1))
                            && is_one_ranking(&places, rows)
                    })
                })
                .unwrap_or(divisions);
        }
        Self {
            position,
            places,
            divisions,
            is_overall,
        }
    }

    /// Returns true if the rows of each key have one place, which is then that of the key.
    fn ranks_keys(&self, survey: &FileSurvey, keys: &RowGroups) -> bool {
        self.divisions.len() == 1
            && survey.is_complete()
            && keys.iter().all(|rows| {
                rows.iter()
                    .all(|row| self.places[*row] == self.places[rows[0]])
            })
    }

    fn compare(&self, survey: &FileSurvey, candidate: &Candidate, keys: &RowGroups) -> Comparison {
        let Some(measured) = candidate.measure.field() else {
            return Comparison::default();
        };
        let scores = &survey.columns[measured];
        let has_times = scores.has_times();
        let to_entry = |rows: &[usize], order| Entry {
            row: rows[0],
            place: self.places[rows[0]].unwrap_or(u64::MAX),
            loss: measure_loss(
                rows.iter().map(|row| scores.read_number(*row)),
                candidate,
                order,
                has_times,
            ),
        };

        if self.ranks_keys(survey, keys) {
            return compare_entries(
                keys.iter()
                    .map(|rows| to_entry(rows, candidate.order))
                    .collect(),
            );
        }

        let list_conflicts = |order| {
            let mut conflicts = Vec::new();
            for rows in &self.divisions {
                conflicts.extend(
                    compare_entries(rows.iter().map(|row| to_entry(&[*row], order)).collect())
                        .conflicts,
                );
            }
            conflicts
        };
        let mut conflicts = list_conflicts(candidate.order);

        // If each key has a series of places, they only show which value wins.
        let opposite = if candidate.order.is_descending() {
            Order::Ascending
        } else {
            Order::Descending
        };
        if survey.has_series(keys)
            && CONFLICT_FACTOR * list_conflicts(opposite).len() >= conflicts.len()
        {
            conflicts.clear();
        }
        Comparison {
            conflicts,
            tie: None,
        }
    }
}

/// Returns true if these rows have places such as 1, 2, 2, 4, perhaps with gaps.
fn is_one_ranking(places: &[Option<u64>], rows: &[usize]) -> bool {
    let mut sorted: Vec<u64> = rows.iter().filter_map(|row| places[*row]).collect();
    sorted.sort_unstable();
    sorted
        .array_windows()
        .zip(2..)
        .all(|([before, place], lowest)| place == before || *place >= lowest)
}

/// Returns the value of some rows so that the lowest wins; infinite if they get no place.
fn measure_loss(
    numbers: impl ExactSizeIterator<Item = Option<f64>>,
    candidate: &Candidate,
    order: Order,
    has_times: bool,
) -> f64 {
    let rows = numbers.len();
    let is_lowest = order == Order::Ascending;
    let results = numbers
        .flatten()
        .filter(|number| !(is_lowest && has_times && *number == 0.0));
    let losses: Vec<f64> = results
        .map(|number| if is_lowest { number } else { -number })
        .collect();

    // Sums of decimals are exact in a contest.
    let sum = (losses.iter().sum::<f64>() * 1e6).round();
    match candidate.measure {
        _ if losses.is_empty() => f64::INFINITY,
        Measure::Sum(_) if is_lowest && losses.len() < rows => f64::INFINITY,
        Measure::Sum(_) => sum,
        Measure::Average(_) => sum / losses.len() as f64,
        Measure::Best(_) | Measure::Count => losses.into_iter().fold(f64::INFINITY, f64::min),
    }
}

/// A row of a ranking with its place in the file.
struct Entry {
    row: usize,
    /// `u64::MAX` if it has none.
    place: u64,
    loss: f64,
}

/// Pairs of rows in which a ranking differs from the places.
#[derive(Default)]
struct Comparison {
    /// Rows in another order.
    conflicts: Vec<[usize; 2]>,
    /// First rows with equal values and different places.
    tie: Option<[usize; 2]>,
}

fn compare_entries(mut entries: Vec<Entry>) -> Comparison {
    entries.sort_by(|one, other| {
        one.place
            .cmp(&other.place)
            .then(one.loss.total_cmp(&other.loss))
    });

    let mut comparison = Comparison::default();
    for [one, next] in entries
        .array_windows()
        .filter(|[one, _]| one.place < u64::MAX)
    {
        let is_shared = one.place == next.place;
        if next.loss < one.loss || (is_shared && next.loss > one.loss) {
            comparison.conflicts.push([one.row, next.row]);
        } else if !is_shared && next.loss == one.loss && one.loss.is_finite() {
            comparison.tie.get_or_insert([one.row, next.row]);
        }
    }
    comparison
}

/// The columns of places in a file. If some rank all rows, only these.
pub struct Places(Vec<PlaceColumn>);

impl Places {
    pub fn find(survey: &FileSurvey, roles: &[Role]) -> Self {
        let positions = (0..roles.len()).filter(|position| roles[*position] == Role::Place);
        let mut columns: Vec<_> = positions
            .map(|position| PlaceColumn::new(survey, position))
            .collect();
        if columns.iter().any(|column| column.is_overall) {
            columns.retain(|column| column.is_overall);
        }
        Self(columns)
    }

    /// Returns the positions of the columns.
    pub fn list_columns(&self) -> Vec<usize> {
        self.0.iter().map(|column| column.position).collect()
    }

    /// Returns true if the file has one place for each row among all others.
    pub fn are_overall(&self) -> bool {
        self.0.iter().any(|column| column.is_overall)
    }

    /// Returns true if each row has a place among all others.
    pub fn rank_every_row(&self) -> bool {
        self.0
            .iter()
            .any(|column| column.is_overall && !column.places.contains(&None))
    }

    /// Returns the column of places that must break the ties of a ranking, if any.
    ///
    /// # Errors
    /// If the ranking contradicts every column of places.
    pub fn check(
        &self,
        survey: &FileSurvey,
        candidate: &Candidate,
        keys: &RowGroups,
    ) -> Result<Option<usize>, Failure> {
        let mut conflict = None;
        for column in &self.0 {
            let places = &survey.columns[column.position];
            let Comparison { conflicts, tie } = column.compare(survey, candidate, keys);
            match (conflicts.first().copied(), tie) {
                (None, None) => return Ok(None),
                (None, Some(_)) if places.find_type(ColumnUse::Other).is_numeric() => {
                    return Ok(Some(column.position));
                }
                (Some(rows), _) | (None, Some(rows)) => {
                    conflict.get_or_insert((column.position, rows));
                }
            }
        }

        let (Some((position, rows)), Some(measured)) = (conflict, candidate.measure.field()) else {
            return Ok(None);
        };
        let [places, scores] = [position, measured].map(|column| &survey.columns[column]);
        let [one, other] = rows.map(|row| {
            let name = survey.name_row(row, &candidate.by);
            format!(
                "{name} has `{}` and the place `{}`",
                scores.read_cell(row),
                places.read_cell(row)
            )
        });
        let message = format!(
            "{}: the ranking by `{}` contradicts the column `{}`: {one}, but {other}",
            survey.locate_row(rows[1]),
            scores.heading,
            places.heading
        );
        let heading = quote_text(&places.heading);
        let by_places = if places.find_type(ColumnUse::Other).is_numeric() {
            format!(", rank by the places (--best {heading})")
        } else {
            String::new()
        };
        let hint = format!(
            "choose another column or order (--lowest, --highest){by_places}, or empty the values of those without a \
             place. If the places are wrong, leave them out: --ignore-column {heading}"
        );
        Err(Failure::usage(escape_controls(&message)).hint(escape_controls(&hint)))
    }
}
