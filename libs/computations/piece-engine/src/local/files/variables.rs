//! The variables of results whose observations do not have them: unobserved ones, and those of earlier versions.

use std::{collections::BTreeSet, path::PathBuf};

use pieces::{
    Change, ListedPiece, PieceId, Record, Usage, VariableHashes,
    format::format_examples,
    plan::{Cause, CauseKind, VariableCheck},
};

use super::StartFiles;
use crate::observe::NamedVariable;

/// Maximum number of variables that a note names.
const MAX_NAMED_VARIABLES: usize = 10;

impl StartFiles<'_> {
    /// Returns the variables for a new record that is not fully observed; `None` if its scripts name none.
    pub fn hash_variables(&self, listed: &ListedPiece, record: &Record) -> Option<VariableHashes> {
        hash_set_variables(&self.list_variables(listed, record))
    }

    /// Notes the scripts that only the command of this piece names.
    pub fn note_scripts(&self, listed: &ListedPiece) {
        let scripts = self.named.list_own_scripts(listed);
        self.observed
            .add_scripts(scripts.iter().map(PathBuf::as_path));
    }

    /// Returns the variables that the command of a piece and its scripts name.
    fn list_variables(&self, listed: &ListedPiece, record: &Record) -> BTreeSet<NamedVariable> {
        if listed.id != PieceId::JOIN {
            self.note_scripts(listed);
        }

        let files = &self.observed;
        let own_command = self.named.find_own_command(listed);
        let mut variables =
            BTreeSet::from_iter(files.list_command_variables(own_command).iter().cloned());
        if let Some(observation) = &record.observed {
            variables.extend(files.list_observed_variables(observation));
        }

        if !record.is_fully_observed() {
            let inputs = record
                .seen
                .iter()
                .filter(|seen| matches!(seen.usage, Usage::Input | Usage::Read));
            let inputs = inputs.filter(|seen| seen.change == Change::None);
            variables.extend(files.list_file_variables(inputs.map(|seen| seen.path.as_path())));
            if own_command.is_none() {
                let shared = self
                    .shared_variables
                    .get_or_init(|| files.list_file_variables(self.named.list_code()));
                variables.extend(shared.iter().cloned());
            }
        }
        variables
    }

    pub(super) fn describe_unknown_variables(&self) -> Option<String> {
        let names = self.unknown_variables.lock();
        let shown = format_examples(names.iter().take(MAX_NAMED_VARIABLES), names.len());
        (!names.is_empty()).then(|| {
            format!("an earlier version of Marea has stored reused results without the variables that their scripts name: {shown}; if they had other values then, use --again")
        })
    }

    pub(super) fn compare_variables(&self, listed: &ListedPiece, record: &Record) -> VariableCheck {
        let is_of_earlier_version = record.start < self.variables_since;
        if !is_of_earlier_version && record.variables.is_none() {
            return VariableCheck::default();
        }

        let variables = self.list_variables(listed, record);
        let now = hash_set_variables(&variables);
        let change = record
            .variables
            .as_ref()
            .zip(now.as_ref())
            .and_then(|(before, now)| {
                let has_changed = |name: &&String| {
                    before.get(*name) != now.get(*name) && self.observed.follows_variable(name)
                };
                let name = before.keys().chain(now.keys()).find(has_changed)?;
                Some(Cause {
                    kind: CauseKind::Variable,
                    path: name.as_str().into(),
                })
            });

        if is_of_earlier_version && change.is_none() {
            let likely = variables
                .into_iter()
                .filter(|variable| variable.hash != 0 || variable.is_certain);
            let likely = likely.filter(|variable| self.observed.follows_variable(&variable.name));
            self.unknown_variables
                .lock()
                .extend(likely.map(|variable| variable.name));
        }
        let is_outdated = record.variables.is_none() || change.is_some();
        VariableCheck {
            renewed: if is_outdated { now } else { None },
            change,
        }
    }
}

/// Returns the hashes of those variables that are set; `None` for an empty list.
fn hash_set_variables(variables: &BTreeSet<NamedVariable>) -> Option<VariableHashes> {
    let set = variables.iter().filter(|variable| variable.hash != 0);
    (!variables.is_empty()).then(|| {
        set.map(|variable| (variable.name.clone(), variable.hash))
            .collect()
    })
}
