//! Searches everything that Marea stores and writes for the credentials of a task.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use crate::line::platform::Platform;

/// Variables with a secret value. `AMQP_URL` and `REDIS_URL` contain the first two.
const SECRET_VARIABLES: [&str; 3] = [
    "RABBITMQ_PASSWORD",
    "REDIS_PASSWORD",
    "AWS_SECRET_ACCESS_KEY",
];
/// Bucket with Marea's records.
const RECORDS: &str = "marea";

/// Returns the records and logs that contain a secret of this pod.
pub fn find_leaks(line: &Platform, pod: &BTreeMap<String, String>) -> Vec<String> {
    let secrets = SECRET_VARIABLES.map(|name| (name, pod[name].as_str()));
    let found = secrets.iter().flat_map(|(name, secret)| {
        find_files_with(line, secret)
            .into_iter()
            .map(move |path| format!("{name} in {}", path.display()))
    });
    found.collect()
}

/// Returns the records, and the logs of the services, that contain a text.
pub fn find_files_with(line: &Platform, text: &str) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = line
        .replicas
        .iter()
        .map(|replica| replica.process.log().to_owned())
        .collect();
    add_files(&line.servers.s3.data().join(RECORDS), &mut files);
    let contains = |path: &PathBuf| {
        fs::read(path).is_ok_and(|content| String::from_utf8_lossy(&content).contains(text))
    };
    files.into_iter().filter(contains).collect()
}

/// Adds all files in a folder and its subfolders.
pub fn add_files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => add_files(&entry.path(), found),
            _ => found.push(entry.path()),
        }
    }
}
