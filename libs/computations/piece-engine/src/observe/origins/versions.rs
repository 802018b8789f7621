//! Stores the origin of the files that a piece has written.

use std::collections::BTreeSet;

use pieces::{
    Fingerprint, RawText, Record, WRITE_BITS,
    local::{FileVersion, Origin, VersionKind},
    observed::{Observation, ObservedPath, PathState},
};

use super::{Execution, OWN_RUN, Version, identify_execution};
use crate::observe::{ObservedFiles, uses::ReadUses};

/// Maximum number of runs that are remembered to have edited a file one after the other.
const MAX_EDITS: usize = 64;

/// A path that a piece has written or removed.
pub(in crate::observe) struct WrittenFile {
    pub path: RawText,
    pub kind: VersionKind,
    /// The paths from this order on were used only after the file was closed.
    pub closed: u32,
    /// The stamp of its earlier content, if the piece has read, continued or removed that.
    pub earlier: Option<u64>,
    /// True if the piece has first looked for it in vain.
    pub is_sought: bool,
}

impl ObservedFiles {
    /// Stores the origin of a piece's files. `kept` is what its process had read before, and `number` identifies the
    /// piece for [`ObservedFiles::share_paths`].
    pub(in crate::observe) fn add_origin(
        &self,
        execution: &Execution<'_>,
        uses: &ReadUses,
        kept: Observation,
        number: u32,
    ) {
        let wanted = uses.wanted.iter().map(|path| describe_file(path, VersionKind::Wanted));
        let written: Vec<(&WrittenFile, Vec<u64>)> =
            uses.written.iter().filter_map(|file| Some((file, self.list_edits(file)?))).collect();
        let has_origin = |(file, edited): &&(&WrittenFile, Vec<u64>)| {
            !matches!(file.kind, VersionKind::Shared(_)) || !edited.is_empty()
        };
        let cuts: Vec<u32> =
            BTreeSet::from_iter(written.iter().filter(has_origin).map(|(file, _)| file.closed)).into_iter().collect();
        let mut parts = vec![vec![]; cuts.len()];
        let tainted =
            uses.continued.iter().map(|(path, order)| (ObservedPath(path.clone(), PathState::Tainted), *order));
        let reads = uses.paths.iter().zip(&uses.orders).filter(|(path, _)| !parts.is_empty() && !path.1.is_write());
        let reads: Vec<_> = reads.map(|(path, order)| (path.clone(), *order)).chain(tainted).collect();
        for (path, order) in reads {
            parts
                .get_mut(cuts.partition_point(|cut| *cut <= order))
                .into_iter()
                .for_each(|part| part.push(path.clone()));
        }
        let mut reads: Vec<Observation> = parts.into_iter().map(|paths| self.share_paths(paths, number)).collect();
        if let Some(first) = reads.first_mut() {
            first.sets.extend(kept.sets);
            first.paths.extend(kept.paths);
        }
        let describe = |(file, edited): (&WrittenFile, Vec<u64>)| FileVersion {
            parts: cuts.binary_search(&file.closed).map_or(0, |position| position + 1),
            edited,
            ..describe_file(&file.path, file.kind)
        };
        let files = written.into_iter().map(describe).chain(wanted).collect();
        self.store_origin(Origin { has_failed: execution.has_failed, reads, ..self.begin_origin(execution, files) });
    }

    /// Stores the origin of Python's bytecode, which depends on nothing but its source.
    pub(in crate::observe) fn add_bytecode(
        &self,
        execution: &Execution<'_>,
        code: &RawText,
        state: Fingerprint,
        source: ObservedPath,
    ) {
        let files = vec![FileVersion { parts: 1, ..describe_file(code, VersionKind::Scratch(state)) }];
        let reads = vec![Observation { paths: vec![source], ..Observation::default() }];
        self.store_origin(Origin { reads, settings: 0, ..self.begin_origin(execution, files) });
    }

    /// Lets the outputs of a reused piece have its record as their origin. They may have that of another edition, one
    /// that `--keep-results` has outdated, or none.
    pub(in crate::observe) fn renew_origin(&self, record: &Record, observation: &Observation) {
        let execution = identify_execution(record.start, record.kept_changes);
        let renew = |ObservedPath(path, state): &ObservedPath| {
            let PathState::Output(state) = state else { return None };
            let origins = self.origins();
            if origins.find_own_execution(path) == Some(execution) || self.writes.lock().find_log(path).is_some() {
                return None;
            }
            let own = origins.list_versions(path).into_iter().find(|version| version.run == OWN_RUN);
            let edited = own.map(|own| own.file().edited.clone()).unwrap_or_default();
            Some(FileVersion { parts: 1, edited, ..describe_file(path, VersionKind::Output(*state)) })
        };
        let files: Vec<FileVersion> = observation.paths.iter().filter_map(renew).collect();
        if !files.is_empty() {
            let paths = observation.paths.iter().filter(|path| !path.1.is_write()).cloned().collect();
            self.store_origin(Origin {
                start: record.start,
                kept_changes: record.kept_changes,
                files,
                piece: record.id.to_number(),
                ended: record.ended,
                has_failed: false,
                settings: self.start.settings.unwrap_or_default(),
                ignored: self.start.ignored.clone(),
                reads: vec![Observation { sets: observation.sets.clone(), paths, blind_spot: None }],
            });
        }
    }

    fn begin_origin(&self, execution: &Execution<'_>, files: Vec<FileVersion>) -> Origin {
        Origin {
            start: self.start.time,
            files,
            piece: execution.piece.to_number(),
            ended: crate::clock::read_clock(),
            settings: self.start.settings.unwrap_or_default(),
            ignored: self.start.ignored.clone(),
            ..Origin::default()
        }
    }

    fn store_origin(&self, origin: Origin) {
        if !origin.files.is_empty() {
            self.origins().add(origin);
        }
    }

    /// Returns the stamps from which edits have led to a written file; `None` if it needs no new version.
    fn list_edits(&self, file: &WrittenFile) -> Option<Vec<u64>> {
        let versions = self.origins().list_versions(&file.path);
        let is_shared = matches!(file.kind, VersionKind::Shared(_));
        let own = versions.first().filter(|latest| is_shared && self.is_of_this_start(latest));
        let earlier = file.earlier.and_then(|stamp| versions.iter().find(|version| version.has_stamp(stamp)).or(own));
        let mut edited = earlier.map(|earlier: &Version| earlier.file().edited.clone()).unwrap_or_default();
        // A log has a version for each write only if it continues the file of another run.
        let is_continued = earlier.is_some_and(|earlier| earlier.run != OWN_RUN) || !edited.is_empty();
        if is_shared && !is_continued {
            return own.is_none().then_some(edited);
        }
        let is_own_edit = earlier.is_some_and(|earlier| earlier.run == OWN_RUN && !edited.is_empty());
        edited.extend(file.earlier.filter(|_| !is_own_edit).map(|stamp| stamp & WRITE_BITS));
        edited.drain(..edited.len().saturating_sub(MAX_EDITS));
        Some(edited)
    }
}

fn describe_file(path: &RawText, kind: VersionKind) -> FileVersion {
    FileVersion { path: path.clone(), kind, parts: 0, edited: vec![] }
}
