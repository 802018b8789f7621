use axum::response::IntoResponse as _;

use super::*;
use crate::HttpError;

async fn explain(error: HttpError) -> Value {
    let response = add_cause(error.into_response(), "the disk is full".to_owned()).await;
    serde_json::from_slice(
        &to_bytes(response.into_body(), usize::MAX)
            .await
            .expect("a body"),
    )
    .expect("JSON")
}

#[tokio::test]
async fn the_cause_replaces_the_advice_to_try_again_but_not_the_outcome() {
    assert_eq!(
        explain(HttpError::unavailable("no answer; try again")).await["detail"],
        "the disk is full"
    );
    let unknown = explain(HttpError::new(
        StatusCode::SERVICE_UNAVAILABLE,
        "outcome-unknown",
        "it may run",
    ))
    .await;
    assert_eq!(
        unknown["detail"],
        "the disk is full. This request: it may run"
    );
    assert_eq!(unknown["type"], "urn:marea:problem:outcome-unknown");
}
