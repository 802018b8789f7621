use std::path::PathBuf;

use tempfile::TempDir;

use super::*;
use crate::{Database, fault::name_fault};

/// Creates a database with one row and without a format, whose log still holds all of its data, as after a kill.
fn create_killed_database() -> (TempDir, PathBuf) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("marea.db");
    let connection = open_write_connection(&path, "OFF").expect("opened");
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .expect("set");
    connection
        .execute_batch("CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (7)")
        .expect("written");
    (folder, path)
}

/// Returns the fault for which a database is refused. Checks that the message names the file, and that the file and
/// its log stay unchanged.
fn expect_refusal(path: &Path) -> Fault {
    let read_files = || {
        [path.to_owned(), path.with_extension("db-wal")]
            .map(|file| fs::read(file).unwrap_or_default())
    };
    let before = read_files();
    let error = name_fault(open_checked(path, "OFF").expect_err("refused"), path);
    assert!(
        error.to_string().contains(&path.display().to_string()),
        "{error}"
    );
    assert!(read_files() == before, "the files were changed");
    let Error::Fault { fault, .. } = &error else {
        panic!("{error}")
    };
    fault.clone()
}

#[test]
fn a_database_without_a_format_keeps_its_data_and_gets_the_format() {
    let (_folder, path) = create_killed_database();
    let connection = open_checked(&path, "OFF").unwrap();
    assert_eq!(read_format(&connection).unwrap(), STORED_FORMAT);
    assert_eq!(
        connection
            .query_row("SELECT n FROM t", [], |row| row.get::<_, i64>(0))
            .unwrap(),
        7
    );
}

#[test]
fn a_newer_format_is_refused() {
    let (_folder, path) = create_killed_database();
    let found = STORED_FORMAT + 1;
    Connection::open(&path)
        .unwrap()
        .pragma_update(None, "user_version", found)
        .unwrap();
    assert_eq!(expect_refusal(&path), Fault::NewerFormat { found });
}

#[test]
fn an_emptied_database_is_refused() {
    let (_folder, path) = create_killed_database();
    fs::write(&path, "").unwrap();
    assert_eq!(expect_refusal(&path), Fault::Emptied);
    fs::remove_file(&path).unwrap();
    assert_eq!(expect_refusal(&path), Fault::Emptied);

    let (_other, path) = create_killed_database();
    fs::remove_file(path.with_extension("db-wal")).unwrap();
    assert_eq!(expect_refusal(&path), Fault::Emptied);
}

#[test]
fn a_damaged_database_is_refused() {
    const PAGE_BYTES: usize = 4_096;
    let (_folder, path) = create_killed_database();
    // Closing the connection moves the log into the file.
    drop(open_checked(&path, "OFF").unwrap());
    let whole = fs::read(&path).unwrap();
    let first_page = &whole[..PAGE_BYTES];
    for damaged in [
        b"some text".repeat(100),
        first_page.to_vec(),
        [first_page, &[0xff; PAGE_BYTES][..]].concat(),
    ] {
        fs::write(&path, damaged).unwrap();
        let fault = expect_refusal(&path);
        assert!(matches!(fault, Fault::Damaged { .. }), "{fault}");
    }
}

#[test]
fn an_interrupted_creation_continues() {
    let folder = tempfile::tempdir().unwrap();
    let (path, unfinished) = (
        folder.path().join("marea.db"),
        folder.path().join("marea.creating"),
    );
    for file in [&path, &unfinished] {
        fs::write(file, "").unwrap();
    }
    drop(open_checked(&path, "OFF").unwrap());
    assert!(!unfinished.exists());
    assert_eq!(find_fault(&path).unwrap(), None);
}

#[tokio::test]
async fn a_full_disk_is_named_and_writes_continue_when_there_is_space() {
    let database = Database::open_temporary().unwrap();
    database
        .create_tables("CREATE TABLE IF NOT EXISTS t (body BLOB)")
        .await
        .unwrap();
    // SQLite reports this limit like a full disk.
    let limit_pages =
        |pages: i32| database.write(move |tx| tx.pragma_update(None, "max_page_count", pages));
    let insert = "INSERT INTO t VALUES (zeroblob(100000))";
    limit_pages(5).await.unwrap();
    assert!(database.current_fault().is_none());
    let with_savepoint = database.write(move |tx| tx.execute(insert, [])).await;
    let without_savepoint = database
        .write_statement(move |tx| tx.execute(insert, []))
        .await;
    for error in [
        with_savepoint.err(),
        without_savepoint.err(),
        database.current_fault(),
    ] {
        assert!(
            matches!(
                error,
                Some(Error::Fault {
                    fault: Fault::DiskFull,
                    ..
                })
            ),
            "{error:?}"
        );
    }
    limit_pages(1_000).await.unwrap();
    database
        .write(move |tx| tx.execute(insert, []))
        .await
        .unwrap();
}

#[test]
fn a_value_of_another_type_is_an_unreadable_record() {
    let database = Database::open_temporary().unwrap();
    let read = database
        .read(|connection| connection.query_row("SELECT 'text'", [], |row| row.get::<_, i64>(0)));
    assert!(
        matches!(
            read,
            Err(Error::Fault {
                fault: Fault::UnreadableRecord { .. },
                ..
            })
        ),
        "{read:?}"
    );
}
