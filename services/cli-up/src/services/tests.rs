use super::*;

async fn panic_at_once() -> anyhow::Result<()> {
    panic!("on purpose")
}

#[tokio::test]
async fn a_service_that_panics_stops_all_services() {
    let (failed, stop) = (CancellationToken::new(), CancellationToken::new());
    let (_, ended) = run_service("works", async { Ok(()) }, failed.clone(), stop.clone()).await;
    assert!(ended.is_ok() && !failed.is_cancelled() && !stop.is_cancelled());
    let panicked = tokio::spawn(run_service(
        "panics",
        panic_at_once(),
        failed.clone(),
        stop.clone(),
    ))
    .await;
    assert!(panicked.is_err() && failed.is_cancelled() && stop.is_cancelled());
}
