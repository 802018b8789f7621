//! Data folder: creates, marks, compacts and resets it.

use std::{
    fs,
    io::{self, ErrorKind, Write as _},
    path::Path,
};

use cli_base::{failure::Failure, report};
use embedded::{Database, Error, FolderLock};

use crate::options::UpOptions;

#[cfg(test)]
mod tests;

/// Marks the folder as created by `up`, and excludes it from version control.
const MARKER_FILE: &str = ".gitignore";
/// Content of the marker file. A file with other content belongs to the user.
const MARKER_CONTENT: &str =
    "# made by marea up; all of it may be deleted while it does not run\n*\n";
/// Files of the database.
const DATABASE_FILES: [&str; 3] = ["marea.db", "marea.db-wal", "marea.db-shm"];
/// File that a process locks while it uses the folder.
const LOCK_FILE: &str = "marea.lock";

/// Opens the database in the data folder, or a temporary one.
pub fn open(options: &UpOptions, folder: &Path) -> Result<Database, Failure> {
    if options.ephemeral {
        return Database::open_temporary().map_err(database_failure);
    }

    if options.reset {
        reset(folder)?;
    }
    if is_foreign(folder).map_err(|e| folder_failure(folder, e))? {
        return Err(
            Failure::usage(format!("{} contains other files", folder.display()))
                .hint("choose an empty or a new folder: --data DIR"),
        );
    }

    let has_lost_database = !options.reset && is_marked(folder) && !has_database(folder);
    let database = Database::open(folder).map_err(database_failure)?;
    // Only a warning, because deleting the files is a way to start afresh.
    if has_lost_database {
        report!(
            "warning: the database in {} was deleted; starting with an empty one",
            folder.display()
        );
    }

    mark(folder).map_err(|e| folder_failure(folder, e))?;
    Ok(database)
}

/// Removes deleted data from the files of the database, which must still be open.
pub fn compact(folder: &Path) -> Result<(), Failure> {
    // The folder may have been deleted while the process ran.
    if !has_database(folder) {
        return Ok(());
    }
    let compacted = embedded::compact(folder, |bytes| {
        report!(
            "removing deleted data from the database, which has {} MiB",
            bytes >> 20
        )
    });
    compacted.map_err(|error| {
        Failure::failed(format!("deleted data may still be in {}: {error}", folder.display())).hint(
            "nothing else is affected; the next stop tries again, and needs free space of twice the database's size",
        )
    })
}

/// Returns true if a folder has files, but no database. Files of others must not be mixed with those of `up`. A
/// `.gitignore` alone does not count, because it keeps an empty folder under version control.
fn is_foreign(folder: &Path) -> io::Result<bool> {
    if is_marked(folder)
        || DATABASE_FILES
            .iter()
            .chain([&LOCK_FILE])
            .any(|name| folder.join(name).exists())
    {
        return Ok(false);
    }
    match fs::read_dir(folder) {
        Ok(mut entries) => {
            Ok(entries.any(|entry| entry.is_ok_and(|entry| entry.file_name() != MARKER_FILE)))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// Returns true if an earlier `up` has left its database in the folder.
pub fn has_database(folder: &Path) -> bool {
    folder.join(DATABASE_FILES[0]).exists()
}

fn is_marked(folder: &Path) -> bool {
    fs::read_to_string(folder.join(MARKER_FILE)).is_ok_and(|text| text == MARKER_CONTENT)
}

/// Writes the marker file, unless the folder has a file of this name.
fn mark(folder: &Path) -> io::Result<()> {
    match fs::File::create_new(folder.join(MARKER_FILE)) {
        Ok(mut file) => file.write_all(MARKER_CONTENT.as_bytes()),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    }
}

/// Deletes the database of an earlier `up`, and nothing else. Locks the folder, which fails if another process uses it,
/// but does not open the database, which may be damaged.
fn reset(folder: &Path) -> Result<(), Failure> {
    if !folder.exists() {
        return Ok(());
    }
    let failed = |error: io::Error| folder_failure(folder, error);
    if is_foreign(folder).map_err(failed)? {
        return Err(Failure::usage(format!(
            "{} was not created by `marea up`; nothing was deleted",
            folder.display()
        ))
        .hint("choose another folder: --data DIR"));
    }
    let _lock = FolderLock::acquire(folder).map_err(database_failure)?;
    DATABASE_FILES
        .iter()
        .try_for_each(|name| remove(&folder.join(name)))
        .map_err(failed)
}

fn remove(file: &Path) -> io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn folder_failure(folder: &Path, error: io::Error) -> Failure {
    Failure::failed(Error::from_io(folder, error))
}

fn database_failure(error: Error) -> Failure {
    match error {
        Error::InUse { pid } => Failure::failed(format!("the data folder is in use by process {pid}"))
            .hint("stop that process, or choose another folder and port: --data DIR --listen 127.0.0.1:8081"),
        error => Failure::failed(error),
    }
}
