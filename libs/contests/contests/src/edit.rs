//! Changes that organizers make without a file: rename, add and remove choices and typed texts, and copy a contest.

mod kept;
mod refusals;

use document::Problem;
pub use kept::Choice;

use crate::{
    definition::{
        BallotField, CHOICE_SEPARATOR, Definition, FieldType, MAX_TEXT_LENGTH, OpenPeriod,
    },
    spelling::is_same_text,
    templates::name_answer,
};

fn refuse(message: &str) -> Vec<Problem> {
    vec![Problem::error("not_a_value", message).at("choices")]
}

/// Trims a text that a ballot could have.
fn check_typed(text: &str) -> Result<&str, Vec<Problem>> {
    let is_possible = (1..=MAX_TEXT_LENGTH).contains(&text.trim().chars().count())
        && !text.trim().contains(char::is_control);
    if is_possible {
        Ok(text.trim())
    } else {
        Err(refuse(&format!(
            "expected 1 to {MAX_TEXT_LENGTH} characters on one line"
        )))
    }
}

impl Definition {
    /// Returns this contest with another title, and with new names for the values of one field, in their order. Names
    /// beyond the old values are added. Ballots for an earlier name keep counting, and a removed choice that is added
    /// again gets its ballots back.
    ///
    /// # Errors
    /// If the field has more values than `names`, or the result is no valid contest.
    pub fn rename(&self, title: &str, field: &str, names: &[String]) -> Result<Self, Vec<Problem>> {
        let mut changed = self.clone();
        title.clone_into(&mut changed.title);
        let position = self
            .field_position(field)
            .ok_or_else(|| refuse("the contest has no such field"))?;

        let field = &mut changed.fields[position];
        let FieldType::Text { values, .. } = &mut field.field_type else {
            return Err(refuse("the field has no choices"));
        };

        let names: Vec<String> = names.iter().map(|name| name.trim().to_owned()).collect();
        if names.len() < values.len() {
            return Err(refuse("expected a name for each choice"));
        }

        let old_names = std::mem::replace(values, names.clone());
        for (old, new) in old_names.iter().zip(&names).filter(|(old, new)| old != new) {
            let before = &self.fields[position];
            let belongs_to_other =
                before.is_removed(new) || before.find_choice(new).is_some_and(|known| known != old);
            if belongs_to_other {
                return Err(refuse(&format!(
                    "`{new}` is or was the name of another choice"
                )));
            }
            if field.max_choices.is_some() && new.contains(CHOICE_SEPARATOR) {
                return Err(refuse(&format!(
                    "`{new}` contains `;`, which separates the choices of a ballot"
                )));
            }

            field
                .renamed
                .iter_mut()
                .filter(|(_, current)| current == old)
                .for_each(|(_, current)| current.clone_from(new));
            if field.renamed.iter().all(|(known, _)| known != old) {
                field.renamed.push((old.clone(), new.clone()));
            }
        }

        field
            .removed
            .retain(|removed| !names.iter().any(|name| is_same_text(name, removed)));
        changed.check_edit()
    }

    /// Returns this contest with another name for a typed text. If that name has a row, the two become one. Renaming a
    /// text to itself takes an earlier rename back.
    ///
    /// # Errors
    /// If the field lists its values, one of the texts is removed, or the result is no valid contest.
    pub fn rename_text(&self, field: &str, old: &str, new: &str) -> Result<Self, Vec<Problem>> {
        let [old, new] = [check_typed(old)?, check_typed(new)?];
        self.edit_typed_field(field, |before, changed| {
            if before.is_removed(old) || before.is_removed(new) {
                return Err(refuse(
                    "a removed text cannot be renamed, or be a new name; restore it first",
                ));
            }

            let is_same =
                |one: &str, other: &str| before.to_comparable(one) == before.to_comparable(other);
            if old == new {
                changed
                    .renamed
                    .retain(|(earlier, _)| !is_same(earlier, old));
                return Ok(());
            }

            // Both rows get the new name, with all their earlier names.
            let merged = [old, new].map(|name| before.find_current_name(name).unwrap_or(name));
            for (_, current) in changed
                .renamed
                .iter_mut()
                .filter(|(_, current)| merged.contains(&current.as_str()))
            {
                new.clone_into(current);
            }

            for name in merged.into_iter().filter(|name| *name != new) {
                if changed
                    .renamed
                    .iter()
                    .all(|(earlier, _)| !is_same(earlier, name))
                {
                    changed.renamed.push((name.to_owned(), new.to_owned()));
                }
            }
            Ok(())
        })
    }

    /// Returns this contest with a typed text that was removed; without a text, the one that was removed last.
    ///
    /// # Errors
    /// If the field lists its values.
    pub fn restore_text(&self, field: &str, text: Option<&str>) -> Result<Self, Vec<Problem>> {
        self.edit_typed_field(field, |before, changed| {
            let Some(text) = text.map(str::trim) else {
                changed.removed.pop();
                return Ok(());
            };
            let names = [text, before.find_current_name(text).unwrap_or(text)];
            changed
                .removed
                .retain(|item| !names.iter().any(|name| before.hides_text(item, name)));
            Ok(())
        })
    }

    /// Changes a field without `values`. `edit` gets the field as it was, and the one to change.
    fn edit_typed_field(
        &self,
        field: &str,
        edit: impl FnOnce(&BallotField, &mut BallotField) -> Result<(), Vec<Problem>>,
    ) -> Result<Self, Vec<Problem>> {
        let position = self
            .field_position(field)
            .filter(|position| self.fields[*position].is_typed());
        let position =
            position.ok_or_else(|| refuse("the contest has no such field for typed texts"))?;
        let mut changed = self.clone();
        edit(&self.fields[position], &mut changed.fields[position])?;
        changed.check_edit()
    }

    /// Returns this contest without one listed value or typed text of a field. Its ballots stay in the log, but rankings
    /// leave it out. The definition keeps only the digests of a typed text and of its earlier names.
    ///
    /// # Errors
    /// If the field lists values but not this one or no other one, or the result is no valid contest.
    pub fn remove_choice(&self, field: &str, choice: &str) -> Result<Self, Vec<Problem>> {
        let mut changed = self.clone();
        let position = self
            .field_position(field)
            .ok_or_else(|| refuse("the contest has no such field"))?;

        if self.fields[position].is_typed() {
            let text = check_typed(choice)?;
            return self.edit_typed_field(field, |before, changed| {
                // `renamed` would keep the texts readable. If this one was joined with another row, that row stays.
                let is_text = |name: &str| before.to_comparable(name) == before.to_comparable(text);
                let pairs = changed
                    .renamed
                    .extract_if(.., |(old, new)| is_text(old) || is_text(new));
                let earlier: Vec<String> = pairs.map(|(old, _)| old).collect();

                for item in earlier
                    .iter()
                    .map(String::as_str)
                    .chain([text])
                    .map(|name| before.hash_removed_text(name))
                {
                    changed.removed.retain(|known| *known != item);
                    changed.removed.push(item);
                }
                Ok(())
            });
        }

        let listed = self.fields[position].find_choice(choice);
        let listed = listed.ok_or_else(|| refuse(&format!("`{choice}` is not a choice")))?;
        let field = &mut changed.fields[position];
        match &mut field.field_type {
            FieldType::Text { values, .. } if values.len() > 1 => {
                values.retain(|value| value != listed)
            }
            _ => return Err(refuse("the last choice cannot be removed")),
        }

        field.removed.push(listed.to_owned());
        changed.check_edit()
    }

    /// Returns a new contest with the same rules and the current choices, but without a schedule.
    ///
    /// # Errors
    /// If the name or the title is invalid.
    pub fn copy(&self, name: &str, title: &str) -> Result<Self, Vec<Problem>> {
        let mut copy = Self {
            name: name.to_owned(),
            title: title.to_owned(),
            open: OpenPeriod::default(),
            ..self.clone()
        };
        // Parts in other contests may still have rows with those names.
        if self.list_part_contests().is_empty() {
            for field in &mut copy.fields {
                field.renamed.clear();
                field.removed.clear();
            }
        }
        copy.check_edit()
    }

    fn check_edit(&self) -> Result<Self, Vec<Problem>> {
        self.reparse()
            .map_err(|problems| problems.into_iter().map(name_answer).collect())
    }
}
