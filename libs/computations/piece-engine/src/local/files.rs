//! Shows the planner the files on this computer: those that were observed, and those that commands name.

use std::{
    collections::BTreeSet,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;
use pieces::{
    Change, ListedPiece, Record, SeenPath, Start, Usage, VariableHashes,
    observed::Observation,
    plan::{Cause, CauseKind, FileView, ObservationCheck, VariableCheck},
};

use crate::{
    follow::Follower,
    observe::{NamedVariable, ObservedFiles, UnobservedResults},
};

/// Maximum number of variables that a note names.
const MAX_NAMED_VARIABLES: usize = 10;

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
    pub fn new(named: Follower<'f>, observed: ObservedFiles, no_observe: bool, variables_since: Start) -> Self {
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

    /// Returns the variables for a new record that is not fully observed; `None` if its scripts name none.
    pub fn hash_variables(&self, listed: &ListedPiece, record: &Record) -> Option<VariableHashes> {
        hash_set_variables(&self.list_variables(listed, record))
    }

    /// Returns the variables that the command of a piece and its scripts name.
    fn list_variables(&self, listed: &ListedPiece, record: &Record) -> BTreeSet<NamedVariable> {
        let files = &self.observed;
        let own_command = self.named.find_own_command(listed);
        let mut variables = BTreeSet::from_iter(files.list_command_variables(own_command).iter().cloned());
        if let Some(observation) = &record.observed {
            variables.extend(files.list_observed_variables(observation));
        }

        if !record.is_fully_observed() {
            let inputs = record.seen.iter().filter(|seen| matches!(seen.usage, Usage::Input | Usage::Read));
            let inputs = inputs.filter(|seen| seen.change == Change::None);
            variables.extend(files.list_file_variables(inputs.map(|seen| seen.path.as_path())));
            if own_command.is_none() {
                let shared = self.shared_variables.get_or_init(|| files.list_file_variables(self.named.list_code()));
                variables.extend(shared.iter().cloned());
            }
        }
        variables
    }

    fn describe_unknown_variables(&self) -> Option<String> {
        let names = self.unknown_variables.lock();
        let shown = Vec::from_iter(names.iter().take(MAX_NAMED_VARIABLES).map(String::as_str)).join(", ");
        let more = match names.len().saturating_sub(MAX_NAMED_VARIABLES) {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        (!names.is_empty()).then(|| {
            format!("an earlier version of Marea has stored reused results without the variables that their scripts name: {shown}{more}; if they had other values then, use --again")
        })
    }

    pub fn note_unobserved(&self) {
        self.relies_on_names.store(true, Ordering::Relaxed);
    }

    pub fn has_unobserved(&self) -> bool {
        self.relies_on_names.load(Ordering::Relaxed)
    }

    /// Returns notes about paths that are not followed, and about changes during this start.
    pub fn list_notes(&self) -> Vec<String> {
        let named = if self.has_unobserved() { self.named.list_notes() } else { vec![] };
        self.observed.list_notes().into_iter().chain(self.describe_unknown_variables()).chain(named).collect()
    }

    /// Returns the remark about the reused results that were not observed. Call it before any piece runs.
    pub fn describe_unobserved(&self) -> Option<String> {
        let is_followed = |path: &std::path::Path| self.observed.is_ignored(path) || self.named.is_shared(path);
        self.unobserved.as_ref()?.lock().describe(self.named.own_outputs(), is_followed)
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
        self.named.find_lost_output(record).filter(|cause| !self.observed.is_ignored(cause.path.as_path()))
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
        let is_of_earlier_version = record.start < self.variables_since;
        if !is_of_earlier_version && record.variables.is_none() {
            return VariableCheck::default();
        }

        let variables = self.list_variables(listed, record);
        let now = hash_set_variables(&variables);
        let change = record.variables.as_ref().zip(now.as_ref()).and_then(|(before, now)| {
            let has_changed = |name: &&String| before.get(*name) != now.get(*name) && !self.observed.is_exempt(name);
            let name = before.keys().chain(now.keys()).find(has_changed)?;
            Some(Cause { kind: CauseKind::Variable, path: name.as_str().into() })
        });

        if is_of_earlier_version && change.is_none() {
            let likely = variables.into_iter().filter(|variable| variable.hash != 0 || variable.is_certain);
            self.unknown_variables.lock().extend(likely.map(|variable| variable.name));
        }
        let is_outdated = record.variables.is_none() || change.is_some();
        VariableCheck { renewed: if is_outdated { now } else { None }, change }
    }

    fn note_reuse(&self, record: &Record) {
        self.observed.note_reuse(record);
        if !record.is_fully_observed() {
            self.note_unobserved();
            self.unobserved.iter().for_each(|results| results.lock().add(record));
        }
    }
}

/// Returns the hashes of those variables that are set; `None` for an empty list.
fn hash_set_variables(variables: &BTreeSet<NamedVariable>) -> Option<VariableHashes> {
    let set = variables.iter().filter(|variable| variable.hash != 0);
    (!variables.is_empty()).then(|| set.map(|variable| (variable.name.clone(), variable.hash)).collect())
}
