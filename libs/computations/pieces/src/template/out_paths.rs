//! Paths below `{out}` that contain values. A value may have folders, but never leads out of `{out}`.

use std::{collections::HashMap, path::PathBuf};

use super::{
    placeholder::{PathPart, Placeholder, Slot},
    shell::ShellText,
    word::{Atom, list_commands},
};
use crate::RawText;

/// Bytes at which a path ends within a word, as in `{out}/a.png:{}`.
const PATH_ENDS: &[u8] = b" \t\n,:;|()'\"";

/// The paths of a command that begin with `{out}/` and contain a value.
#[derive(Debug, Clone, Default)]
pub(super) struct OutPaths {
    paths: Vec<Vec<Atom>>,
    /// Numbers of the placeholders `{//}`, whose whole value is a folder.
    folder_slots: Vec<usize>,
    /// Those paths that are whole names of files, if the command removes and renames none.
    files: Vec<Vec<Atom>>,
}

impl OutPaths {
    /// Finds the paths, and marks their placeholders.
    pub fn find(text: &mut ShellText) -> Self {
        let mut paths = vec![];
        let mut files = vec![];
        let mut variables: HashMap<String, Vec<Atom>> = HashMap::new();

        for command in list_commands(&text.statements) {
            let targets = command.redirections.iter().map(|(_, word)| word);
            for word in command
                .assignments
                .iter()
                .chain(&command.words)
                .chain(targets)
            {
                let atoms = insert_variables(&word.atoms, &variables);
                let begins = (1..atoms.len()).filter(|at| {
                    let Atom::Slot(slot) = &atoms[at - 1] else {
                        return false;
                    };
                    text.slots[*slot].placeholder == Placeholder::Out
                        && atoms[*at].byte() == Some(b'/')
                });

                for rest in begins.map(|at| &atoms[at - 1..]).collect::<Vec<_>>() {
                    let path = cut_path(rest);
                    let is_target = command
                        .redirections
                        .iter()
                        .any(|(_, target)| std::ptr::eq(target, word));
                    if path == rest
                        && !command.begins_with(&["mkdir", "cd"])
                        && is_file(path, is_target, &text.slots)
                    {
                        files.push(path.to_vec());
                    }

                    // A placeholder that a variable brings here may be used elsewhere, too.
                    let own = word
                        .slots
                        .clone()
                        .filter(|number| path[1..].contains(&Atom::Slot(*number)));
                    own.for_each(|number| text.slots[number].is_below_out = true);
                    paths.push(path.to_vec());
                }

                if let Some((name, value)) = word.split_assignment() {
                    variables.insert(name, insert_variables(value, &variables));
                }
            }
        }

        if list_commands(&text.statements).any(|command| command.begins_with(&["rm", "mv", "find"]))
        {
            files.clear();
        }

        Self {
            paths,
            folder_slots: (0..text.slots.len())
                .filter(|number| {
                    text.slots[*number].placeholder == Placeholder::Parallel(PathPart::Folder)
                })
                .collect(),
            files,
        }
    }

    /// Returns true if the command names files below `{out}`.
    pub fn has_files(&self) -> bool {
        !self.files.is_empty()
    }

    /// Returns these files for the values of a piece.
    pub fn list_files(&self, values: &[RawText]) -> Vec<RawText> {
        self.files
            .iter()
            .map(|atoms| {
                RawText(
                    atoms
                        .iter()
                        .flat_map(|atom| match atom {
                            Atom::Slot(number) => values[*number].0.clone(),
                            other => other.byte().into_iter().collect(),
                        })
                        .collect(),
                )
            })
            .collect()
    }

    /// Returns the folders that the values name below `{out}`. Fails if a value leads out of it.
    pub fn list_folders(&self, values: &[RawText]) -> Result<Vec<PathBuf>, String> {
        let mut folders = vec![];
        for atoms in &self.paths {
            let mut path = vec![];
            let mut folder_end = None;
            for (at, atom) in atoms.iter().enumerate() {
                path.extend(atom.byte());
                let Atom::Slot(number) = atom else { continue };

                let value = &values[*number].0;
                let is_folder = self.folder_slots.contains(number);
                let end = if is_folder {
                    Some(value.len())
                } else {
                    value.iter().rposition(|byte| *byte == b'/')
                };
                if at > 0
                    && let Some(end) = end
                {
                    folder_end = Some(path.len() + end);
                }

                path.extend(value);
            }

            let written: Vec<u8> = atoms
                .iter()
                .map(|atom| atom.byte().unwrap_or(b'x'))
                .collect();
            let Some(Atom::Slot(out)) = atoms.first() else {
                continue;
            };
            let below = &path[values[*out].0.len()..];
            if count_parent_steps(below) > count_parent_steps(&written) {
                let path = RawText(below.to_vec());
                return Err(format!(
                    "{{out}}{path} would be outside of {{out}}; write the placeholder right there"
                ));
            }

            folders.extend(folder_end.map(|end| {
                RawText(path[..end].to_vec())
                    .as_path()
                    .components()
                    .collect()
            }));
        }
        Ok(folders)
    }
}

/// Returns true for a path that names one file: the target of a redirection, or a name with an extension.
fn is_file(path: &[Atom], is_target: bool, slots: &[Slot]) -> bool {
    let name = path
        .rsplit(|atom| atom.byte() == Some(b'/'))
        .next()
        .unwrap_or_default();
    let is_pattern = path
        .iter()
        .any(|atom| atom.byte().is_some_and(|byte| b"*?[%".contains(&byte)));
    !is_pattern
        && (is_target
            || name.iter().any(|atom| match atom {
                Atom::Slot(at) => matches!(
                    slots[*at].placeholder,
                    Placeholder::Name | Placeholder::Parallel(PathPart::Base)
                ),
                other => other.byte() == Some(b'.') && name.len() > 1,
            }))
}

fn insert_variables(atoms: &[Atom], variables: &HashMap<String, Vec<Atom>>) -> Vec<Atom> {
    /// Longest value that is inserted. Variables that repeat each other would otherwise grow without limit.
    const MAX_ATOMS: usize = 4_096;
    atoms
        .iter()
        .flat_map(|atom| match atom {
            Atom::Variable { name, .. } => variables
                .get(name)
                .filter(|value| value.len() <= MAX_ATOMS)
                .cloned()
                .unwrap_or(vec![Atom::Unknown]),
            other => vec![other.clone()],
        })
        .collect()
}

fn cut_path(atoms: &[Atom]) -> &[Atom] {
    let end = atoms.iter().position(|atom| {
        *atom == Atom::Unknown || atom.byte().is_some_and(|byte| PATH_ENDS.contains(&byte))
    });
    &atoms[..end.unwrap_or(atoms.len())]
}

fn count_parent_steps(path: &[u8]) -> usize {
    path.split(|byte| *byte == b'/')
        .filter(|part| *part == b"..")
        .count()
}

/// Returns a value without the steps `..`: `../photos/a.png` becomes `photos/a.png`.
pub(super) fn remove_parent_steps(value: &[u8]) -> Vec<u8> {
    let parts: Vec<&[u8]> = crate::object::restore_key(value)
        .split(|byte| *byte == b'/')
        .filter(|part| *part != b"..")
        .collect();
    if parts.is_empty() {
        b".".to_vec()
    } else {
        parts.join(&b'/')
    }
}
