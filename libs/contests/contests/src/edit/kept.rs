//! Carries the edits of a contest over to a file that is applied again, and does not know them.

use document::Problem;

use crate::definition::{BallotField, Definition, FieldType};

#[cfg(test)]
mod tests;

/// A listed value of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Choice<'a> {
    /// Name of the field.
    pub field: &'a str,
    /// A name that the value has or had.
    pub value: &'a str,
}

impl Definition {
    /// Returns the listed values of all fields, under their current and earlier names.
    pub fn list_choice_names(&self) -> Vec<Choice<'_>> {
        let mut choices = Vec::new();
        for field in &self.fields {
            for value in field.field_type.values() {
                choices.extend(field.list_names(value).map(|value| Choice {
                    field: &field.name,
                    value,
                }));
            }
        }
        choices
    }

    /// Returns the listed values that an earlier revision did not know, not even as removed ones.
    pub fn list_new_choices(&self, earlier: &Self) -> Vec<Choice<'_>> {
        let mut choices = Vec::new();
        for field in &self.fields {
            let Some(before) = earlier.find_namesake(field) else {
                continue;
            };
            for value in field.field_type.values() {
                if !field.list_names(value).any(|name| before.mentions(name)) {
                    choices.push(Choice {
                        field: &field.name,
                        value,
                    });
                }
            }
        }
        choices
    }

    /// Returns this file with the renames and removals of an earlier revision, and with those of its choices that
    /// were added by a command. The notes say what was kept.
    ///
    /// # Errors
    /// If the result is no valid contest.
    pub fn keep_edits(
        &self,
        earlier: &Self,
        is_added: impl Fn(Choice<'_>) -> bool,
    ) -> Result<(Self, Vec<Problem>), Vec<Problem>> {
        let mut changed = self.clone();
        let mut notes = Vec::new();

        for field in &mut changed.fields {
            let Some(before) = earlier.find_namesake(field) else {
                continue;
            };
            let in_file = field.clone();
            match (field.has_values(), before.has_values()) {
                (true, true) => field.keep_choices_of(before, &is_added)?,
                (false, _) if field.is_typed() => field.keep_texts_of(before),
                _ => {}
            }
            notes.extend(field.describe_kept(&in_file));
        }

        if changed == *self {
            return Ok((changed, notes));
        }
        Ok((changed.reparse()?, notes))
    }

    pub(super) fn find_namesake(&self, field: &BallotField) -> Option<&BallotField> {
        self.fields.iter().find(|own| own.name == field.name)
    }
}

impl BallotField {
    pub(super) fn has_values(&self) -> bool {
        !self.field_type.values().is_empty()
    }

    /// Returns true if a name stands for a listed or a removed value.
    pub(super) fn mentions(&self, name: &str) -> bool {
        self.find_choice(name).is_some() || self.is_removed(name)
    }

    /// Returns the current and all earlier names of a value.
    fn list_names<'a>(&'a self, value: &'a str) -> impl Iterator<Item = &'a str> {
        let earlier = self.renamed.iter().filter(move |(_, new)| new == value);
        std::iter::once(value).chain(earlier.map(|(old, _)| old.as_str()))
    }

    fn edit_values(&mut self, edit: impl FnOnce(&mut Vec<String>)) {
        if let FieldType::Text { values, .. } = &mut self.field_type {
            edit(values);
        }
    }

    fn keep_choices_of(
        &mut self,
        earlier: &Self,
        is_added: impl Fn(Choice<'_>) -> bool,
    ) -> Result<(), Vec<Problem>> {
        let field = earlier.name.as_str();
        let added = earlier.field_type.values().iter().filter(|value| {
            earlier
                .list_names(value)
                .any(|value| is_added(Choice { field, value }))
        });

        // Removed choices are listed for a moment, so that they get their earlier names like all others.
        let missing: Vec<String> = added
            .chain(&earlier.removed)
            .filter(|value| !earlier.list_names(value).any(|name| self.mentions(name)))
            .cloned()
            .collect();
        self.edit_values(|values| values.extend(missing));
        self.keep_renames_of(earlier);
        self.keep_earlier_names_of(earlier);

        let mut removed = Vec::new();
        self.edit_values(|values| {
            removed.extend(values.extract_if(.., |value| earlier.is_removed(value)));
        });
        self.removed.extend(removed);
        // The same order gives the same revision.
        self.removed.sort_by_key(|value| {
            earlier
                .removed
                .iter()
                .position(|own| own == value)
                .unwrap_or(usize::MAX)
        });

        if self.has_values() {
            return Ok(());
        }
        let message =
            "all of these values were removed; restore one with `marea contest add-choice`";
        Err(vec![
            Problem::error("contradiction", message).at(format!("fields.{field}.values")),
        ])
    }

    /// Adds the earlier names that the file's own `renamed` lacks. They come first, because the first name identifies
    /// a choice.
    fn keep_earlier_names_of(&mut self, earlier: &Self) {
        let mut kept = Vec::new();
        for (old, new) in &earlier.renamed {
            let removed = self.removed.iter().find(|removed| *removed == new);
            let current = self.find_choice(new).or(removed.map(String::as_str));
            if let Some(current) = current
                && !self.mentions(old)
            {
                kept.push((old.clone(), current.to_owned()));
            }
        }
        if kept.is_empty() {
            return;
        }

        self.renamed.extend(kept);
        self.renamed.sort_by_key(|(old, _)| {
            let position = earlier.renamed.iter().position(|(own, _)| own == old);
            position.unwrap_or(usize::MAX)
        });
    }

    /// Keeps the edits of a field in which people now type their answers.
    fn keep_texts_of(&mut self, earlier: &Self) {
        if earlier.has_values() {
            for value in &earlier.removed {
                if !self.removed.contains(value) {
                    self.removed.push(value.clone());
                }
            }
        }
        self.keep_edits_of(earlier);

        for (old, new) in &earlier.renamed {
            let find_in_file = |name: &str| {
                let mut pairs = self.renamed.iter();
                let found =
                    pairs.find(|(own, _)| self.to_comparable(own) == self.to_comparable(name));
                found.map(|(_, new)| new.clone())
            };
            let current = find_in_file(new).unwrap_or_else(|| new.clone());
            if current == *old || find_in_file(old).is_some() {
                continue;
            }

            for (_, name) in self.renamed.iter_mut().filter(|(_, name)| name == old) {
                name.clone_from(&current);
            }
            self.renamed.push((old.clone(), current));
        }
    }

    /// Says how this field differs from its file. Names no removed text, which may be an insult.
    fn describe_kept(&self, in_file: &Self) -> Option<Problem> {
        let mut parts = Vec::new();
        for value in self.field_type.values() {
            if !self.list_names(value).any(|name| in_file.mentions(name)) {
                parts.push(format!("`{value}` stays a choice"));
            }
        }
        if self.removed.len() > in_file.removed.len() {
            parts.push("removed answers stay removed".to_owned());
        }
        if self.renamed.len() > in_file.renamed.len() {
            parts.push("earlier renames stay".to_owned());
        }
        if parts.is_empty() {
            return None;
        }

        let message = format!(
            "{}; `marea contest add-choice`, `remove-choice` and `rename` change that",
            parts.join(", ")
        );
        Some(Problem::warning("edits_kept", message).at(format!("fields.{}", self.name)))
    }
}
