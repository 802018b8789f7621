//! Records, and the database in the data folder with the objects of the simulated cluster.

use std::{collections::BTreeSet, fs, path::Path};

use rusqlite::{Connection, OpenFlags};
use serde_json::Value;

use super::json_keys::{collect_keys, mask_ids};
use crate::program::Up;

/// Adds the paths and keys of all records in a folder.
pub fn collect_records(root: &Path, names: &mut BTreeSet<String>) {
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("a folder of records") {
            let path = entry.expect("a folder of records").path();
            let record = path
                .strip_prefix(root)
                .expect("below the root")
                .display()
                .to_string();
            if path.is_dir() {
                folders.push(path);
            } else if !record.contains('#') {
                // Names with `#` are files that are being written.
                let record = match record.split_once('/') {
                    Some(("_audit", _)) => "_audit/<time left>-<random>",
                    Some(("_deletions", _)) => "_deletions/<second>-<id>",
                    _ => record.as_str(),
                };
                let name = format!("record {}", mask_ids(record));
                let content = fs::read(&path).expect("a record");
                collect_keys(
                    &name,
                    &serde_json::from_slice(&content).expect("JSON"),
                    names,
                );
                names.insert(name);
            }
        }
    }
}

/// Adds the tables and columns of a new data folder.
pub fn collect_tables(names: &mut BTreeSet<String>) {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let up = Up::start(&data, &[]);
    let columns = "SELECT t.name || ' ' || c.name FROM sqlite_schema t, pragma_table_info(t.name) c WHERE t.type = 'table'";
    names.extend(
        select_texts(&data, columns)
            .into_iter()
            .map(|column| format!("table {column}")),
    );
    assert_eq!(up.interrupt(), 0);
}

/// Adds the names in objects of tasks in the simulated cluster.
pub fn collect_cluster_names(data: &Path, names: &mut BTreeSet<String>) {
    for object in select_texts(data, "SELECT object FROM sandbox_objects") {
        let object: Value = serde_json::from_str(&object).expect("JSON");
        let metadata = &object["metadata"];
        let Some(task) = metadata["labels"]["marea.dev/task"].as_str() else {
            continue;
        };
        for kind in ["labels", "annotations"] {
            let keys = metadata[kind]
                .as_object()
                .into_iter()
                .flatten()
                .map(|(key, _)| key);
            names.extend(
                keys.filter(|key| key.starts_with("marea.dev/"))
                    .map(|key| format!("cluster {kind} {key}")),
            );
        }
        let managers = metadata["managedFields"].as_array().into_iter().flatten();
        let managers = managers
            .filter_map(|entry| entry["manager"].as_str())
            .filter(|name| name.starts_with("marea"));
        names.extend(
            managers.map(|manager| format!("cluster manager {}", manager.replace(task, "<id>"))),
        );
        if metadata["name"] == format!("marea-{task}") {
            collect_parent(&object, names);
        }
    }
}

/// Adds the names in the ConfigMap that represents a task.
fn collect_parent(parent: &Value, names: &mut BTreeSet<String>) {
    names.insert(format!(
        "cluster {} marea-<id>",
        parent["kind"].as_str().unwrap_or_default()
    ));
    for (key, content) in parent["data"].as_object().into_iter().flatten() {
        let content: Value = serde_json::from_str(content.as_str().expect("text")).expect("JSON");
        collect_keys(&format!("cluster data {key}"), &content, names);
    }
}

/// Returns the rows of a query with a single column.
fn select_texts(data: &Path, query: &str) -> Vec<String> {
    let database =
        Connection::open_with_flags(data.join("marea.db"), OpenFlags::SQLITE_OPEN_READ_ONLY);
    let database = database.expect("a database");
    let mut statement = database.prepare(query).expect("a valid query");
    let rows = statement
        .query_map([], |row| row.get::<_, String>(0))
        .expect("rows");
    rows.collect::<Result<_, _>>().expect("texts")
}
