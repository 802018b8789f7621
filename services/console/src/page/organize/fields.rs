//! Fields of the organizer's forms, each with its label, its hint and its problems.

use maud::{Html, html};
use task_model::Problem;

use crate::page::{format_count, message::render_message};

/// One field of a form.
#[derive(Clone, Copy)]
pub(super) struct Field<'a> {
    /// Name of the input, and start of the path of its problems.
    pub name: &'a str,
    pub label: &'a str,
    pub hint: &'a str,
    /// Problems of the whole form.
    pub problems: &'a [Problem],
}

/// One radio button: its meaning, its value in the form, its label and its explanation.
pub(super) type RadioButton<T> = (T, &'static str, &'static str, &'static str);

impl Field<'_> {
    /// Renders a line of text.
    pub(super) fn render_line(self, value: &str) -> Html {
        self.render_around(&html! {
            input id={ "f-" (self.name) } type="text" name=(self.name) value=(value) autocomplete="off"
                aria-invalid=[self.invalid()] aria-describedby={ "d-" (self.name) };
        })
    }

    /// Renders several lines of text.
    pub(super) fn render_lines(self, value: &str) -> Html {
        self.render_around(&html! {
            // Browsers drop one line break at the start.
            textarea.lines id={ "f-" (self.name) } name=(self.name) autocomplete="off"
                aria-invalid=[self.invalid()] aria-describedby={ "d-" (self.name) } { "\n" (value) }
        })
    }

    /// Renders radio buttons.
    pub(super) fn render_radios<T: PartialEq>(
        self,
        buttons: &[RadioButton<T>],
        chosen: &T,
    ) -> Html {
        html! {
            fieldset id={ "f-" (self.name) } {
                legend { (self.label) }
                (self.render_description())
                div.options.explained {
                    @for (meaning, value, label, explanation) in buttons {
                        label {
                            input type="radio" name=(self.name) value=(value) checked[meaning == chosen];
                            span { (label) small { (explanation) } }
                        }
                    }
                }
            }
        }
    }

    fn render_around(self, input: &Html) -> Html {
        html! { div { label for={ "f-" (self.name) } { (self.label) } (self.render_description()) (input) } }
    }

    /// Renders the hint and the problems.
    pub(super) fn render_description(self) -> Html {
        html! {
            div id={ "d-" (self.name) } {
                @if !self.hint.is_empty() { p.hint { (self.hint) } }
                @for problem in self.problems.iter().filter(|problem| is_about(problem, self.name)) {
                    p.bad { (render_problem(problem)) }
                }
            }
        }
    }

    fn invalid(self) -> Option<&'static str> {
        self.problems
            .iter()
            .any(|problem| is_about(problem, self.name))
            .then_some("true")
    }
}

/// Returns true if a problem concerns this field or one of its items.
fn is_about(problem: &Problem, name: &str) -> bool {
    problem.field.split('[').next() == Some(name)
}

/// Renders a problem. That of an item begins with the item's number, from 1.
fn render_problem(problem: &Problem) -> Html {
    let index = problem
        .field
        .split_once('[')
        .and_then(|(_, rest)| rest.strip_suffix(']')?.parse::<usize>().ok());
    html! { @if let Some(index) = index { "number " (index + 1) ": " } (render_message(&problem.message)) }
}

/// Renders all problems above a form. `fields` has the name and the label of each field that problems link to.
pub(super) fn render_summary(problems: &[Problem], fields: &[(&str, &str)]) -> Html {
    html! {
        @if !problems.is_empty() {
            section role="alert" aria-labelledby="refused" {
                h2 #refused { (format_count(problems.len(), "problem")) }
                ul.problems {
                    @for problem in problems {
                        li.error {
                            @if let Some((name, label)) = fields.iter().find(|(name, _)| is_about(problem, name)) {
                                a href={ "#f-" (name) } { (label) } ": "
                            }
                            (render_problem(problem))
                        }
                    }
                }
            }
        }
    }
}
