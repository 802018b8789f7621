//! Location of the tasks' folders in object storage, read from the settings.

use object_store::aws::AmazonS3ConfigKey;
use serde_json::json;

use super::login::{OPTIONS, StorageOptions};
use crate::settings::{SettingsError, parse_url};

#[cfg(test)]
mod tests;

const URL: &str = "task_storage";
const DEFAULT_REGION: &str = "us-east-1";

/// Folder of all tasks in a bucket.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub bucket: String,
    /// Beginning of all keys: empty, or ends with a slash.
    pub prefix: String,
    pub region: String,
    /// Address of the store; `None` for AWS.
    pub endpoint: Option<String>,
}

impl Location {
    /// Returns the beginning of the keys of a task. Ends with a slash.
    pub fn folder(&self, name: &str) -> String {
        format!("{}{name}/", self.prefix)
    }

    /// Returns the address of the bucket, without a slash at the end.
    pub fn bucket_url(&self) -> String {
        match &self.endpoint {
            Some(endpoint) => format!("{endpoint}/{}", self.bucket),
            None => format!("https://s3.{}.amazonaws.com/{}", self.region, self.bucket),
        }
    }

    /// Returns an IAM policy that allows everything in the task's folder, and reading the files in the folders
    /// `readable` by their names.
    pub fn encode_policy<'f>(&self, name: &str, readable: impl Iterator<Item = &'f str>) -> String {
        let bucket = format!("arn:aws:s3:::{}", self.bucket);
        let folder = self.folder(name);
        let actions = [
            "s3:GetObject",
            "s3:PutObject",
            "s3:DeleteObject",
            "s3:AbortMultipartUpload",
            "s3:ListMultipartUploadParts",
        ];

        let mut policy = json!({
            "Version": "2012-10-17",
            "Statement": [
                { "Effect": "Allow", "Action": actions, "Resource": format!("{bucket}/{folder}*") },
                {
                    "Effect": "Allow",
                    "Action": "s3:ListBucket",
                    "Resource": bucket,
                    "Condition": { "StringLike": { "s3:prefix": format!("{folder}*") } },
                },
                // Some client libraries ask for the region first.
                { "Effect": "Allow", "Action": "s3:GetBucketLocation", "Resource": bucket },
            ],
        });

        if let Some(statements) = policy["Statement"].as_array_mut() {
            let files = readable.map(|folder| format!("{bucket}/{}*", self.folder(folder)));
            statements.extend(files.map(
                |files| json!({ "Effect": "Allow", "Action": "s3:GetObject", "Resource": files }),
            ));
        }
        policy.to_string()
    }
}

/// Reads the location from `s3://bucket/prefix` and the options.
pub(super) fn read_location(
    url: &str,
    options: &StorageOptions,
) -> Result<Location, SettingsError> {
    let url = parse_url(URL, url, &["s3"])?;
    let prefix = parse_prefix(url.path())?;
    if options
        .find(&[AmazonS3ConfigKey::VirtualHostedStyleRequest])
        .is_some_and(|value| value == "true")
    {
        return Err(SettingsError::new(
            OPTIONS,
            "an endpoint with the name of the bucket is not supported",
        ));
    }

    let region = options.find(&[AmazonS3ConfigKey::Region, AmazonS3ConfigKey::DefaultRegion]);
    Ok(Location {
        bucket: url.host_str().unwrap_or_default().to_owned(),
        prefix,
        region: region.unwrap_or_else(|| DEFAULT_REGION.to_owned()),
        endpoint: read_endpoint(options)?,
    })
}

/// Returns the beginning of all keys: empty, or ends with a slash.
fn parse_prefix(path: &str) -> Result<String, SettingsError> {
    let prefix = path.trim_matches('/');
    // Other characters have a meaning in policies or need escapes.
    let is_plain = prefix
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-._/".contains(c));
    if !is_plain {
        return Err(SettingsError::new(
            URL,
            "expected a prefix of letters, digits, `-`, `.`, `_` and `/`",
        ));
    }
    Ok(if prefix.is_empty() {
        String::new()
    } else {
        format!("{prefix}/")
    })
}

/// Returns the address of the store, without a slash at the end; `None` for AWS.
fn read_endpoint(options: &StorageOptions) -> Result<Option<String>, SettingsError> {
    let endpoint = options.find(&[AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint]);
    let Some(endpoint) = endpoint else {
        return Ok(None);
    };
    parse_url(OPTIONS, &endpoint, &["http", "https"])?;
    Ok(Some(endpoint.trim_end_matches('/').to_owned()))
}
