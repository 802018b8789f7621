//! Differences between two revisions of a task, object by object.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use maud::{Html, html};
use similar::{ChangeTag, TextDiff};
use task_model::{Rendered, Revision, TaskStatus, record::RenderedObject};

use super::{
    format_count,
    frame::{Frame, NavigationItem},
};
use crate::account::Account;

/// Number of unchanged lines around each change.
const CONTEXT: usize = 3;
/// Maximum number of lines on the page.
const MAX_LINES: usize = 2_000;
/// Maximum length of a line in characters.
const MAX_LINE_LENGTH: usize = 1_000;
/// Maximum number of bytes on the page. Even random text of this length has less than 100 KB when compressed.
const MAX_BYTES: usize = 120_000;
/// Time after which the remaining differences may be coarser.
const TIMEOUT: Duration = Duration::from_millis(300);

/// Two revisions of a task. Their objects are missing if they were never applied.
#[derive(Debug, Clone)]
pub struct RevisionPair {
    /// Number of the older revision.
    pub from: Revision,
    /// Number of the newer revision.
    pub to: Revision,
    /// Objects of the older revision.
    pub old: Option<Rendered>,
    /// Objects of the newer revision.
    pub new: Option<Rendered>,
}

/// Object that differs.
struct DifferingObject {
    name: String,
    /// `added`, `removed` or `changed`.
    change: &'static str,
    lines: Vec<DiffLine>,
    /// Number of lines that the page has no room for.
    left_out: usize,
}

/// Line of a difference.
enum DiffLine {
    /// Unchanged lines were left out.
    Gap,
    Text(ChangeTag, String),
}

/// Renders the page with the differences.
pub fn revision_diff(task: &TaskStatus, pair: &RevisionPair, signed_in: Option<&Account>) -> Html {
    let title = format!(
        "Changes to {} between revisions {} and {}",
        task.name, pair.from, pair.to
    );
    let content = html! {
        p { a href={ "/tasks/" (task.id) "#history" } { "← Task " (task.name) } }
        h1 { (title) }
        p.hint { "Objects as applied. Values of Secrets are not compared." }
        @match (&pair.old, &pair.new) {
            (Some(old), Some(new)) => (render_objects(&compare_revisions(old, new))),
            (old, _) => p.note {
                "Revision " (if old.is_none() { pair.from } else { pair.to })
                " was never applied, so it has no objects to compare."
            },
        }
    };
    Frame::new(&title, NavigationItem::Tasks, signed_in).around(&content)
}

fn render_objects(objects: &[DifferingObject]) -> Html {
    html! {
        p {
            strong {
                @if objects.is_empty() { "No differences" } @else { (format_count(objects.len(), "object")) " changed" }
            }
        }
        @for (index, object) in objects.iter().enumerate() {
            h2 #{ "o" (index) } { (object.name) " " span.soft { (object.change) } }
            @if !object.lines.is_empty() {
                pre.diff tabindex="0" role="region" aria-labelledby={ "o" (index) } {
                    @for line in &object.lines { (render_line(line)) }
                }
            }
            @if object.left_out > 0 { p.hint { (format_count(object.left_out, "more line")) " not shown." } }
        }
    }
}

fn render_line(line: &DiffLine) -> Html {
    html! {
        @match line {
            DiffLine::Gap => span.soft { "⋯\n" },
            DiffLine::Text(ChangeTag::Equal, text) => { "  " (text) "\n" }
            DiffLine::Text(ChangeTag::Delete, text) => del { "- " (text) "\n" },
            DiffLine::Text(ChangeTag::Insert, text) => ins { "+ " (text) "\n" },
        }
    }
}

fn compare_revisions(old: &Rendered, new: &Rendered) -> Vec<DifferingObject> {
    let old = format_objects(old);
    let new = format_objects(new);
    let deadline = Instant::now() + TIMEOUT;
    let names: BTreeSet<_> = old.keys().chain(new.keys()).collect();
    let differing = names
        .into_iter()
        .filter(|name| old.get(*name) != new.get(*name));

    let mut room = PageRoom {
        lines: MAX_LINES,
        bytes: MAX_BYTES,
    };
    let mut objects = Vec::new();
    for name in differing {
        let before = old.get(name);
        let after = new.get(name);
        let change = match (before, after) {
            (None, _) => "added",
            (_, None) => "removed",
            _ => "changed",
        };

        let text = |side: Option<&String>| side.cloned().unwrap_or_default();
        let all = compare_texts(&text(before), &text(after), deadline);
        let number = all.len();
        let lines: Vec<_> = all.into_iter().take_while(|line| room.take(line)).collect();
        let left_out = number - lines.len();

        objects.push(DifferingObject {
            name: name.clone(),
            change,
            lines,
            left_out,
        });
    }
    objects
}

/// Room that is left on the page.
struct PageRoom {
    lines: usize,
    bytes: usize,
}

impl PageRoom {
    /// Takes the room for a line. Returns false if there is too little.
    fn take(&mut self, line: &DiffLine) -> bool {
        let bytes = if let DiffLine::Text(_, text) = line {
            text.len()
        } else {
            0
        };
        let (Some(lines), Some(bytes)) = (self.lines.checked_sub(1), self.bytes.checked_sub(bytes))
        else {
            return false;
        };
        *self = Self { lines, bytes };
        true
    }
}

/// Returns the manifests as YAML by kind, namespace and name.
fn format_objects(rendered: &Rendered) -> BTreeMap<String, String> {
    let name = |object: &RenderedObject| {
        let value = |pointer| {
            object
                .manifest
                .pointer(pointer)
                .and_then(|value| value.as_str())
                .unwrap_or_default()
        };
        let kind = value("/kind");
        let namespace = value("/metadata/namespace");
        let name = value("/metadata/name");
        if namespace.is_empty() {
            format!("{kind}/{name}")
        } else {
            format!("{kind}/{name} in {namespace}")
        }
    };

    rendered
        .objects
        .iter()
        .map(|object| (name(object), manifests::to_yaml(&object.manifest)))
        .collect()
}

fn compare_texts(old: &str, new: &str, deadline: Instant) -> Vec<DiffLine> {
    let diff = TextDiff::configure()
        .deadline(deadline)
        .diff_lines(old, new);
    let mut lines = vec![];
    for group in diff.grouped_ops(CONTEXT) {
        if !lines.is_empty() {
            lines.push(DiffLine::Gap);
        }
        let changes = group.iter().flat_map(|change| diff.iter_changes(change));
        lines.extend(changes.map(|change| DiffLine::Text(change.tag(), shorten(change.value()))));
    }
    lines
}

fn shorten(line: &str) -> String {
    let line = line.trim_end_matches('\n');
    match line.char_indices().nth(MAX_LINE_LENGTH) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}
