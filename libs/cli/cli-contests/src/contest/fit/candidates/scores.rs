//! Lists the ways to rank the values of a key by a column of scores.

use contests::definition::{Measure, Order};

use super::{ExaminedFile, MAX_KEY_COLUMNS};
use crate::contest::fit::{
    column::ColumnSurvey, column_use::ColumnUse, ranking::Candidate, request::Request, roles::Role,
    survey::RowGroups,
};

/// Added to the doubt about a ranking for each sign against it. It outweighs the three measures of one column.
const DOUBT_STEP: usize = 3;

impl ExaminedFile<'_> {
    /// Returns the rankings of a key, each with a number that is higher if it is less likely.
    pub(super) fn list_measures(&self, by: &[usize], request: &Request) -> Vec<(usize, Candidate)> {
        let groups = self.survey.group_rows(by);
        if let Some(measure) = request.measure {
            let candidates = self.list_variants(by, &groups, measure, request);
            return candidates
                .into_iter()
                .map(|candidate| (0, candidate))
                .collect();
        }
        if groups.len() == self.survey.count_rows() {
            return self.list_single_results(by, &groups, request);
        }

        // Few repeats are probably namesakes, many are series of results.
        let has_series = self.survey.has_series(&groups);
        let mut rated = Vec::new();
        if let Some(longer) = self.separate_namesakes(by) {
            rated = self.list_single_results(&longer, &self.survey.group_rows(&longer), request);
            if self.places.are_overall() && request.by.is_empty() {
                return rated;
            }
            if has_series {
                rated.iter_mut().for_each(|(doubt, _)| *doubt += DOUBT_STEP);
            }
        }

        for column in self.list_scores(by) {
            let [sum, average, best] =
                [Measure::Sum, Measure::Average, Measure::Best].map(|measure| measure(column));
            let own = self.column(column);
            let measures = if own.has_times() || !has_series {
                [best, sum, average]
            } else if own.has_rating_word() {
                [average, sum, best]
            } else {
                [sum, average, best]
            };
            for (position, measure) in measures.into_iter().enumerate() {
                let doubt = position + self.rate_score(column);
                rated.extend(
                    self.list_variants(by, &groups, measure, request)
                        .into_iter()
                        .map(|one| (doubt, one)),
                );
            }
        }
        rated
    }

    fn list_scores(&self, by: &[usize]) -> Vec<usize> {
        let mut scores = self.list_columns(Role::Score);
        scores.retain(|column| !by.contains(column));
        scores
    }

    /// Returns 0 for a column that is called a score, and more for less likely ones.
    fn rate_score(&self, position: usize) -> usize {
        let column = self.column(position);
        let is_readable = column.find_type(ColumnUse::Best).is_numeric();
        match (column.has_score_word(), is_readable) {
            (true, true) => 0,
            (true, false) | (false, true) => DOUBT_STEP,
            (false, false) => 2 * DOUBT_STEP,
        }
    }

    /// Returns the rankings of a key that has one row for each value.
    fn list_single_results(
        &self,
        by: &[usize],
        groups: &RowGroups,
        request: &Request,
    ) -> Vec<(usize, Candidate)> {
        let mut rated = Vec::new();
        for column in self.list_scores(by) {
            let candidates = self.list_variants(by, groups, Measure::Best(column), request);
            rated.extend(
                candidates
                    .into_iter()
                    .map(|candidate| (self.rate_score(column), candidate)),
            );
        }

        // All that agree with such places give the same order.
        if self.places.are_overall() {
            rated.retain(|(_, candidate)| {
                let column = candidate.measure.field().map(|column| self.column(column));
                column.is_some_and(|own| {
                    own.count_different() > 1 && own.find_type(ColumnUse::Best).is_numeric()
                })
            });
            rated.sort_by_key(|(doubt, _)| *doubt);
            rated.truncate(1);
        }

        if rated.is_empty() {
            for column in self.places.list_columns() {
                let order = request.order.unwrap_or(Order::Ascending);
                rated.push((
                    0,
                    Candidate {
                        by: by.to_vec(),
                        measure: Measure::Best(column),
                        order,
                        min_ballots: None,
                    },
                ));
            }
        }
        rated
    }

    /// Returns the key with a further column, so that each row has its own.
    fn separate_namesakes(&self, by: &[usize]) -> Option<Vec<usize>> {
        let columns = [Role::Identifier, Role::Text, Role::Detail, Role::Place]
            .map(|role| self.list_columns(role));
        let mut keys = columns
            .concat()
            .into_iter()
            .map(|column| [by, &[column]].concat());
        keys.find(|longer| longer.len() <= MAX_KEY_COLUMNS && self.is_unique(longer))
    }

    /// Returns the rankings by a measure with each plausible order and `min_ballots`. Leaves out those that contradict
    /// the file's places, if the places can rank in their stead. Otherwise the user should learn why they are wrong.
    fn list_variants(
        &self,
        by: &[usize],
        groups: &RowGroups,
        measure: Measure,
        request: &Request,
    ) -> Vec<Candidate> {
        let Some(position) = measure.field() else {
            return vec![];
        };
        let column = self.column(position);
        let is_named = request.measure.is_some();
        let usual = match self.roles[position] {
            Role::Place => Some(Order::Ascending),
            _ => column.find_order(matches!(measure, Measure::Best(_)), is_named),
        };

        let create = |order| Candidate {
            by: by.to_vec(),
            measure,
            order,
            min_ballots: request.min_ballots,
        };
        let mut orders = match request.order {
            Some(order) => vec![order],
            None if column.has_times() => vec![Order::Ascending, Order::Descending],
            None => vec![Order::Descending, Order::Ascending],
        };
        let fallback = request.order.or(usual).unwrap_or(orders[0]);
        orders.retain(|order| {
            self.places
                .check(self.survey, &create(*order), groups)
                .is_ok()
        });
        if orders.len() > 1 && usual.is_some() {
            orders = vec![fallback];
        }
        if orders.is_empty() && (is_named || !self.places.are_overall()) {
            return vec![create(fallback)];
        }

        let candidates = orders.into_iter().map(create);
        candidates
            .flat_map(|candidate| self.list_minimums(candidate, column, groups))
            .collect()
    }

    /// Gives a ranking the `min_ballots` with which nobody wins by giving up. If the rows may differ in their number of
    /// values for other reasons, such as penalties, also returns it without.
    fn list_minimums(
        &self,
        candidate: Candidate,
        column: &ColumnSurvey,
        groups: &RowGroups,
    ) -> Vec<Candidate> {
        let most = groups.iter().map(Vec::len).max().unwrap_or(1);
        let full = groups.iter().filter(|rows| rows.len() == most).count();
        // The first stage of a race has one time per row, and others follow.
        let is_stage = matches!(candidate.measure, Measure::Sum(_)) && column.has_times();
        if candidate.order.is_descending()
            || candidate.min_ballots.is_some()
            || (most == 1 && !is_stage)
        {
            return vec![candidate];
        }

        let needing = |count: usize| Candidate {
            min_ballots: u32::try_from(count).ok(),
            ..candidate.clone()
        };
        let is_series = self.survey.is_complete()
            && (full == groups.len() || (column.has_times() && 2 * full >= groups.len()));
        match candidate.measure {
            Measure::Sum(_) if is_series => vec![needing(most)],
            Measure::Sum(_) => vec![needing(most), needing(0)],
            Measure::Average(_)
                if column.has_times() && self.survey.is_complete() && full == groups.len() =>
            {
                vec![needing(most)]
            }
            _ => vec![candidate],
        }
    }
}
