//! Compares the paths that commands name, and counts the reasons for which pieces run again.

use std::collections::BTreeMap;

use document::amounts::choose_form;
use pieces::{
    Change, Record, SeenPath, Usage, find_seen,
    format::format_count,
    plan::{Cause, CauseKind, Writers},
};

/// Returns what differs between the paths of a record and those of now, and for each whether all pieces name it.
pub(super) fn compare_paths(
    earlier: &[SeenPath],
    now: &[SeenPath],
    writers: &Writers,
) -> Vec<(Cause, bool)> {
    let changed = earlier
        .iter()
        .map(|old| (old, compare_path(old, find_seen(now, &old.path), writers)));
    let new = now
        .iter()
        .filter(|new| {
            new.state.is_some()
                && new.usage.has_content()
                && find_seen(earlier, &new.path).is_none()
        })
        .map(|new| {
            // An empty folder has no state.
            (
                new,
                Some(if new.usage == Usage::SharedFolder {
                    CauseKind::Changed
                } else {
                    CauseKind::Appeared
                }),
            )
        });

    let causes = changed.chain(new).filter(|(seen, _)| !writers.is_log(seen));
    causes
        .filter_map(|(seen, kind)| Some((Cause::new(kind?, &seen.path), seen.is_shared)))
        .collect()
}

fn compare_path(old: &SeenPath, new: Option<&SeenPath>, writers: &Writers) -> Option<CauseKind> {
    let is_output = old.change == Change::Written || writers.is_written(old);
    match (old.state, new.and_then(|new| new.state)) {
        _ if old.change == Change::Unexplained && !is_output => Some(CauseKind::ChangedMeanwhile),
        _ if new.is_some_and(|new| new.usage == Usage::Unfollowed) => None,
        (None, None) => None,
        (Some(_), None) => Some(if is_output {
            CauseKind::OutputGone
        } else {
            CauseKind::Gone
        }),
        _ if !old.usage.has_content() => None,
        (None, Some(_)) => Some(CauseKind::Appeared),
        (Some(before), Some(after)) if before.identify() == after.identify() => None,
        (Some(before), Some(after)) if before.content == after.content => Some(CauseKind::Touched),
        _ => Some(if is_output {
            CauseKind::OutputChanged
        } else {
            CauseKind::Changed
        }),
    }
}

/// Returns true for a piece that has read a file without any visible result, as `gzip -k {}` does.
pub(super) fn has_unknown_output(record: &Record, now: &[SeenPath]) -> bool {
    let is_silent = record.stdout.bytes == 0 && record.files.is_empty() && !record.is_format1;
    is_silent
        && record.seen.iter().all(|seen| seen.change == Change::None)
        && now.iter().all(|seen| seen.usage != Usage::SharedFolder)
        && now.iter().any(|seen| seen.usage == Usage::Input)
}

/// Returns the paths of a record that counts, with their states of now.
pub(super) fn refresh_paths(
    record: &Record,
    now: Vec<SeenPath>,
    is_kept: bool,
    writers: &Writers,
) -> Vec<SeenPath> {
    now.into_iter()
        .filter_map(|now| match find_seen(&record.seen, &now.path) {
            Some(old) if !now.usage.has_content() || writers.is_log(old) => Some(old.clone()),
            Some(old) if is_kept && old.change == Change::Unexplained => now.state.map(|_| now),
            Some(old) => Some(SeenPath {
                change: old.change,
                ..now
            }),
            None if writers.is_log(&now) || now.usage == Usage::Unfollowed => None,
            None => {
                let counts = now.usage.has_content() || (record.is_format1 && !now.is_shared);
                (counts && now.state.is_some()).then_some(now)
            }
        })
        .collect()
}

/// Pieces that run for the same kind of reason.
struct CauseGroup {
    first: Cause,
    pieces: u32,
    has_other_paths: bool,
}

impl CauseGroup {
    /// Returns the reason, and how to keep the results if it may be no real one.
    fn describe(&self) -> String {
        let reason = self.first.describe(self.has_other_paths);
        let remedy = match self.first.kind {
            CauseKind::Variable | CauseKind::Edited if !self.has_other_paths => {
                format!(
                    "if that does not matter, --ignore {} keeps the results",
                    self.first.path
                )
            }
            CauseKind::Variable | CauseKind::Variables | CauseKind::Edited => {
                "--ignore leaves out those that do not matter, and keeps the results".to_owned()
            }
            CauseKind::LargeFolder => "leave large folders out with --ignore".to_owned(),
            CauseKind::UnknownVariables => "--keep-results keeps the results".to_owned(),
            _ => return reason,
        };
        format!("{reason}; {remedy}")
    }
}

/// Counts the reasons of a start.
#[derive(Default)]
pub(super) struct Causes(BTreeMap<CauseKind, CauseGroup>);

impl Causes {
    pub fn add(&mut self, cause: Cause) {
        let group = self.0.entry(cause.kind);
        let group = group.or_insert_with(|| CauseGroup {
            first: cause.clone(),
            pieces: 0,
            has_other_paths: false,
        });
        group.pieces += 1;
        group.has_other_paths |= group.first.path != cause.path;
    }

    /// Returns the sentence about variables, without a number of pieces.
    pub fn describe_variables(&self) -> Option<String> {
        let group = self
            .0
            .values()
            .find(|group| group.first.is_about_variables())?;
        Some(format!("pieces run again, because {}", group.describe()))
    }

    /// Returns one sentence per kind of reason.
    pub fn describe(&self, uses_index: bool) -> impl Iterator<Item = String> {
        self.0.values().map(move |group| {
            let pieces = format_count(group.pieces, "piece");
            let runs = choose_form(group.pieces, "runs", "run");
            let is = choose_form(group.pieces, "is", "are");
            match group.first.kind {
                CauseKind::New if uses_index => {
                    format!("{pieces} {is} new, unfinished, or at another {{index}}")
                }
                CauseKind::New => format!("{pieces} {is} new or unfinished"),
                _ => format!("{pieces} {runs} again, because {}", group.describe()),
            }
        })
    }
}
