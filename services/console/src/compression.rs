//! Compresses pages, style sheets and the script.

use axum::http::{Extensions, HeaderMap, StatusCode, Version, header};
use tower_http::compression::{
    CompressionLayer,
    predicate::{Predicate, SizeAbove},
};

/// Smallest response in bytes that is compressed. Smaller ones need one network packet anyway.
const MIN_BYTES: u64 = 1_000;

/// Returns the layer that compresses texts for browsers that accept it.
pub fn compress_texts() -> CompressionLayer<impl Predicate> {
    CompressionLayer::new().compress_when(SizeAbove::new(MIN_BYTES).and(is_text))
}

/// Accepts no event streams, because a compressed event would wait for the next ones.
fn is_text(_: StatusCode, _: Version, headers: &HeaderMap, _: &Extensions) -> bool {
    let media_type = headers
        .get(header::CONTENT_TYPE)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    media_type.starts_with("text/") && !media_type.starts_with("text/event-stream")
}
