//! Cost of a board with 500 services in five environments, measured on the programs themselves. The clusters are mocks
//! that list 1,500 pods each.

use std::time::{Duration, Instant};

use reqwest::header::ACCEPT_ENCODING;
use serde_json::{Value, json};
use testkit::{Folder, Service, http, until};

use crate::{cluster_mock, world::SOON};

const SERVICES: usize = 500;
const ENVIRONMENTS: [&str; 5] = ["dev", "test", "pre", "pro", "edge"];
/// Number of measured pages. The median is compared.
const PAGES: usize = 15;
/// Server time of a page. Without optimization, the same work takes many times as long.
const MAX_PAGE_TIME: Duration =
    Duration::from_millis(if cfg!(debug_assertions) { 2_000 } else { 50 });
const MAX_PAGE_BYTES: usize = 100_000;
const MAX_MEMORY_KIB: u64 = 100_000_000 / 1024;

/// Starts the service with a cluster per environment.
async fn start_versions(folder: &Folder) -> Service {
    let mut clusters = vec![];
    for environment in ENVIRONMENTS {
        clusters.push(format!(
            "{environment}={}",
            cluster_mock::start(SERVICES).await
        ));
    }
    let (environments, clusters) = (ENVIRONMENTS.join(","), clusters.join(","));
    let blobs = format!("file://{}", folder.path().join("blobs").display());
    let variables = [
        ("MAREA_ACCESS", "local"),
        ("MAREA_BLOBS", blobs.as_str()),
        ("MAREA_ENVIRONMENTS", environments.as_str()),
        ("MAREA_ENVIRONMENT_CLUSTERS", clusters.as_str()),
    ];
    Service::start("versions", &variables).await
}

/// Waits until all services are on the board, and their deployments are in the history.
async fn await_board(service: &Service, folder: &Folder) {
    let complete = until("the whole board", SOON, || async {
        let response = http()
            .get(format!("{}/versions", service.url()))
            .send()
            .await
            .map_err(|e| e.to_string())?;
        let board: Value = response.json().await.map_err(|e| e.to_string())?;
        let rows = board["services"].as_array().into_iter().flatten();
        let full = rows.filter(|row| {
            row["cells"]
                .as_object()
                .is_some_and(|cells| cells.len() == ENVIRONMENTS.len())
        });
        let histories = std::fs::read_dir(folder.path().join("blobs/_versions/local"))
            .map_or(0, Iterator::count);
        match (full.count(), histories) {
            (SERVICES, SERVICES) => Ok(()),
            (rows, histories) => Err(format!("{rows} rows and {histories} histories")),
        }
    });
    complete
        .await
        .unwrap_or_else(|error| panic!("{error}\n{}", service.process().tail()));
}

/// Reads the first page of the board after a report, so that the board is computed again. Returns the time and the
/// size.
async fn measure_page(service: &Service, page: &Service, number: usize) -> (Duration, usize) {
    let report =
        json!({"service": "service-0001", "environment": "dev", "version": format!("2.{number}")});
    let reported = http()
        .post(format!("{}/versions", service.url()))
        .json(&report)
        .send()
        .await
        .unwrap();
    assert_eq!(reported.status(), 201);
    let start = Instant::now();
    let request = http()
        .get(format!("{}/releases", page.url()))
        .header(ACCEPT_ENCODING, "gzip");
    let response = request.send().await.unwrap();
    assert_eq!(
        (
            response.status().as_u16(),
            &response.headers()["content-encoding"]
        ),
        (200, &"gzip".parse().unwrap())
    );
    (start.elapsed(), response.bytes().await.unwrap().len())
}

/// Returns the highest memory of a process so far, in KiB.
fn read_peak_memory(service: &Service) -> u64 {
    testkit::processes::read_memory(service.process().pid().unwrap(), "VmHWM")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_board_of_500_services_in_five_environments_needs_50_ms_and_100_mb() {
    testkit::require_linux!("measuring memory");
    let folder = Folder::new("large-board");
    let service = start_versions(&folder).await;
    let page = Service::start("console", &[("MAREA_SERVER", service.url())]).await;
    await_board(&service, &folder).await;
    let mut measured = vec![];
    for number in 0..PAGES {
        measured.push(measure_page(&service, &page, number).await);
    }
    measured.sort();
    let (time, bytes) = measured[PAGES / 2];
    let memory = read_peak_memory(&service);
    println!(
        "{SERVICES} services: page of {bytes} bytes, peak of {} MiB",
        memory / 1024
    );
    testkit::compare_speed("a page of the board", time, MAX_PAGE_TIME);
    assert!(bytes < MAX_PAGE_BYTES, "{bytes} bytes");
    assert!(memory < MAX_MEMORY_KIB, "{memory} KiB");
}
