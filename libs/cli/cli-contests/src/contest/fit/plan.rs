//! Makes the fields and the tallies of a contest for a surveyed file and a chosen ranking.

use cli_base::failure::Failure;
use contests::definition::{Measure, Order};

use super::{
    candidates::ExaminedFile,
    column::{ColumnSurvey, FittingType},
    column_use::ColumnUse,
    field_names::name_fields,
    objections::{check_choices, check_values},
    ranking::Candidate,
    roles::Role,
};

/// Field of the new contest.
pub struct FittedField<'a> {
    pub name: String,
    pub field_type: FittingType,
    pub column: &'a ColumnSurvey,
    pub is_personal: bool,
}

impl FittedField<'_> {
    pub fn is_ranked(&self) -> bool {
        self.column.is_ranked(&self.field_type)
    }
}

/// Tally of the new contest.
pub struct FittedTally {
    pub name: String,
    pub ranking: Candidate,
    /// Name of the tally that breaks its ties.
    pub then: Option<String>,
    /// Number of keys that the file needs.
    pub keys: usize,
}

/// Fields and tallies of the new contest. The first tally is the board.
pub struct ContestPlan<'a> {
    pub fields: Vec<FittedField<'a>>,
    pub tallies: Vec<FittedTally>,
}

impl<'a> ContestPlan<'a> {
    fn without_tallies(file: &ExaminedFile<'a>) -> Self {
        let columns = file.survey.columns.iter().zip(&file.roles);
        let fields =
            name_fields(file.survey)
                .into_iter()
                .zip(columns)
                .map(|(name, (column, role))| FittedField {
                    name,
                    field_type: column.find_type(ColumnUse::Other),
                    column,
                    is_personal: *role == Role::Personal,
                });
        Self {
            fields: fields.collect(),
            tallies: vec![],
        }
    }

    /// Plans a contest with one ranking.
    ///
    /// # Errors
    /// If the ranking would be wrong for this file.
    pub fn for_ranking(file: &ExaminedFile<'a>, ranking: &Candidate) -> Result<Self, Failure> {
        let survey = file.survey;
        let keys = survey.group_rows(&ranking.by);
        for column in &ranking.by {
            check_choices(&survey.columns[*column])?;
        }
        check_values(file, ranking, &keys)?;
        let tie_breaker = file.places.check(survey, ranking, &keys)?;

        let mut plan = Self::without_tallies(file);
        plan.add_tally(ranking.clone());
        if let Some(places) = tie_breaker {
            let by = ranking.by.clone();
            plan.add_tally(Candidate {
                by,
                measure: Measure::Best(places),
                order: Order::Ascending,
                min_ballots: None,
            });
            plan.tallies[0].then = plan.tallies.get(1).map(|tally| tally.name.clone());
        }
        Ok(plan)
    }

    /// Plans a contest that counts by each of these columns, and averages each rating by the first of them.
    pub fn for_votes(file: &ExaminedFile<'a>, choices: &[usize]) -> Result<Self, Failure> {
        let mut plan = Self::without_tallies(file);
        for column in choices {
            check_choices(&file.survey.columns[*column])?;
            plan.add_tally(Candidate::count(vec![*column], Order::Descending));
        }

        for column in [Role::Score, Role::Place]
            .map(|role| file.list_columns(role))
            .concat()
        {
            let is_summable = matches!(plan.fields[column].field_type, FittingType::Number(number) if number.is_summable());
            if is_summable && column != choices[0] && !plan.fields[choices[0]].is_ranked() {
                let count = Candidate::count(vec![choices[0]], Order::Descending);
                plan.add_tally(Candidate {
                    measure: Measure::Average(column),
                    ..count
                });
            }
        }
        Ok(plan)
    }

    /// Adds a tally unless its name is taken, and gives its field a type that it accepts.
    fn add_tally(&mut self, ranking: Candidate) {
        let name = match ranking.measure {
            Measure::Count => self.fields[ranking.by[0]].name.clone(),
            Measure::Sum(field) => format!("total_{}", self.fields[field].name),
            Measure::Average(field) => format!("average_{}", self.fields[field].name),
            Measure::Best(field) => format!("best_{}", self.fields[field].name),
        };
        if self.tallies.iter().any(|tally| tally.name == name) {
            return;
        }

        if let Some(position) = ranking.measure.field() {
            let field = &mut self.fields[position];
            field.field_type = field
                .column
                .find_type(ColumnUse::of_measure(ranking.measure));
        }
        self.tallies.push(FittedTally {
            name,
            ranking,
            then: None,
            keys: 0,
        });
    }
}
