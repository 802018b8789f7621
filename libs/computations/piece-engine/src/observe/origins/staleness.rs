//! Decides whether a file is outdated: something that its piece had read has changed since.

use pieces::{
    Fingerprint, RawText, Start,
    format::format_examples,
    local::VersionKind,
    observed::{ObservedPath, PathState},
    plan::{Cause, CauseKind},
};

use super::{OWN_RUN, Version};
use crate::observe::{
    ObservedFiles,
    examine::{Finding, Viewer},
};

/// Maximum number of files to delete that are remembered, and of those that a note names.
const MAX_OUTDATED_FILES: usize = 1_000;
const MAX_NAMED_FILES: usize = 20;

/// Why a file is outdated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::observe) struct Staleness {
    /// The change at the beginning of its chain of origins.
    pub cause: Cause,
    /// The file of its own origin that has changed or is outdated.
    pub source: RawText,
    /// True if the origin has the content of that file, and not only its attributes.
    pub was_read: bool,
    pub remedy: Remedy,
}

/// The way to bring a chain of origins up to date.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::observe) enum Remedy {
    /// Starting the run with this position again, and then the later ones.
    Start(usize),
    /// Deleting this file, which the pieces use as long as it exists.
    Delete(RawText),
}

impl Staleness {
    /// Returns the same change for a file that no piece makes again by itself.
    pub fn until_deleted(self, path: &RawText) -> Self {
        Self {
            remedy: Remedy::Delete(path.clone()),
            ..self
        }
    }

    pub fn needs_deletion(&self) -> bool {
        matches!(self.remedy, Remedy::Delete(_))
    }
}

fn is_edit(change: &Staleness) -> bool {
    matches!(change.cause.kind, CauseKind::Changed | CauseKind::Touched)
}

/// Returns the first change that a start of a run would end, or else the first.
pub(super) fn choose_worst<'s>(changes: impl Iterator<Item = &'s Staleness>) -> Option<Staleness> {
    changes
        .min_by_key(|change| change.needs_deletion())
        .cloned()
}

impl ObservedFiles {
    /// Returns why a version is outdated.
    pub(in crate::observe) fn find_staleness(
        &self,
        version: &Version,
        viewer: Viewer,
    ) -> Option<Staleness> {
        self.find_staleness_of_parts(version, version.file().parts, viewer)
    }

    /// Does the same for this many parts of its origin.
    pub(super) fn find_staleness_of_parts(
        &self,
        version: &Version,
        parts: usize,
        viewer: Viewer,
    ) -> Option<Staleness> {
        let viewer = viewer.enter(version.run)?;
        if self.is_of_this_start(version) {
            return None;
        }

        viewer.call(|| {
            let mut changes = vec![];
            for (position, part) in version.origin.reads.iter().enumerate().take(parts) {
                changes.extend(
                    self.judge_part(version, position, viewer)
                        .changes
                        .first()
                        .cloned(),
                );
                changes.extend(
                    part.sets
                        .iter()
                        .filter_map(|id| self.judge_set(version, *id, viewer)?.worst),
                );
            }
            choose_worst(changes.iter())
        })
    }

    pub(super) fn is_of_this_start(&self, version: &Version) -> bool {
        version.run == OWN_RUN && version.origin.start == self.start.time
    }

    /// Returns the change of the command or of the variables since the own run has made a version.
    pub(in crate::observe) fn find_other_settings(&self, version: &Version) -> Option<Staleness> {
        let settings = self.start.settings?;
        if version.run != OWN_RUN || version.origin.settings == 0 {
            return None;
        }

        let cause = if version.origin.settings == settings {
            self.find_changed_variables(version.origin.environment, true)
                .filter(Cause::is_about_variables)?
        } else {
            Cause::without_path(CauseKind::Settings)
        };
        Some(Staleness {
            cause,
            source: RawText::default(),
            was_read: false,
            remedy: Remedy::Start(OWN_RUN),
        })
    }

    /// Returns true if an edit of a file of its writer's own had outdated a cache which is gone. Its readers have not
    /// inherited that file.
    pub(in crate::observe) fn was_outdated(
        &self,
        viewer: Viewer,
        path: &RawText,
        stamp: u64,
    ) -> bool {
        let version = self.origins().find_earlier(path, stamp);
        version.is_some_and(|version| {
            let own = &version.origin.own_files;
            version.run == viewer.run
                && !own.is_empty()
                && self
                    .find_change(&version, viewer, |change| {
                        is_edit(change) && own.contains(&change.source)
                    })
                    .is_some()
        })
    }

    fn find_change(
        &self,
        version: &Version,
        viewer: Viewer,
        counts: impl Fn(&Staleness) -> bool,
    ) -> Option<Cause> {
        let viewer = viewer.enter(version.run)?;
        let verdicts = viewer.call(|| self.list_verdicts(version, viewer));
        let mut changes = verdicts.iter().flat_map(|(verdict, _)| &verdict.changes);
        Some(changes.find(|change| counts(change))?.cause.clone())
    }

    /// Examines the origin of a file that a piece has read. Returns true if that file is outdated.
    pub(in crate::observe) fn examine_origin(
        &self,
        viewer: Viewer,
        ObservedPath(path, state): &ObservedPath,
        now: Fingerprint,
        findings: &mut Vec<Finding>,
    ) -> bool {
        let origins = self.origins();
        let is_known = matches!(state, PathState::Outdated(_));
        let Some(version) = origins
            .may_know(path, now.stamp)
            .then(|| origins.find_current(path, now))
            .flatten()
        else {
            findings
                .extend(is_known.then(|| Finding::Remark("killed", describe_unknown_origin(path))));
            return false;
        };

        if version.run != viewer.run && self.find_skipped_maker(&version).is_some() {
            let run = &origins.run(version.run).name;
            let verb = origins.advise_removal(path);
            let note = format!(
                "{path} still has the edit of the run `{run}`; if that is no step any more, {verb} the file, and start all steps again"
            );
            findings.push(Finding::Remark("skipped edit", note));
        }

        let mut staleness = (is_known || version.is_output())
            .then(|| self.find_staleness(&version, viewer))
            .flatten();
        if is_known && staleness.is_none() {
            staleness = self.find_other_settings(&version);
        }
        let Some(staleness) = staleness else {
            return false;
        };

        // Its writer runs again in this start, and may make it again.
        if !is_known && version.run == viewer.run && staleness.remedy == Remedy::Start(viewer.run) {
            findings.push(Finding::Change(staleness.cause));
        } else {
            let staleness = if is_known {
                staleness.until_deleted(path)
            } else {
                staleness
            };
            findings.push(Finding::Outdated(path.clone(), staleness));
        }
        true
    }

    /// Examines the origin of another run's output, which the piece has edited or removed.
    pub(in crate::observe) fn examine_replaced(
        &self,
        viewer: Viewer,
        path: &RawText,
        stamp: u64,
        findings: &mut Vec<Finding>,
    ) {
        let Some(input) = self.origins().find_earlier(path, stamp) else {
            return;
        };
        if !path.as_path().exists() && self.origins().is_abandoned(path) {
            findings.push(Finding::Change(Cause::new(CauseKind::Gone, path)));
        } else if let Some(staleness) = self.find_staleness(&input, viewer) {
            findings.push(Finding::Outdated(path.clone(), staleness));
        }
    }

    /// Examines the origin of a cache that the piece has read before its writer had ended.
    pub(in crate::observe) fn examine_unsettled(
        &self,
        viewer: Viewer,
        path: &RawText,
        start: Start,
        findings: &mut Vec<Finding>,
    ) {
        let Some(version) = self
            .origins()
            .list_versions(path)
            .into_iter()
            .find(|version| {
                version.run == viewer.run
                    && version.origin.start >= start
                    && matches!(version.file().kind, VersionKind::Scratch(_))
            })
        else {
            return;
        };

        let unrelated = self.list_unrelated(&version);
        let is_gone = !path.as_path().exists();
        findings.extend(
            self.find_change(&version, viewer, |change| {
                !change.needs_deletion()
                    && ((is_gone && is_edit(change)) || !unrelated.contains(&change.source))
            })
            .map(Finding::Change),
        );
    }

    /// Returns the files of an origin that other pieces do not inherit.
    pub(super) fn list_unrelated<'v>(&self, version: &'v Version) -> &'v [RawText] {
        if self.places.is_tool_cache(&version.file().path) {
            &version.origin.own_files
        } else {
            &[]
        }
    }

    /// Notes that the result is stale, because a piece has read an outdated file.
    pub(in crate::observe) fn note_outdated(&self, path: &RawText, staleness: &Staleness) {
        if self.is_ignored(path.as_path()) {
            return;
        } else if let Remedy::Delete(file) = &staleness.remedy {
            let mut files = self.outdated.lock();
            let has_room = files.len() < MAX_OUTDATED_FILES;
            files.extend(has_room.then(|| file.clone()));
        }

        self.add_fault("outdated", path, || {
            let reason = staleness.cause.describe(false);
            let origins = self.origins();
            let advice = match &staleness.remedy {
                Remedy::Start(OWN_RUN) => "start again".to_owned(),
                Remedy::Start(run) => format!("start the run `{}` again, and then the later steps", origins.run(*run).name),
                Remedy::Delete(file) if file != path => format!("{} {file}, and start all steps again", origins.advise_removal(file)),
                Remedy::Delete(file) if origins.is_created(file) => "delete it, and start again".to_owned(),
                Remedy::Delete(_) => "update it, and start again".to_owned(),
            };
            let other = match (&staleness.remedy, staleness.cause.kind) {
                (Remedy::Start(run), _) if *run != OWN_RUN => "give that run --keep-results".to_owned(),
                (_, CauseKind::Variable) => format!("add --ignore {}", staleness.cause.path),
                _ => format!("add --ignore {path}"),
            };
            format!("pieces have read {path}, which is outdated, because {reason}; {advice}; if the change does not affect it, {other}")
        });
    }

    /// Returns a remark with all files that should be deleted, if the fault names only one of them.
    pub(in crate::observe) fn list_outdated(&self) -> Option<String> {
        let files = self.outdated.lock();
        if files.len() < 2 {
            return None;
        }
        let first = files.first()?;
        let folder = first
            .as_path()
            .ancestors()
            .find(|folder| files.iter().all(|file| file.as_path().starts_with(folder)))
            .filter(|folder| folder.parent().is_some());
        let place = folder
            .map(|folder| format!(" in {}", RawText::from(folder)))
            .unwrap_or_default();
        let names = format_examples(files.iter().take(MAX_NAMED_FILES), files.len());
        Some(format!("several files{place} are outdated: {names}"))
    }
}

/// Returns the warning about a file that was written during a start that was killed.
pub(in crate::observe) fn describe_unknown_origin(path: &RawText) -> String {
    format!(
        "warning: pieces have read {path}, which was written while a start was killed; if a piece has left it, it may be incomplete or outdated, so check it, and have it made again if necessary"
    )
}
