//! Source and rendered manifests of a revision, side by side. Long ones are split into pages.

use maud::{Html, html};
use task_model::{Rendered, Revision, SourceFile, TaskStatus, record::RenderedObject};

use super::{
    TablePage,
    frame::{Frame, NavigationItem},
    objects::MANY_OBJECTS,
    revisions::{self, MAX_REVISIONS},
};
use crate::account::Account;

#[cfg(test)]
mod tests;

/// Bytes per page of the source, and of the rendered manifests. Even if both are random text, the page has less than
/// 100 KB when compressed.
const PAGE_BYTES: usize = 60_000;

/// Manifests of a revision.
#[derive(Debug)]
pub struct RevisionManifests {
    /// Number of the revision.
    pub revision: Revision,
    /// Files as sent; for a revert, those of the earlier revision. Empty for a delete.
    pub sources: Vec<SourceFile>,
    /// Objects as applied. `None` if the revision was rejected or is not rendered yet.
    pub rendered: Option<Rendered>,
}

/// Part of a text on a page.
#[derive(Debug, PartialEq, Eq)]
struct TextPart<'a> {
    /// Place of the text among all.
    index: usize,
    text: &'a str,
    /// True if the text begins on an earlier page.
    is_continued: bool,
}

/// Renders a page of the manifests of a revision.
pub fn manifests(
    task: &TaskStatus,
    shown: &RevisionManifests,
    number: usize,
    signed_in: Option<&Account>,
) -> Html {
    let RevisionManifests {
        revision,
        sources,
        rendered,
    } = shown;
    let objects = rendered
        .as_ref()
        .map(|rendered| rendered.objects.as_slice())
        .unwrap_or_default();
    let yaml: Vec<_> = objects
        .iter()
        .map(|object| manifests::to_yaml(&object.manifest))
        .collect();

    let source_pages = split_into_pages(sources.iter().map(|file| file.content.as_str()));
    let object_pages = split_into_pages(yaml.iter().map(String::as_str));
    let page = TablePage::new(number, 1, source_pages.len().max(object_pages.len()));

    let content = html! {
        p { a href={ "/tasks/" (task.id) } { "← Task " (task.name) } }
        h1 { "Manifests of " (task.name) ", revision " (revision) }
        (revision_links(task, *revision))
        div.pair {
            section aria-labelledby="source" {
                h2 #source { "Source" }
                p.hint { "As sent. Values of Secrets are not shown." }
                @if sources.is_empty() { p { "No files: this revision deletes the task." } }
                @else { (render_parts(page.select(&source_pages), |part| render_file(&sources[part.index], part))) }
            }
            section aria-labelledby="rendered" {
                h2 #rendered { "Rendered" }
                p.hint { "As applied, with defaults and labels added." }
                @if rendered.is_none() { p { "Not rendered: the revision was rejected or superseded, is still waiting, or deletes the task." } }
                @else {
                    @let is_folded = objects.len() > MANY_OBJECTS;
                    (render_parts(page.select(&object_pages), |part| render_object(&objects[part.index], part, is_folded)))
                }
            }
        }
        (page.render_links("manifests", |number| format!("/tasks/{}/manifests?revision={revision}&page={number}", task.id)))
    };

    Frame::new(
        &format!("Manifests of {}", task.name),
        NavigationItem::Tasks,
        signed_in,
    )
    .around(&content)
}

fn revision_links(task: &TaskStatus, shown: Revision) -> Html {
    html! {
        @if task.revisions.len() > 1 {
            nav.actions aria-label="Revisions" {
                @for revision in task.revisions.iter().take(MAX_REVISIONS).map(|r| r.revision) {
                    a.button href={ "/tasks/" (task.id) "/manifests?revision=" (revision) }
                        aria-current=[(revision == shown).then_some("page")] { "Revision " (revision) }
                }
                (revisions::render_history_link(task))
            }
        }
    }
}

/// Splits texts into pages. A text that is longer than a page has parts on several ones.
fn split_into_pages<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<Vec<TextPart<'a>>> {
    let mut pages = Vec::<Vec<TextPart<'a>>>::new();
    let mut room = 0;
    for (index, text) in texts.enumerate() {
        for (number, text) in cut_text(text).into_iter().enumerate() {
            let part = TextPart {
                index,
                text,
                is_continued: number > 0,
            };

            match pages.last_mut() {
                Some(page) if number == 0 && text.len() <= room => page.push(part),
                _ => {
                    pages.push(vec![part]);
                    room = PAGE_BYTES;
                }
            }
            room -= text.len();
        }
    }
    pages
}

/// Cuts a text into parts that fit on a page, between lines where possible.
fn cut_text(text: &str) -> Vec<&str> {
    let mut parts = vec![];
    let mut rest = text;
    while rest.len() > PAGE_BYTES {
        let end = rest.floor_char_boundary(PAGE_BYTES);
        let end = rest[..end].rfind('\n').map_or(end, |line_end| line_end + 1);
        let (part, more) = rest.split_at(end);
        parts.push(part);
        rest = more;
    }
    parts.push(rest);
    parts
}

/// Renders the parts of one page. There are none if the other column is longer.
fn render_parts(pages: &[Vec<TextPart<'_>>], render: impl Fn(&TextPart<'_>) -> Html) -> Html {
    html! {
        @match pages.first() {
            Some(parts) => { @for part in parts { (render(part)) } }
            None => p.soft { "There are no more." },
        }
    }
}

fn render_file(file: &SourceFile, part: &TextPart<'_>) -> Html {
    let id = format!("s{}", part.index);
    html! {
        h3 #(id) { (file.name) (describe_continuation(part)) }
        (render_text(part.text, &id))
    }
}

/// Renders one object; `is_folded` hides its text until a click.
fn render_object(object: &RenderedObject, part: &TextPart<'_>, is_folded: bool) -> Html {
    let value = |pointer| {
        object
            .manifest
            .pointer(pointer)
            .and_then(|v| v.as_str())
            .unwrap_or("?")
    };
    let id = format!("r{}", part.index);
    let yaml = render_text(part.text, &id);
    let name = html! {
        (value("/kind")) "/" (value("/metadata/name")) (describe_continuation(part)) " "
        span.soft { @if object.file.is_empty() { "added by Marea" } @else { (object.file) ":" (object.line) } }
    };
    html! {
        @if is_folded { details { summary #(id) { (name) } (yaml) } } @else { h3 #(id) { (name) } (yaml) }
    }
}

fn describe_continuation(part: &TextPart<'_>) -> &'static str {
    if part.is_continued { ", continued" } else { "" }
}

fn render_text(text: &str, label: &str) -> Html {
    html! { pre tabindex="0" role="region" aria-labelledby=(label) { (text) } }
}
