//! Why a piece runs, although its run has been started before.

use std::collections::BTreeMap;

use document::amounts::choose_form;

use super::Writers;
use crate::{Change, RawText, SeenPath, Usage, format::format_count, seen::find_seen};

/// Kind of a reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CauseKind {
    /// The content of a path differs.
    Changed,
    /// A file that is too large to compare has another modification time.
    Touched,
    /// The size or a timestamp of a file differs from that in a record of format 1.
    Format1,
    /// A path exists that did not.
    Appeared,
    /// A path no longer exists.
    Gone,
    /// A path has changed while the piece ran.
    ChangedMeanwhile,
    /// An output no longer exists.
    OutputGone,
    /// An output is no longer as the piece left it.
    OutputChanged,
    /// The chunk or the earlier result that the piece reads differs.
    InputChanged,
    /// Another piece of its batch runs or is gone, or a new one is among them.
    BatchChanged,
    /// Its exit code no longer counts as a success.
    ExitCode,
    /// The piece has failed.
    Failed,
    /// The piece has no record.
    New,
}

/// Why a piece runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// What has happened.
    pub kind: CauseKind,
    /// The path to which it has happened; empty if there is none.
    pub path: RawText,
}

impl Cause {
    pub(super) fn without_path(kind: CauseKind) -> Self {
        Self { kind, path: RawText::default() }
    }

    pub(super) fn is_about_output(&self) -> bool {
        matches!(self.kind, CauseKind::OutputGone | CauseKind::OutputChanged)
    }

    /// Returns the reason as a clause. With `is_example`, the same has happened to further paths.
    pub(super) fn describe(&self, is_example: bool) -> String {
        let noun = if self.is_about_output() { "output" } else { "file" };
        let (subject, has, is) = match (is_example, self.is_about_output()) {
            (true, _) => (format!("{noun}s such as {}", self.path), "have", "are"),
            (false, true) => (format!("the output {}", self.path), "has", "is"),
            (false, false) => (self.path.to_string(), "has", "is"),
        };
        match self.kind {
            CauseKind::Changed | CauseKind::OutputChanged => format!("{subject} {has} changed"),
            CauseKind::Touched => format!("{subject} {has} a new modification time, and {is} too large to compare"),
            CauseKind::Format1 => format!("{subject} {has} another size or timestamp"),
            CauseKind::Appeared => format!("{subject} {is} new"),
            CauseKind::Gone | CauseKind::OutputGone => format!("{subject} {is} gone"),
            CauseKind::ChangedMeanwhile => format!("{subject} changed during the last attempt"),
            CauseKind::InputChanged => "the input has changed".to_owned(),
            CauseKind::BatchChanged => "a neighbor in the same batch is new, has changed or is gone".to_owned(),
            CauseKind::ExitCode => "--ok-exit does not name the last exit code".to_owned(),
            CauseKind::Failed => "the last attempt failed".to_owned(),
            CauseKind::New => "no earlier start has finished them".to_owned(),
        }
    }
}

/// Returns what differs between the paths of a record and those of now, and for each whether all pieces name it.
pub(super) fn compare_paths(earlier: &[SeenPath], now: &[SeenPath], writers: &Writers) -> Vec<(Cause, bool)> {
    let changed = earlier.iter().map(|old| (old, compare_path(old, find_seen(now, &old.path), writers)));
    let is_new =
        |new: &&SeenPath| new.state.is_some() && new.usage.has_content() && find_seen(earlier, &new.path).is_none();
    let new = now.iter().filter(is_new).map(|new| {
        // An empty folder has no state.
        (new, Some(if new.usage == Usage::SharedFolder { CauseKind::Changed } else { CauseKind::Appeared }))
    });
    let causes = changed.chain(new).filter(|(seen, _)| !writers.is_log(seen));
    causes.filter_map(|(seen, kind)| Some((Cause { kind: kind?, path: seen.path.clone() }, seen.is_shared))).collect()
}

fn compare_path(old: &SeenPath, new: Option<&SeenPath>, writers: &Writers) -> Option<CauseKind> {
    let is_output = old.change == Change::Written || writers.is_written(old);
    match (old.state, new.and_then(|new| new.state)) {
        _ if old.change == Change::Unexplained && !is_output => Some(CauseKind::ChangedMeanwhile),
        _ if new.is_some_and(|new| new.usage == Usage::Unfollowed) => None,
        (None, None) => None,
        (Some(_), None) => Some(if is_output { CauseKind::OutputGone } else { CauseKind::Gone }),
        _ if !old.usage.has_content() => None,
        (None, Some(_)) => Some(CauseKind::Appeared),
        (Some(before), Some(after)) if before.identify() == after.identify() => None,
        (Some(before), Some(after)) if before.content == after.content => Some(CauseKind::Touched),
        _ => Some(if is_output { CauseKind::OutputChanged } else { CauseKind::Changed }),
    }
}

/// Pieces that run for the same kind of reason.
struct CauseGroup {
    first: Cause,
    pieces: u32,
    has_other_paths: bool,
}

/// Counts the reasons of a start.
#[derive(Default)]
pub(super) struct Causes(BTreeMap<CauseKind, CauseGroup>);

impl Causes {
    pub fn add(&mut self, cause: Cause) {
        let group = self.0.entry(cause.kind);
        let group = group.or_insert_with(|| CauseGroup { first: cause.clone(), pieces: 0, has_other_paths: false });
        group.pieces += 1;
        group.has_other_paths |= group.first.path != cause.path;
    }

    /// Returns one sentence per kind of reason.
    pub fn describe(&self, uses_index: bool) -> impl Iterator<Item = String> {
        self.0.values().map(move |group| {
            let pieces = format_count(group.pieces, "piece");
            let runs = choose_form(group.pieces, "runs", "run");
            let is = choose_form(group.pieces, "is", "are");
            match group.first.kind {
                CauseKind::New if uses_index => format!("{pieces} {is} new, unfinished, or at another {{index}}"),
                CauseKind::New => format!("{pieces} {is} new or unfinished"),
                _ => format!("{pieces} {runs} again, because {}", group.first.describe(group.has_other_paths)),
            }
        })
    }
}
