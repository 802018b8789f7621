//! Reads the files in a request body.

use axum::{
    body::Body,
    extract::{DefaultBodyLimit, FromRequest, Multipart, Request, multipart::MultipartError},
    http::{HeaderMap, StatusCode, header},
};
use bootstrap::{
    HttpError,
    http::{CURL_HINT, has_media_type, is_form, lacks_line_breaks, read_body},
};
use serde::Deserialize;
use sha2::{Digest, Sha256};
use task_model::{Problem, SourceFile};
use utoipa::ToSchema;

/// Media types of a body that is a single file.
const YAML_MEDIA_TYPES: [&str; 5] = [
    "application/yaml",
    "application/x-yaml",
    "text/yaml",
    "text/x-yaml",
    "text/vnd.yaml",
];
/// File name for a body that is a single file.
const SINGLE_FILE_NAME: &str = "manifest.yaml";
/// Total size up to which checking files is faster than moving them to another thread.
const MAX_INLINE_BYTES: usize = 32 << 10;

/// Files in a multipart body.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(
    dead_code,
    reason = "only the schema is used; `read_files` reads the parts"
)]
pub struct Files {
    /// Each part is a file with a file name.
    #[schema(value_type = Vec<String>, format = Binary, content_media_type = "application/yaml", min_items = 1, max_items = 200)]
    files: Vec<String>,
}

/// Returns the files of a request in the order received, after quick checks.
pub async fn read_files(request: Request) -> Result<Vec<SourceFile>, HttpError> {
    let headers = request.headers().clone();
    let multipart = has_media_type(&headers, &["multipart/form-data"]);
    if !multipart && !has_media_type(&headers, &YAML_MEDIA_TYPES) {
        return Err(unsupported_media_type(&headers));
    }
    check_encoding(&headers)?;

    let files = if multipart {
        read_parts(request).await?
    } else {
        vec![decode_file(SINGLE_FILE_NAME, &read_body(request).await?)?]
    };
    check_files(files).await
}

/// Hashes names and contents. The multipart boundary is not included because it differs when a request is repeated.
pub fn hash_files(files: &[SourceFile], hasher: &mut Sha256) {
    for file in files {
        for part in [&file.name, &file.content] {
            hasher.update(part.len().to_le_bytes());
            hasher.update(part);
        }
    }
}

async fn check_files(files: Vec<SourceFile>) -> Result<Vec<SourceFile>, HttpError> {
    if files.iter().all(|f| f.content.trim().is_empty()) {
        let detail = "the body contains no text; send at least one manifest";
        return Err(HttpError::bad_request("empty", detail)
            .with_problems(vec![Problem::error("empty", detail)]));
    }

    let (problems, files) =
        process_files(files, |files| (manifests::check_syntax(&files), files)).await;
    let Some(first) = problems.iter().find(|problem| problem.is_error()) else {
        return Ok(files);
    };

    let detail = match files.as_slice() {
        [file] if file.name == SINGLE_FILE_NAME && lacks_line_breaks(&file.content) => {
            format!("{first}; {CURL_HINT}")
        }
        _ => first.to_string(),
    };
    Err(HttpError::unprocessable("invalid-manifests", detail).with_problems(problems))
}

/// Runs work that parses files, on a blocking thread if they are large.
pub async fn process_files<T: Send + 'static>(
    files: Vec<SourceFile>,
    work: impl FnOnce(Vec<SourceFile>) -> T + Send + 'static,
) -> T {
    if files.iter().map(|file| file.content.len()).sum::<usize>() <= MAX_INLINE_BYTES {
        return work(files);
    }
    tokio::task::spawn_blocking(|| work(files))
        .await
        .unwrap_or_else(|e| std::panic::resume_unwind(e.into_panic()))
}

/// Hides the values of Secrets.
pub fn redact_files(files: Vec<SourceFile>) -> Vec<SourceFile> {
    files
        .into_iter()
        .map(|file| SourceFile {
            content: manifests::redact_source(&file),
            ..file
        })
        .collect()
}

async fn read_parts(request: Request) -> Result<Vec<SourceFile>, HttpError> {
    let mut multipart = open_multipart(request).await?;
    let mut files = Vec::new();
    while let Some(field) = multipart
        .next_field()
        .await
        .map_err(|e| malformed_multipart(&e))?
    {
        let name = field
            .file_name()
            .map(str::to_owned)
            .ok_or_else(missing_file_name)?;
        let content = field.bytes().await.map_err(|e| malformed_multipart(&e))?;
        files.push(decode_file(&name, &content)?);
    }
    Ok(files)
}

/// Reads a multipart body, and returns its parts.
pub async fn open_multipart(request: Request) -> Result<Multipart, HttpError> {
    let headers = request.headers().clone();
    let body = read_body(request).await?;
    if body.is_empty() {
        return Err(HttpError::bad_request(
            "invalid-multipart",
            "the body is empty: send at least one file",
        ));
    }

    let mut request = Request::new(Body::from(body));
    *request.headers_mut() = headers;
    // The size of the body was already limited.
    DefaultBodyLimit::disable().apply(&mut request);
    Multipart::from_request(request, &()).await.map_err(|e| {
        HttpError::bad_request(
            "invalid-multipart",
            format!("the body is not multipart: {}", e.body_text()),
        )
    })
}

/// Returns the error for a multipart body that cannot be read.
pub fn malformed_multipart(error: &MultipartError) -> HttpError {
    HttpError::bad_request(
        "invalid-multipart",
        format!(
            "the body is not well-formed multipart: {}",
            error.body_text()
        ),
    )
}

fn missing_file_name() -> HttpError {
    let detail =
        "a part of the body has no file name; send each manifest as a file (curl: -F files=@FILE)";
    HttpError::bad_request("invalid-multipart", detail)
}

fn decode_file(name: &str, content: &[u8]) -> Result<SourceFile, HttpError> {
    manifests::decode_source(name, content).map_err(|problem| {
        HttpError::bad_request("not-utf8", problem.to_string()).with_problems(vec![*problem])
    })
}

/// Rejects compressed bodies and charsets other than UTF-8.
pub fn check_encoding(headers: &HeaderMap) -> Result<(), HttpError> {
    let encodings = headers.get_all(header::CONTENT_ENCODING).iter();
    let mut encodings =
        encodings.flat_map(|v| v.to_str().unwrap_or("not text").split(',').map(str::trim));
    if let Some(other) = encodings.find(|e| !e.is_empty() && !e.eq_ignore_ascii_case("identity")) {
        return Err(unsupported_encoding(
            "a body without Content-Encoding",
            other,
        ));
    }

    let mut charsets = headers
        .get_all(header::CONTENT_TYPE)
        .iter()
        .filter_map(|v| find_charset(v.to_str().ok()?));
    match charsets.find(|c| !c.eq_ignore_ascii_case("utf-8") && !c.eq_ignore_ascii_case("utf8")) {
        Some(other) => Err(unsupported_encoding("UTF-8", other)),
        None => Ok(()),
    }
}

/// Returns the `charset` parameter of a media type.
fn find_charset(media_type: &str) -> Option<&str> {
    let parameters = media_type
        .split(';')
        .skip(1)
        .filter_map(|p| p.split_once('='));
    let mut charsets = parameters.filter(|(name, _)| name.trim().eq_ignore_ascii_case("charset"));
    charsets
        .next()
        .map(|(_, value)| value.trim().trim_matches('"'))
}

fn unsupported_encoding(expected: &str, sent: &str) -> HttpError {
    let sent: String = sent.chars().take(100).collect();
    let detail = format!("expected {expected}; got `{sent}`");
    HttpError::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        "unsupported-media-type",
        detail,
    )
}

fn unsupported_media_type(headers: &HeaderMap) -> HttpError {
    let sent = headers
        .get("content-type")
        .and_then(|v| v.to_str().ok())
        .unwrap_or("none");
    let sent: String = sent.chars().take(100).collect();

    let mut detail = format!(
        "expected `Content-Type: application/yaml` with one file as the body, or multipart/form-data with files; got `{sent}`"
    );
    if is_form(headers) {
        detail = format!("{detail}; {CURL_HINT}");
    }

    HttpError::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        "unsupported-media-type",
        detail,
    )
}
