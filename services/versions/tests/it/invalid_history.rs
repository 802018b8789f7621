//! An invalid history does not hide the others, and does not fill the log.

use std::{fs, path::Path};

use serde_json::Value;
use testkit::{Folder, Service, http, until};

use crate::world::SOON;

const VALID: &str = r#"{"environments": {"pro": [{"at": "2024-12-01T09:00:00Z", "release": {"version": "1"}, "source": "pipeline"}]}}"#;

/// Stores the first history of a service, as another replica would.
fn store_history(folder: &Folder, service: &str, content: &str) {
    let (written, target) = (
        folder.path().join("written"),
        folder.path().join("blobs/_versions/local").join(service),
    );
    fs::write(&written, content).unwrap();
    fs::create_dir_all(&target).unwrap();
    fs::rename(written, target.join("000000000001")).unwrap();
}

async fn await_service(versions: &Service, name: &str) {
    let found = until(name, SOON, || async {
        let response = http()
            .get(format!("{}/versions", versions.url()))
            .send()
            .await
            .map_err(|e| e.to_string())?;
        let board: Value = response.json().await.map_err(|e| e.to_string())?;
        let is_shown = board["services"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|row| row["name"] == name);
        if is_shown {
            Ok(())
        } else {
            Err(board.to_string())
        }
    });
    found
        .await
        .unwrap_or_else(|error| panic!("{error}\n{}", versions.process().tail()));
}

fn count_warnings(log: &Path) -> usize {
    fs::read_to_string(log)
        .unwrap()
        .matches("skipped an invalid history")
        .count()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_history_is_logged_once() {
    let folder = Folder::new("invalid-history");
    store_history(&folder, "search", "not JSON");
    let blobs = format!("file://{}", folder.path().join("blobs").display());
    let versions = Service::start(
        "versions",
        &[("MAREA_ACCESS", "local"), ("MAREA_BLOBS", blobs.as_str())],
    )
    .await;
    // Each of them appears only after all histories were read again.
    for service in ["checkout", "payments"] {
        store_history(&folder, service, VALID);
        await_service(&versions, service).await;
    }
    assert_eq!(count_warnings(versions.process().log()), 1);
}
