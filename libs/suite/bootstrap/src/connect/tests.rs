use axum::{Router, http::StatusCode};

use super::*;

/// Returns settings with a bucket on a server that answers every request with this status.
async fn with_refusing_bucket(status: StatusCode) -> Platform {
    crate::install_tls();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let endpoint = format!("http://{}", listener.local_addr().expect("bound"));
    let router =
        Router::new().fallback(move || async move { (status, "the answer of the server") });
    tokio::spawn(axum::serve(listener, router).into_future());
    let options = [
        ("aws_endpoint", endpoint.as_str()),
        ("aws_region", "us-east-1"),
        ("aws_access_key_id", "marea"),
        ("aws_secret_access_key", "hunter2"),
        ("aws_allow_http", "true"),
    ];
    let blobs_options = options
        .map(|(name, value)| (name.to_owned(), crate::Secret::from(value)))
        .into();
    Platform {
        blobs: "s3://records/tasks".to_owned(),
        blobs_options,
        ..Platform::default()
    }
}

#[tokio::test]
async fn denied_access_to_the_records_ends_the_start_with_the_message_of_the_server() {
    for status in [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN] {
        let opened = open_checked_records(&with_refusing_bucket(status).await).await;
        let error = opened.err().expect("the server denies access");
        let text = error.to_string();
        assert!(
            text.starts_with("blob storage at s3://records/tasks: "),
            "{text}"
        );
        assert!(
            text.contains("the answer of the server") && !text.contains("hunter2"),
            "{text}"
        );
        assert!(!error.is_configuration());
    }
}

#[tokio::test]
async fn a_service_starts_during_an_outage_of_the_records() {
    let platform = with_refusing_bucket(StatusCode::SERVICE_UNAVAILABLE).await;
    let records = open_checked_records(&platform)
        .await
        .expect("an outage does not end the start");
    assert!(records.check_ready().await.is_err());
}
