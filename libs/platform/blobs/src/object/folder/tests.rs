use std::{fs, thread, time::Duration};

use super::{Folder, create::Creator, sync::FolderSyncs};

#[test]
fn exactly_one_of_many_concurrent_creates_writes_the_file() {
    let root = tempfile::tempdir().unwrap();
    let creator = Creator::new(root.path().to_owned());
    let path = root.path().join("tenant/tasks/one/command");
    let bodies: Vec<String> = (0..32).map(|number| number.to_string()).collect();
    let made: Vec<&String> = thread::scope(|threads| {
        let (creator, path) = (&creator, &path);
        let started: Vec<_> = bodies
            .iter()
            .map(|body| {
                (
                    threads.spawn(move || creator.create(path, body.as_bytes()).unwrap()),
                    body,
                )
            })
            .collect();
        started
            .into_iter()
            .filter_map(|(thread, body)| thread.join().unwrap().then_some(body))
            .collect()
    });
    assert_eq!(made, [&fs::read_to_string(&path).unwrap()]);
    assert_eq!(
        fs::read_dir(path.parent().unwrap()).unwrap().count(),
        1,
        "no temporary files are left"
    );
    assert!(creator.is_idle());
}

#[test]
fn temporary_files_of_a_crash_do_not_block_a_create() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("command#1"), "half").unwrap();
    let (creator, path) = (
        Creator::new(root.path().to_owned()),
        root.path().join("command"),
    );
    assert!(creator.create(&path, b"whole").unwrap());
    assert!(!creator.create(&path, b"another").unwrap());
    assert_eq!(fs::read_to_string(&path).unwrap(), "whole");
}

#[tokio::test]
async fn an_unfinished_file_of_a_crash_is_not_visible() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("command#1"), "half").unwrap();
    let folder = Folder::new(root.path().to_owned(), Duration::from_secs(60));
    assert!(folder.list("", None, usize::MAX).await.unwrap().is_empty());
    assert_eq!(folder.get("command").await.unwrap(), None);
}

#[test]
fn a_failed_create_affects_only_its_caller() {
    let root = tempfile::tempdir().unwrap();
    let creator = Creator::new(root.path().to_owned());
    let tasks = root.path().join("tenant/tasks");
    // Longer than file systems allow, so that its folder cannot be created.
    let invalid = tasks.join("x".repeat(300)).join("command");
    let valid: Vec<_> = (0..16)
        .map(|number| tasks.join(number.to_string()).join("command"))
        .collect();
    thread::scope(|threads| {
        let (creator, invalid) = (&creator, &invalid);
        for path in &valid {
            threads.spawn(move || creator.create(invalid, b"lost").unwrap_err());
            threads.spawn(move || assert!(creator.create(path, b"whole").unwrap()));
        }
    });
    assert!(valid.iter().all(|path| fs::read(path).unwrap() == b"whole"));
    assert!(creator.create(&tasks.join("last"), b"whole").unwrap());
    assert!(creator.is_idle());
}

#[test]
fn a_sync_that_another_caller_starts_after_the_request_is_enough() {
    let root = tempfile::tempdir().unwrap();
    let (syncs, folder) = (FolderSyncs::default(), root.path().join("tasks"));
    fs::create_dir(&folder).unwrap();
    let early = syncs.request(&folder);
    syncs.request(&folder).wait().unwrap();
    let late = syncs.request(&folder);
    // Any further sync fails.
    fs::remove_dir(&folder).unwrap();
    early.wait().unwrap();
    late.wait().unwrap_err();
    assert!(syncs.is_idle());
}

#[test]
fn a_full_disk_is_named_with_the_folder_and_the_remedy() {
    let folder = Folder::new("/srv/records".into(), Duration::from_secs(1));
    let full = || std::io::Error::from(std::io::ErrorKind::StorageFull);
    let of_put = object_store::Error::Generic {
        store: "folder",
        source: Box::new(full()),
    };
    let expected = "the storage folder /srv/records cannot be written, because its disk is full; free some space";
    for error in [folder.explain_error(&full()), folder.explain_error(&of_put)] {
        assert_eq!(error.describe_folder_fault(), Some(expected));
    }
    assert_eq!(
        folder
            .explain_error(&std::io::Error::other("interrupted"))
            .describe_folder_fault(),
        None
    );
}
