//! Result of a task.

use std::fmt;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use http::header::CONTENT_TYPE;
use reqwest::Response;

use super::failed;
use crate::Error;

#[cfg(test)]
mod tests;

/// Types of results by the end of their names, because most client libraries do not set a type. None of them can
/// contain scripts.
const TYPES: [(&str, &str); 9] = [
    (".csv", "text/csv"),
    (".gif", "image/gif"),
    (".jpeg", "image/jpeg"),
    (".jpg", "image/jpeg"),
    (".json", "application/json"),
    (".md", "text/markdown"),
    (".png", "image/png"),
    (".txt", "text/plain"),
    (".webp", "image/webp"),
];

/// File that a task has written as its result.
pub struct TaskResult {
    /// Name of the file, relative to the task's folder.
    pub name: String,
    /// Size in bytes, if the store names it.
    pub bytes: Option<u64>,
    /// Media type. Unless the name has a known ending, it is the type that the task has set, so it can be `text/html`.
    pub content_type: String,
    /// Content of the file.
    pub content: BoxStream<'static, Result<Bytes, Error>>,
}

impl fmt::Debug for TaskResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TaskResult")
            .field("name", &self.name)
            .field("bytes", &self.bytes)
            .finish_non_exhaustive()
    }
}

impl TaskResult {
    pub(super) fn new(name: &str, response: Response) -> Self {
        let header = response
            .headers()
            .get(CONTENT_TYPE)
            .and_then(|value| value.to_str().ok());
        let content_type = guess_type(name)
            .or(header)
            .unwrap_or("application/octet-stream")
            .to_owned();

        let bytes = response.content_length();
        let content = response
            .bytes_stream()
            .map_err(|error| failed(error.without_url()))
            .boxed();
        Self {
            name: name.to_owned(),
            bytes,
            content_type,
            content,
        }
    }
}

fn guess_type(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    TYPES
        .iter()
        .find(|(end, _)| name.ends_with(end))
        .map(|(_, content_type)| *content_type)
}
