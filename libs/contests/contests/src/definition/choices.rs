//! Listed values of a field: their earlier names, and several of them in one ballot.

mod index;

pub(super) use self::index::ChoiceIndex;
use super::{BallotField, FieldType};
use crate::spelling::is_same_text;

/// Separates the choices of a field with `max_choices`, in ballots and in the log.
pub const CHOICE_SEPARATOR: char = ';';

impl BallotField {
    /// Returns the listed value that a text means, in any spelling and under any earlier name.
    pub fn find_choice(&self, text: &str) -> Option<&str> {
        let values = self.field_type.values();
        let listed = values.iter().find(|value| *value == text);
        let listed = listed.or_else(|| values.iter().find(|value| is_same_text(value, text)));
        listed
            .or_else(|| self.find_new_name(text).filter(|new| values.contains(new)))
            .map(String::as_str)
    }

    /// Returns how the contest's file names a text: as a listed value, or as the new name of a typed text.
    pub fn find_current_name(&self, text: &str) -> Option<&str> {
        if self.is_typed() {
            self.typed.find_current_name(self, text)
        } else {
            self.find_choice(text)
        }
    }

    /// Returns the listed value that a client means: as [`Self::find_choice`], or the only one that differs in letter
    /// case or accents, or with `ignore_case` in spacing or quotes. Stored ballots must not be read by this rule,
    /// because a later value can change its answer.
    pub fn guess_choice(&self, text: &str) -> Option<&str> {
        let position = self.choice_index().guess(text, self.ignores_case)?;
        self.field_type.values().get(position).map(String::as_str)
    }

    /// Returns the only listed value that is this number, such as `1.50` for 1.5.
    pub fn find_numeric_choice(&self, number: f64) -> Option<&str> {
        let position = self.choice_index().find_number(number)?;
        self.field_type.values().get(position).map(String::as_str)
    }

    /// Returns the index of the listed values, as they were when the definition was parsed.
    pub(crate) fn choice_index(&self) -> &ChoiceIndex {
        &self.typed.choices
    }

    fn find_new_name(&self, text: &str) -> Option<&String> {
        self.renamed
            .iter()
            .find(|(old, _)| is_same_text(old, text))
            .map(|(_, new)| new)
    }

    /// Returns true if a text means a removed value, in any spelling and under any earlier name.
    pub fn is_removed(&self, text: &str) -> bool {
        if self.is_typed() {
            return self.typed.is_removed(self, text)
                || self
                    .find_current_name(text)
                    .is_some_and(|new| self.typed.is_removed(self, new));
        }
        self.removed
            .iter()
            .any(|removed| is_same_text(removed, text) || self.find_new_name(text) == Some(removed))
    }

    /// Returns the first name that a value had. It stays the same when the value is renamed.
    pub fn original_name<'a>(&'a self, value: &'a str) -> &'a str {
        self.renamed
            .iter()
            .find(|(_, new)| new == value)
            .map_or(value, |(old, _)| old)
    }

    /// Returns false if the names of this field would split the ballots of one choice of `earlier`, or count a ballot or
    /// a voter twice. `is_per` says that voters are limited for each choice, by its first name.
    pub(super) fn keeps_names_of(&self, earlier: &Self, is_per: bool) -> bool {
        let values = earlier.field_type.values();
        let mut kept: Vec<&str> = values
            .iter()
            .filter_map(|value| self.find_choice(value))
            .collect();
        kept.sort_unstable();
        let merges = kept.windows(2).any(|pair| pair[0] == pair[1]);
        let splits = earlier
            .renamed
            .iter()
            .any(|(old, new)| self.find_choice(old) != self.find_choice(new));
        let changes_origin = is_per
            && values.iter().any(|value| {
                self.find_choice(value)
                    .is_some_and(|now| self.original_name(now) != earlier.original_name(value))
            });
        let has_several = self.max_choices.is_some() || earlier.max_choices.is_some();
        !(splits || (has_several && merges) || changes_origin)
    }

    /// Gives listed values the names that commands have given them in an earlier revision. Returns true if that changes
    /// the field.
    pub(crate) fn keep_renames_of(&mut self, earlier: &Self) -> bool {
        let before = self.clone();
        let mut has_old_name = false;
        for (old, new) in &earlier.renamed {
            let is_known = self.find_choice(new).is_some() || self.is_removed(new);
            if let FieldType::Text { values, .. } = &mut self.field_type
                && let Some(value) = values.iter_mut().find(|value| !is_known && *value == old)
            {
                value.clone_from(new);
                for (_, current) in self
                    .renamed
                    .iter_mut()
                    .filter(|(_, current)| current == old)
                {
                    current.clone_from(new);
                }
                has_old_name = true;
            }
        }
        if !has_old_name && !self.renamed.is_empty() {
            return false;
        }

        // The earlier names come first, because the first one identifies a choice.
        let mut renamed = Vec::new();
        for (old, new) in &earlier.renamed {
            let Some(current) = self.find_choice(new) else {
                continue;
            };
            if self.find_choice(old).is_none_or(|own| own == current) {
                renamed.push((old.clone(), current.to_owned()));
            }
        }
        for pair in std::mem::take(&mut self.renamed) {
            if renamed.iter().all(|(old, _)| *old != pair.0) {
                renamed.push(pair);
            }
        }
        self.renamed = renamed;
        *self != before
    }

    /// Returns the choices in a ballot's text: the text itself, unless the field has `max_choices`.
    pub fn split_choices<'t>(&self, text: &'t str) -> impl Iterator<Item = &'t str> + use<'t> {
        text.splitn(
            if self.max_choices.is_some() {
                usize::MAX
            } else {
                1
            },
            CHOICE_SEPARATOR,
        )
    }

    /// Returns how many of its listed values one ballot can have.
    pub fn count_places(&self) -> usize {
        self.max_choices
            .unwrap_or(1)
            .min(self.field_type.values().len())
    }

    /// Returns a logged text of a ranked field for people, such as `1. Luna · 2. Sol`.
    pub fn format_order(&self, text: &str) -> String {
        let renamed = self.rename_choices(text);
        let places = self
            .split_choices(&renamed)
            .zip(1..)
            .filter(|(choice, _)| !choice.is_empty());
        Vec::from_iter(places.map(|(choice, place)| format!("{place}. {choice}"))).join(" · ")
    }

    /// Returns a logged text with the current name of each choice.
    pub fn rename_choices(&self, text: &str) -> String {
        let names: Vec<&str> = self
            .split_choices(text)
            .map(|one| self.find_current_name(one).unwrap_or(one))
            .collect();
        names.join(&CHOICE_SEPARATOR.to_string())
    }
}
