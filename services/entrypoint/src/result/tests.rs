use axum::body::to_bytes;
use futures::stream;

use super::*;

#[tokio::test]
async fn a_result_of_unknown_size_ends_with_an_error_at_the_limit() {
    let body = || Body::from_stream(stream::iter(["1234", "5678"].map(Ok::<_, std::io::Error>)));
    assert_eq!(
        to_bytes(limit_size(body(), 8), usize::MAX).await.unwrap(),
        "12345678"
    );
    assert!(to_bytes(limit_size(body(), 7), usize::MAX).await.is_err());
}
