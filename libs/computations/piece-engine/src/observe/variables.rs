//! Records the variables of a start, and compares them with those of earlier ones. No system call shows which variables
//! a process reads, so all count, except those in `incidental_variables.txt`.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ffi::OsStr,
    path::Path,
};

use parking_lot::Mutex;
use pieces::{
    RawText,
    format::format_examples,
    hash_value,
    local::PathSets,
    observed::{ObservedPath, PathSet, PathState, SetId},
    pattern::matches_part,
    plan::{Cause, CauseKind},
};

use super::{ObservedFiles, lookups::list_lookup_variables, places::Places};

const INCIDENTAL_VARIABLES: &str = include_str!("incidental_variables.txt");
/// Maximum number of changed variables that a reason names.
const MAX_NAMED_VARIABLES: usize = 10;

/// Random bytes in each hash of a value, so that no prepared table reveals it, and no two runs show equal values.
pub(crate) type VariableKey = [u8; 16];

/// The variables of one start.
pub(super) struct Environment {
    /// The set that has them, including the ignored ones.
    pub id: SetId,
    hashes: BTreeMap<RawText, u64>,
    /// The variables of `--set` and `--secret`.
    given: BTreeSet<String>,
    /// The changes since an earlier set, for fully observed pieces and for others.
    changes: Mutex<HashMap<(SetId, bool), Option<Cause>>>,
}

/// Returns a hash of a value that a move of the project keeps.
pub(super) fn hash_variable(key: VariableKey, value: &OsStr, places: &Places) -> u64 {
    hash_value(&(key, places.remove_working_folder(value.as_encoded_bytes())))
}

fn is_incidental(name: &[u8], value: &[u8]) -> bool {
    let lines = INCIDENTAL_VARIABLES
        .lines()
        .filter(|line| !line.starts_with('#'));
    lines
        .flat_map(str::split_whitespace)
        .any(|pattern| match pattern.split_once('=') {
            Some((own, beginning)) => {
                own.as_bytes() == name && value.starts_with(beginning.as_bytes())
            }
            None if pattern.contains('*') => matches_part(pattern.as_bytes(), name),
            None => pattern.as_bytes() == name,
        })
}

impl Environment {
    /// Reads the variables of this process, and adds their set.
    pub fn read(
        key: VariableKey,
        given: BTreeSet<String>,
        places: &Places,
        sets: &mut PathSets,
    ) -> Self {
        let mut hashes = BTreeMap::new();
        for (name, value) in std::env::vars_os() {
            // The records say where `PATH` has led.
            let is_left_out = name == "PATH"
                || name.to_str().is_some_and(|name| given.contains(name))
                || is_incidental(name.as_encoded_bytes(), value.as_encoded_bytes());
            if !is_left_out {
                hashes.insert(RawText::from(name), hash_variable(key, &value, places));
            }
        }

        let paths = hashes
            .iter()
            .map(|(name, hash)| ObservedPath(name.clone(), PathState::Variable(*hash)));
        Self {
            id: sets.add(PathSet {
                parent: None,
                paths: paths.collect(),
            }),
            hashes,
            given,
            changes: Mutex::default(),
        }
    }
}

impl ObservedFiles {
    /// Returns the set with the variables of this start.
    pub fn environment(&self) -> SetId {
        self.environment.id
    }

    /// Returns a hash of the variables that count at this start.
    pub fn hash_environment(&self) -> u64 {
        let hashes = self.environment.hashes.iter();
        hash_value(&Vec::from_iter(
            hashes.filter(|(name, _)| !self.is_ignored(name.as_path())),
        ))
    }

    /// Returns the variables that differ from an earlier set, each with true if it is set in both. A fully observed piece
    /// lists the search paths that it has used, so they are left out.
    pub fn list_changed_variables(
        &self,
        earlier: SetId,
        is_observed: bool,
    ) -> Option<Vec<(RawText, bool)>> {
        let earlier = self.sets.lock().find(earlier)?;
        let mut now = self.environment.hashes.clone();
        let mut changed = vec![];
        for ObservedPath(name, state) in &earlier.paths {
            let hash = now.remove(name);
            if hash.map(PathState::Variable).as_ref() != Some(state) {
                changed.push((name.clone(), hash.is_some()));
            }
        }
        changed.extend(now.into_keys().map(|name| (name, false)));

        changed.retain(|(name, _)| {
            let name = name.to_string();
            let is_listed = is_observed && list_lookup_variables().any(|lookup| lookup == name);
            !is_listed
                && !self.environment.given.contains(&name)
                && !self.is_ignored(Path::new(&name))
        });
        changed.sort_unstable();
        Some(changed)
    }

    /// Returns the same as a reason to run a piece again.
    pub fn find_changed_variables(
        &self,
        earlier: Option<SetId>,
        is_observed: bool,
    ) -> Option<Cause> {
        let Some(earlier) = earlier else {
            return Some(Cause::without_path(CauseKind::UnknownVariables));
        };

        let compare = || match self.list_changed_variables(earlier, is_observed) {
            Some(changed) => describe_variables(&changed),
            None => Some(Cause::without_path(CauseKind::Unrecorded)),
        };
        let mut changes = self.environment.changes.lock();
        changes
            .entry((earlier, is_observed))
            .or_insert_with(compare)
            .clone()
    }
}

/// Returns the reason for a list of changed variables, unless it is empty.
pub(crate) fn describe_variables(changed: &[(RawText, bool)]) -> Option<Cause> {
    let kind = match changed.len() {
        0 => return None,
        1 => CauseKind::Variable,
        _ => CauseKind::Variables,
    };
    let names = changed
        .iter()
        .take(MAX_NAMED_VARIABLES)
        .map(|(name, _)| name);
    Some(Cause {
        kind,
        path: format_examples(names, changed.len()).as_str().into(),
    })
}
