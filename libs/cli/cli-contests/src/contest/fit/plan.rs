//! Chooses the fields and the rankings of a contest for a surveyed file.

use cli_base::{failure::Failure, ui::escape_controls};
use contests::{
    definition::{COMMON_FIELDS, Measure, find_label},
    spelling::fold_accents,
};

use super::{
    FileSurvey,
    column::{ColumnSurvey, FittingType},
};
use crate::options::{InitOptions, KindName, RankingOptions};

/// Longest name of a field that is made from a heading. Leaves room for a number, and for `average_` in a tally's name.
const MAX_NAME_LENGTH: usize = 29;

// Words of headings, in the languages of the voting pages. Earlier ones are better signs.

/// Those who are ranked.
const RANKED_WORDS: &str = "player jugador runner corredor driver piloto rider athlete atleta swimmer participant \
    participante student estudiante candidate candidato contestant name nombre movie film pelicula title titulo song \
    cancion to team equipo country pais nation noc";
/// Those who give scores, and occasions.
const UNRANKED_WORDS: &str =
    "from judge juez jury jurado user usuario voter votante date fecha timestamp round ronda";
/// Scores that add up.
const SUMMED_WORDS: &str =
    "points puntos pts total score puntaje puntuacion goals goles votes votos";
/// Scores of which the average matters.
const AVERAGED_WORDS: &str = "rating stars estrellas grade nota calificacion mark";
/// Times of which the shortest wins.
const TIME_WORDS: &str = "time tiempo duration duracion seconds segundos";
/// Places, of which the lowest wins.
const PLACE_WORDS: &str = "rank place position pos puesto lugar posicion";
/// Numbers that are no scores.
const LABEL_WORDS: &str =
    "id no nr number numero bib dorsal year ano age edad timestamp round ronda zip";

/// Field of the new contest.
pub struct FittedField<'a> {
    pub name: String,
    pub field_type: FittingType,
    pub column: &'a ColumnSurvey,
    pub is_personal: bool,
}

impl FittedField<'_> {
    /// Returns the position of the first of these words that its heading has.
    fn find_word(&self, words: &str) -> Option<usize> {
        let own = self.column.list_words();
        words
            .split(' ')
            .position(|word| own.iter().any(|own| own == word))
    }

    pub fn is_time(&self) -> bool {
        matches!(self.field_type, FittingType::Duration { .. })
    }

    fn is_place(&self) -> bool {
        let is_whole =
            matches!(self.field_type, FittingType::Number(number) if number.decimals == 0);
        is_whole && self.find_word(PLACE_WORDS).is_some() && !self.has_score_word()
    }

    fn has_score_word(&self) -> bool {
        self.find_word(SUMMED_WORDS)
            .or(self.find_word(AVERAGED_WORDS))
            .is_some()
    }

    /// Returns true for times, also as plain seconds, and for places.
    fn is_lower_better(&self) -> bool {
        self.is_time()
            || self.is_place()
            || (self.find_word(TIME_WORDS).is_some() && !self.has_score_word())
    }

    fn may_be_score(&self) -> bool {
        let has_word = self.has_score_word() || self.find_word(PLACE_WORDS).is_some();
        let is_label = self.find_word(LABEL_WORDS).is_some()
            || self.column.has_years()
            || self.column.numbers_rows();
        self.field_type.is_numeric() && !self.is_personal && (has_word || !is_label)
    }
}

/// Tally of the new contest. Numbers are positions of fields.
pub struct FittedTally {
    pub name: String,
    pub by: Vec<usize>,
    pub measure: Measure,
    pub is_ascending: bool,
    /// Number of keys that the file needs.
    pub keys: usize,
}

/// Fields and tallies of the new contest. The first tally is the board.
pub struct ContestPlan<'a> {
    pub fields: Vec<FittedField<'a>>,
    pub tallies: Vec<FittedTally>,
}

impl<'a> ContestPlan<'a> {
    pub fn new(survey: &'a FileSurvey, options: &InitOptions) -> Result<Self, Failure> {
        let mut plan = Self {
            fields: vec![],
            tallies: vec![],
        };
        for column in &survey.columns {
            let name = name_field(&column.heading, &plan.fields);
            let is_personal = column.is_personal();
            plan.fields.push(FittedField {
                name,
                field_type: column.find_type(false),
                column,
                is_personal,
            });
        }

        let asked = &options.ranking;
        let is_guessed = *asked == RankingOptions::default();
        if !is_guessed || options.kind == KindName::Scores {
            plan.add_board(asked, options.kind)?;
        }
        if is_guessed {
            plan.add_usual_tallies();
        }
        Ok(plan)
    }

    /// Adds the ranking that the user has asked for, and guesses what the options leave open.
    fn add_board(&mut self, asked: &RankingOptions, kind: KindName) -> Result<(), Failure> {
        let mut by = Vec::new();
        for columns in &asked.by {
            match self.find_field(columns) {
                Err(_) if columns.contains(',') => {
                    for column in columns.split(',') {
                        by.push(self.find_field(column.trim())?);
                    }
                }
                found => by.push(found?),
            }
        }

        let named = match (&asked.sum, &asked.average, &asked.best) {
            (Some(column), ..) => Some(Measure::Sum(self.find_field(column)?)),
            (_, Some(column), _) => Some(Measure::Average(self.find_field(column)?)),
            (.., Some(column)) => Some(Measure::Best(self.find_field(column)?)),
            _ => None,
        };
        let score = named
            .and_then(Measure::field)
            .or_else(|| (kind == KindName::Scores).then(|| self.guess_score(&by))?);
        if by.is_empty() {
            by.extend(if score.is_some() {
                self.guess_ranked(score)
            } else {
                self.list_usual_keys().first().copied()
            });
        }

        let (measure, is_lowest_best) = match (named, score) {
            (Some(Measure::Best(field)), _) => {
                (Measure::Best(field), self.fields[field].is_lower_better())
            }
            (Some(named), _) => (named, false),
            (None, Some(score)) => self.guess_measure(score, &by),
            (None, None) => (Measure::Count, false),
        };
        self.fit_measured(measure)?;
        self.add_tally(by, measure, asked.lowest || is_lowest_best);
        Ok(())
    }

    fn find_field(&self, column: &str) -> Result<usize, Failure> {
        let labels = self
            .fields
            .iter()
            .map(|field| (field.name.as_str(), Some(field.column.heading.as_str())));
        find_label(labels, column).ok_or_else(|| {
            let headings: Vec<&str> = self.fields.iter().map(|field| field.column.heading.as_str()).collect();
            let message = if COMMON_FIELDS.iter().any(|name| name.eq_ignore_ascii_case(column)) {
                format!("a column `{column}` identifies ballots, and cannot be ranked; give it another name")
            } else {
                let suggestion = document::format_suggestion(column, headings.iter().copied());
                format!("the file has no column `{column}`{suggestion}")
            };
            Failure::usage(escape_controls(&message))
                .hint(escape_controls(&format!("its columns are {}", headings.join(", "))))
        })
    }

    /// Gives the field of a measure a type that the measure accepts.
    fn fit_measured(&mut self, measure: Measure) -> Result<(), Failure> {
        let Some(position) = measure.field() else {
            return Ok(());
        };
        let field = &mut self.fields[position];
        let is_summed = !matches!(measure, Measure::Best(_));
        field.field_type = field.column.find_type(is_summed);

        let heading = &field.column.heading;
        let problem = match &field.field_type {
            FittingType::Number(number) if is_summed && !number.is_summable() => {
                format!(
                    "the numbers of `{heading}` are too large to add up; divide them, or use --best"
                )
            }
            FittingType::Number(_) | FittingType::Duration { .. } => return Ok(()),
            _ => {
                let reason = field.column.explain_lack_of_numbers();
                format!("`{heading}` cannot be the value of a ranking, because {reason}")
            }
        };
        Err(Failure::usage(escape_controls(&problem)))
    }

    /// Returns the column that looks most like a score, else the last numeric one.
    fn guess_score(&self, by: &[usize]) -> Option<usize> {
        let rate = |(_, field): &(usize, &FittedField<'_>)| {
            let score = field
                .find_word(SUMMED_WORDS)
                .or(field.find_word(AVERAGED_WORDS));
            match (
                score,
                field.is_time(),
                field.find_word(TIME_WORDS),
                field.find_word(PLACE_WORDS),
            ) {
                (Some(word), ..) => (0, word),
                (_, true, Some(_), _) => (1, 0),
                (_, true, ..) | (_, _, Some(_), _) => (2, 0),
                (.., None) => (3, 0),
                (.., Some(_)) => (4, 0),
            }
        };
        let fields = self.fields.iter().enumerate().rev();
        let candidates =
            fields.filter(|(position, field)| field.may_be_score() && !by.contains(position));
        candidates.min_by_key(rate).map(|(position, _)| position)
    }

    /// Returns the column that looks most like those who get the scores, else the first one with texts.
    fn guess_ranked(&self, score: Option<usize>) -> Option<usize> {
        let rate = |(_, field): &(usize, &FittedField<'_>)| {
            let has_other_role = field
                .find_word(UNRANKED_WORDS)
                .or(field.find_word(PLACE_WORDS))
                .is_some();
            let is_unlikely =
                field.is_personal || field.column.count_different() <= 1 || has_other_role;
            let is_numeric = field.field_type.is_numeric();
            let word = field
                .find_word(RANKED_WORDS)
                .filter(|_| !is_numeric || field.find_word(LABEL_WORDS).is_some());
            (is_unlikely, word.is_none(), is_numeric, word)
        };
        let candidates = self
            .fields
            .iter()
            .enumerate()
            .filter(|(position, _)| Some(*position) != score);
        candidates.min_by_key(rate).map(|(position, _)| position)
    }

    /// Returns what to do with several scores of one row, and true if the lowest wins.
    fn guess_measure(&self, score: usize, by: &[usize]) -> (Measure, bool) {
        let field = &self.fields[score];
        let is_summable = !matches!(field.column.find_type(true), FittingType::Number(number) if !number.is_summable());
        let has_one_each = by
            .iter()
            .any(|key| self.fields[*key].column.count_different() as u64 >= field.column.filled);

        let is_time = field.is_lower_better() && !field.is_place();
        let is_rating = field
            .find_word(AVERAGED_WORDS)
            .or(field.find_word(PLACE_WORDS))
            .is_some();
        let measure = if is_time || !is_summable || (field.is_place() && has_one_each) {
            Measure::Best(score)
        } else if is_rating && field.find_word(SUMMED_WORDS).is_none() {
            Measure::Average(score)
        } else {
            Measure::Sum(score)
        };
        (measure, field.is_lower_better())
    }

    /// Returns the texts that repeat, else the one with the fewest values. Personal data comes last.
    fn list_usual_keys(&self) -> Vec<usize> {
        let is_all_personal = self.fields.iter().all(|field| field.is_personal);
        let public = (0..self.fields.len())
            .filter(|position| is_all_personal || !self.fields[*position].is_personal);
        let texts = public.filter(|position| !self.fields[*position].field_type.is_numeric());

        let is_choice = |field: &FittedField<'_>| {
            field.column.has_repeats() || matches!(field.field_type, FittingType::Choices(_))
        };
        let mut repeated: Vec<usize> = texts
            .clone()
            .filter(|position| is_choice(&self.fields[*position]))
            .collect();
        // A column with a single value ranks nothing.
        repeated.sort_by_key(|position| self.fields[*position].column.count_different() == 1);
        if !repeated.is_empty() {
            return repeated;
        }

        let filled = texts.filter(|position| self.fields[*position].column.filled > 0);
        let fewest = filled.min_by_key(|position| self.fields[*position].column.count_different());
        Vec::from_iter(fewest.or_else(|| self.guess_ranked(None)))
    }

    /// Counts by each text that repeats, and averages each score by the first of them.
    fn add_usual_tallies(&mut self) {
        let keys = self.list_usual_keys();
        for key in &keys {
            self.add_tally(vec![*key], Measure::Count, false);
        }

        let Some(&first) = keys.first() else { return };
        for position in (0..self.fields.len()).filter(|position| *position != first) {
            let field = &self.fields[position];
            let is_summable =
                matches!(field.field_type, FittingType::Number(number) if number.is_summable());
            if is_summable && field.may_be_score() {
                self.add_tally(vec![first], Measure::Average(position), false);
            }
        }
    }

    /// Adds a tally unless its name is taken.
    fn add_tally(&mut self, by: Vec<usize>, measure: Measure, is_ascending: bool) {
        let name = match measure {
            Measure::Count => self.fields[by[0]].name.clone(),
            Measure::Sum(field) => format!("total_{}", self.fields[field].name),
            Measure::Average(field) => format!("average_{}", self.fields[field].name),
            Measure::Best(field) => format!("best_{}", self.fields[field].name),
        };
        if self.tallies.iter().all(|tally| tally.name != name) {
            self.tallies.push(FittedTally {
                name,
                by,
                measure,
                is_ascending,
                keys: 0,
            });
        }
    }
}

/// Returns a name that is made of the heading's letters and digits, and that no other field has.
fn name_field(heading: &str, others: &[FittedField<'_>]) -> String {
    let letters: String = fold_accents(heading).collect();
    let words: Vec<&str> = letters
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|w| !w.is_empty())
        .collect();
    let mut name = words.join("_");
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
        name.insert_str(0, "field_");
    }
    name.truncate(MAX_NAME_LENGTH);
    let name = name.trim_end_matches('_');
    let is_free = |name: &String| {
        !COMMON_FIELDS.contains(&name.as_str()) && others.iter().all(|f| f.name != *name)
    };
    let numbered = (2..).map(|number| format!("{name}_{number}"));
    [name.to_owned()]
        .into_iter()
        .chain(numbered)
        .find(is_free)
        .expect("there are more numbers than fields")
}
