//! The `s3://` addresses of `--each` and `--save`.

use std::{fmt, str::FromStr};

/// Longest key in S3.
const MAX_KEY_BYTES: usize = 1_024;
const SCHEME: &str = "s3://";

/// Place in a bucket: `s3://BUCKET/PREFIX`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketAddress {
    /// Name of the bucket.
    pub bucket: String,
    /// Beginning of the keys, or a pattern; may be empty.
    pub prefix: String,
}

impl BucketAddress {
    /// Returns true if a path on the command line is meant as an address, even with a wrong scheme.
    pub fn is_meant(path: &std::path::Path) -> bool {
        let text = path.to_string_lossy();
        text.starts_with("s3:/")
            || text.split_once("://").is_some_and(|(scheme, _)| {
                !scheme.is_empty() && scheme.chars().all(|c| c.is_ascii_alphanumeric())
            })
    }

    /// Returns the prefix as a folder: empty, or with a slash at its end.
    pub fn to_folder(&self) -> String {
        let folder = self.prefix.trim_end_matches('/');
        if folder.is_empty() {
            String::new()
        } else {
            format!("{folder}/")
        }
    }

    /// Returns the beginnings of keys to list, until one of them gives objects: a folder comes before an object of
    /// its name.
    pub fn list_prefixes(&self) -> Vec<String> {
        match self.prefix.find(['*', '?', '[', '{']) {
            Some(wildcard) => vec![self.prefix[..wildcard].to_owned()],
            None if self.to_folder() == self.prefix => vec![self.prefix.clone()],
            None => vec![self.to_folder(), self.prefix.clone()],
        }
    }
}

impl FromStr for BucketAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(place) = text.strip_prefix("gs://") {
            return Err(format!(
                "Marea reaches Google Cloud Storage through its S3 interface. Write {SCHEME}{place}, create a key with \
                 `gcloud storage hmac create SERVICE_ACCOUNT`, and export its accessId as AWS_ACCESS_KEY_ID, its secret as \
                 AWS_SECRET_ACCESS_KEY, AWS_ENDPOINT_URL=https://storage.googleapis.com and AWS_REGION=auto"
            ));
        }

        let rest = text.strip_prefix(SCHEME).unwrap_or_default();
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let is_name = bucket.starts_with(|c: char| c.is_ascii_alphanumeric())
            && bucket.len() <= 255
            && bucket
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        let folder = prefix.strip_suffix('/').unwrap_or(prefix);
        let has_odd_part = !prefix.is_empty()
            && folder
                .split('/')
                .any(|part| matches!(part, "" | "." | ".."));

        if !is_name
            || has_odd_part
            || prefix.len() > MAX_KEY_BYTES
            || prefix.contains(char::is_control)
        {
            return Err(
                "expected an address such as s3://bucket/folder, without `..` or an empty part"
                    .to_owned(),
            );
        }

        Ok(Self {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
        })
    }
}

impl fmt::Display for BucketAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{SCHEME}{}/{}", self.bucket, self.prefix)
    }
}
