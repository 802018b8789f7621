//! Reads a computation from a request body.

use std::collections::HashMap;

use axum::{
    body::{Body, Bytes},
    extract::{FromRequest as _, Request},
    http::{HeaderValue, header},
};
use bootstrap::{
    HttpError,
    http::{Json, has_media_type, read_body},
};
use computation::{CommandRun, Computation, FileRole, InputFile, SecretValues};
use serde::{Serialize, de::IgnoredAny};
use task_model::{TaskName, encoding::decode_text};
use utoipa::ToSchema;

use crate::request_files::{check_encoding, malformed_multipart, open_multipart};

/// Media type of the computation.
const JSON: &str = "application/json";
/// Names of the parts with files. Only a command can have others than the first.
const FILE_PARTS: [(&str, FileRole); 6] = [
    ("inputs", FileRole::Input),
    ("each", FileRole::Each),
    ("lines", FileRole::Lines),
    ("rows", FileRole::Rows),
    ("chunks", FileRole::Chunks),
    ("requirements", FileRole::Requirements),
];

/// One command that runs for each piece, or a splitter, workers and a joiner.
#[derive(ToSchema, Serialize)]
#[serde(untagged)]
#[expect(
    dead_code,
    reason = "only the schema is used; `read_computation` reads the body"
)]
pub enum AnyComputation {
    Programs(Box<Computation>),
    Command(Box<CommandRun>),
}

/// Computation with input files.
#[derive(ToSchema)]
#[expect(
    dead_code,
    reason = "only the schema is used; `read_computation` reads the parts"
)]
pub struct ComputationForm {
    /// The computation.
    computation: AnyComputation,
    /// Each part is an input file with a file name.
    #[schema(value_type = Vec<String>, format = Binary)]
    inputs: Vec<String>,
    /// For a command: each part is the file of one piece.
    #[schema(value_type = Option<Vec<String>>, format = Binary, nullable = false)]
    each: Vec<String>,
    /// For a command: a file with one piece per line.
    #[schema(value_type = Option<String>, format = Binary, nullable = false)]
    lines: String,
    /// For a command: a table with one piece per row.
    #[schema(value_type = Option<String>, format = Binary, nullable = false)]
    rows: String,
    /// For a command: a plain text with one piece per chunk.
    #[schema(value_type = Option<String>, format = Binary, nullable = false)]
    chunks: String,
    /// For a command: the Python packages that it needs, in the format of pip.
    #[schema(value_type = Option<String>, format = Binary, nullable = false)]
    requirements: String,
    /// For a command: a JSON object with the value of each name in `secret`.
    #[schema(value_type = Option<HashMap<String, String>>, nullable = false)]
    secrets: String,
}

/// Computation in a request, with its files.
pub enum SentComputation {
    Programs(Box<Computation>),
    Command(Box<SentRun>),
}

/// Command in a request.
pub struct SentRun {
    pub run: CommandRun,
    pub files: Vec<AttachedFile>,
    pub secrets: Option<SecretValues>,
}

/// File in the body of a request.
pub struct AttachedFile {
    pub path: String,
    pub role: FileRole,
    pub content: Bytes,
}

impl SentComputation {
    pub fn name(&self) -> &TaskName {
        match self {
            Self::Programs(computation) => &computation.name,
            Self::Command(sent) => &sent.run.name,
        }
    }
}

/// Returns the computation in a request, with its files.
pub async fn read_computation(request: Request) -> Result<SentComputation, HttpError> {
    check_encoding(request.headers())?;
    if !has_media_type(request.headers(), &["multipart/form-data"]) {
        let content_type = request.headers().get(header::CONTENT_TYPE).cloned();
        return parse_computation(content_type, read_body(request).await?, vec![], None).await;
    }

    let mut parts = open_multipart(request).await?;
    let mut json = None;
    let mut files = vec![];
    let mut secrets = None;

    while let Some(part) = parts
        .next_field()
        .await
        .map_err(|e| malformed_multipart(&e))?
    {
        let field = part.name().unwrap_or_default().to_owned();
        let file_name = part.file_name().map(str::to_owned);
        let content = part.bytes().await.map_err(|e| malformed_multipart(&e))?;
        let role = FILE_PARTS
            .into_iter()
            .find(|(name, _)| *name == field)
            .map(|(_, role)| role);
        match role.zip(file_name) {
            Some((role, path)) => files.push(AttachedFile {
                path,
                role,
                content: decode_list(role, content)?,
            }),
            None if field == "computation" && json.is_none() => json = Some(content),
            None if field == "secrets" && secrets.is_none() => {
                secrets = Some(parse_secrets(&content)?)
            }
            None => return Err(unexpected_part(&field)),
        }
    }

    let json = json.ok_or_else(|| {
        HttpError::bad_request(
            "invalid-multipart",
            "the part `computation` is missing; send the computation as JSON",
        )
    })?;
    parse_computation(Some(HeaderValue::from_static(JSON)), json, files, secrets).await
}

/// Leaves out the parser's message, which may quote a value.
fn parse_secrets(json: &[u8]) -> Result<SecretValues, HttpError> {
    let detail =
        "the part `secrets` is not valid; expected a JSON object with a text for each name";
    serde_json::from_slice(json).map_err(|_| HttpError::bad_request("invalid-json", detail))
}

/// Converts a list of pieces or packages to UTF-8. Other files stay as they are.
fn decode_list(role: FileRole, content: Bytes) -> Result<Bytes, HttpError> {
    match decode_text(&content) {
        _ if !matches!(
            role,
            FileRole::Lines | FileRole::Rows | FileRole::Requirements
        ) =>
        {
            Ok(content)
        }
        Ok(text) => Ok(text.into_owned().into()),
        Err(error) => Err(HttpError::bad_request(
            "not-utf8",
            format!("a list cannot be read: {error}"),
        )),
    }
}

async fn parse_computation(
    content_type: Option<HeaderValue>,
    json: Bytes,
    files: Vec<AttachedFile>,
    secrets: Option<SecretValues>,
) -> Result<SentComputation, HttpError> {
    let fields: HashMap<String, IgnoredAny> = serde_json::from_slice(&json).unwrap_or_default();
    let mut request = Request::new(Body::from(json));
    if let Some(value) = content_type {
        request.headers_mut().insert(header::CONTENT_TYPE, value);
    }

    if !fields.contains_key("work")
        && [
            "command", "commands", "shell", "call", "range", "each", "upload",
        ]
        .iter()
        .any(|field| fields.contains_key(*field))
    {
        let Json(run) = Json::from_request(request, &()).await?;
        return Ok(SentComputation::Command(Box::new(SentRun {
            run,
            files,
            secrets,
        })));
    }

    let Json(computation) = Json::from_request(request, &()).await?;
    if let Some((name, _)) = FILE_PARTS[1..]
        .iter()
        .find(|(_, role)| files.iter().any(|file| file.role == *role))
    {
        return Err(unexpected_part(name));
    }
    if secrets.is_some() {
        return Err(unexpected_part("secrets"));
    }

    let inputs = files
        .into_iter()
        .map(|file| InputFile {
            name: file.path,
            content: file.content.into(),
        })
        .collect();
    Ok(SentComputation::Programs(Box::new(Computation {
        inputs,
        ..computation
    })))
}

fn unexpected_part(name: &str) -> HttpError {
    let name: String = name.chars().take(100).collect();
    let detail = format!(
        "unexpected part `{name}`: expected one part `computation` with JSON, and input files as parts `inputs` (curl: -F \
         computation=@pi.json -F inputs=@points.csv)"
    );
    HttpError::bad_request("invalid-multipart", detail)
}
