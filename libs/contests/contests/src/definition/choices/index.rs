//! Finds the listed value that a client means, in a time that does not depend on the number of values.

use std::collections::HashMap;

use unicode_normalization::char::is_combining_mark;

use crate::{
    definition::BallotField,
    spelling::{
        fold_accents, fold_letters, fold_typed, is_invisible, is_same_text, limit_spelling,
        straighten_quotes,
    },
};

/// Current, earlier and removed names of the values of a field. Positions are those of its `values`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ChoiceIndex {
    exact: HashMap<String, usize>,
    /// Names by their [outline](outline_name), current ones first.
    similar: HashMap<String, Vec<ChoiceName>>,
    /// Names that are numbers, by their bits; `None` if a number means a removed value, or several values.
    numbers: HashMap<u64, Option<usize>>,
    longest_bytes: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct ChoiceName {
    text: String,
    /// `None` if its value is removed.
    position: Option<usize>,
}

impl ChoiceIndex {
    pub(crate) fn new(field: &BallotField) -> Self {
        let mut index = Self::default();
        for (position, value) in field.field_type.values().iter().enumerate() {
            index.exact.insert(value.clone(), position);
            index.add_name(value, Some(position));
        }
        for (old, new) in &field.renamed {
            index.add_name(old, index.find_exact(new));
        }
        for removed in &field.removed {
            index.add_name(removed, None);
        }
        index
    }

    fn add_name(&mut self, name: &str, position: Option<usize>) {
        self.longest_bytes = self.longest_bytes.max(name.len());
        let similar = self.similar.entry(outline_name(name)).or_default();
        similar.push(ChoiceName {
            text: name.to_owned(),
            position,
        });

        if let Ok(number) = name.parse() {
            let known = self.numbers.entry(to_bits(number)).or_insert(position);
            if *known != position {
                *known = None;
            }
        }
    }

    /// Returns the value that is this text.
    pub(crate) fn find_exact(&self, text: &str) -> Option<usize> {
        self.exact.get(text).copied()
    }

    /// Returns the value that [`BallotField::find_choice`] finds.
    pub(crate) fn find_spelling(&self, text: &str) -> Option<usize> {
        self.find_exact(text)
            .or_else(|| find_same_text(self.list_similar(text), text))
    }

    /// Returns the value that [`BallotField::guess_choice`] describes.
    pub(crate) fn guess(&self, text: &str, ignores_case: bool) -> Option<usize> {
        if let Some(position) = self.find_exact(text) {
            return Some(position);
        }
        let names = self.list_similar(text);
        if let Some(position) = find_same_text(names, text) {
            return Some(position);
        }

        let rules: [&dyn Fn(&str) -> bool; 3] = [
            &|name| {
                fold_letters(name).eq(fold_letters(text))
                    || fold_accents(name).eq(fold_letters(text))
            },
            &|name| fold_accents(name).eq(fold_accents(text)),
            &|name| {
                ignores_case
                    && fold_typed(&straighten_quotes(name)) == fold_typed(&straighten_quotes(text))
            },
        ];
        // The first rule that any name fits decides, even if it fits several values or a removed one.
        for fits in rules {
            let mut found = names.iter().filter(|name| fits(&name.text));
            if let Some(first) = found.next() {
                let is_unique = found.all(|other| other.position == first.position);
                return if is_unique { first.position } else { None };
            }
        }
        None
    }

    /// Returns the only value that is this number.
    pub(crate) fn find_number(&self, number: f64) -> Option<usize> {
        *self.numbers.get(&to_bits(number))?
    }

    fn list_similar(&self, text: &str) -> &[ChoiceName] {
        if text.len() > limit_spelling(self.longest_bytes) {
            return &[];
        }
        self.similar
            .get(&outline_name(text))
            .map_or(&[], Vec::as_slice)
    }
}

fn find_same_text(names: &[ChoiceName], text: &str) -> Option<usize> {
    names
        .iter()
        .find(|name| is_same_text(&name.text, text))?
        .position
}

/// Returns a text that all spellings of a name share, under every rule. Different names may share it, too.
fn outline_name(name: &str) -> String {
    if name.is_ascii() {
        let mut outline = name.to_ascii_lowercase();
        outline.retain(|character| !character.is_whitespace());
        return outline;
    }

    let letters: String = fold_letters(name)
        .filter(|character| !is_blank(*character))
        .collect();
    straighten_quotes(&letters).into_owned()
}

fn is_blank(character: char) -> bool {
    character.is_whitespace() || is_invisible(character) || is_combining_mark(character)
}

fn to_bits(number: f64) -> u64 {
    // The sum turns -0 into 0.
    (number + 0.0).to_bits()
}
