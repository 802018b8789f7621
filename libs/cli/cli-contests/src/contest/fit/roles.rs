//! Tells from its heading and its values what a column is for. The words are in the languages of the voting pages.

use contests::{decimal, definition::Order};

use super::{
    column::{ColumnSurvey, FittingType},
    column_use::ColumnUse,
};

/// Names of those who are ranked. They only decide which ranking is shown first, and what its rows are called.
const NAME_WORDS: &str = "name nombre player jugador runner corredor driver piloto rider athlete atleta swimmer \
    participant participante student estudiante candidate candidato contestant movie film pelicula title titulo song \
    cancion";
/// Parts of a name.
const NAME_PART_WORDS: &str =
    "first last given family firstname lastname forename surname nombre apellido apellidos";
/// Those who give scores.
const GIVER_WORDS: &str = "from judge juez jury jurado voter votante";
/// What people have voted for.
const CHOICE_WORDS: &str = "vote voto choice eleccion opcion";
/// Scores of which the highest wins.
const SCORE_WORDS: &str = "points puntos pts total score puntaje puntuacion goals goles votes votos grade nota \
    calificacion mark";
/// Scores that voters give with their vote.
const RATING_WORDS: &str = "rating stars estrellas";
/// Times of which the shortest wins.
const TIME_WORDS: &str = "time tiempo duration duracion seconds segundos elapsed";
/// Times of which the shortest or the longest may win.
const MINUTE_WORDS: &str = "minutes minutos mins secs";
/// Units of time.
const TIME_UNITS: &str = "ms s sec secs min mins minutes minutos h";
/// Amounts of which often the lowest wins.
const COST_WORDS: &str =
    "penalty penalties faults error errors errores loss strokes pace net official gun chip";
/// Places.
const PLACE_WORDS: &str = "place position pos pl plc puesto lugar posicion";
/// Places if they include 1, else ratings.
const RANK_WORDS: &str = "rank ranking rk overall";
/// Places that are not the result.
const EARLIER_WORDS: &str = "start starting grid previous prev last salida anterior";
/// Numbers that stand for somebody.
const IDENTIFIER_WORDS: &str = "id no nr number numero bib dorsal";
/// Numbers and times that are neither scores nor names.
const DETAIL_WORDS: &str =
    "year ano age edad timestamp date fecha hora sent submitted round ronda stage etapa zip";
/// Highest number that a vote has as its rating, or as an answer such as the number of guests.
const MAX_RATING: f64 = 10.0;
/// Most words of a heading that is no question.
const MAX_LABEL_WORDS: usize = 5;
/// Most times or texts with digits that people vote for, such as the dates of a meeting.
const MAX_NUMERIC_CHOICES: usize = 12;
/// Longest ending of an ordinal number, such as `st`.
const MAX_ENDING_LENGTH: usize = 2;

/// Purpose of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// E-mail addresses or telephone numbers.
    Personal,
    /// The file's own result.
    Place,
    /// Values by which rows may be ranked. Some of its cells may prevent that.
    Score,
    /// Numbers of participants.
    Identifier,
    /// Names or choices.
    Text,
    /// Dates, ages and the like.
    Detail,
}

impl ColumnSurvey {
    fn has_word(&self, words: &str) -> bool {
        !self.is_question()
            && words
                .split(' ')
                .any(|word| self.words.iter().any(|own| own == word))
    }

    /// Returns true if the heading is the question of a form. Its words say nothing about the answers.
    pub fn is_question(&self) -> bool {
        self.words.len() > MAX_LABEL_WORDS || self.heading.ends_with('?')
    }

    pub fn find_role(&self) -> Role {
        if self.is_personal() {
            return Role::Personal;
        }
        if self.has_places() {
            return Role::Place;
        }
        if self.filled == 0 || self.has_dates() {
            return Role::Detail;
        }

        let is_named_score = self.has_score_word();
        if !self.is_mostly_numeric() {
            // Results such as `3h 54m` or `+1 lap`.
            let has_digits =
                self.is_mostly(|cell| cell.contains(|character: char| character.is_ascii_digit()));
            return if is_named_score && has_digits {
                Role::Score
            } else if has_digits && self.has_word(DETAIL_WORDS) {
                Role::Detail
            } else {
                Role::Text
            };
        }

        if is_named_score {
            Role::Score
        } else if self.has_word(IDENTIFIER_WORDS) {
            Role::Identifier
        } else if self.has_word(DETAIL_WORDS) || self.has_years() || self.numbers_rows() {
            Role::Detail
        } else if self.has_mixed_units() && self.has_repeats() {
            // Classes such as `5A` and `5B`.
            Role::Text
        } else {
            Role::Score
        }
    }

    fn has_places(&self) -> bool {
        let is_named = self.has_word(PLACE_WORDS)
            || (self.has_word(RANK_WORDS)
                && (0..self.count_cells()).any(|row| parse_place(self.read_cell(row)) == Some(1)));
        is_named
            && !self.has_score_word()
            && !self.has_word(EARLIER_WORDS)
            && self.is_mostly(|cell| parse_place(cell).is_some())
    }

    fn has_dates(&self) -> bool {
        self.is_mostly(|cell| {
            let has_three_parts = ['-', '/', '.']
                .iter()
                .any(|mark| cell.matches(*mark).count() >= 2);
            has_three_parts && cell.starts_with(|character: char| character.is_ascii_digit())
        }) && !self.is_mostly_numeric()
    }

    /// Returns true if all values look like years.
    fn has_years(&self) -> bool {
        let mut cells = (0..self.count_cells())
            .map(|row| self.read_cell(row))
            .filter(|cell| !cell.is_empty());
        cells.all(|cell| {
            cell.parse()
                .is_ok_and(|year: u32| (1_900..=2_100).contains(&year))
        })
    }

    /// Returns true if the heading says that the column has scores or times.
    pub fn has_score_word(&self) -> bool {
        [SCORE_WORDS, RATING_WORDS, TIME_WORDS]
            .iter()
            .any(|words| self.has_word(words))
    }

    pub fn has_rating_word(&self) -> bool {
        self.has_word(RATING_WORDS) || self.has_word(RANK_WORDS)
    }

    pub fn has_name_word(&self) -> bool {
        self.has_word(NAME_WORDS) || self.has_word(NAME_PART_WORDS)
    }

    pub fn has_part_of_name(&self) -> bool {
        self.has_word(NAME_PART_WORDS)
    }

    pub fn has_choice_word(&self) -> bool {
        self.has_word(CHOICE_WORDS)
    }

    pub fn has_givers(&self) -> bool {
        self.has_word(GIVER_WORDS)
    }

    /// Returns true for times, also as plain numbers.
    pub fn has_times(&self) -> bool {
        let has_unit = self
            .find_unit()
            .is_some_and(|unit| TIME_UNITS.split(' ').any(|known| known == unit));
        self.has_clock || has_unit || self.has_word(TIME_WORDS) || self.has_word(MINUTE_WORDS)
    }

    /// Returns true if the values may be a voter's answers: a rating, a few guests, or a choice such as `5 km`.
    pub fn may_belong_to_votes(&self) -> bool {
        let FittingType::Number(number) = self.find_type(ColumnUse::Other) else {
            return self.has_repeats()
                && self.count_different() <= MAX_NUMERIC_CHOICES
                && !self.has_word(SCORE_WORDS);
        };

        let is_small = self
            .list_numbers()
            .iter()
            .flatten()
            .all(|number| number.abs() <= MAX_RATING);
        is_small && (self.has_rating_word() || (number.decimals == 0 && !self.has_score_word()))
    }

    /// Returns which value wins, if the column leaves no doubt. Times that are added up may be those of a race, or hours
    /// of work. `is_named` is true if the user has chosen the column.
    pub fn find_order(&self, is_best: bool, is_named: bool) -> Option<Order> {
        if self.has_times() {
            let is_plain =
                self.has_clock || (self.has_word(TIME_WORDS) && !self.has_word(SCORE_WORDS));
            return (is_best && is_plain).then_some(Order::Ascending);
        }
        if self.has_word(COST_WORDS) {
            return None;
        }
        (is_named || self.has_score_word()).then_some(Order::Descending)
    }
}

/// Reads a place such as `2`, `2.`, `2nd`, `=2`, `T2` or `2 / 35`. Timing programs write 0 for no place.
pub fn parse_place(cell: &str) -> Option<u64> {
    if let Some(number) = decimal::parse_typed(cell, 0) {
        return u64::try_from(number).ok().filter(|place| *place > 0);
    }

    let cell = cell.trim_start_matches(['=', 'T', '#']);
    let ending = cell.trim_start_matches(|character: char| character.is_ascii_digit());
    let place = cell[..cell.len() - ending.len()].parse().ok()?;

    let ending = ending.trim_start();
    let is_ordinal = ending.chars().count() <= MAX_ENDING_LENGTH
        && ending
            .chars()
            .all(|character| character.is_alphabetic() || ".=°".contains(character));
    let is_place = is_ordinal || ending.starts_with('/');
    (is_place && place > 0).then_some(place)
}
