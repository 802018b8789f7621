//! Lists the rankings that a file and the options allow. Only a single one may be used without asking.

mod scores;
mod votes;

use std::cmp::Reverse;

use cli_base::failure::Failure;
use contests::definition::Measure;

use super::{
    column::ColumnSurvey,
    places::Places,
    ranking::Candidate,
    request::{Request, refuse_personal},
    roles::Role,
    survey::FileSurvey,
};

/// Maximum number of rankings to choose from.
const MAX_CANDIDATES: usize = 9;
/// Maximum number of columns whose values are offered as the rows of a ranking, for scores and for counts.
const MAX_OFFERED_KEYS: usize = 2;
/// Maximum number of columns in the key of a tally.
const MAX_KEY_COLUMNS: usize = 4;

/// What a file and the options say about the ranking.
pub enum Proposal {
    /// Plain votes, which are counted by each of these columns.
    Votes(Vec<usize>),
    Certain(Candidate),
    /// The most likely ranking comes first.
    Doubtful(Vec<Candidate>),
}

/// A file with the roles of its columns.
pub struct ExaminedFile<'s> {
    pub survey: &'s FileSurvey,
    pub roles: Vec<Role>,
    pub places: Places,
}

impl<'s> ExaminedFile<'s> {
    pub fn new(survey: &'s FileSurvey) -> Self {
        let roles: Vec<Role> = survey.columns.iter().map(ColumnSurvey::find_role).collect();
        Self {
            survey,
            places: Places::find(survey, &roles),
            roles,
        }
    }

    pub fn list_columns(&self, role: Role) -> Vec<usize> {
        (0..self.roles.len())
            .filter(|column| self.roles[*column] == role)
            .collect()
    }

    fn column(&self, position: usize) -> &ColumnSurvey {
        &self.survey.columns[position]
    }

    fn is_unique(&self, by: &[usize]) -> bool {
        self.survey.group_rows(by).len() == self.survey.count_rows()
    }

    pub fn propose(&self, request: &Request) -> Result<Proposal, Failure> {
        let is_counted = request.measure == Some(Measure::Count);
        if is_counted || (request.measure.is_none() && self.has_plain_votes(request)) {
            return self.propose_count(request);
        }

        let keys = if request.by.is_empty() {
            self.list_keys(request)?
        } else {
            vec![request.by.clone()]
        };
        let mut rated = Vec::new();
        for (position, by) in keys.iter().enumerate() {
            let candidates = self.list_measures(by, request);
            rated.extend(
                candidates
                    .into_iter()
                    .map(|(doubt, candidate)| (doubt + position, candidate)),
            );
        }
        rated.sort_by_key(|(doubt, _)| *doubt);
        let mut candidates: Vec<Candidate> =
            rated.into_iter().map(|(_, candidate)| candidate).collect();

        // Without places or `--kind scores`, a column that recurs may be what people vote for.
        let mut counted = Vec::new();
        if request.measure.is_none()
            && (candidates.is_empty() || (request.has_votes && !self.places.are_overall()))
        {
            counted = self.list_counted_keys(request);
        }
        if counted.is_empty()
            && keys.len() == 1
            && let [only] = &candidates[..]
            && (request.measure.is_some() || self.needs_no_choice(only))
        {
            return Ok(Proposal::Certain(only.clone()));
        }

        if candidates.is_empty() && counted.is_empty() {
            counted = keys;
        }
        candidates.truncate(MAX_CANDIDATES - counted.len());
        candidates.extend(
            counted
                .into_iter()
                .map(|by| Candidate::count(by, request.order.unwrap_or_default())),
        );
        Ok(Proposal::Doubtful(candidates))
    }

    /// Returns true if a ranking merges neither namesakes nor divisions, and leaves nobody with a score without a place.
    fn needs_no_choice(&self, candidate: &Candidate) -> bool {
        let places = self.places.list_columns();
        let is_by_place = candidate
            .measure
            .field()
            .is_some_and(|column| places.contains(&column));
        let hides_scores =
            is_by_place && !self.places.rank_every_row() && self.roles.contains(&Role::Score);
        self.is_unique(&candidate.by)
            && (places.is_empty() || self.places.are_overall())
            && !hides_scores
    }

    /// Returns the columns that may name the rows of a ranking. If the most likely one names each row, only that one.
    fn list_keys(&self, request: &Request) -> Result<Vec<Vec<usize>>, Failure> {
        let mut columns = [Role::Text, Role::Identifier]
            .map(|role| self.list_columns(role))
            .concat();
        columns.retain(|column| request.measure.and_then(Measure::field) != Some(*column));
        if columns
            .iter()
            .any(|column| self.roles[*column] == Role::Text)
        {
            columns.retain(|column| self.roles[*column] == Role::Text);
        }
        if columns
            .iter()
            .any(|column| self.column(*column).count_different() > 1)
        {
            columns.retain(|column| {
                let own = self.column(*column);
                own.count_different() > 1 || own.has_part_of_name()
            });
        }
        columns.sort_by_key(|column| {
            let own = self.column(*column);
            (
                own.has_givers(),
                !own.has_name_word(),
                Reverse(own.count_different()),
            )
        });

        let mut keys: Vec<Vec<usize>> = columns.iter().map(|column| vec![*column]).collect();
        let mut parts: Vec<usize> = columns
            .into_iter()
            .filter(|column| self.column(*column).has_part_of_name())
            .collect();
        if (2..MAX_KEY_COLUMNS).contains(&parts.len()) {
            parts.sort_unstable();
            keys.retain(|by| !parts.contains(&by[0]));
            keys.insert(0, parts);
        }

        let first = keys.first().ok_or_else(|| self.explain_lack_of_names())?;
        let is_only =
            self.is_unique(first) || (self.places.are_overall() && request.measure.is_none());
        keys.truncate(if is_only { 1 } else { MAX_OFFERED_KEYS });
        Ok(keys)
    }

    fn explain_lack_of_names(&self) -> Failure {
        match self.list_columns(Role::Personal).first() {
            Some(column) => refuse_personal(self.column(*column)),
            None => Failure::usage(format!(
                "{} has no column of names or choices",
                self.survey.path
            ))
            .hint("name the column whose values are ranked: --by COLUMN"),
        }
    }
}
