//! Removes the folders that commands have written to.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

/// Removes a folder if possible, also if a command has made parts of it read-only.
pub fn remove_folder(folder: &Path) {
    if fs::remove_dir_all(folder).is_ok() || fs::remove_file(folder).is_ok() {
        return;
    }
    let entries = walkdir::WalkDir::new(folder).into_iter().flatten();
    for entry in entries.filter(|entry| entry.file_type().is_dir()) {
        let _ = fs::set_permissions(entry.path(), fs::Permissions::from_mode(0o700));
    }
    // If this fails too, the next attempt to create the folder reports it.
    let _ = fs::remove_dir_all(folder);
}
