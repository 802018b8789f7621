//! The environment variables that the user's own code names. No system call shows which variables a process reads.
//!
//! Following all variables would repeat every piece in each new terminal. Unset names are recorded too, so that a start
//! need not read any script. They are hashed, because such a word may be a password.

mod names;
mod scripts;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use observer::{FileKind, FileStat};
use parking_lot::{Mutex, RwLock};
use pieces::{
    RawText, hash_value,
    observed::{Observation, ObservedPath, PathState, SetId},
    plan::{Cause, CauseKind},
    template::names::INCIDENTAL_VARIABLES,
};

use self::{
    names::{Evidence, find_names, list_words},
    scripts::{has_installed_path, has_script_name, read_script},
};
use super::{ObservedFiles, lookups::is_lookup_variable, places::PathClass, states::read_stat};
use crate::{follow::fingerprint::stamp_file, shell_functions};

/// `marea.Pool` lists the variables of its function in this one, because no file has the source of that function.
const POOL_VARIABLE: &str = "MAREA_NAMED_VARIABLES";
/// Beginning of the names of Marea's own variables.
const OWN_PREFIX: &str = "MAREA_";
/// Stands for the value of a secret. If the variable is no secret at a later start, it counts as changed.
const SECRET: u64 = u64::MAX;
/// Beginning of the hash that stands for a name.
const HIDDEN_MARK: &str = "#";
/// Variables that shells set by themselves.
const SHELL_VARIABLES: [&str; 4] = ["PWD", "OLDPWD", "SHLVL", "_"];
/// Maximum number of names per script whose variables are not set. A script may contain a long table of codes.
const MAX_UNSET_NAMES: usize = 1_000;
/// Maximum number of scripts whose names are remembered. All are forgotten then.
const MAX_REMEMBERED: usize = 10_000;

/// The variables that a run treats specially, because of its options or its command.
#[derive(Default)]
pub(crate) struct VariableRules {
    /// Variables that Marea sets, or that are part of the signature.
    pub exempt: HashSet<String>,
    /// The variables of `--secret`.
    pub secrets: HashSet<String>,
}

/// A variable that some code may read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NamedVariable {
    pub name: String,
    /// Hash of its value; 0 if it is not set.
    pub hash: u64,
    /// False if the name may mean something else.
    pub is_certain: bool,
    /// Its name as records have it.
    recorded_name: RawText,
}

impl NamedVariable {
    fn new(name: &str, hash: u64, evidence: Evidence) -> Self {
        let recorded_name = if hash == 0 {
            hide_name(name)
        } else {
            name.into()
        };
        Self {
            name: name.to_owned(),
            hash,
            is_certain: evidence == Evidence::Certain,
            recorded_name,
        }
    }

    pub(super) fn to_observed(&self) -> ObservedPath {
        ObservedPath(self.recorded_name.clone(), PathState::Variable(self.hash))
    }
}

/// Returns the form in which records have the name of a variable that is not set. Such a word may be a password.
pub(super) fn hide_name(name: &str) -> RawText {
    format!("{HIDDEN_MARK}{:x}", hash_value(&name))
        .as_str()
        .into()
}

/// Returns true for a result of [`hide_name`].
pub(crate) fn is_hidden_name(name: &RawText) -> bool {
    name.0.starts_with(HIDDEN_MARK.as_bytes())
}

pub(crate) type VariableList = Arc<[NamedVariable]>;

/// The names that one start has found so far.
pub(super) struct VariableMemory {
    rules: VariableRules,
    /// Absolute paths of the files that commands run or load, and whose names do not show that.
    scripts: RwLock<HashSet<PathBuf>>,
    /// The text of each exported function of bash, by its name.
    functions: BTreeMap<String, Vec<u8>>,
    /// The variables that are set now, by their hidden names.
    set_names: OnceLock<HashMap<RawText, String>>,
    of_command: OnceLock<VariableList>,
    /// By the stamps of the files, and by whether they were known to be scripts.
    of_scripts: Mutex<HashMap<(u64, bool), VariableList>>,
    of_sets: Mutex<HashMap<SetId, VariableList>>,
}

impl VariableMemory {
    pub fn new(rules: VariableRules) -> Self {
        Self {
            rules,
            scripts: RwLock::default(),
            functions: shell_functions::read_exported(),
            set_names: OnceLock::new(),
            of_command: OnceLock::new(),
            of_scripts: Mutex::default(),
            of_sets: Mutex::default(),
        }
    }
}

impl ObservedFiles {
    /// Returns true for a variable that is never recorded.
    fn is_exempt(&self, name: &str) -> bool {
        name.starts_with(OWN_PREFIX)
            || SHELL_VARIABLES.contains(&name)
            || self.variables.rules.exempt.contains(name)
    }

    /// Returns true if a change of a variable that a script names repeats its pieces at this start.
    pub(crate) fn follows_variable(&self, name: &str) -> bool {
        !self.is_exempt(name)
            && !self.variables.rules.secrets.contains(name)
            && !self.is_ignored(Path::new(name))
    }

    /// Notes files that a command runs or loads, from the working folder. They are scripts whatever their names.
    pub(crate) fn add_scripts<'p>(&self, paths: impl Iterator<Item = &'p Path>) {
        for path in paths.filter(|path| !has_script_name(path)) {
            self.variables
                .scripts
                .write()
                .insert(self.places.locate(path));
        }
    }

    /// Returns true if the name of a file or a command shows that it is a script. Takes an absolute path.
    fn is_known_script(&self, path: &Path) -> bool {
        has_script_name(path) || self.variables.scripts.read().contains(path)
    }

    /// Compares a recorded variable with the environment. Returns its change, and its hash now.
    pub(super) fn examine_variable(&self, recorded: &RawText, hash: u64) -> Option<(Cause, u64)> {
        let name = if is_hidden_name(recorded) {
            let list = || {
                let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
                names.map(|name| (hide_name(&name), name)).collect()
            };
            match self.variables.set_names.get_or_init(list).get(recorded) {
                Some(name) => name.clone(),
                None if hash == 0 || self.skips_unset_variables => return None,
                // `--keep-results` has kept the result when the variable was set.
                None => return Some((Cause::without_path(CauseKind::Settings), 0)),
            }
        } else {
            recorded.to_string()
        };

        let now = self.lookups.hash_variable(&name, &self.places);
        // Without the command line of the run, a variable may be one of its secrets, or be set only for that command.
        let is_unknown = (hash == SECRET && self.start.settings.is_none())
            || (now == 0 && self.skips_unset_variables);
        if now == hash
            || !(is_lookup_variable(&name) || (self.follows_variable(&name) && !is_unknown))
        {
            return None;
        }

        let cause = match shell_functions::name_function(&name) {
            Some(function) => Cause {
                kind: CauseKind::Function,
                path: function.into(),
            },
            None => Cause {
                kind: CauseKind::Variable,
                path: name.as_str().into(),
            },
        };
        Some((cause, now))
    }

    /// Returns the variables in the command of a piece. `own` is its text, unless all pieces have the same command.
    pub(crate) fn list_command_variables(&self, own: Option<&[u8]>) -> VariableList {
        let scan = |text| {
            let mut names = self.scan_code(text);
            names.retain(|name, _| !INCIDENTAL_VARIABLES.contains(name));
            names
        };
        if let Some(text) = own {
            return self.read_values(scan(text));
        }

        Arc::clone(self.variables.of_command.get_or_init(|| {
            let of_pool = std::env::var(POOL_VARIABLE).unwrap_or_default();
            let mut names = scan(self.command.as_bytes());
            for name in of_pool.split_whitespace() {
                names.entry(name).or_insert(Evidence::Possible);
            }
            self.read_values(names)
        }))
    }

    /// Returns the variables in a file with this absolute path, if it is one of the user's scripts.
    pub(super) fn list_script_variables(
        &self,
        path: &Path,
        stat: FileStat,
        is_run: bool,
    ) -> Option<VariableList> {
        if stat.kind != FileKind::File || has_installed_path(path, &self.places) {
            return None;
        }
        let is_script = self.is_known_script(path);
        if !is_script && !is_run && path.extension().is_some() {
            return None;
        }

        let key = (stamp_file(stat), is_script);
        if let Some(known) = self.variables.of_scripts.lock().get(&key) {
            return Some(Arc::clone(known));
        }

        let text = read_script(path, !is_script, &self.places).unwrap_or_default();
        let variables = self.read_values(self.scan_code(&text));

        let mut known = self.variables.of_scripts.lock();
        if known.len() == MAX_REMEMBERED {
            known.clear();
        }
        known.insert(key, Arc::clone(&variables));
        Some(variables)
    }

    /// Returns the variables in the scripts among some paths from the working folder.
    pub(crate) fn list_file_variables<'p>(
        &self,
        paths: impl Iterator<Item = &'p Path>,
    ) -> BTreeSet<NamedVariable> {
        let mut variables = BTreeSet::new();
        for path in paths.map(|path| self.places.locate(path)) {
            if (self.is_known_script(&path) || path.extension().is_none())
                && self.places.classify(&path) == PathClass::Plain
                && let Some(found) =
                    read_stat(&path).and_then(|stat| self.list_script_variables(&path, stat, false))
            {
                variables.extend(found.iter().cloned());
            }
        }
        variables
    }

    /// Returns the variables in the scripts that a piece has read. Earlier versions have not recorded them.
    pub(crate) fn list_observed_variables(
        &self,
        observation: &Observation,
    ) -> BTreeSet<NamedVariable> {
        let mut variables = self.list_file_variables(select_read(&observation.paths));
        for id in &observation.sets {
            variables.extend(self.list_set_variables(*id).iter().cloned());
        }
        variables
    }

    /// Does the same for a set and its parents.
    fn list_set_variables(&self, id: SetId) -> VariableList {
        let mut known = self.variables.of_sets.lock();
        let mut pending = vec![];
        let mut next = Some(id);
        while let Some(id) = next.filter(|id| !known.contains_key(id)) {
            let Some(set) = self.sets.lock().find(id) else {
                break;
            };
            next = set.parent;
            pending.push((id, set));
        }

        let mut inherited = next
            .and_then(|id| known.get(&id).cloned())
            .unwrap_or_default();
        for (id, set) in pending.into_iter().rev() {
            let mut variables = self.list_file_variables(select_read(&set.paths));
            if !variables.is_empty() {
                variables.extend(inherited.iter().cloned());
                inherited = variables.into_iter().collect();
            }
            known.insert(id, Arc::clone(&inherited));
        }
        inherited
    }

    /// Returns the names in some code, and in the exported functions of bash that it calls.
    fn scan_code<'t>(&'t self, text: &'t [u8]) -> BTreeMap<&'t str, Evidence> {
        let mut names = BTreeMap::new();
        let mut uncalled = Vec::from_iter(&self.variables.functions);
        let mut pending = vec![text];
        while let Some(text) = pending.pop() {
            for (name, evidence) in find_names(text) {
                let known = names.entry(name).or_insert(evidence);
                *known = evidence.max(*known);
            }

            let is_called = |name: &str| {
                list_words(name.as_bytes()).all(|part| list_words(text).any(|word| word == part))
            };
            pending.extend(
                uncalled
                    .extract_if(.., |(name, _)| is_called(name))
                    .map(|(_, text)| &text[..]),
            );
        }
        names
    }

    fn read_values(&self, names: BTreeMap<&str, Evidence>) -> VariableList {
        let mut variables = vec![];
        for (name, evidence) in names.into_iter().filter(|(name, _)| !self.is_exempt(name)) {
            let is_secret =
                self.variables.rules.secrets.contains(name) && !is_lookup_variable(name);
            let hash = if is_secret {
                SECRET
            } else {
                self.lookups.hash_variable(name, &self.places)
            };
            variables.push(NamedVariable::new(name, hash, evidence));
        }

        variables.sort_by_key(|variable| (variable.hash == 0, !variable.is_certain));
        variables
            .truncate(variables.partition_point(|variable| variable.hash != 0) + MAX_UNSET_NAMES);
        variables.into()
    }
}

/// Returns the files that a piece may have run. Python only inspects a source whose bytecode is current.
fn select_read(paths: &[ObservedPath]) -> impl Iterator<Item = &Path> {
    let is_python = |path: &RawText| path.0.ends_with(b".py");
    paths
        .iter()
        .filter_map(move |ObservedPath(path, state)| match state {
            PathState::Read(_) => Some(path.as_path()),
            PathState::Inspected(_) if is_python(path) => Some(path.as_path()),
            _ => None,
        })
}
