//! Changes that organizers make without a file: rename, add and remove choices, and copy a contest.

use document::Problem;

use crate::{
    definition::{CHOICE_SEPARATOR, Definition, FieldType, OpenPeriod},
    spelling::is_same_text,
    templates::name_answer,
};

fn refuse(message: &str) -> Vec<Problem> {
    vec![Problem::error("not_a_value", message).at("choices")]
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
        let position = self.field_position(field).ok_or_else(|| refuse("the contest has no such field"))?;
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
            let belongs_to_other = before.is_removed(new) || before.find_choice(new).is_some_and(|known| known != old);
            if belongs_to_other || (field.max_choices.is_some() && new.contains(CHOICE_SEPARATOR)) {
                return Err(refuse(&format!("`{new}` is or was the name of another choice, or contains `;`")));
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
        field.removed.retain(|removed| !names.iter().any(|name| is_same_text(name, removed)));
        changed.check_edit()
    }

    /// Returns this contest without one value of a field. Its ballots stay in the log, but rankings leave it out.
    ///
    /// # Errors
    /// If the field does not list the value or no other one, or the result is no valid contest.
    pub fn remove_choice(&self, field: &str, choice: &str) -> Result<Self, Vec<Problem>> {
        let mut changed = self.clone();
        let position = self.field_position(field).ok_or_else(|| refuse("the contest has no such field"))?;
        let listed = self.fields[position].find_choice(choice);
        let listed = listed.ok_or_else(|| refuse(&format!("`{choice}` is not a choice")))?;
        let field = &mut changed.fields[position];
        match &mut field.field_type {
            FieldType::Text { values, .. } if values.len() > 1 => values.retain(|value| value != listed),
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
        let mut copy =
            Self { name: name.to_owned(), title: title.to_owned(), open: OpenPeriod::default(), ..self.clone() };
        for field in &mut copy.fields {
            field.renamed.clear();
            field.removed.clear();
        }
        copy.check_edit()
    }

    fn check_edit(&self) -> Result<Self, Vec<Problem>> {
        self.reparse().map_err(|problems| problems.into_iter().map(name_answer).collect())
    }
}
