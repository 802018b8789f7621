//! Texts that people have typed, with the buttons that remove and rename them.

use contests::{Definition, Standings, definition::BallotField};
use maud::{Html, html};
use task_model::Problem;

use super::{fields::render_summary, manage_path, render_page};
use crate::{
    account::Account,
    page::{
        contest::{Section, section_links},
        format_count, format_number,
    },
};

/// Maximum number of texts per field on the page that manages a contest.
pub const MAX_MANAGED_TEXTS: usize = 48;
/// The same on the page of the texts.
const MAX_TEXTS: usize = 200;

/// Returns the fields whose typed texts can be in a ranking.
pub fn list_typed_fields(definition: &Definition) -> impl Iterator<Item = &BallotField> {
    (0..definition.fields.len())
        .filter(|position| {
            definition
                .tallies
                .iter()
                .any(|tally| tally.by.contains(position))
        })
        .map(|position| &definition.fields[position])
        .filter(|field| field.is_typed())
}

/// Returns the leading texts in alphabetical order, so that a button does not move away with the next vote.
fn sort_texts(mut texts: Vec<&str>, limit: usize) -> Vec<&str> {
    texts.truncate(limit);
    texts.sort_by_cached_key(|text| text.to_lowercase());
    texts
}

/// Renders the texts for the page that manages a contest. That may be on a projector, so hidden ones stay hidden.
pub(super) fn render_removal(definition: &Definition, standings: &Standings) -> Html {
    let path = format!("{}/texts", manage_path(&definition.name));

    html! {
        @for field in list_typed_fields(definition) {
            section.texts #{ "texts-" (field.name) } {
                h2 { (caption_texts(definition, field)) }
                p.hint {
                    @if standings.hidden { a href=(path) { "Check them before the audience sees them" } }
                    @else { "A tap removes an answer from all pages. " a href=(path) { "Find or rename answers" } }
                }
                @if !standings.hidden {
                    form.row method="post" action={ (path) "?to=manage" } data-needs="contests" {
                        input type="hidden" name="field" value=(field.name);
                        @for text in sort_texts(standings.list_texts(&field.name), MAX_MANAGED_TEXTS) {
                            button type="submit" name="remove" value=(text) data-key=(text) aria-label={ "Remove " (text) } {
                                bdi { (text) } span.bad aria-hidden="true" { "✕" }
                            }
                        }
                    }
                }
                @if !standings.hidden && standings.list_texts(&field.name).len() > MAX_MANAGED_TEXTS {
                    p.hint { "These are the leading " (MAX_MANAGED_TEXTS) " answers." }
                }
                (render_restore(field, &format!("{path}?to=manage")))
            }
        }
    }
}

fn caption_texts(definition: &Definition, field: &BallotField) -> String {
    match list_typed_fields(definition).count() {
        1 => "Typed answers".to_owned(),
        _ => format!("Typed answers: {}", field.caption()),
    }
}

/// The form has the number of removed texts, so that a double click restores one.
fn render_restore(field: &BallotField, action: &str) -> Html {
    html! {
        @if !field.removed.is_empty() {
            form.row.restore method="post" action=(action) data-needs="contests" {
                input type="hidden" name="field" value=(field.name);
                span.soft { (format_count(field.removed.len(), "answer")) " removed" }
                button type="submit" name="restore" value=(field.removed.len()) { "Restore the last one" }
            }
        }
    }
}

/// Renders the page with all texts that contain `search`.
pub fn render_texts_page(
    definition: &Definition,
    standings: &Standings,
    search: &str,
    problems: &[Problem],
    signed_in: Option<&Account>,
) -> Html {
    let path = format!("{}/texts", manage_path(&definition.name));
    let wanted = search.trim().to_lowercase();

    let content = html! {
        h1 { "Answers in " (definition.title) }
        (section_links(&definition.name, standings.state, Section::Tally))
        (render_summary(problems, &[]))
        p.hint { "No page shows a removed answer again, even if somebody types it later. Renaming one answer to another joins their rows." }
        form.row method="get" action=(path) role="search" {
            div { label for="q-text" { "Answer contains" } input #q-text .medium type="search" name="search" value=(search); }
            button type="submit" { "Search" }
        }
        @for field in list_typed_fields(definition) {
            @let found: Vec<&str> = standings.list_texts(&field.name).into_iter().filter(|text| text.to_lowercase().contains(&wanted)).collect();
            h2 { (caption_texts(definition, field)) }
            @if found.is_empty() { p.soft { "No answers found." } }
            @if found.len() > MAX_TEXTS { p.hint { "The leading " (MAX_TEXTS) " of " (format_number(found.len() as u64)) "; search for others." } }
            ul.lines.answers { @for text in sort_texts(found, MAX_TEXTS) { (render_text(field, text, &path)) } }
            (render_restore(field, &path))
        }
    };

    render_page(
        &format!("Answers in {}", definition.title),
        signed_in,
        &content,
    )
}

/// Enter presses the first button, so that is not the one that removes.
fn render_text(field: &BallotField, text: &str, path: &str) -> Html {
    html! {
        li {
            form.row method="post" action=(path) data-needs="contests" {
                input type="hidden" name="field" value=(field.name);
                input type="text" name="name" value=(text) aria-label={ "New name of " (text) } autocomplete="off";
                button type="submit" name="rename" value=(text) aria-label={ "Rename " (text) } { "Rename" }
                button.danger type="submit" name="remove" value=(text) aria-label={ "Remove " (text) } { "Remove" }
            }
        }
    }
}
