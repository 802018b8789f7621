use std::{collections::BTreeSet, ffi::OsString};

use super::*;

#[test]
fn a_folder_with_other_files_is_left_alone() {
    let dir = tempfile::tempdir().expect("a folder");
    fs::write(dir.path().join("thesis.tex"), "x").expect("written");
    assert!(is_foreign(dir.path()).expect("readable"));
    assert!(reset(dir.path()).is_err());
    assert!(dir.path().join("thesis.tex").exists());
}

#[test]
fn a_reset_deletes_only_the_database_even_if_it_is_damaged() {
    let dir = tempfile::tempdir().expect("a folder");
    for name in DATABASE_FILES {
        fs::write(dir.path().join(name), "damaged").expect("written");
    }
    mark(dir.path()).expect("written");
    fs::write(dir.path().join("notes"), "x").expect("written");
    reset(dir.path()).expect("ours");
    let left = fs::read_dir(dir.path())
        .expect("there")
        .map(|e| e.expect("read").file_name());
    assert_eq!(
        left.collect::<BTreeSet<_>>(),
        BTreeSet::from([MARKER_FILE, LOCK_FILE, "notes"].map(OsString::from))
    );
    assert!(
        !is_foreign(dir.path()).expect("readable"),
        "the start continues after the reset"
    );
}

#[test]
fn a_database_in_use_is_not_deleted() {
    let dir = tempfile::tempdir().expect("a folder");
    let _database = Database::open(dir.path()).expect("a new database");
    assert!(reset(dir.path()).is_err());
    assert!(dir.path().join("marea.db").exists());
}

#[test]
fn a_missing_folder_needs_no_reset() {
    let dir = tempfile::tempdir().expect("a folder");
    assert!(reset(&dir.path().join("none")).is_ok());
}

#[test]
fn the_gitignore_of_a_project_is_neither_replaced_nor_deleted() {
    let dir = tempfile::tempdir().expect("a folder");
    let gitignore = dir.path().join(".gitignore");
    fs::write(&gitignore, "target\n").expect("written");
    assert!(
        !is_foreign(dir.path()).expect("readable"),
        "the folder is empty otherwise"
    );
    let source = dir.path().join("main.rs");
    fs::write(&source, "").expect("written");
    assert!(is_foreign(dir.path()).expect("readable"));
    fs::remove_file(source).expect("deleted");
    mark(dir.path()).expect("nothing to do");
    reset(dir.path()).expect("there is no data");
    assert_eq!(
        fs::read_to_string(&gitignore).expect("still there"),
        "target\n"
    );
}
