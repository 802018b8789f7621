//! Compares the observed paths of a record with the disk. Each set is compared once per start.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use pieces::{
    Piece, RawText,
    observed::{Observation, ObservedPath, PathSet, SetId},
    plan::{Cause, CauseKind, ObservationCheck},
};

use super::{
    ObservedFiles,
    examine::{Finding, MAX_SET_CHANGES},
    modules::ImportedNames,
    origins::Staleness,
    value_paths::ValueTexts,
};

/// Changes of a set and its parents.
#[derive(Clone)]
struct SetVerdict {
    findings: Arc<[Finding]>,
    /// The set with the states of now.
    renewed: SetId,
}

/// Results of the checks of sets so far.
#[derive(Default)]
pub(super) struct CheckMemory {
    verdicts: HashMap<SetId, SetVerdict>,
    imports: HashMap<SetId, ImportedNames>,
    /// For each new module, whether the code of each set would import it.
    importers: HashMap<RawText, HashMap<SetId, bool>>,
}

impl ObservedFiles {
    /// Compares what a piece has used with the files of now. With `keeps_shared`, only a change of its outputs counts, or of
    /// a file that its values lead to.
    pub fn check(
        &self,
        piece: &Piece,
        observation: &Observation,
        keeps_shared: bool,
    ) -> Result<ObservationCheck, Cause> {
        let memory = &mut *self.checked.lock();
        let mut findings = vec![];
        let paths = self.examine_all(&observation.paths, &mut findings);
        let mut sets = vec![];
        for id in &observation.sets {
            let verdict = self
                .examine_set(*id, memory)
                .ok_or(Cause::without_path(CauseKind::Unrecorded))?;
            findings.extend_from_slice(&verdict.findings);
            sets.push(verdict.renewed);
        }
        let mut kept = None;
        let mut remarks = vec![];
        for finding in findings {
            let cause = match finding {
                Finding::Change(cause) => cause,
                Finding::NewModule(path)
                    if self.would_import(&path, piece, observation, memory) =>
                {
                    Cause::new(CauseKind::Appeared, &path)
                }
                Finding::NewModule(_) => continue,
                remark => {
                    remarks.push(remark);
                    continue;
                }
            };
            if !keeps_shared
                || cause.is_about_output()
                || cause.kind == CauseKind::Unrecorded
                || self.is_about_own_file(&cause, piece)
            {
                return Err(cause);
            }
            kept.get_or_insert(cause);
        }
        remarks
            .into_iter()
            .for_each(|remark| self.add_remark(remark));
        if let Some(path) = observation
            .sought_output
            .as_ref()
            .filter(|path| !self.is_ignored(path.as_path()))
        {
            self.second_passes.lock().add(piece, path);
        }

        let is_renewed =
            paths.is_some() || sets != observation.sets || observation.sought_output.is_some();
        Ok(ObservationCheck {
            renewed: is_renewed.then(|| Observation {
                sets,
                paths: paths.unwrap_or_else(|| observation.paths.clone()),
                blind_spot: observation.blind_spot.clone(),
                sought_output: None,
            }),
            kept,
        })
    }

    fn is_about_own_file(&self, cause: &Cause, piece: &Piece) -> bool {
        cause.kind != CauseKind::Tainted
            && ValueTexts::new(piece, &self.places)
                .find_form(&cause.path.0)
                .is_some()
    }

    /// Notes a finding that makes no piece run again.
    fn add_remark(&self, finding: Finding) {
        match finding {
            Finding::LostLog(path) if self.places.is_in_working_folder(&path) => {
                self.add_fault("lost log", &path, || describe_lost_log(&path))
            }
            // A temporary folder may end with its job.
            Finding::LostLog(path) => self.add_note("lost log", || {
                format!("warning: {}", describe_lost_log(&path))
            }),
            Finding::Outdated(path, staleness) => self.note_outdated(&path, &staleness),
            Finding::Remark(topic, note) => self.add_note(topic, || note),
            Finding::Change(_) | Finding::NewModule(_) => {}
        }
    }

    /// Returns each path of a piece, with its changes.
    pub fn explain(
        &self,
        piece: &Piece,
        observation: &Observation,
    ) -> Vec<(ObservedPath, Vec<String>)> {
        let mut paths = vec![];
        let mut known = HashSet::new();
        self.visit_paths(
            observation,
            |id| known.insert(id),
            |path| paths.push(path.clone()),
        );

        let memory = &mut *self.checked.lock();
        let mut explained = vec![];
        for path in paths {
            let mut findings = vec![];
            self.examine(&path, &mut findings);
            let changes = findings.into_iter().filter_map(|finding| match finding {
                Finding::Change(cause) => Some(cause.describe(false)),
                Finding::NewModule(path) => self
                    .would_import(&path, piece, observation, memory)
                    .then(|| format!("{path} is new")),
                Finding::LostLog(path) => Some(describe_lost_log(&path)),
                Finding::Outdated(path, Staleness { cause, .. }) => Some(format!(
                    "{path} is outdated, because {}",
                    cause.describe(false)
                )),
                Finding::Remark(_, note) => Some(note.trim_start_matches("warning: ").to_owned()),
            });
            explained.push((path, changes.collect()));
        }
        explained
    }

    /// Returns `None` if a set is lost.
    fn examine_set(&self, id: SetId, memory: &mut CheckMemory) -> Option<SetVerdict> {
        let mut pending = vec![];
        let mut next = Some(id);
        while let Some(id) = next.filter(|id| !memory.verdicts.contains_key(id)) {
            let set = self.sets.lock().find(id)?;
            next = set.parent;
            pending.push((id, set));
        }

        for (id, set) in pending.into_iter().rev() {
            let inherited = set.parent.map(|parent| memory.verdicts[&parent].clone());
            let mut findings = inherited
                .iter()
                .flat_map(|verdict| verdict.findings.iter().cloned())
                .collect();
            let paths = self.examine_all(&set.paths, &mut findings);

            let parent = inherited.map(|verdict| verdict.renewed);
            let renewed = match paths {
                None if parent == set.parent => id,
                paths => self.sets.lock().add(PathSet {
                    parent,
                    paths: paths.unwrap_or_else(|| set.paths.clone()),
                }),
            };

            let mut counts = HashMap::new();
            findings.retain(|finding| {
                let count = counts.entry(std::mem::discriminant(finding)).or_insert(0);
                *count += 1;
                *count <= MAX_SET_CHANGES || matches!(finding, Finding::NewModule(_))
            });
            let findings = findings.into();
            memory.verdicts.insert(id, SetVerdict { findings, renewed });
        }
        memory.verdicts.get(&id).cloned()
    }

    /// Returns the paths with the states of now, if any differs.
    fn examine_all(
        &self,
        paths: &[ObservedPath],
        findings: &mut Vec<Finding>,
    ) -> Option<Vec<ObservedPath>> {
        let mut renewed: Option<Vec<ObservedPath>> = None;
        for (position, path) in paths.iter().enumerate() {
            if let Some(state) = self
                .examine(path, findings)
                .filter(|state| *state != path.1)
            {
                renewed.get_or_insert_with(|| paths.to_vec())[position].1 = state;
            }
        }
        renewed
    }

    fn would_import(
        &self,
        module: &RawText,
        piece: &Piece,
        observation: &Observation,
        memory: &mut CheckMemory,
    ) -> bool {
        let mut own = ImportedNames::read(&observation.paths);
        own.add_source(&self.command.replace(['\'', '"'], "\n"), true);
        piece
            .0
            .iter()
            .for_each(|value| own.add_name(&value.to_string()));
        observation
            .sets
            .iter()
            .any(|id| self.set_imports(*id, module, memory))
            || own.would_import(module.as_path())
    }

    /// Returns true if the code in a set or in its parents would import a module.
    fn set_imports(&self, id: SetId, module: &RawText, memory: &mut CheckMemory) -> bool {
        let answers = memory.importers.entry(module.clone()).or_default();
        let mut pending = vec![];
        let mut next = Some(id);
        while let Some((id, set)) = next
            .filter(|id| !answers.contains_key(id))
            .and_then(|id| Some((id, self.sets.lock().find(id)?)))
        {
            next = set.parent;
            pending.push((id, set));
        }

        let mut imports = next.is_some_and(|known| answers.get(&known) == Some(&true));
        for (id, set) in pending.into_iter().rev() {
            imports = imports
                || memory
                    .imports
                    .entry(id)
                    .or_insert_with(|| ImportedNames::read(&set.paths))
                    .would_import(module.as_path());
            answers.insert(id, imports);
        }
        imports
    }
}

fn describe_lost_log(path: &RawText) -> String {
    format!(
        "{path}, which reused pieces have written to, is gone; to make it again, use --again, and otherwise --ignore"
    )
}
