//! Inputs of the voting form: choices and stars to pick where the values are known, otherwise texts and numbers.

use contests::{
    decimal,
    definition::{BallotField, FieldType, MAX_INTEGER},
};
use maud::{Html, html};

use super::{VoteForm, format_count, problem_text, render_message};

/// Maximum number of `values` that are shown as buttons. More become a drop-down list.
const MAX_VISIBLE_OPTIONS: usize = 8;
/// Highest number of stars. Scales from 1 to at most this number are shown as stars.
const MAX_STARS: i64 = 10;
/// Value of "by lot" in a drop-down list. It counts as missing, but browsers would refuse an empty one in a required list.
const BY_LOT: &str = " ";

/// Value that a voter can pick.
pub(super) struct InputOption {
    pub value: String,
    pub label: Html,
    pub is_chosen: bool,
}

impl InputOption {
    /// Creates an option for a text, which is chosen if the voter picked it before.
    pub(super) fn of_text(value: &str, typed: &str) -> Self {
        Self {
            value: value.to_owned(),
            label: html! { (value) },
            is_chosen: value == typed,
        }
    }
}

/// Renders a field with its label, its hint and its problems.
pub(super) fn render_field(form: &VoteForm, field: &BallotField) -> Html {
    if let Some(stars) = list_stars(form, field) {
        return render_options(form, field, &stars, "options stars", &html! {});
    }

    match &field.field_type {
        FieldType::Text { values, .. } if (1..=MAX_VISIBLE_OPTIONS).contains(&values.len()) => {
            let typed = typed_text(form, &field.name);
            let options: Vec<_> = values
                .iter()
                .map(|value| InputOption::of_text(value, typed))
                .collect();
            render_options(form, field, &options, "options", &html! {})
        }
        _ => {
            let hint = field_hint(form, field);
            render_labeled(
                form,
                &field.name,
                &hint,
                &render_input(form, field, !hint.is_empty()),
            )
        }
    }
}

/// Returns one option per star if the field is a scale from 1. Returns `None` if the user sent something else, which is
/// then shown in a number field.
fn list_stars(form: &VoteForm, field: &BallotField) -> Option<Vec<InputOption>> {
    let FieldType::Integer {
        min: 1,
        max: max @ 2..=MAX_STARS,
    } = field.field_type
    else {
        return None;
    };

    let typed = typed_text(form, &field.name);
    if field.decimals > 0
        || field.is_duration
        || (!typed.is_empty()
            && !typed
                .parse::<i64>()
                .is_ok_and(|stars| (1..=max).contains(&stars)))
    {
        return None;
    }

    let stars = (1..=max).map(|number| InputOption {
        value: number.to_string(),
        label: html! { span.star aria-hidden="true" { "★" } (number) },
        is_chosen: typed == number.to_string(),
    });
    Some(stars.collect())
}

pub(super) fn typed_text<'a>(form: &'a VoteForm, name: &str) -> &'a str {
    form.typed.get(name).map_or("", |text| text.trim())
}

/// Renders options to pick from, and the markup `below` them.
pub(super) fn render_options(
    form: &VoteForm,
    field: &BallotField,
    options: &[InputOption],
    class: &str,
    below: &Html,
) -> Html {
    let name = field.name.as_str();
    let hint = describe_privacy(form, name);
    let typed = typed_text(form, name);
    let required = !field.optional || field.draw;
    let invalid = form.faults_of(name).next().map(|_| "true");

    let label = html! { @if field.draw { "by lot" } @else { "none" } };
    // A judge who overlooks the field must not draw a winner, so "by lot" is chosen only if the judge has picked it.
    let is_chosen = typed.is_empty() && (!field.draw || form.typed.contains_key(name));
    let missing = InputOption {
        value: String::new(),
        label,
        is_chosen,
    };
    let all = options
        .iter()
        .chain((field.optional || field.draw).then_some(&missing));

    html! {
        fieldset role="radiogroup" aria-invalid=[invalid] aria-describedby=[description_ids(form, name, !hint.is_empty())] {
            legend { (form.definition.caption_field(name)) }
            @if !hint.is_empty() { p.hint id={ "h-" (name) } { (hint) } }
            div class=(class) {
                @for (number, option) in all.enumerate() {
                    // Links to the field lead to its first option.
                    @let id = if number == 0 { format!("f-{name}") } else { format!("f-{name}-{number}") };
                    label for=(id) {
                        input id=(id) type="radio" name=(name) value=(option.value) checked[option.is_chosen] required[required];
                        span { (option.label) }
                    }
                }
            }
            (below)
            (render_faults(form, name))
        }
    }
}

/// Renders an input with its label, its hint and its problems.
pub(super) fn render_labeled(form: &VoteForm, name: &str, hint: &str, input: &Html) -> Html {
    html! {
        div {
            label for={ "f-" (name) } { (form.definition.caption_field(name)) }
            @if !hint.is_empty() { p.hint id={ "h-" (name) } { (hint) } }
            (input)
            (render_faults(form, name))
        }
    }
}

pub(super) fn render_faults(form: &VoteForm, name: &str) -> Html {
    html! {
        @if form.faults_of(name).next().is_some() {
            p.bad id={ "e-" (name) } { @for fault in form.faults_of(name) { (render_message(problem_text(fault))) " " } }
        }
    }
}

fn field_hint(form: &VoteForm, field: &BallotField) -> String {
    let mut parts = Vec::new();
    if field.is_duration {
        parts.push("A time, such as 24:43, 1:07:45 or 58.31.".to_owned());
    } else if let FieldType::Integer { min, max } = field.field_type {
        let number = match field.decimals {
            0 => "A whole number".to_owned(),
            decimals => format!("A number with up to {}", format_count(decimals, "decimal")),
        };
        let (min, max) = explicit_bounds(min, max);
        let format = |units| decimal::format(units, field.decimals);
        match (min.map(format), max.map(format)) {
            (Some(min), Some(max)) => parts.push(format!("{number} from {min} to {max}.")),
            (Some(min), None) => parts.push(format!("{number}, {min} or more.")),
            (None, Some(max)) => parts.push(format!("{number}, {max} or less.")),
            (None, None) => parts.push(format!("{number}.")),
        }
    }

    if form
        .choices
        .get(&field.name)
        .is_some_and(|choices| !choices.is_empty())
    {
        parts.push("Pick one from the list, or type another.".to_owned());
    }
    if field.draw {
        parts.push("With “by lot”, Marea draws a value at random.".to_owned());
    } else if field.optional {
        parts.push("Optional.".to_owned());
    }

    parts.push(describe_privacy(form, &field.name).to_owned());
    parts.join(" ").trim_end().to_owned()
}

/// Explains that the log hides a field; empty if it does not.
pub(super) fn describe_privacy(form: &VoteForm, name: &str) -> &'static str {
    if form.definition.is_hidden(name) {
        "The public log does not show it."
    } else {
        ""
    }
}

/// Returns the bounds in the definition; the widest possible ones are defaults.
fn explicit_bounds(min: i64, max: i64) -> (Option<i64>, Option<i64>) {
    (
        Some(min).filter(|min| *min > -MAX_INTEGER),
        Some(max).filter(|max| *max < MAX_INTEGER),
    )
}

/// Returns the ids of the elements that describe an input: its hint and its problems.
pub(super) fn description_ids(form: &VoteForm, name: &str, hinted: bool) -> Option<String> {
    let wrong = form.faults_of(name).next().is_some();
    let parts = [
        hinted.then(|| format!("h-{name}")),
        wrong.then(|| format!("e-{name}")),
    ];
    let parts = parts.into_iter().flatten().collect::<Vec<_>>();
    (!parts.is_empty()).then(|| parts.join(" "))
}

fn render_input(form: &VoteForm, field: &BallotField, hinted: bool) -> Html {
    let name = field.name.as_str();
    let id = format!("f-{name}");
    let typed = form.typed.get(name).map_or("", String::as_str);
    let required = !field.optional || field.draw;
    let invalid = form.faults_of(name).next().map(|_| "true");
    let described = description_ids(form, name, hinted);

    match &field.field_type {
        FieldType::Text { values, .. } if !values.is_empty() => html! {
            select id=(id) name=(name) required[required] aria-invalid=[invalid] aria-describedby=[described] {
                option value="" { @if required { "choose …" } @else { "none" } }
                @for value in values { option value=(value) selected[value == typed] { (value) } }
                @if field.draw { option value=(BY_LOT) selected[typed == BY_LOT] { "by lot" } }
            }
        },
        FieldType::Text { max_length, .. } => {
            let choices = form.choices.get(name).filter(|choices| !choices.is_empty());
            let list = choices.map(|_| format!("c-{name}"));
            html! {
                input id=(id) type="text" name=(name) value=(typed) maxlength=(max_length) autocomplete="off"
                    required[required] list=[list.as_deref()] aria-invalid=[invalid] aria-describedby=[described];
                @if let (Some(choices), Some(list)) = (choices, &list) {
                    datalist id=(list) { @for choice in choices { option value=(choice) {} } }
                }
            }
        }
        // Not a number field, in which some browsers drop a comma, so that 4,5 becomes 45. Some numeric keyboards have no
        // minus.
        FieldType::Integer { min, .. } => {
            let keyboard = (*min >= 0 && !field.is_duration).then_some(if field.decimals > 0 {
                "decimal"
            } else {
                "numeric"
            });
            html! {
                input.medium id=(id) type="text" inputmode=[keyboard] name=(name) value=(typed)
                    autocomplete="off" required[required] aria-invalid=[invalid] aria-describedby=[described];
            }
        }
    }
}
