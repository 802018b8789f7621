//! Bodies of the S3 and IAM interfaces.

use std::fmt;

use http::StatusCode;
use jiff::Timestamp;
use quick_xml::escape::escape;
use reqwest::Response;
use serde::{Deserialize, de::DeserializeOwned};

use super::failed;
use crate::Error;

#[cfg(test)]
mod tests;

/// Error of S3. IAM wraps it in another element.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Refusal {
    #[serde(default)]
    pub code: String,
    #[serde(default)]
    message: String,
    #[serde(default)]
    error: Option<Box<Refusal>>,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.code, self.message)
    }
}

/// Response to a request: the body, or the reason for a refusal.
pub(super) enum Answer {
    Done(String),
    Refused(StatusCode, Refusal),
}

impl Answer {
    pub async fn read(response: Response) -> Result<Self, Error> {
        let status = response.status();
        let body = response
            .text()
            .await
            .map_err(|error| failed(error.without_url()))?;
        if status.is_success() {
            Ok(Self::Done(body))
        } else {
            Ok(Self::Refused(status, parse_refusal(&body)))
        }
    }

    /// Returns the body, or `None` if the request was refused with one of these codes.
    pub fn accept(self, codes: &[&str]) -> Result<Option<String>, Error> {
        match self {
            Self::Done(body) => Ok(Some(body)),
            Self::Refused(_, refusal) if codes.contains(&refusal.code.as_str()) => Ok(None),
            Self::Refused(status, refusal) => {
                Err(failed(format_args!("status {status}: {refusal}")))
            }
        }
    }
}

/// Proxies respond without XML; then only the status is known.
fn parse_refusal(body: &str) -> Refusal {
    let mut refusal: Refusal = quick_xml::de::from_str(body).unwrap_or_default();
    refusal.error.take().map_or(refusal, |inner| *inner)
}

pub(super) fn parse<T: DeserializeOwned>(body: &str) -> Result<T, Error> {
    quick_xml::de::from_str(body)
        .map_err(|error| failed(format_args!("an unexpected response: {error}")))
}

/// Answer to `ListObjectsV2`.
#[derive(Debug, Deserialize)]
pub(super) struct ObjectList {
    #[serde(rename = "Contents", default)]
    pub objects: Vec<ListedObject>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedObject {
    pub key: String,
    #[serde(default)]
    last_modified: String,
}

impl ListedObject {
    /// Returns the time of the last upload; `None` if the store does not name it.
    pub fn modified_at(&self) -> Option<Timestamp> {
        self.last_modified.parse().ok()
    }
}

/// Answer to `DeleteObjects`.
#[derive(Debug, Deserialize)]
pub(super) struct DeleteResult {
    #[serde(rename = "Error", default)]
    pub errors: Vec<Refusal>,
}

/// Answer to `ListMultipartUploads`.
#[derive(Debug, Deserialize)]
pub(super) struct UploadList {
    #[serde(rename = "Upload", default)]
    pub uploads: Vec<Upload>,
}

/// Upload in several parts that was neither completed nor aborted.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Upload {
    pub key: String,
    pub upload_id: String,
}

/// Returns the body of `DeleteObjects`.
pub(super) fn encode_deletion(keys: &[String]) -> String {
    let objects: String = keys
        .iter()
        .map(|key| {
            // Parsers read an unescaped carriage return as a line feed.
            let escaped = escape(key.as_str()).replace('\r', "&#13;");
            format!("<Object><Key>{escaped}</Key></Object>")
        })
        .collect();
    format!(r#"<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{objects}</Delete>"#)
}
