//! Stores the origin of the files that a piece has written.
//!
//! A version lists the earlier contents that it was edited from. That distinguishes a later run's edit from a
//! replacement.

use std::{collections::BTreeSet, path::Path};

use pieces::{
    Bundles, Fingerprint, RawText, Record, WRITE_BITS,
    local::{FileVersion, Origin, VersionKind},
    observed::{Observation, ObservedPath, PathState},
};

use super::{Execution, OWN_RUN, identify_execution};
use crate::{
    follow::fingerprint::{MAX_COMPARED_BYTES, hash_bytes},
    observe::{ObservedFiles, uses::ReadUses},
};

/// Maximum number of runs that are remembered to have edited a file one after the other.
const MAX_EDITS: usize = 64;

/// Maximum number of parts of an origin. The files that were closed between the first and the last ones share a part.
const MAX_PARTS: usize = 64;

/// Maximum number of the files of an origin that are known to belong to its piece.
const MAX_OWN_FILES: usize = 256;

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
    /// The stamp of the file that was there before.
    pub replaced: Option<u64>,
    /// True if the piece has only renamed a file that existed.
    pub is_moved: bool,
    /// See [`FileVersion::is_index`].
    pub is_index: bool,
}

impl ObservedFiles {
    /// Stores the origin of a piece's files. `kept` has the earlier reads of its process, and `number` identifies the
    /// piece for [`ObservedFiles::share_paths`].
    pub(in crate::observe) fn add_origin(
        &self,
        execution: &Execution<'_>,
        uses: &ReadUses,
        kept: Observation,
        number: u32,
    ) {
        let wanted = uses
            .wanted
            .iter()
            .map(|path| describe_file(path, VersionKind::Wanted));
        let mut files: Vec<(FileVersion, u32)> = uses
            .written
            .iter()
            .filter_map(|file| Some((self.continue_version(file)?, file.closed)))
            .collect();

        let has_origin = |file: &FileVersion| {
            !matches!(file.kind, VersionKind::Shared(_)) || !file.edited.is_empty()
        };
        let closed: BTreeSet<u32> = files
            .iter()
            .filter(|(file, _)| has_origin(file))
            .map(|(_, closed)| *closed)
            .collect();
        let mut cuts = Vec::from_iter(closed);
        if cuts.len() > MAX_PARTS {
            cuts.drain(MAX_PARTS / 2..cuts.len() - MAX_PARTS / 2);
        }

        let mut reads = self.divide_reads(uses, &cuts, number);
        if let Some(first) = reads.first_mut() {
            first.sets.extend(kept.sets);
            first.paths.extend(kept.paths);
        }
        for (file, closed) in files.iter_mut().filter(|(file, _)| has_origin(file)) {
            file.parts = cuts.partition_point(|cut| cut < closed) + 1;
        }

        let files: Vec<FileVersion> = files
            .into_iter()
            .map(|(file, _)| file)
            .chain(wanted)
            .collect();

        let has_tool_cache = files.iter().any(|file| {
            matches!(file.kind, VersionKind::Scratch(_)) && self.places.is_tool_cache(&file.path)
        });
        let own_files = if has_tool_cache {
            reads
                .iter()
                .flat_map(|part| &part.paths)
                .filter(|path| {
                    !matches!(path.1, PathState::Cached(_)) && (execution.has_value)(&path.0)
                })
                .take(MAX_OWN_FILES)
                .map(|path| path.0.clone())
                .collect()
        } else {
            vec![]
        };

        self.store_origin(Origin {
            has_failed: execution.has_failed,
            own_files,
            reads,
            ..self.begin_origin(execution, files)
        });
    }

    /// Returns the paths that a piece has read before each of these orders, and after the one before it.
    fn divide_reads(&self, uses: &ReadUses, cuts: &[u32], number: u32) -> Vec<Observation> {
        let mut parts = vec![Observation::default(); cuts.len()];
        let locate = |order: &u32| cuts.partition_point(|cut| cut <= order);

        for (path, order) in uses
            .paths
            .iter()
            .zip(&uses.orders)
            .filter(|(path, _)| !path.1.is_write())
        {
            parts
                .get_mut(locate(order))
                .into_iter()
                .for_each(|part| part.paths.push(path.clone()));
        }
        for (path, order) in &uses.continued {
            parts.get_mut(locate(order)).into_iter().for_each(|part| {
                part.paths
                    .push(ObservedPath(path.clone(), PathState::Tainted))
            });
        }
        for (id, order) in &uses.sets {
            parts
                .get_mut(locate(order))
                .into_iter()
                .for_each(|part| part.sets.push(*id));
        }

        parts
            .into_iter()
            .map(|part| {
                let shared = self.share_paths(part.paths, number);
                Observation {
                    sets: [part.sets, shared.sets].concat(),
                    ..shared
                }
            })
            .collect()
    }

    /// Stores the origin of Python's bytecode, which depends on nothing but its source.
    pub(in crate::observe) fn add_bytecode(
        &self,
        execution: &Execution<'_>,
        code: &RawText,
        state: Fingerprint,
        source: ObservedPath,
    ) {
        let files = vec![FileVersion {
            parts: 1,
            ..describe_file(code, VersionKind::Scratch(state))
        }];
        let reads = vec![Observation {
            paths: vec![source],
            ..Observation::default()
        }];

        self.store_origin(Origin {
            reads,
            settings: 0,
            environment: None,
            ..self.begin_origin(execution, files)
        });
    }

    /// Lets the outputs of a reused piece have its record as their origin. They may have that of another edition, one
    /// that `--keep-results` has outdated, or none.
    pub(in crate::observe) fn renew_origin(&self, record: &Record, observation: &Observation) {
        self.add_record_origin(
            record,
            observation
                .paths
                .iter()
                .filter_map(|path| self.renew_version(record, path))
                .collect(),
            || vec![observation.clone()],
        );
    }

    fn renew_version(
        &self,
        record: &Record,
        ObservedPath(path, state): &ObservedPath,
    ) -> Option<FileVersion> {
        let PathState::Output(state) = state else {
            return None;
        };
        if self.has_origin(path, record) || self.writes.lock().find_log(path).is_some() {
            return None;
        }

        let own = self
            .origins()
            .list_versions(path)
            .into_iter()
            .find(|version| version.run == OWN_RUN);
        let kind = VersionKind::Output(*state);
        Some(FileVersion {
            kind,
            ..own.map_or_else(|| describe_file(path, kind), |own| own.file().clone())
        })
    }

    /// Gives the files that `--save` is about to write the origin of their record. `list_reads` returns its inputs.
    pub(crate) fn add_saved_origin(
        &self,
        folder: &Path,
        record: &Record,
        data: &dyn Bundles,
        list_reads: impl FnOnce() -> Vec<Observation>,
    ) {
        self.add_record_origin(
            record,
            record
                .list_files()
                .filter_map(|(file, place)| {
                    let path = self
                        .places
                        .shorten(&self.places.locate(folder).join(file.path.as_path()));
                    let content = (file.bytes <= MAX_COMPARED_BYTES
                        && !self.has_origin(&path, record))
                    .then(|| data.open_extent(place));
                    let content = content?
                        .and_then(|content| hash_bytes(content, file.bytes))
                        .ok()?;

                    let kind = VersionKind::Output(Fingerprint {
                        content,
                        bytes: file.bytes,
                        ..Fingerprint::default()
                    });
                    Some(FileVersion {
                        is_created: Some(true),
                        ..describe_file(&path, kind)
                    })
                })
                .collect(),
            list_reads,
        );
    }

    fn has_origin(&self, path: &RawText, record: &Record) -> bool {
        self.origins().find_own_execution(path)
            == Some(identify_execution(record.start, record.kept_changes))
    }

    fn add_record_origin(
        &self,
        record: &Record,
        mut files: Vec<FileVersion>,
        list_reads: impl FnOnce() -> Vec<Observation>,
    ) {
        if files.is_empty() {
            return;
        }

        files.iter_mut().for_each(|file| file.parts = 1);
        let mut reads = Observation::default();
        for observation in list_reads() {
            reads.sets.extend(observation.sets);
            reads.paths.extend(
                observation
                    .paths
                    .into_iter()
                    .filter(|path| !path.1.is_write()),
            );
        }
        reads.sets.sort_unstable();
        reads.sets.dedup();

        self.store_origin(Origin {
            start: record.start,
            kept_changes: record.kept_changes,
            files,
            piece: record.id.to_number(),
            ended: record.ended,
            has_failed: false,
            environment: record.environment,
            settings: self.start.settings.unwrap_or_default(),
            ignored: self.start.ignored.clone(),
            own_files: vec![],
            reads: vec![reads],
        });
    }

    fn begin_origin(&self, execution: &Execution<'_>, files: Vec<FileVersion>) -> Origin {
        Origin {
            start: self.start.time,
            files,
            piece: execution.piece.to_number(),
            ended: crate::clock::read_clock(),
            environment: Some(self.environment()),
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

    /// Returns the version of a written file with the edits that have led to it; `None` if it needs no new one.
    fn continue_version(&self, file: &WrittenFile) -> Option<FileVersion> {
        let origins = self.origins();
        let versions = origins.list_versions(&file.path);
        let is_shared = |kind: VersionKind| matches!(kind, VersionKind::Shared(_));
        let own_log = versions.first().filter(|latest| {
            is_shared(file.kind) && is_shared(latest.file().kind) && self.is_of_this_start(latest)
        });
        let mut version = describe_file(&file.path, file.kind);
        version.is_index = file.is_index;
        // A log has no version for most of its stamps.
        version.is_created = Some(
            !file.is_moved
                && file.replaced.is_none_or(|stamp| {
                    let known = versions
                        .iter()
                        .find(|version| version.has_stamp(stamp) || is_shared(version.file().kind));
                    known.is_some_and(|known| known.file().is_created())
                }),
        );

        let earlier = file.earlier.and_then(|stamp| {
            versions
                .iter()
                .find(|version| version.has_stamp(stamp))
                .or(own_log)
        });
        version.edited = earlier
            .map(|earlier| earlier.file().edited.clone())
            .unwrap_or_default();
        let is_own = earlier.is_some_and(|earlier| earlier.run == OWN_RUN);
        // A log has a version for each write only if it continues the file of another run.
        if is_shared(file.kind) && version.edited.is_empty() && (is_own || earlier.is_none()) {
            return own_log.is_none().then_some(version);
        }
        let is_same_edit = is_own && !version.edited.is_empty();
        if !is_same_edit && let Some(stamp) = file.earlier {
            version.edited.push(stamp & WRITE_BITS);
        }
        version
            .edited
            .drain(..version.edited.len().saturating_sub(MAX_EDITS));
        // The order of the runs outlasts an edit by hand.
        if file.earlier.is_some()
            && let Some(before) = earlier.or(versions.first())
        {
            let name = &origins.run(OWN_RUN).name;
            let mut editors = origins.list_editors(before);
            editors.extend((!editors.contains(name)).then(|| name.clone()));
            version.editors = if editors.len() > 1 { editors } else { vec![] };
        }
        Some(version)
    }
}

fn describe_file(path: &RawText, kind: VersionKind) -> FileVersion {
    FileVersion {
        path: path.clone(),
        kind,
        parts: 0,
        edited: vec![],
        editors: vec![],
        is_created: None,
        is_index: false,
    }
}
