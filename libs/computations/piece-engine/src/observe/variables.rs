//! Records the variables of a start, and compares them with those of earlier ones. No system call shows which variables
//! a process reads, so all count, except those in `incidental_variables.txt`.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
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

use super::{
    ObservedFiles,
    lookups::list_lookup_variables,
    places::Places,
    variable_hash::{VariableKey, hash_variable},
};

const INCIDENTAL_VARIABLES: &str = include_str!("incidental_variables.txt");
/// Maximum number of changed variables that a reason names.
const MAX_NAMED_VARIABLES: usize = 30;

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

fn is_incidental(name: &[u8], value: &[u8]) -> bool {
    let assignment = [name, b"=", value].concat();
    let lines = INCIDENTAL_VARIABLES.lines();
    let patterns = lines
        .filter(|line| !line.starts_with('#'))
        .flat_map(str::split_whitespace);

    // Comparing the first letters saves most of the time.
    patterns.map(str::as_bytes).any(|pattern| {
        let text = if pattern.contains(&b'=') {
            &assignment
        } else {
            name
        };
        (pattern[0] == b'*' || text.starts_with(&pattern[..1])) && matches_part(pattern, text)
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

    /// Compares the variables with an earlier set. A fully observed piece lists the search paths that it has used, so they
    /// are left out.
    pub fn find_changed_variables(
        &self,
        earlier: Option<SetId>,
        is_observed: bool,
    ) -> Option<Cause> {
        let Some(earlier) = earlier else {
            return Some(Cause::without_path(CauseKind::UnknownVariables));
        };

        let mut changes = self.environment.changes.lock();
        changes
            .entry((earlier, is_observed))
            .or_insert_with(|| self.compare_variables(earlier, is_observed))
            .clone()
    }

    fn compare_variables(&self, earlier: SetId, is_observed: bool) -> Option<Cause> {
        let Some(earlier) = self.sets.lock().find(earlier) else {
            return Some(Cause::without_path(CauseKind::Unrecorded));
        };

        let mut now = self.environment.hashes.clone();
        let mut changed = BTreeSet::new();
        for ObservedPath(name, state) in &earlier.paths {
            if now.remove(name).map(PathState::Variable).as_ref() != Some(state) {
                changed.insert(name.to_string());
            }
        }
        changed.extend(now.keys().map(RawText::to_string));
        changed.retain(|name| {
            let is_listed = is_observed && list_lookup_variables().any(|lookup| lookup == name);
            !is_listed
                && !self.environment.given.contains(name)
                && !self.is_ignored(Path::new(name))
        });

        let kind = match changed.len() {
            0 => return None,
            1 => CauseKind::Variable,
            _ => CauseKind::Variables,
        };
        let names = format_examples(changed.iter().take(MAX_NAMED_VARIABLES), changed.len());
        Some(Cause {
            kind,
            path: names.as_str().into(),
        })
    }
}
