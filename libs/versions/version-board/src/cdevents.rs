//! Reads CDEvents about services: `dev.cdevents.service.deployed`, `upgraded`, `rolledback` and `removed`.
//!
//! All versions of these events are accepted, so unknown fields are ignored. They have no field for a version or a
//! person: both come from `customData`, or from other reports about the same image.

use document::Problem;
use jiff::Timestamp;
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::Value;

use crate::{DeploymentReport, ImageRef, Name, ReportBody, name};

#[cfg(test)]
mod tests;

const TYPE_PREFIX: &str = "dev.cdevents.service.";
/// Length of a SHA-256 in hexadecimal.
const SHA256_DIGITS: usize = 64;

/// CDEvent about a service.
#[derive(Debug, Clone, Deserialize)]
pub struct ServiceEvent {
    context: EventContext,
    subject: EventSubject,
    #[serde(default, rename = "customData")]
    custom_data: Value,
}

#[derive(Debug, Clone, Deserialize)]
struct EventContext {
    #[serde(rename = "type")]
    event_type: String,
    timestamp: Timestamp,
}

#[derive(Debug, Clone, Deserialize)]
struct EventSubject {
    id: String,
    content: EventContent,
}

#[derive(Debug, Clone, Deserialize)]
struct EventContent {
    environment: EventEnvironment,
    #[serde(default, rename = "artifactId")]
    artifact_id: Option<String>,
}

#[derive(Debug, Clone, Deserialize)]
struct EventEnvironment {
    id: String,
}

impl ServiceEvent {
    /// Checks an event that arrived at `now`.
    ///
    /// # Errors
    /// All problems, each with the field of the event.
    pub fn check(self, now: Timestamp) -> Result<DeploymentReport, Vec<Problem>> {
        let Self {
            context, subject, ..
        } = &self;
        let predicate = context
            .event_type
            .strip_prefix(TYPE_PREFIX)
            .and_then(|rest| rest.split('.').next());
        let removed = match predicate {
            Some("deployed" | "upgraded" | "rolledback") => false,
            Some("removed") => true,
            _ => {
                let expected =
                    format!("expected {TYPE_PREFIX}deployed, upgraded, rolledback or removed");
                return Err(vec![
                    Problem::error("invalid_report", expected).at("context.type"),
                ]);
            }
        };

        let custom = |field| Some(self.find_custom_text(field)?.1.to_owned());
        let (version, commit, image) = if removed {
            (None, None, None)
        } else {
            let artifact = subject.content.artifact_id.as_deref();
            let artifact = artifact.map(Artifact::parse).unwrap_or_default();
            (
                custom("version").or(artifact.version),
                custom("commit").or(artifact.commit),
                custom("image").or(artifact.image),
            )
        };

        let body = ReportBody {
            service: convert_id(&subject.id, "service/"),
            environment: convert_id(&subject.content.environment.id, "environment/"),
            version,
            commit,
            image,
            by: custom("by"),
            at: Some(context.timestamp),
            link: custom("link"),
            repository: custom("repository"),
            removed,
        };

        body.check_fields(now).map_err(|problems| {
            let located = problems.into_iter().map(|problem| {
                let place = self.locate_field(&problem.field);
                problem.at(place)
            });
            located.collect()
        })
    }

    /// Returns the key and the text of `customData` for a field of a report.
    fn find_custom_text(&self, field: &str) -> Option<(&'static str, &str)> {
        let keys: &[&'static str] = match field {
            "version" => &["version"],
            "commit" => &["commit", "revision", "sha"],
            "image" => &["image"],
            "by" => &["by", "user", "author", "actor"],
            "link" => &["link", "url"],
            "repository" => &["repository"],
            _ => &[],
        };
        keys.iter()
            .find_map(|key| Some((*key, self.custom_data.get(key)?.as_str()?)))
    }

    /// Returns the place in the event from which a field of a report comes.
    fn locate_field(&self, field: &str) -> String {
        match (field, self.find_custom_text(field)) {
            ("service", _) => "subject.id".to_owned(),
            ("environment", _) => "subject.content.environment.id".to_owned(),
            ("at", _) => "context.timestamp".to_owned(),
            (_, Some((key, _))) => format!("customData.{key}"),
            (_, None) => "subject.content.artifactId".to_owned(),
        }
    }
}

/// Converts an id to a name of its own: `service/checkout` to `checkout`, and `/shop/checkout` to `shop.checkout`.
/// Other paths, such as URLs, become their last segment and a checksum. The result is invalid if that segment is.
fn convert_id(id: &str, type_prefix: &str) -> String {
    let path = id.trim().trim_matches('/');
    let path = path.strip_prefix(type_prefix).unwrap_or(path);
    let last = last_segment(path).trim();
    if !path.contains('/') || last.parse::<Name>().is_err() {
        return last.to_owned();
    }

    let joined = path.replace('/', ".");
    if !path.contains('.') && joined.parse::<Name>().is_ok() {
        return joined;
    }

    // Stored names contain this checksum: FNV-1a with 32 bits, which the crate `fnv` does not offer.
    let checksum = path.bytes().fold(0x811c_9dc5_u32, |sum, byte| {
        (sum ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    let end = format!("-{checksum:08x}");
    format!(
        "{}{end}",
        last.get(..name::MAX_LENGTH - end.len()).unwrap_or(last)
    )
}

/// Returns `checkout` of `shop/checkout`.
fn last_segment(id: &str) -> &str {
    id.trim_end_matches('/')
        .rsplit('/')
        .next()
        .unwrap_or_default()
}

/// Parts of a release that `artifactId` names.
#[derive(Debug, Default, PartialEq, Eq)]
struct Artifact {
    version: Option<String>,
    commit: Option<String>,
    image: Option<String>,
}

impl Artifact {
    /// Parses a package URL such as `pkg:oci/checkout@sha256%3A0b31…?repository_url=ghcr.io/shop/checkout&tag=1.4.2`.
    /// Other texts are versions.
    fn parse(text: &str) -> Self {
        let Some((kind, rest)) = text
            .strip_prefix("pkg:")
            .and_then(|rest| rest.trim_start_matches('/').split_once('/'))
        else {
            return Self::of_version(text.to_owned());
        };

        let rest = rest.split('#').next().unwrap_or_default();
        let (path, qualifiers) = rest.split_once('?').unwrap_or((rest, ""));
        let (path, version) = path.rsplit_once('@').unwrap_or((path, ""));
        let path = decode(path);
        let version = decode(version);
        let qualifier = |name: &str| {
            let mut pairs = qualifiers
                .split('&')
                .filter_map(|pair| pair.split_once('='));
            pairs
                .find(|(key, _)| *key == name)
                .map(|(_, value)| decode(value))
        };

        if !matches!(kind, "oci" | "docker") {
            return Self::of_version(version);
        }

        let name = last_segment(&path);
        let repository = match qualifier("repository_url") {
            Some(url) if last_segment(&url) == name => url,
            Some(url) => format!("{}/{path}", url.trim_end_matches('/')),
            None => path.clone(),
        };
        let (tag, digest) = match version {
            version if version.is_empty() => (qualifier("tag"), None),
            version if version.contains(':') => (qualifier("tag"), Some(version)),
            version if is_sha256(&version) => (qualifier("tag"), Some(format!("sha256:{version}"))),
            version => (Some(version), None),
        };

        let tag = tag.as_deref().filter(|tag| !tag.is_empty());
        let image = ImageRef {
            repository: &repository,
            tag,
            digest: digest.as_deref(),
        };
        Self {
            image: Some(image.to_string()),
            ..Self::default()
        }
    }

    fn of_version(version: String) -> Self {
        let is_hexadecimal = version.bytes().all(|b| b.is_ascii_hexdigit());
        match version.len() {
            0 => Self::default(),
            _ if is_sha256(&version) => Self {
                image: Some(format!("@sha256:{version}")),
                ..Self::default()
            },
            // A number without letters may be a date.
            7..=40 if is_hexadecimal && version.contains(|c: char| c.is_ascii_alphabetic()) => {
                Self {
                    commit: Some(version),
                    ..Self::default()
                }
            }
            _ => Self {
                version: Some(version),
                ..Self::default()
            },
        }
    }
}

fn is_sha256(text: &str) -> bool {
    text.len() == SHA256_DIGITS && text.bytes().all(|b| b.is_ascii_hexdigit())
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
