//! Reads request bodies within limits for size, time and shared memory.

use std::{sync::Arc, time::Duration};

use axum::body::{Bytes, HttpBody};
use bootstrap::{
    HttpError,
    http::{CURL_HINT, discard_body, discard_rest, is_form},
};
use futures::FutureExt;
use http::{HeaderMap, StatusCode, header, request::Parts};
use http_body_util::BodyExt;
use tokio::time::{Instant, timeout, timeout_at};

use super::body_encoding::convert_to_utf8;
use crate::{
    arrival_deadline::ArrivalDeadline,
    group_commit::{Backpressure, IncompleteUpload},
    refusal::Refusal,
};

const EXPECTED_TYPES: &str =
    "expected `Content-Type: application/json`, or `application/x-ndjson` for a stream";

/// Maximum size of a body that is not a stream, in bytes.
const MAX_BODY_BYTES: usize = 4 << 20;
/// Maximum time without any byte of a stream.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time for a body that is not a stream.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);

/// Format of a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// One object or an array.
    Json,
    /// One object per line.
    Lines,
}

impl Format {
    /// Returns the format that the media type names.
    pub(super) fn from_headers(headers: &HeaderMap) -> Result<Self, Refusal> {
        let value = headers
            .get(header::CONTENT_TYPE)
            .map_or(&b""[..], |v| v.as_bytes());
        if headers
            .get(header::CONTENT_ENCODING)
            .is_some_and(|e| e != "identity")
        {
            return Err(unsupported_media_type("expected an uncompressed body"));
        }
        if value == b"application/json" {
            return Ok(Self::Json);
        }

        let text = std::str::from_utf8(value)
            .unwrap_or_default()
            .to_ascii_lowercase();
        let (essence, parameters) = text.split_once(';').unwrap_or((&text, ""));
        if parameters.contains("charset")
            && !["utf-8", "utf8"]
                .iter()
                .any(|name| parameters.contains(name))
        {
            return Err(unsupported_media_type("expected UTF-8"));
        }

        match essence.trim() {
            "application/json" => Ok(Self::Json),
            "application/x-ndjson" | "application/ndjson" | "application/jsonl" => Ok(Self::Lines),
            _ if is_form(headers) => Err(unsupported_media_type(&format!(
                "{EXPECTED_TYPES}; {CURL_HINT}"
            ))),
            _ => Err(unsupported_media_type(EXPECTED_TYPES)),
        }
    }
}

fn unsupported_media_type(detail: &str) -> Refusal {
    HttpError::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        "unsupported-media-type",
        detail,
    )
    .into()
}

/// A complete body.
pub(super) struct WholeBody {
    json: Bytes,
    /// Its share of the memory budget, if it was not complete at the first read.
    upload: Option<IncompleteUpload>,
}

impl WholeBody {
    /// Creates a body that was complete at the first read.
    fn new(body: Bytes) -> Result<Self, Refusal> {
        Ok(Self {
            json: convert_to_utf8(body)?,
            upload: None,
        })
    }

    /// Returns the body without a byte-order mark. UTF-16 with such a mark was converted to UTF-8; any other body is
    /// unchecked and may not be UTF-8.
    pub(super) fn json(&self) -> &[u8] {
        &self.json
    }

    /// Returns true if the body was not complete at the first read, so that the contest may have closed meanwhile.
    pub(super) fn arrived_late(&self) -> bool {
        self.upload.is_some()
    }
}

/// Reads a body to its end.
pub(super) async fn read_whole_body<B>(
    head: &Parts,
    mut body: B,
    backpressure: &Arc<Backpressure>,
) -> Result<WholeBody, Refusal>
where
    B: HttpBody<Data = Bytes> + Unpin + Send + 'static,
{
    let length = head
        .headers
        .get(header::CONTENT_LENGTH)
        .and_then(|v| v.to_str().ok()?.parse::<usize>().ok());
    if length.is_some_and(|length| length > MAX_BODY_BYTES) {
        discard_body(head, body);
        return Err(too_large());
    }

    // Most bodies arrive together with the headers and need no timer.
    let first = match body.frame().now_or_never() {
        Some(Some(Ok(frame))) => frame.into_data().unwrap_or_default(),
        Some(Some(Err(_))) => return Err(incomplete_body()),
        Some(None) => return WholeBody::new(Bytes::new()),
        None => Bytes::new(),
    };

    if body.is_end_stream() {
        return WholeBody::new(first);
    }
    Box::pin(read_pieces(
        first,
        body,
        IncompleteUpload::new(backpressure),
    ))
    .await
}

/// Reads a body in pieces. Memory grows with the received bytes, not with the announced length.
async fn read_pieces<B>(
    first: Bytes,
    mut body: B,
    mut upload: IncompleteUpload,
) -> Result<WholeBody, Refusal>
where
    B: HttpBody<Data = Bytes> + Unpin + Send + 'static,
{
    let mut deadline = ArrivalDeadline::start();
    let end = Instant::now() + BODY_TIMEOUT;
    let mut all = Vec::new();
    let mut next = Some(first);

    while let Some(data) = next {
        if all.len() + data.len() > MAX_BODY_BYTES {
            discard_rest(body);
            return Err(too_large());
        }
        if !upload.add_bytes(data.len()) {
            discard_rest(body);
            return Err(Refusal::NotAccepted);
        }

        deadline.record_bytes(data.len());
        all.extend_from_slice(&data);
        next = timeout_at(deadline.instant().min(end), read_piece(&mut body))
            .await
            .map_err(|_| too_slow())??;
    }

    Ok(WholeBody {
        json: convert_to_utf8(all.into())?,
        upload: Some(upload),
    })
}

/// Returns the next piece of a stream; `None` at its end.
pub(super) async fn read_piece_in_time<B>(body: &mut B) -> Result<Option<Bytes>, Refusal>
where
    B: HttpBody<Data = Bytes> + Unpin,
{
    match read_piece(body).now_or_never() {
        Some(piece) => piece,
        None => timeout(IDLE_TIMEOUT, read_piece(body))
            .await
            .map_err(|_| too_slow())?,
    }
}

async fn read_piece<B>(body: &mut B) -> Result<Option<Bytes>, Refusal>
where
    B: HttpBody<Data = Bytes> + Unpin,
{
    loop {
        match body.frame().await {
            None => return Ok(None),
            Some(Err(_)) => return Err(incomplete_body()),
            Some(Ok(frame)) => {
                if let Ok(data) = frame.into_data() {
                    return Ok(Some(data));
                }
            }
        }
    }
}

fn incomplete_body() -> Refusal {
    let detail = "the body ended early or is not framed as its headers say";
    HttpError::bad_request("incomplete-body", detail).into()
}

pub(super) fn too_slow() -> Refusal {
    let detail = "the body came too slowly; send it again";
    HttpError::new(StatusCode::REQUEST_TIMEOUT, "request-timeout", detail).into()
}

fn too_large() -> Refusal {
    let detail = format!(
        "the body is larger than {MAX_BODY_BYTES} bytes; send more as NDJSON (`application/x-ndjson`)"
    );
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", detail).into()
}
