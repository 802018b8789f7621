//! Compares the paths of origins with the disk. Each part and each set is compared once per start.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, OnceLock},
};

use pieces::{
    local::VersionKind,
    observed::{Listing, ObservedPath, PathSet, PathState, SetId},
    plan::{Cause, CauseKind},
};

use super::{
    OWN_RUN, Version,
    staleness::{Remedy, Staleness, choose_worst},
};
use crate::observe::{
    ObservedFiles,
    examine::{Finding, MAX_SET_CHANGES, Viewer},
    places::parse_ignored,
};

/// Maximum number of parts of origins whose verdicts are remembered. All are forgotten then.
const MAX_PART_VERDICTS: usize = 10_000;

/// The result of examining some paths of an origin.
#[derive(Default)]
pub(super) struct Verdict {
    /// Those that are unchanged.
    pub current: Vec<ObservedPath>,
    /// The first changes. The one that counts most comes first.
    pub changes: Vec<Staleness>,
    /// A set of the own run with the unchanged paths, and their hashes, once a piece has inherited them.
    pub inherited: OnceLock<(SetId, HashSet<u64>)>,
}

#[derive(Clone)]
pub(super) struct SetVerdict {
    own: Arc<Verdict>,
    parent: Option<SetId>,
    /// The change that counts most, in the set or in its parents.
    pub worst: Option<Staleness>,
}

/// The verdicts about the origins, by their runs.
#[derive(Default)]
pub(in crate::observe) struct Verdicts {
    sets: HashMap<(usize, SetId), SetVerdict>,
    /// By the offset of the origin and the position of the part.
    parts: HashMap<(usize, u64, usize), Arc<Verdict>>,
    /// True for the origins whose pieces their runs would reuse.
    pub(super) reusable: HashMap<(usize, u64), bool>,
}

pub(super) fn describe_change(run: usize, cause: Cause) -> Staleness {
    let is_continued = cause.kind == CauseKind::Tainted && cause.path.as_path().exists();
    let remedy = if is_continued {
        Remedy::Delete(cause.path.clone())
    } else {
        Remedy::Start(run)
    };
    Staleness {
        source: cause.path.clone(),
        was_read: true,
        cause,
        remedy,
    }
}

impl ObservedFiles {
    /// Returns the verdicts about all that the piece of a version had read, each with true if other pieces share its paths.
    pub(super) fn list_verdicts(
        &self,
        version: &Version,
        viewer: Viewer,
    ) -> Vec<(Arc<Verdict>, bool)> {
        let mut verdicts = vec![];
        for (position, part) in version
            .origin
            .reads
            .iter()
            .enumerate()
            .take(version.file().parts)
        {
            verdicts.push((self.judge_part(version, position, viewer), false));
            for id in &part.sets {
                let judge = |id: Option<SetId>| self.judge_set(version, id?, viewer);
                verdicts.extend(
                    std::iter::successors(judge(Some(*id)), |set| judge(set.parent))
                        .map(|set| (set.own, true)),
                );
            }
        }
        verdicts
    }

    pub(super) fn judge_part(
        &self,
        version: &Version,
        position: usize,
        viewer: Viewer,
    ) -> Arc<Verdict> {
        let key = (version.run, version.offset, position);
        if let Some(known) = self.verdicts.lock().parts.get(&key) {
            return Arc::clone(known);
        }
        let verdict =
            Arc::new(self.judge_paths(version, &version.origin.reads[position].paths, viewer));
        let parts = &mut self.verdicts.lock().parts;
        if parts.len() == MAX_PART_VERDICTS {
            parts.clear();
        }
        parts.insert(key, Arc::clone(&verdict));
        verdict
    }

    fn find_set(&self, run: usize, id: SetId) -> Option<Arc<PathSet>> {
        if run == OWN_RUN {
            self.sets.lock().find(id)
        } else {
            self.origins().find_foreign_set(run, id)
        }
    }

    /// Returns `None` if the set is lost.
    pub(super) fn judge_set(
        &self,
        version: &Version,
        id: SetId,
        viewer: Viewer,
    ) -> Option<SetVerdict> {
        let find_known = |id: SetId| self.verdicts.lock().sets.get(&(version.run, id)).cloned();
        let mut pending = vec![];
        let mut next = Some(id);
        while let Some(id) = next.filter(|id| find_known(*id).is_none()) {
            let set = self.find_set(version.run, id)?;
            next = set.parent;
            pending.push((id, set));
        }

        let mut verdict = next.and_then(find_known);
        for (id, set) in pending.into_iter().rev() {
            let own = Arc::new(self.judge_paths(version, &set.paths, viewer));
            let inherited = verdict.and_then(|parent| parent.worst);
            let worst = choose_worst(own.changes.first().into_iter().chain(&inherited));
            let judged = SetVerdict {
                own,
                parent: set.parent,
                worst,
            };

            self.verdicts
                .lock()
                .sets
                .insert((version.run, id), judged.clone());
            verdict = Some(judged);
        }
        verdict
    }

    fn judge_paths(&self, version: &Version, paths: &[ObservedPath], viewer: Viewer) -> Verdict {
        if self.is_of_this_start(version) {
            let paths = paths
                .iter()
                .filter_map(|path| self.import_path(version.run, path));
            let (tainted, current): (Vec<_>, _) =
                paths.partition(|path| path.1 == PathState::Tainted);
            return Verdict {
                current,
                changes: tainted
                    .into_iter()
                    .map(|path| describe_change(OWN_RUN, Cause::new(CauseKind::Tainted, &path.0)))
                    .collect(),
                ..Verdict::default()
            };
        }

        let ignored = parse_ignored(&version.origin.ignored);
        let mut verdict = Verdict::default();
        for path in paths
            .iter()
            .filter_map(|path| self.import_path(version.run, path))
        {
            let mut findings = vec![];
            self.examine_as(viewer, &path, &mut findings);
            let is_changed = findings.iter().any(Finding::is_change);

            let changes = findings.into_iter().filter_map(|finding| match finding {
                Finding::Change(cause) => Some(Staleness {
                    was_read: matches!(path.1, PathState::Read(_)),
                    ..describe_change(version.run, cause)
                }),
                Finding::Outdated(path, staleness) => Some(Staleness {
                    source: path,
                    was_read: true,
                    ..staleness
                }),
                _ => None,
            });

            verdict.changes.extend(changes.filter(|change| {
                !self.places.matches_any(&ignored, change.source.as_path())
                    && !self.is_own_work(version.run, change)
            }));
            verdict.current.extend((!is_changed).then_some(path));
        }

        verdict.changes.sort_by_key(Staleness::needs_deletion);
        verdict.changes.truncate(MAX_SET_CHANGES);
        verdict
    }

    /// Returns a path of an origin as this start can examine it; `None` if it cannot make a file outdated.
    fn import_path(&self, run: usize, path: &ObservedPath) -> Option<ObservedPath> {
        match &path.1 {
            state if state.is_write() => None,
            PathState::System(_) | PathState::Searched(_) => None,
            // Simultaneous pieces read each other's caches, so their origins would form circles.
            PathState::Unsettled(_) => None,
            _ if run == OWN_RUN => Some(path.clone()),
            // Each run has an environment of its own.
            PathState::Program(_) | PathState::Library(_) | PathState::Variable(_) => None,
            // Only that run knows which entries are its saved or redirected results.
            PathState::Listed(listing) if path.0.0 == b"." && listing.patterns.is_empty() => None,
            PathState::Listed(listing) => {
                let names = self
                    .sets
                    .lock()
                    .add(PathSet::clone(&*self.find_set(run, listing.names)?));
                Some(ObservedPath(
                    path.0.clone(),
                    PathState::Listed(Listing {
                        names,
                        ..listing.clone()
                    }),
                ))
            }
            _ => Some(path.clone()),
        }
    }

    /// Returns true if the pieces of a run have caused a change themselves: by a new or removed file, or in a log or a cache.
    fn is_own_work(&self, run: usize, Staleness { cause, source, .. }: &Staleness) -> bool {
        let is_new = matches!(
            cause.kind,
            CauseKind::Appeared | CauseKind::NewEntry | CauseKind::ChangedMeanwhile
        );
        cause.path == *source
            && cause.kind != CauseKind::Tainted
            && self.origins().list_versions(source).iter().any(|version| {
                match version.file().kind {
                    _ if version.run != run => false,
                    VersionKind::Shared(_) => true,
                    VersionKind::Scratch(_) => run != OWN_RUN || is_new,
                    VersionKind::Packed | VersionKind::Removed => true,
                    _ => is_new,
                }
            })
    }
}
