//! Recognizes plain votes, and finds the columns by which rows may be counted.

use cli_base::failure::Failure;

use super::{ExaminedFile, MAX_OFFERED_KEYS, Proposal};
use crate::contest::fit::{
    column::FittingType, column_use::ColumnUse, ranking::Candidate, request::Request, roles::Role,
};

impl ExaminedFile<'_> {
    /// Returns true if no column looks like a result.
    pub(super) fn has_plain_votes(&self, request: &Request) -> bool {
        if self.places.are_overall() {
            return false;
        }
        let mut scores = [Role::Score, Role::Place]
            .map(|role| self.list_columns(role))
            .concat();
        scores.retain(|column| {
            !request.by.contains(column)
                && !(request.has_votes && self.column(*column).is_question())
        });
        if scores.is_empty() || self.roles.len() == 1 {
            return true;
        }

        let has_answers = request.has_votes
            && scores.iter().all(|column| {
                let own = self.column(*column);
                own.may_belong_to_votes()
                    && (self.roles[*column] == Role::Score || own.has_rating_word())
            });
        if !has_answers {
            return false;
        }

        // If no name recurs, or all have equally many rows, the numbers may be results.
        let first = self.list_columns(Role::Text).first().copied();
        let by = if request.by.is_empty() {
            Vec::from_iter(first)
        } else {
            request.by.clone()
        };
        if by.iter().any(|column| self.has_lists(*column)) {
            return true;
        }
        let groups = self.survey.group_rows(&by);
        let recurs = 4 * groups.len() <= 3 * self.survey.count_rows();
        let all_tie = groups.len() > 1 && groups.iter().all(|rows| rows.len() == groups[0].len());
        recurs && !all_tie
    }

    fn has_lists(&self, column: usize) -> bool {
        matches!(
            self.column(column).find_type(ColumnUse::Other),
            FittingType::Choices(_)
        )
    }

    /// Returns the columns of texts whose values recur.
    fn list_choice_columns(&self) -> Vec<usize> {
        let mut columns: Vec<usize> = (0..self.roles.len()).collect();
        columns.retain(|position| {
            let column = self.column(*position);
            self.roles[*position] != Role::Personal
                && !column.find_type(ColumnUse::Other).is_numeric()
                && (column.has_repeats() || self.has_lists(*position))
        });

        // A column with a single value ranks nothing, dates are seldom the question, and voters never are.
        columns.sort_by_key(|column| {
            (
                self.column(*column).count_different() == 1,
                self.roles[*column] != Role::Text,
                self.column(*column).has_givers(),
                !self.column(*column).has_choice_word(),
            )
        });
        columns
    }

    pub(super) fn list_counted_keys(&self, request: &Request) -> Vec<Vec<usize>> {
        if !request.by.is_empty() {
            return if self.is_unique(&request.by) {
                vec![]
            } else {
                vec![request.by.clone()]
            };
        }
        let mut columns = self.list_choice_columns();
        columns.retain(|column| {
            self.roles[*column] == Role::Text && self.column(*column).count_different() > 1
        });
        columns
            .into_iter()
            .take(MAX_OFFERED_KEYS)
            .map(|column| vec![column])
            .collect()
    }

    pub(super) fn propose_count(&self, request: &Request) -> Result<Proposal, Failure> {
        let mut choices = self.list_choice_columns();
        if choices.is_empty() {
            let public =
                (0..self.roles.len()).filter(|column| self.roles[*column] != Role::Personal);
            let fewest = public
                .filter(|column| self.column(*column).filled > 0)
                .min_by_key(|column| {
                    let own = self.column(*column);
                    (self.roles[*column] != Role::Text, own.count_different())
                });
            choices.push(fewest.ok_or_else(|| self.explain_lack_of_names())?);
        }

        let by = if request.by.is_empty() {
            vec![choices[0]]
        } else {
            request.by.clone()
        };
        let all_tie = self.survey.count_rows() > 1
            && self.is_unique(&by)
            && !by.iter().any(|column| self.has_lists(*column));
        let candidate = Candidate::count(by, request.order.unwrap_or_default());
        Ok(if all_tie && request.measure.is_none() {
            Proposal::Doubtful(vec![candidate])
        } else if request.by.is_empty() && request.order.is_none() {
            Proposal::Votes(choices)
        } else {
            Proposal::Certain(candidate)
        })
    }
}
