//! Field in which a voter ticks several choices, or puts them in order.

use contests::definition::{BallotField, CHOICE_SEPARATOR};
use maud::{Html, html};

use super::{
    VoteForm,
    inputs::{describe_privacy, description_ids, render_faults, typed_text},
};

/// End of the name of a checkbox, or of the list for one place. Names of fields have no dots.
const TICKED: &str = ".ticked";

/// Renders one checkbox per choice, or one list per place. `None` if a ballot has one value in this field.
pub(super) fn render_several(form: &VoteForm, field: &BallotField) -> Option<Html> {
    let name = field.name.as_str();
    let values = field.field_type.values();
    let most = field.max_choices.map(|_| field.count_places())?;
    let ticked: Vec<&str> = field.split_choices(typed_text(form, name)).collect();

    Some(html! {
        fieldset id={ "f-" (name) } aria-describedby=[description_ids(form, name, true)] {
            legend { (form.definition.caption_field(name)) }
            p.hint id={ "h-" (name) } {
                @if field.is_ranked { "Put up to " (most) " in order, your favorite first. " } @else { "Pick up to " (most) ". " }
                @if field.draw { "If you pick none, Marea draws one at random. " } @else if field.optional { "Optional. " }
                (describe_privacy(form, name))
            }
            @if field.is_ranked {
                @for place in 1..=most {
                    label.place {
                        span { "Place " (place) }
                        select name={ (name) (TICKED) } {
                            option value="" { "–" }
                            @for value in values { option value=(value) selected[ticked.get(place - 1) == Some(&value.as_str())] { (value) } }
                        }
                    }
                }
            } @else {
                div.options {
                    @for value in values {
                        label {
                            input type="checkbox" name={ (name) (TICKED) } value=(value) checked[ticked.contains(&value.as_str())];
                            span { (value) }
                        }
                    }
                }
            }
            (render_faults(form, name))
        }
    })
}

/// Replaces the ticked checkboxes or the places of each field by one input with all choices.
pub(super) fn join_ticked(sent: Vec<(String, String)>) -> Vec<(String, String)> {
    let mut joined: Vec<(String, String)> = Vec::new();
    for (name, value) in sent {
        let field = name.strip_suffix(TICKED);
        // A browser sends the checkboxes of a field one after the other.
        match joined
            .last_mut()
            .filter(|(last, _)| Some(last.as_str()) == field)
        {
            Some((_, choices)) => {
                choices.push(CHOICE_SEPARATOR);
                choices.push_str(&value);
            }
            None => joined.push((field.unwrap_or(&name).to_owned(), value)),
        }
    }
    joined
}
