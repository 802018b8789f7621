//! Ranks one tally, from its own counters or from its parts.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

use super::{
    Counters, FoundRow, PartColumn, Ranking, RankingIndex, RankingKind, RankingRow,
    StandingsFilter, Surroundings, TimedCounters,
    combined::CombinedSource,
    part_tally::{PartRow, PartRows, PartTally, RowVisitor},
    sorted::{RowGroup, RowReader, SortedRow, join_sort_key},
};
use crate::{
    catch_up::{Coverage, Cut},
    definition::{BallotField, Combination, Definition, FieldType, Measure, Method, Tally},
    ledger::KEY_SEPARATOR,
    period::Period,
    text_map::TextMap,
};

/// What the rankings of a round are made from.
#[derive(Debug, Clone, Copy)]
pub struct RoundSource<'a> {
    pub(super) definition: &'a Definition,
    pub(super) counters: &'a Counters,
    pub(super) index: &'a Mutex<RankingIndex>,
    pub(super) timed: &'a [Arc<TimedCounters>],
}

/// What the rankings of a round need besides its counts.
#[derive(Debug, Clone, Default)]
pub struct RankingInputs<'a> {
    /// The counters for [its periods](Definition::list_needed_periods).
    pub timed: &'a [Arc<TimedCounters>],
    /// The other contests whose tallies it combines, by name.
    pub others: BTreeMap<&'a str, (RoundSource<'a>, &'a Coverage)>,
    /// True for a round that has ended. Other contests keep no record of what they showed then.
    pub is_earlier_round: bool,
}

impl RankingInputs<'_> {
    /// Returns the number of its counters.
    pub fn count_counters(&self) -> usize {
        let others = self.others.values().map(|(round, _)| round);
        let timed = self
            .timed
            .iter()
            .chain(others.clone().flat_map(|round| round.timed));
        let all = timed
            .map(|timed| &timed.counters)
            .chain(others.map(|round| round.counters));
        all.map(Counters::len).sum()
    }
}

/// What the ranking of one tally is made from.
#[derive(Clone, Copy)]
struct TallySource<'a> {
    definition: &'a Definition,
    /// Position of the tally.
    at: usize,
    counters: &'a Counters,
    index: &'a Mutex<RankingIndex>,
    period: Option<&'a Period>,
}

impl<'a> RoundSource<'a> {
    fn select_tally(self, at: usize) -> TallySource<'a> {
        let tally = &self.definition.tallies[at];
        let timed = self.timed.iter().find(|timed| {
            self.definition.needs_ledger(tally)
                && timed.period.as_ref().map(|period| period.length) == tally.period
        });

        TallySource {
            definition: self.definition,
            at,
            counters: timed.map_or(self.counters, |timed| &timed.counters),
            index: timed.map_or(self.index, |timed| &timed.index),
            period: timed.and_then(|timed| timed.period.as_ref()),
        }
    }

    /// Returns some rows of the tally at a position.
    pub(super) fn rank(
        self,
        at: usize,
        filter: StandingsFilter<'_>,
        inputs: &RankingInputs<'_>,
    ) -> Ranking {
        let source = self.select_tally(at);
        let mut ranking = source.describe();
        match &source.tally().method {
            Method::Measured | Method::Points(_) => source.fill_sorted(&mut ranking, filter),
            Method::Runoff => source.fill_runoff(&mut ranking, filter),
            Method::Combined(combination) => {
                match self.find_parts(source.tally(), inputs, &mut ranking) {
                    Ok(parts) => source.fill_combined(&mut ranking, filter, combination, &parts),
                    Err(reason) => ranking.missing_part = Some(reason),
                }
            }
        }
        ranking
    }

    /// Returns the sources of the parts of a tally, and adds their periods and gaps to its ranking.
    fn find_parts(
        self,
        tally: &'a Tally,
        inputs: &RankingInputs<'a>,
        ranking: &mut Ranking,
    ) -> Result<Vec<TallySource<'a>>, String> {
        let found_parts = self.definition.find_parts(tally, |name: &str| {
            Some(inputs.others.get(name)?.0.definition)
        });
        let mut sources = Vec::new();

        for (part, found) in tally.parts().iter().zip(found_parts) {
            if inputs.is_earlier_round && part.contest.is_some() {
                return Err(format!(
                    "the part `{}` is in another contest, so it counts only in the current round",
                    part.name
                ));
            }
            let (_, at) = found.map_err(|fault| {
                format!("the part `{}` cannot count: {}", part.name, fault.reason)
            })?;

            let other = part
                .contest
                .as_deref()
                .and_then(|name| inputs.others.get(name));
            let source = other.map_or(self, |(round, _)| *round).select_tally(at);
            let columns = std::iter::once(source.tally())
                .chain(source.definition.list_tie_breakers(source.tally()));
            for column in columns {
                ranking.gaps.has_cut_ties |=
                    Cut::new(column, source.counters).find_others().is_some();
                if let Some((_, coverage)) = other {
                    ranking.gaps.add(coverage.find_gaps(&column.name));
                }
            }
            sources.push(source);
        }

        let periods = sources.iter().filter_map(|source| source.period);
        ranking.period = periods.min_by_key(|period| period.length).cloned();
        Ok(sources)
    }
}

impl<'a> TallySource<'a> {
    fn tally(&self) -> &'a Tally {
        &self.definition.tallies[self.at]
    }

    fn as_part(&self) -> PartTally<'_> {
        PartTally {
            definition: self.definition,
            tally: self.tally(),
            counters: self.counters,
            rows: self,
        }
    }

    fn update_index(&self) -> MutexGuard<'a, RankingIndex> {
        let mut index = RankingIndex::lock(self.index);
        index.update(self.definition, self.counters);
        index
    }

    /// Returns the ranking without rows.
    fn describe(&self) -> Ranking {
        let (definition, tally) = (self.definition, self.tally());
        Ranking {
            by: definition
                .list_key_fields(tally)
                .iter()
                .map(|field| field.name.clone())
                .collect(),
            kind: find_kind(definition, tally),
            order: tally.order,
            then: definition
                .list_tie_breakers(tally)
                .map(|other| other.name.clone())
                .collect(),
            first_wins_ties: tally.first_wins_ties,
            period: self.period.cloned(),
            is_duration: tally.measures_time(&definition.fields),
            min_ballots: tally.min_ballots,
            others: Cut::new(tally, self.counters).find_others(),
            ..Ranking::default()
        }
    }

    /// Returns the key that a filter names, as the counters would have it.
    fn parse_wanted_key(&self, filter: StandingsFilter<'_>) -> Option<String> {
        parse_key(
            filter.around?.key,
            &self.definition.list_key_fields(self.tally()),
        )
    }

    fn fill_sorted(&self, ranking: &mut Ranking, filter: StandingsFilter<'_>) {
        let mut index = self.update_index();
        index.add_tally(self.definition, self.at);
        let sorted = &index.sorted[&self.at];
        let reader = RowReader::new(self.definition, self.tally(), self.counters);

        ranking.size = sorted.count_rows_before(RowGroup::OnlyListed(0));
        ranking.total = sorted.count_rows();
        let position = self
            .parse_wanted_key(filter)
            .and_then(|key| sorted.find_position(&reader, &key));
        ranking.fill(filter, position, |offset, length| {
            let rows = sorted.list_rows(&reader, offset).take(length);
            rows.map(|(place, row)| self.show_row(&index, place, &row))
                .collect()
        });
    }

    fn fill_runoff(&self, ranking: &mut Ranking, filter: StandingsFilter<'_>) {
        let mut index = self.update_index();
        let field = &self.definition.fields[self.tally().by[0]];
        let result = index
            .runoffs
            .entry(self.at)
            .or_default()
            .count(field, self.counters.select(&self.tally().name));

        ranking.kind = RankingKind::Runoff {
            exhausted: result.exhausted.clone(),
        };
        ranking.size = result.rows.partition_point(|row| !row.is_only_listed);
        ranking.total = result.rows.len();
        let position = self
            .parse_wanted_key(filter)
            .and_then(|key| result.rows.iter().position(|row| row.key[0] == key));
        ranking.fill(filter, position, |offset, length| {
            result
                .rows
                .iter()
                .skip(offset)
                .take(length)
                .cloned()
                .collect()
        });
    }

    fn fill_combined(
        &self,
        ranking: &mut Ranking,
        filter: StandingsFilter<'_>,
        combination: &Combination,
        parts: &[TallySource<'_>],
    ) {
        // The parts need the index, so it cannot stay locked. Other readers wait for this result instead of repeating it.
        let shared = self
            .update_index()
            .combined
            .entry(self.at)
            .or_default()
            .clone();
        let mut known = shared
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner);
        // A panic leaves nothing that is half updated.
        let mut combined = known.take().unwrap_or_default();
        let parts = Vec::from_iter(parts.iter().map(TallySource::as_part));
        let source = CombinedSource::new(self.definition, self.tally(), combination, &parts);
        combined.update(&source);
        let combined = known.insert(combined);

        ranking.then = combination
            .then
            .iter()
            .map(|part| combination.parts[*part].name.clone())
            .collect();
        ranking.is_duration = combined.is_duration;
        ranking.size = combined.count_placed();
        ranking.total = combined.count_rows();

        let position = self.parse_wanted_key(filter).and_then(|key| {
            let parts = key
                .split(KEY_SEPARATOR)
                .zip(self.definition.list_key_fields(self.tally()));
            let key = Vec::from_iter(parts.map(|(part, field)| {
                format_number(field, part).unwrap_or_else(|| part.to_owned())
            }));
            combined.find_position(&source, &self.definition.identify_row(self.tally(), &key))
        });
        ranking.fill(filter, position, |offset, length| {
            combined.list_rows(&source, offset, length)
        });
    }

    fn read_runoff_as_part(&self, read: &mut RowVisitor<'_>) {
        let mut ranking = Ranking::default();
        self.fill_runoff(&mut ranking, StandingsFilter::default());
        let count_votes = |row: &RankingRow| row.value.as_ref().map_or(0, |value| value.units);

        let mut sort_keys = TextMap::default();
        for row in &ranking.rows {
            let numbers = [row.place.unwrap_or(0).into(), count_votes(row).into()];
            sort_keys.insert(&join_sort_key(&numbers, &row.key[0]), ());
        }

        read(&sort_keys, &|id| {
            let row = ranking.rows.iter().find(|row| row.key[0] == id)?;
            Some(PartRow {
                key: row.key.clone(),
                value: Some((count_votes(row), 1)),
            })
        });
    }

    fn show_row(&self, index: &RankingIndex, place: Option<u64>, row: &SortedRow) -> RankingRow {
        let formats = &index.sorted[&self.at].formats;
        let then = row.then.iter().zip(&formats[1..]);
        RankingRow {
            key: self.show_key(index, &row.key),
            place,
            value: row.value.map(|value| formats[0].show(value)),
            columns: then
                .map(|(value, format)| value.map(|value| format.show(value)))
                .collect(),
            is_only_listed: matches!(row.group, RowGroup::OnlyListed(_)),
        }
    }

    /// Returns each number with its decimals, and each text as the contest's file or else most people spell it.
    fn show_key(&self, index: &RankingIndex, key: &str) -> Vec<String> {
        let mut shown = Vec::new();
        // One part per field. Without fields, the key has no part, but splitting an empty text returns one.
        for (part, position) in key.split(KEY_SEPARATOR).zip(&self.tally().by) {
            let field = &self.definition.fields[*position];
            shown.push(format_number(field, part).unwrap_or_else(|| {
                let name = field.find_current_name(part);
                name.or_else(|| index.spellings.get(position)?.choose(field, part))
                    .unwrap_or(part)
                    .to_owned()
            }));
        }
        shown
    }
}

impl PartRows for TallySource<'_> {
    fn read_rows(&self, read: &mut RowVisitor<'_>) {
        let tally = self.tally();
        if tally.method == Method::Runoff {
            return self.read_runoff_as_part(read);
        }

        let mut index = self.update_index();
        index.add_tally(self.definition, self.at);
        let sorted = &index.sorted[&self.at];
        let reader = RowReader::new(self.definition, tally, self.counters);

        read(&sorted.sort_keys, &|id| {
            let row = sorted.read_row(&reader, id)?;
            let value = match row.group {
                RowGroup::Ranked | RowGroup::OnlyListed(_) => row.value,
                _ => None,
            };
            Some(PartRow {
                key: self.show_key(&index, &row.key),
                value: value.map(|value| (value.numerator, value.denominator)),
            })
        });
    }
}

impl Ranking {
    /// Adds the rows that a filter selects. `position` is that of the row with its key, and `list_rows` takes an offset and a length.
    fn fill(
        &mut self,
        filter: StandingsFilter<'_>,
        position: Option<usize>,
        list_rows: impl FnOnce(usize, usize) -> Vec<RankingRow>,
    ) {
        let (offset, length) = match (filter.around, position) {
            (None, _) => (filter.offset, filter.top.unwrap_or(usize::MAX)),
            (Some(_), None) => (0, 0),
            (Some(Surroundings { neighbors, .. }), Some(position)) => (
                position.saturating_sub(neighbors),
                position.min(neighbors) + 1 + neighbors,
            ),
        };

        self.offset = offset;
        self.rows = list_rows(offset, length);
        self.found = position.map(|position| FoundRow {
            offset: position,
            rank: self.rows.get(position - offset).and_then(|row| row.place),
        });
    }
}

/// Returns a part of a counter's key with its decimals, if it is a number that has any.
fn format_number(field: &BallotField, part: &str) -> Option<String> {
    if field.decimals == 0 && !field.is_duration {
        return None;
    }
    Some(field.format_units(part.parse().ok()?))
}

fn find_kind(definition: &Definition, tally: &Tally) -> RankingKind {
    let name = |field: usize| definition.fields[field].name.clone();
    match (&tally.method, tally.measure) {
        (Method::Points(points), _) => RankingKind::Points(points.clone()),
        (Method::Runoff, _) => RankingKind::Runoff { exhausted: vec![] },
        (Method::Combined(combination), _) => {
            let columns = combination.parts.iter().map(|part| PartColumn {
                name: part.name.clone(),
                contest: part.contest.clone(),
                tally: part.tally.clone(),
            });
            RankingKind::Combined(columns.collect())
        }
        (Method::Measured, Measure::Count) => RankingKind::Count,
        (Method::Measured, Measure::Sum(field)) => RankingKind::Sum(name(field)),
        (Method::Measured, Measure::Average(field)) => RankingKind::Average {
            field: name(field),
            drops_extremes: tally.drops_extremes,
        },
        (Method::Measured, Measure::Best(field)) => RankingKind::Best(name(field)),
    }
}

/// Converts the values of a key to the key of a counter. `None` if they do not fit the fields.
fn parse_key(values: &[String], fields: &[&BallotField]) -> Option<String> {
    let parts: Vec<String> = values
        .iter()
        .zip(fields)
        .map(|(value, field)| match (value.trim(), &field.field_type) {
            ("", _) => Some(String::new()),
            (text, FieldType::Text { .. }) => {
                Some(field.guess_choice(text).unwrap_or(text).to_owned())
            }
            (text, FieldType::Integer { .. }) => {
                field.parse_units(text).map(|units| units.to_string())
            }
        })
        .collect::<Option<_>>()?;
    (values.len() == fields.len()).then(|| parts.join(&KEY_SEPARATOR.to_string()))
}
