//! Field with free text of which the standings know all values so far: the voter picks one of them, or types another
//! one.

use std::{collections::BTreeMap, ops::RangeInclusive};

use contests::definition::{BallotField, FieldType};
use maud::{Html, html};

use super::{
    VoteForm,
    inputs::{InputOption, render_options, typed_text},
    several::join_ticked,
};

#[cfg(test)]
mod tests;

/// Numbers of values that are worth a choice, and fit on a phone.
const CHOICE_SIZES: RangeInclusive<usize> = 2..=12;
/// End of the name of the input for another value. Names of fields have no dots.
const OTHER: &str = ".other";

/// Returns the values to pick from. `None` if there are too few or too many; then they are suggested while typing.
fn list_known_values<'a>(form: &'a VoteForm, field: &BallotField) -> Option<&'a [String]> {
    let known = form.choices.get(&field.name).map(Vec::as_slice)?;
    let is_required = !field.optional && !field.draw;
    (is_required && CHOICE_SIZES.contains(&known.len())).then_some(known)
}

/// Renders the values, and an input for another one. `None` if there are no values to pick from.
pub(super) fn render_known_values(form: &VoteForm, field: &BallotField) -> Option<Html> {
    let values = list_known_values(form, field)?;
    let name = field.name.as_str();
    let typed = typed_text(form, &field.name);
    let other = if values.iter().any(|value| value == typed) {
        ""
    } else {
        typed
    };

    let mut options: Vec<_> = values
        .iter()
        .map(|value| InputOption::of_text(value, typed))
        .collect();
    let label = html! { "another" };
    options.push(InputOption {
        value: String::new(),
        label,
        is_chosen: !other.is_empty(),
    });

    let max_length = match &field.field_type {
        FieldType::Text { max_length, .. } => Some(max_length),
        FieldType::Integer { .. } => None,
    };
    let input = html! {
        div.other {
            label for={ "f-" (name) "-other" } { "Another one" }
            input id={ "f-" (name) "-other" } type="text" name={ (name) (OTHER) } value=(other) maxlength=[max_length]
                autocomplete="off";
        }
    };

    Some(render_options(form, field, &options, "options", &input))
}

impl VoteForm {
    /// Returns the input of a form by field. The text for another value counts if no value was picked.
    pub fn collect_input(sent: Vec<(String, String)>) -> BTreeMap<String, String> {
        let (others, fields): (Vec<_>, Vec<_>) = join_ticked(sent)
            .into_iter()
            .partition(|(name, _)| name.ends_with(OTHER));
        let mut typed: BTreeMap<String, String> = fields.into_iter().collect();
        for (name, other) in others {
            let field = name.strip_suffix(OTHER).unwrap_or(&name);
            let picked = typed.entry(field.to_owned()).or_default();
            if picked.is_empty() {
                *picked = other;
            }
        }
        typed
    }
}
