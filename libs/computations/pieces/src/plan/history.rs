//! The editions of a run. A start destroys no result before it has replaced it.

use std::collections::{BTreeSet, HashSet};

use serde::{Deserialize, Serialize};

use super::{Basis, Cause, CauseKind, Writers};
use crate::{RawText, Record, Signature, Start, stored::is_default};

/// Number of an edition. The results of format 1 have 0.
pub type EditionId = u32;

/// Maximum number of editions. The oldest incomplete one is dropped then, or else the oldest, but never the latest.
const MAX_EDITIONS: usize = 10;

/// The results of one command with one state of its scripts and variables.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Edition {
    /// Number by which records refer to it.
    pub id: EditionId,
    signature: Signature,
    /// Latest start.
    used: Start,
    /// Latest start in which everything has succeeded.
    pub completed: Option<Start>,
    /// Paths that many pieces write.
    logs: BTreeSet<RawText>,
    /// [Hash](Basis::settings) of the signature without programs and scripts.
    #[serde(skip_serializing_if = "Option::is_none")]
    settings: Option<u64>,
    /// [Hash](Basis::variables) of the variables; 0 before stored format 8.
    #[serde(skip_serializing_if = "is_default")]
    variables: u64,
    /// Latest start with `--again` and this signature. No older result counts.
    #[serde(skip_serializing_if = "is_default")]
    repeated: Start,
}

impl Edition {
    /// Returns true for a local edition before stored format 8.
    pub fn lacks_variables(&self, basis: &Basis) -> bool {
        self.variables == 0 && basis.variables != 0
    }

    fn has_command(&self, basis: &Basis) -> bool {
        self.signature
            .has_same_part(&basis.signature, Signature::COMMAND)
    }

    /// Says what differs from the basis; `None` if its results count.
    pub fn explain_change(&self, basis: &Basis) -> Option<String> {
        if self.lacks_variables(basis) {
            return Some(Cause::without_path(CauseKind::UnknownVariables).describe(false));
        }
        basis.signature.explain_change(&self.signature)
    }
}

/// What a run remembers of its starts, apart from the records.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    editions: Vec<Edition>,
    /// Largest number that an edition ever had. Records of dropped editions may still be stored.
    last_id: EditionId,
    /// Hashes of the words of the command that name outputs.
    written_words: BTreeSet<u32>,
    /// Starts whose results may belong to other pieces.
    discredited: BTreeSet<Start>,
    /// Latest start with `--again`.
    #[serde(skip_serializing_if = "is_default")]
    repeated: Start,
}

impl History {
    /// Returns the history of a run of format 1.
    pub fn from_format1(signature: Signature, start: Start) -> Self {
        let edition = Edition {
            signature,
            used: start,
            completed: Some(start),
            ..Edition::default()
        };
        Self {
            editions: vec![edition],
            ..Self::default()
        }
    }

    /// Returns true if the records of an edition are still needed.
    pub fn keeps(&self, id: EditionId) -> bool {
        self.find(id).is_some()
    }

    /// Lets no later start reuse a result of this one.
    pub fn discredit(&mut self, start: Start) {
        self.discredited.insert(start);
    }

    /// Returns true if the results of a start no longer count.
    pub fn is_discredited(&self, start: Start) -> bool {
        self.discredited.contains(&start)
    }

    /// Returns true if an edition has taken a path that its command names for a log.
    pub fn has_log(&self, id: EditionId, path: &RawText) -> bool {
        self.find(id)
            .is_some_and(|edition| edition.logs.contains(path))
    }

    /// Returns true if a word of the command names outputs.
    pub fn is_written(&self, word: u32) -> bool {
        self.written_words.contains(&word)
    }

    /// Returns the edition that was used last among the wanted ones. Those with results come first.
    pub fn find_latest(
        &self,
        with_results: &HashSet<EditionId>,
        is_wanted: impl Fn(&Edition) -> bool,
    ) -> Option<&Edition> {
        let wanted = self.editions.iter().filter(|edition| is_wanted(edition));
        wanted.max_by_key(|edition| (with_results.contains(&edition.id), edition.used))
    }

    /// Returns the edition with the signature of a basis. One that also has its variables comes first.
    pub fn find_matching(
        &self,
        with_results: &HashSet<EditionId>,
        basis: &Basis,
    ) -> Option<&Edition> {
        let matches = |edition: &Edition| edition.explain_change(basis).is_none();
        self.find_latest(with_results, |edition| {
            matches(edition)
                && with_results.contains(&edition.id)
                && edition.variables == basis.variables
        })
        .or_else(|| self.find_latest(with_results, matches))
    }

    /// Returns true if the latest start of an edition had other variables.
    pub fn has_other_variables(&self, id: EditionId, basis: &Basis) -> bool {
        self.find(id)
            .is_some_and(|edition| edition.variables != basis.variables)
    }

    fn find(&self, id: EditionId) -> Option<&Edition> {
        self.editions.iter().find(|edition| edition.id == id)
    }

    /// Returns the latest edition with results that differs from the basis. Those with its signature or its command come first.
    pub fn find_nearest(
        &self,
        with_results: &HashSet<EditionId>,
        basis: &Basis,
    ) -> Option<&Edition> {
        let editions = self.editions.iter();
        let others = editions.filter(|other| {
            with_results.contains(&other.id) && other.explain_change(basis).is_some()
        });
        others.max_by_key(|other| {
            let has_signature = other.signature == basis.signature;
            (has_signature, other.has_command(basis), other.used)
        })
    }

    /// Returns true if a result may count although it belongs to another edition than this start: one with the same
    /// signature, or with the same settings if the result lists the scripts that it has used.
    pub fn may_adopt(&self, record: &Record, id: EditionId) -> bool {
        let (Some(other), Some(own)) = (self.find(record.edition), self.find(id)) else {
            return false;
        };

        let is_current = record.start >= self.repeated;
        let has_basis = if record.is_fully_observed() {
            other.settings == own.settings
        } else {
            other.signature == own.signature
        };
        is_current && has_basis && own.settings.is_some()
    }

    /// Returns true if `--again` has replaced a result, maybe with other variables.
    pub fn is_repeated(&self, record: &Record) -> bool {
        self.find(record.edition)
            .is_some_and(|edition| record.start < edition.repeated)
    }

    /// Returns a key that is higher for the records that are better to adopt: those of complete editions, then of recent ones.
    pub fn rank(&self, record: &Record) -> Option<(bool, Start)> {
        let edition = self.find(record.edition)?;
        Some((edition.completed.is_some(), edition.used))
    }

    /// Notes a start with `--again`, and forgets the logs of its signature, which may have been wrong guesses.
    pub fn begin_again(&mut self, basis: &Basis, start: Start) {
        self.repeated = start;
        for edition in &mut self.editions {
            if edition.signature == basis.signature {
                edition.logs.clear();
                edition.repeated = start;
            }
        }
    }

    /// Gives the chosen edition, or a new one, the signature of a start, and returns its number.
    pub fn begin_start(
        &mut self,
        chosen: Option<EditionId>,
        with_results: &HashSet<EditionId>,
        basis: &Basis,
        start: Start,
    ) -> EditionId {
        let related = self.find_latest(with_results, |edition| {
            chosen.map_or(edition.has_command(basis), |id| id == edition.id)
        });
        let related = related.cloned().unwrap_or_default();

        self.last_id += EditionId::from(chosen.is_none());
        let id = chosen.unwrap_or(self.last_id);
        self.editions
            .retain(|edition| edition.id != id && with_results.contains(&edition.id));
        if self.editions.len() >= MAX_EDITIONS {
            self.editions.sort_unstable_by_key(|edition| edition.used);
            let incomplete = self.editions[..MAX_EDITIONS - 1]
                .iter()
                .position(|edition| edition.completed.is_none());
            self.editions.remove(incomplete.unwrap_or(0));
        }

        self.editions.push(Edition {
            id,
            signature: basis.signature.clone(),
            used: start,
            completed: chosen.and(related.completed),
            settings: basis.settings,
            variables: basis.variables,
            ..related
        });
        id
    }

    /// Notes that everything has succeeded in a start. Of the other editions, those stay that differ only in their variables,
    /// the one that was completed last, and the one that was used last.
    pub fn complete(&mut self, id: EditionId, start: Start) {
        let Some(at) = self.editions.iter().position(|edition| edition.id == id) else {
            return;
        };

        let own = Edition {
            completed: Some(start),
            ..self.editions.remove(at)
        };
        self.editions.retain(|edition| {
            edition.signature != own.signature || edition.variables != own.variables
        });

        let completed = self
            .editions
            .iter()
            .filter_map(|edition| edition.completed)
            .max();
        let used = self.editions.iter().map(|edition| edition.used).max();
        self.editions.retain(|other| {
            (other.signature == own.signature && other.variables != 0)
                || Some(other.used) == used
                || (completed.is_some() && other.completed == completed)
        });

        self.editions.push(own);
    }

    /// Returns what an edition has learned about the files that pieces write.
    pub fn open_writers(&self, id: EditionId) -> Writers {
        let logs = self.find(id).map(|edition| edition.logs.clone());
        Writers::new(self.written_words.clone(), logs.unwrap_or_default())
    }

    /// Keeps what a start has learned about outputs and logs. Returns true if that is anything new.
    pub fn learn(&mut self, id: EditionId, writers: &Writers) -> bool {
        let Some(edition) = self.editions.iter_mut().find(|edition| edition.id == id) else {
            return false;
        };
        let is_new = edition.logs.len() < writers.logs.len()
            || self.written_words.len() < writers.written_words.len();
        if is_new {
            edition.logs.clone_from(&writers.logs);
            self.written_words.clone_from(&writers.written_words);
        }
        is_new
    }
}
