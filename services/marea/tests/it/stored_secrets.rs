//! Secrets that earlier versions stored in plain text. No build writes them any more, so the tests turn the records of a
//! ConfigMap into those of a Secret.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use crate::program::{Up, folder, ok};

const PASSWORD: &str = "made-up-password";

fn apply_and_delete_config_map(up: &Up) {
    let manifest =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: login}, data: {KEY: PLACEHOLDER}}";
    let (_files, path) = folder("shop", manifest);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    ok(up.run(&["delete", "shop", "--wait"]));
}

fn list_files_with(path: &Path, text: &str) -> Vec<PathBuf> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries
            .flat_map(|entry| list_files_with(&entry.expect("readable").path(), text))
            .collect();
    }
    let content = fs::read(path).unwrap_or_default();
    if String::from_utf8_lossy(&content).contains(text) {
        vec![path.to_owned()]
    } else {
        vec![]
    }
}

#[test]
fn a_data_folder_without_a_key_gets_one_and_keeps_no_plain_copy() {
    let base = tempfile::tempdir().expect("a folder");
    let data = base.path().join("data");
    let up = Up::start(&data, &[]);
    apply_and_delete_config_map(&up);
    assert_eq!(up.interrupt(), 0);

    fs::remove_file(data.join("secrets.key")).expect("removed");
    let change = format!(
        "DELETE FROM blobs WHERE key = '_upgrades/sealed';
         UPDATE blobs SET body = CAST(replace(replace(body, 'ConfigMap', 'Secret'), 'PLACEHOLDER', '{PASSWORD}') AS BLOB)
         WHERE key LIKE '%/tasks/%'"
    );
    let database = rusqlite::Connection::open(data.join("marea.db")).expect("opened");
    database.execute_batch(&change).expect("changed");
    drop(database);
    assert_eq!(list_files_with(&data, PASSWORD), [data.join("marea.db")]);

    let up = Up::start(&data, &[]);
    assert!(ok(up.run(&["get", "shop", "--revision", "1"])).contains("[redacted]"));
    up.kill();
    assert_eq!(list_files_with(&data, PASSWORD), Vec::<PathBuf>::new());
    let key = fs::metadata(data.join("secrets.key")).expect("a key");
    assert_eq!(key.permissions().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn records_in_another_store_are_encrypted_once_there_is_a_key() {
    let base = tempfile::tempdir().expect("a folder");
    let records = base.path().join("records");
    fs::create_dir(&records).expect("created");
    let blobs = format!("file://{}", records.display());
    let start = |key: &str| {
        Up::with_variables(
            &[("MAREA_BLOBS", &blobs), ("MAREA_SECRETS_KEY", key)],
            &base.path().join("data"),
        )
    };
    apply_and_delete_config_map(&start(""));

    for file in list_files_with(&records, "PLACEHOLDER") {
        let record = fs::read_to_string(&file).expect("readable");
        let with_secret = record
            .replace("ConfigMap", "Secret")
            .replace("PLACEHOLDER", PASSWORD);
        fs::write(file, with_secret).expect("written");
    }
    assert_eq!(list_files_with(&records, PASSWORD).len(), 2);

    let _up = start(&"k".repeat(32));
    let is_encrypted = || async {
        let plain = list_files_with(&records, PASSWORD);
        if plain.is_empty() {
            Ok(())
        } else {
            Err(format!("{plain:?}"))
        }
    };
    testkit::until("encrypted records", testkit::HANG_TIMEOUT, is_encrypted)
        .await
        .expect("in time");
}
