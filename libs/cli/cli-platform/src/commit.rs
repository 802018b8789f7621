//! Finds the Git commit of files on this computer, and whether they differ from it.

use std::path::{Path, PathBuf};

use cli_base::report;
use task_model::{Provenance, provenance::is_commit_id};

use crate::program::{prepare_program, run_program};

/// Extensions of ignored files that still become part of a revision.
const INPUT_EXTENSIONS: [&str; 4] = [".yaml", ".yml", ".json", ".env"];

/// Returns the commit of the repository with the first input. Is empty without a repository or a commit, and with a
/// warning if Git cannot read the repository.
pub async fn find_commit(inputs: &[PathBuf]) -> Provenance {
    let resolved: Vec<_> = inputs
        .iter()
        .filter_map(|input| input.canonicalize().ok())
        .collect();
    let Some(root) = resolved.first().and_then(|first| find_root(first)) else {
        return Provenance::default();
    };
    let own: Vec<_> = resolved
        .iter()
        .filter(|input| find_root(input) == Some(root))
        .filter_map(|input| input.strip_prefix(root).ok())
        .collect();
    let mut git = prepare_program("git");
    git.current_dir(root).args([
        "--literal-pathspecs",
        "status",
        "--porcelain=v2",
        "-z",
        "--branch",
    ]);
    git.args([
        "--no-ahead-behind",
        "--no-renames",
        "--untracked-files=normal",
        "--ignored=matching",
        "--",
    ]);
    git.args(own.iter().map(|input| Path::new(".").join(input)));
    let status = match run_program(&mut git, &format!("read {}", root.display())).await {
        Ok(status) => status,
        Err(failure) => {
            report!(
                "warning: the revision gets no commit; {}",
                failure.message()
            );
            return Provenance::default();
        }
    };

    let mut entries = status.split_terminator('\0');
    let commit = entries
        .clone()
        .find_map(|entry| entry.strip_prefix("# branch.oid "))
        .filter(|id| is_commit_id(id));
    let Some(commit) = commit else {
        return Provenance::default();
    };
    let has_changes = entries.any(|entry| match entry.strip_prefix("! ") {
        Some(ignored) => {
            INPUT_EXTENSIONS.iter().any(|end| ignored.ends_with(end))
                || own.iter().any(|input| input.starts_with(ignored))
        }
        None => !entry.starts_with('#'),
    });
    let uncommitted = own.len() < inputs.len() || has_changes;
    Provenance {
        commit: commit.to_owned(),
        uncommitted,
        ..Provenance::default()
    }
}

/// Returns the top folder of the repository that has a path.
pub fn find_root(path: &Path) -> Option<&Path> {
    path.ancestors().find(|folder| folder.join(".git").exists())
}
