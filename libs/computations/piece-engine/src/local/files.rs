//! Shows the planner the files on this computer: those that were observed, and those that commands name.

use std::{
    collections::HashSet,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use pieces::{
    Change, ListedPiece, RawText, Record, Result, SeenPath, Usage,
    local::RunFolder,
    observed::{Observation, SetId},
    plan::{Cause, FileView, ObservationCheck},
    results::{PieceState, RunData as _},
};

use super::{
    LocalPaths,
    folder_files::{FolderEdits, FolderFiles, StartBasis, remove_matches},
};
use crate::{follow::Follower, observe::ObservedFiles, sources::OwnOutputs};

/// The files of one start. Threads may share it.
pub(super) struct StartFiles<'f> {
    pub named: Follower<'f>,
    pub observed: ObservedFiles,
    own: &'f OwnOutputs,
    /// The list of the pieces, the arguments of `--each`, and the notebook that has started the run.
    exempt: HashSet<PathBuf>,
    /// True if a notebook has started the run, and its name is not known.
    is_in_unknown_notebook: bool,
    basis: StartBasis,
    edits: FolderEdits,
    /// True once a result of this start depends on the paths that its command names.
    relies_on_names: AtomicBool,
}

impl<'f> StartFiles<'f> {
    pub fn new(
        named: Follower<'f>,
        observed: ObservedFiles,
        own: &'f OwnOutputs,
        paths: &LocalPaths,
        basis: StartBasis,
    ) -> Self {
        // Jupyter gives a path from its own folder, or an absolute one.
        let session = std::env::var_os("JPY_SESSION_NAME").map(PathBuf::from);
        let notebook = session
            .and_then(|path| Some(PathBuf::from(path.file_name()?)))
            .filter(|name| name.is_file());
        let is_in_kernel = ["JPY_SESSION_NAME", "JPY_PARENT_PID"]
            .iter()
            .any(|name| std::env::var_os(name).is_some());

        let exempt = paths.each.iter().chain(&paths.list).chain(&notebook);
        let mut exempt: HashSet<PathBuf> = exempt
            .map(|path| observed.normalize(path).as_path().to_owned())
            .collect();
        if std::env::current_dir().is_ok_and(|here| here == Path::new("/")) {
            exempt.extend(["dev", "proc", "sys"].map(PathBuf::from));
        }

        Self {
            named,
            observed,
            own,
            is_in_unknown_notebook: is_in_kernel && notebook.is_none(),
            exempt,
            basis,
            edits: FolderEdits::default(),
            relies_on_names: AtomicBool::default(),
        }
    }

    /// Returns true for a path of the working folder whose edit does not repeat all unobserved pieces.
    fn is_exempt(&self, path: &Path) -> bool {
        self.exempt.contains(path)
            || self.named.is_signed(path)
            || self.observed.is_ignored(path)
            || (self.is_in_unknown_notebook
                && path
                    .extension()
                    .is_some_and(|extension| extension == "ipynb"))
    }

    /// Finds the edits in the working folder since a time in microseconds since 1970. Call it before any piece is decided.
    pub fn find_edits(
        &mut self,
        known: &mut FolderFiles,
        idle_since: u64,
        folder: &RunFolder,
    ) -> Result<()> {
        let is_exempt = |path: &Path| self.is_exempt(path);
        let mut changed = known.update(self.own, &is_exempt, idle_since);
        let last = std::mem::replace(&mut known.latest, self.basis);

        // These repeat only the pieces that name them.
        if !changed.is_empty()
            && last.signature == self.basis.signature
            && let Ok(data) = folder.open_data()
        {
            let mut remove = |seen: Vec<SeenPath>| {
                for seen in seen.iter().filter(|seen| seen.usage != Usage::Unfollowed) {
                    remove_matches(&mut changed, &self.observed.normalize(seen.path.as_path()));
                }
            };
            for state in data.read_pieces() {
                let PieceState { listed, record } = state?;
                remove(record.map_or_else(|| self.read_named(&listed, &[]), |record| record.seen));
            }

            // The pieces may read the data that `--join` names, but hardly its scripts or outputs.
            let mut seen = data.joined().cloned().unwrap_or_default().seen;
            seen.retain(|seen| seen.usage == Usage::Input || seen.change != Change::None);
            remove(seen);
        }

        known.add_edits(changed);
        self.edits = known.list_edits(&|path| path.ancestors().any(is_exempt), |other| {
            let variables = self
                .observed
                .find_changed_variables(Some(other.environment), false);
            other.signature != self.basis.signature || variables.is_some()
        });
        Ok(())
    }

    /// Reads the working folder as the pieces have left it so far.
    pub fn read_folder(&self, known: &mut Option<FolderFiles>) {
        let known = known.get_or_insert_default();
        known.latest = self.basis;
        known.update(self.own, &|path| self.is_exempt(path), u64::MAX);
    }

    pub fn note_unobserved(&self) {
        self.relies_on_names.store(true, Ordering::Relaxed);
    }

    pub fn has_unobserved(&self) -> bool {
        self.relies_on_names.load(Ordering::Relaxed)
    }

    /// Returns notes about paths that are not followed, and about the observed ones.
    pub fn list_notes(&self) -> Vec<String> {
        let named = if self.has_unobserved() {
            self.named.list_notes()
        } else {
            vec![]
        };
        self.observed
            .list_notes()
            .into_iter()
            .chain(named)
            .collect()
    }

    /// Leaves out what `--ignore` matches.
    pub fn hide_ignored(&self, mut paths: Vec<SeenPath>) -> Vec<SeenPath> {
        paths
            .iter_mut()
            .filter(|seen| self.observed.is_ignored(seen.path.as_path()))
            .for_each(|seen| seen.usage = Usage::Unfollowed);
        paths
    }
}

impl FileView for StartFiles<'_> {
    fn read_named(&self, listed: &ListedPiece, earlier: &[SeenPath]) -> Vec<SeenPath> {
        self.hide_ignored(self.named.read_paths(listed, earlier, &|_| false))
    }

    fn stamp_format1(&self, listed: &ListedPiece) -> u64 {
        self.named.stamp_format1(listed)
    }

    fn find_lost_output(&self, record: &Record) -> Option<Cause> {
        self.named
            .find_lost_output(record)
            .filter(|cause| !self.observed.is_ignored(cause.path.as_path()))
    }

    fn check_observed(
        &self,
        listed: &ListedPiece,
        observed: &Observation,
        keeps_shared: bool,
    ) -> Result<ObservationCheck, Cause> {
        self.observed.check(&listed.piece, observed, keeps_shared)
    }

    fn find_change_around(&self, record: &Record) -> Option<Cause> {
        let is_observed = record.is_fully_observed();
        let variables = self
            .observed
            .find_changed_variables(record.environment, is_observed);
        if variables.is_some() || is_observed {
            return variables;
        }
        self.edits.find(record)
    }

    fn find_edited_input(&self, record: &Record) -> Option<(RawText, Cause)> {
        let observed = record.observed.as_ref()?;
        let cause = self
            .observed
            .find_changed_variables(record.environment, true)?;
        Some((self.observed.find_edited_input(observed)?, cause))
    }

    fn environment(&self) -> Option<SetId> {
        Some(self.observed.environment())
    }

    fn note_reuse(&self, record: &Record) {
        self.observed.note_reuse(record);
        if !record.is_fully_observed() {
            self.note_unobserved();
        }
    }
}
