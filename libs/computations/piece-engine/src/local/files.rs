//! Shows the planner the files on this computer: those that were observed, and those that commands name.

mod variables;

use std::{
    collections::BTreeSet,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;
use pieces::{
    ListedPiece, Record, SeenPath, Start, Usage,
    observed::Observation,
    plan::{Cause, FileView, ObservationCheck, VariableCheck},
};

use crate::{
    follow::Follower,
    observe::{NamedVariable, ObservedFiles, UnobservedResults},
};

/// The files of one start. Threads may share it.
pub(super) struct StartFiles<'f> {
    pub named: Follower<'f>,
    pub observed: ObservedFiles,
    /// `None` with `--no-observe`.
    unobserved: Option<Mutex<UnobservedResults>>,
    /// True once a result of this start depends on the paths that its command names.
    relies_on_names: AtomicBool,
    /// The results of the starts before this one were stored without their variables.
    variables_since: Start,
    /// The variables in the scripts of such reused results.
    unknown_variables: Mutex<BTreeSet<String>>,
    /// The variables in the code that the command of all pieces names.
    shared_variables: OnceLock<BTreeSet<NamedVariable>>,
}

impl<'f> StartFiles<'f> {
    pub fn new(
        named: Follower<'f>,
        observed: ObservedFiles,
        no_observe: bool,
        variables_since: Start,
    ) -> Self {
        Self {
            named,
            observed,
            unobserved: (!no_observe).then(Mutex::default),
            relies_on_names: no_observe.into(),
            variables_since,
            unknown_variables: Mutex::default(),
            shared_variables: OnceLock::new(),
        }
    }

    pub fn note_unobserved(&self) {
        self.relies_on_names.store(true, Ordering::Relaxed);
    }

    pub fn has_unobserved(&self) -> bool {
        self.relies_on_names.load(Ordering::Relaxed)
    }

    /// Returns notes about paths that are not followed, and about changes during this start.
    pub fn list_notes(&self) -> Vec<String> {
        let named = if self.has_unobserved() {
            self.named.list_notes()
        } else {
            vec![]
        };
        self.observed
            .list_notes()
            .into_iter()
            .chain(self.describe_unknown_variables())
            .chain(named)
            .collect()
    }

    /// Returns the remark about the reused results that were not observed. Call it before any piece runs.
    pub fn describe_unobserved(&self) -> Option<String> {
        let is_followed =
            |path: &std::path::Path| self.observed.is_ignored(path) || self.named.is_shared(path);
        self.unobserved
            .as_ref()?
            .lock()
            .describe(self.named.own_outputs(), is_followed)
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

    fn check_variables(&self, listed: &ListedPiece, record: &Record) -> VariableCheck {
        self.compare_variables(listed, record)
    }

    fn note_reuse(&self, record: &Record) {
        self.observed.note_reuse(record);
        if !record.is_fully_observed() {
            self.note_unobserved();
            self.unobserved
                .iter()
                .for_each(|results| results.lock().add(record));
        }
    }
}
