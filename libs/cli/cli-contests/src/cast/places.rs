//! Reads a ranked field from a table that has one column per place, such as `1st choice` or `Band 2`.

use std::sync::Arc;

use contests::{
    definition::{BallotField, CHOICE_SEPARATOR, MAX_VALUES, find_label},
    spelling::fold_accents,
};

use super::Fields;

/// The first places in words, in the languages of the voting pages.
const ORDINALS: [[&str; 2]; 10] = [
    ["first", "primera"],
    ["second", "segunda"],
    ["third", "tercera"],
    ["fourth", "cuarta"],
    ["fifth", "quinta"],
    ["sixth", "sexta"],
    ["seventh", "septima"],
    ["eighth", "octava"],
    ["ninth", "novena"],
    ["tenth", "decima"],
];
/// Words that say by themselves that a numbered column has a place.
const CHOICE_WORDS: [&str; 5] = ["choice", "preference", "rank", "opcion", "preferencia"];
/// Further words that a heading may have besides its number and the name of its field.
const FILLER_WORDS: [&str; 11] = [
    "st", "nd", "rd", "th", "a", "o", "ª", "º", "place", "pick", "puesto",
];

/// Column with one place of a ranked field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlaceColumn {
    /// Name of the field.
    pub field: String,
    /// From 1.
    pub place: usize,
    /// `None` without a contest.
    rules: Option<Arc<BallotField>>,
}

/// Returns the words of a heading before and after the place that it names last, and that place.
fn split_heading(heading: &str) -> Option<(Vec<String>, usize)> {
    let mut spaced = String::new();
    for character in fold_accents(heading) {
        if spaced.ends_with(|last: char| last.is_ascii_digit() != character.is_ascii_digit()) {
            spaced.push(' ');
        }
        spaced.push(if character.is_alphanumeric() {
            character
        } else {
            ' '
        });
    }

    let mut words = Vec::from_iter(spaced.split_whitespace().map(str::to_owned));
    let (at, place) = words
        .iter()
        .enumerate()
        .rev()
        .find_map(|(at, word)| Some((at, parse_ordinal(word)?)))?;
    words.remove(at);
    (1..=MAX_VALUES).contains(&place).then_some((words, place))
}

/// Parses a place that is written in words or in digits.
fn parse_ordinal(word: &str) -> Option<usize> {
    let in_words = ORDINALS.iter().position(|names| names.contains(&word));
    in_words
        .map(|position| position + 1)
        .or_else(|| word.parse().ok())
}

/// Returns the words that identify a field, without those that many fields share.
fn drop_common_words<'w>(words: impl IntoIterator<Item = &'w str>) -> String {
    let uncommon = words
        .into_iter()
        .filter(|word| !CHOICE_WORDS.contains(word) && !FILLER_WORDS.contains(word));
    Vec::from_iter(uncommon).join(" ")
}

impl PlaceColumn {
    /// Returns the column with this heading, if it names a place of one of these ranked fields. If there is only one, the
    /// heading need not name it.
    pub fn find(heading: &str, ranked: &[Arc<BallotField>]) -> Option<Self> {
        if ranked.is_empty() {
            return None;
        }
        let (words, place) = split_heading(heading)?;
        let wanted = drop_common_words(words.iter().map(String::as_str));

        let field = match ranked {
            [only] if wanted.is_empty() => only,
            _ => ranked.iter().find(|field| is_named(field, &wanted))?,
        };
        Some(Self {
            field: field.name.clone(),
            place,
            rules: Some(field.clone()),
        })
    }

    /// Returns the column for a file without a contest, if its heading has only a place and a word such as `choice`.
    pub fn guess(heading: &str) -> Option<Self> {
        let (words, place) = split_heading(heading)?;
        let says_so = words
            .iter()
            .any(|word| CHOICE_WORDS.contains(&word.as_str()));
        let is_plain = says_so && drop_common_words(words.iter().map(String::as_str)).is_empty();
        is_plain.then(|| Self {
            field: contests::templates::CHOICE_FIELD.to_owned(),
            place,
            rules: None,
        })
    }

    /// Puts a cell at its place in a ballot.
    ///
    /// # Errors
    /// If the cell has several choices, which would move the later ones.
    pub fn add_cell(&self, ballot: &mut Fields, cell: &str) -> Result<(), String> {
        let is_list = cell.contains(',')
            && self
                .rules
                .as_ref()
                .is_some_and(|field| field.guess_choice(cell).is_none());
        if is_list || cell.contains(CHOICE_SEPARATOR) {
            return Err(format!(
                "{}: expected one of its values at place {} [not_a_value]",
                self.field, self.place
            ));
        }

        let earlier = ballot
            .get(&self.field)
            .and_then(|order| order.as_str())
            .unwrap_or_default();
        let mut places = Vec::from_iter(earlier.split(CHOICE_SEPARATOR));
        places.resize(places.len().max(self.place), "");
        places[self.place - 1] = cell;
        let order = places.join(&CHOICE_SEPARATOR.to_string());
        ballot.insert(self.field.clone(), order.into());
        Ok(())
    }
}

/// Returns whether the name or the title of `field`, without its common words, is `wanted`.
fn is_named(field: &BallotField, wanted: &str) -> bool {
    [Some(&field.name), field.title.as_ref()]
        .into_iter()
        .flatten()
        .any(|label| {
            let label = String::from_iter(fold_accents(label));
            let own =
                drop_common_words(label.split(|character: char| !character.is_alphanumeric()));
            find_label(std::iter::once((own.trim(), None)), wanted).is_some()
        })
}
