//! Reads the stored data from the data folder itself, independently of the program's answers.
//!
//! Opens the database for each query. If it stayed open while the process is killed, the next process would find it in
//! use and skip the recovery.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use embedded::rusqlite::{Connection, OpenFlags};
use serde_json::Value;

use crate::plan::Objects;

/// Records every `kind: Job` that is ever stored, and its pods.
const RECORD_JOBS: &str = "
    CREATE TABLE test_ran (what TEXT, name TEXT, uid TEXT, PRIMARY KEY (what, name, uid));
    CREATE TRIGGER test_job AFTER INSERT ON sandbox_objects WHEN json_extract(new.object, '$.kind') = 'Job' BEGIN
        INSERT OR IGNORE INTO test_ran VALUES
            ('Job', json_extract(new.object, '$.metadata.name'), json_extract(new.object, '$.metadata.uid'));
    END;
    CREATE TRIGGER test_pod AFTER INSERT ON sandbox_objects
    WHEN json_extract(new.object, '$.kind') = 'Pod'
        AND json_extract(new.object, '$.metadata.ownerReferences[0].kind') = 'Job' BEGIN
        INSERT OR IGNORE INTO test_ran VALUES ('Pod', json_extract(new.object, '$.metadata.ownerReferences[0].name'),
            json_extract(new.object, '$.metadata.uid'));
    END;
";

/// Database in the data folder.
pub struct StoredData(PathBuf);

impl StoredData {
    /// Opens a database that has its tables, and that no process is using.
    pub fn begin(data: &Path) -> Self {
        let file = data.join("marea.db");
        Connection::open(&file)
            .and_then(|c| c.execute_batch(RECORD_JOBS))
            .expect("the tables are there");
        Self(file)
    }

    fn open(&self) -> Connection {
        Connection::open_with_flags(&self.0, OpenFlags::SQLITE_OPEN_READ_ONLY)
            .expect("the database is there")
    }

    /// Returns the objects of tasks in the cluster. For those in `tasks`, leaves out what controllers created.
    pub fn objects(&self, tasks: &BTreeSet<&str>) -> Objects {
        let connection = self.open();
        let mut select = connection
            .prepare("SELECT object FROM sandbox_objects")
            .expect("a table of the sandbox");
        let rows = select
            .query_map([], |row| row.get::<_, String>(0))
            .expect("read");
        let all =
            rows.map(|text| serde_json::from_str::<Value>(&text.expect("a text")).expect("JSON"));
        all.filter_map(|object| task_object(&object, tasks))
            .collect()
    }

    /// Returns the number of pods that each `kind: Job` has had, by name. A Job that was created again counts as well.
    pub fn runs(&self) -> BTreeMap<String, u32> {
        let sql = "SELECT name, max(count) FROM
            (SELECT name, count(*) AS count FROM test_ran GROUP BY what, name) GROUP BY name";
        let connection = self.open();
        let mut select = connection.prepare(sql).expect("the test's table");
        let rows = select
            .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))
            .expect("read");
        rows.collect::<Result<_, _>>().expect("names and numbers")
    }

    /// Returns every unfinished `kind: Job` with its pods, to explain why a task has not ended.
    pub fn jobs(&self) -> Vec<String> {
        let sql = "SELECT object FROM sandbox_objects
            WHERE 'Job' IN (json_extract(object, '$.kind'), json_extract(object, '$.metadata.ownerReferences[0].kind'))
            AND json_extract(object, '$.status.completionTime') IS NULL
            AND ifnull(json_extract(object, '$.status.phase'), '') <> 'Succeeded'";
        let connection = self.open();
        let mut select = connection.prepare(sql).expect("a table of the sandbox");
        select
            .query_map([], |row| row.get(0))
            .expect("read")
            .collect::<Result<_, _>>()
            .expect("texts")
    }

    /// Returns the queue and type of every waiting or delayed message, including dead letters.
    pub fn messages(&self) -> Vec<String> {
        let sql = "SELECT queue || ' ' || kind FROM bus_messages UNION ALL
            SELECT 'dead letter: ' || queue || ' ' || kind || ' ' || reason FROM bus_dead_letters";
        let connection = self.open();
        let mut select = connection.prepare(sql).expect("tables of the bus");
        select
            .query_map([], |row| row.get(0))
            .expect("read")
            .collect::<Result<_, _>>()
            .expect("texts")
    }
}

/// Returns `Kind/name` and the value of a task's object.
fn task_object(object: &Value, tasks: &BTreeSet<&str>) -> Option<(String, String)> {
    let metadata = &object["metadata"];
    let task = metadata["labels"]["marea.dev/task"].as_str()?;
    let owners = metadata["ownerReferences"].as_array().into_iter().flatten();
    let made = owners.clone().any(|owner| owner["controller"] == true);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let name = format!("{}/{}", text(&object["kind"]), text(&metadata["name"]));
    (!made || !tasks.contains(task)).then(|| (name, text(&object["data"]["key"])))
}
