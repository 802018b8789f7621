use axum::body::Body;
use serde_json::Value;

use super::*;

#[tokio::test]
async fn a_json_body_that_is_too_large_is_refused_with_the_limit_of_its_route() {
    let request = Request::post("/versions").header(header::CONTENT_TYPE, "application/json");
    let request = request
        .body(Body::from(vec![b' '; MAX_JSON_BYTES + 1]))
        .expect("a request");
    let refused = Json::<Value>::from_request(request, &())
        .await
        .expect_err("too large");
    assert_eq!(refused.status(), StatusCode::PAYLOAD_TOO_LARGE);
    assert_eq!(
        refused.detail(),
        "the body is larger than 64 KiB, the maximum for this request"
    );
}
