//! Checks what pipelines report.

use document::{Problem, text::find_disguise};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use url::Url;
use utoipa::ToSchema;

use crate::{
    Name, Release,
    compare_url::find_repository,
    history::{HistoryEntry, ReportEffect, ReportSource, ServiceHistory},
};

#[cfg(test)]
mod tests;

/// Difference between clocks that is tolerated.
const MAX_CLOCK_DIFFERENCE: SignedDuration = SignedDuration::from_mins(5);
/// Earliest accepted time, 2000-01-01. Earlier ones are unset clocks.
const EARLIEST_SECOND: i64 = 946_684_800;
const MAX_VERSION_LENGTH: usize = 128;
const MAX_IMAGE_LENGTH: usize = 512;
const MAX_PERSON_LENGTH: usize = 100;
const MAX_LINK_LENGTH: usize = 2_000;

/// Report of a deployment.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReportBody {
    /// Name of the service: up to 100 letters, digits and inner `.`, `_` and `-`.
    #[schema(required = true, example = "payments")]
    pub service: String,
    /// Name of the environment, with the same characters. A new one appears on the board by itself.
    #[schema(required = true, example = "pro")]
    pub environment: String,
    /// Version. One of `version`, `commit` and `image` is required, unless `removed` is true.
    #[schema(max_length = 128, example = "1.4.2")]
    pub version: Option<String>,
    /// Commit, at least seven hexadecimal digits.
    pub commit: Option<String>,
    /// Image with its tag or digest.
    #[schema(max_length = 512)]
    pub image: Option<String>,
    /// Person who deployed.
    #[schema(max_length = 100)]
    pub by: Option<String>,
    /// Time of the deployment. By default, now.
    #[schema(value_type = Option<String>, format = DateTime)]
    pub at: Option<Timestamp>,
    /// Link to the pipeline, `http://` or `https://`.
    #[schema(max_length = 2000)]
    pub link: Option<String>,
    /// Address of the source repository, for links to commits. By default, it is taken from `link`.
    #[schema(max_length = 2000)]
    pub repository: Option<String>,
    /// True if the service no longer runs in the environment.
    #[schema(value_type = Option<bool>, nullable = false)]
    pub removed: bool,
}

/// Checked report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeploymentReport {
    /// Service.
    pub service: Name,
    /// Environment.
    pub environment: Name,
    /// Release or removal, with person and time.
    pub entry: HistoryEntry,
    /// Address of the source repository.
    pub repository: Option<String>,
}

impl DeploymentReport {
    /// Adds the report to the history of its service.
    pub fn add_to(self, history: &mut ServiceHistory) -> ReportEffect {
        let effect = match history.add_retry(&self.environment, &self.entry) {
            Some(effect) => effect,
            None => history.insert(self.environment, self.entry),
        };
        // The repository may have moved since a late or repeated report.
        if effect == ReportEffect::Current || history.repository.is_none() {
            history.repository = self.repository.or(history.repository.take());
        }
        effect
    }
}

impl ReportBody {
    /// Checks a report that arrived at `now`.
    ///
    /// # Errors
    /// All problems, each with its field.
    pub fn check(self, now: Timestamp) -> Result<DeploymentReport, Vec<Problem>> {
        let names_release = [&self.version, &self.commit, &self.image]
            .into_iter()
            .any(|field| field.as_deref().is_some_and(|text| !text.trim().is_empty()));
        if self.removed || names_release {
            return self.check_fields(now);
        }
        let mut problems = self.check_fields(now).err().unwrap_or_default();
        let expected =
            "expected a version, a commit or an image, or `removed: true` without any of them";
        problems.push(Problem::error("invalid_report", expected).at("version"));
        Err(problems)
    }

    /// Checks each field. The release may be unknown, because not every CDEvent names it.
    ///
    /// # Errors
    /// All problems, each with its field.
    pub(crate) fn check_fields(self, now: Timestamp) -> Result<DeploymentReport, Vec<Problem>> {
        let mut checker = FieldChecker::default();
        let service = checker.check_name("service", &self.service);
        let environment = checker.check_name("environment", &self.environment);
        let release = Release {
            version: checker.check_version(self.version),
            commit: checker.check_commit(self.commit),
            image: checker.check_image(self.image),
        };
        if checker.problems.is_empty() && self.removed && !release.is_unknown() {
            checker.add(
                "version",
                "expected no version, commit or image, because `removed` is true",
            );
        }

        let by = checker.check_text("by", self.by, MAX_PERSON_LENGTH);
        let link = checker.check_link("link", self.link);
        let repository = checker.check_link("repository", self.repository);
        let at = checker.check_time(self.at, now);

        let (Some(service), Some(environment), true) =
            (service, environment, checker.problems.is_empty())
        else {
            return Err(checker.problems);
        };

        let repository = repository.or_else(|| find_repository(link.as_deref()?));
        let release = (!self.removed).then_some(release);
        let entry = HistoryEntry {
            at,
            release,
            by,
            link,
            source: ReportSource::Pipeline,
        };

        Ok(DeploymentReport {
            service,
            environment,
            entry,
            repository,
        })
    }
}

/// Checks fields and collects their problems.
#[derive(Default)]
struct FieldChecker {
    problems: Vec<Problem>,
}

impl FieldChecker {
    fn add(&mut self, field: &str, message: impl Into<String>) {
        self.problems
            .push(Problem::error("invalid_report", message).at(field));
    }

    fn check_name(&mut self, field: &str, text: &str) -> Option<Name> {
        text.parse::<Name>()
            .map_err(|error| self.add(field, error.to_string()))
            .ok()
    }

    /// Returns a text without spaces around it, or nothing if it is empty.
    fn check_text(
        &mut self,
        field: &str,
        text: Option<String>,
        max_length: usize,
    ) -> Option<String> {
        let text = text?.trim().to_owned();
        if text.chars().count() > max_length {
            self.add(field, format!("expected up to {max_length} characters"));
        } else if find_disguise(&text).is_some() {
            self.add(
                field,
                "expected a text without control characters and invisible characters",
            );
        }
        Some(text).filter(|text| !text.is_empty())
    }

    /// Returns a text that has only letters, digits and `others`.
    fn check_code(
        &mut self,
        field: &str,
        text: Option<String>,
        max_length: usize,
        others: &str,
    ) -> Option<String> {
        let text = self.check_text(field, text, max_length)?;
        if !text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || others.contains(c))
        {
            let shown: Vec<_> = others.chars().map(String::from).collect();
            self.add(
                field,
                format!("expected letters, digits and {}", shown.join(" ")),
            );
        }
        Some(text)
    }

    fn check_version(&mut self, version: Option<String>) -> Option<String> {
        self.check_code("version", version, MAX_VERSION_LENGTH, "._-+~/:@")
    }

    fn check_image(&mut self, image: Option<String>) -> Option<String> {
        self.check_code("image", image, MAX_IMAGE_LENGTH, "._-/:@")
    }

    fn check_commit(&mut self, commit: Option<String>) -> Option<String> {
        let commit = commit
            .map(|commit| commit.trim().to_owned())
            .filter(|commit| !commit.is_empty())?;
        // SHA-256 has 64 digits.
        if !(7..=64).contains(&commit.len()) || !commit.bytes().all(|b| b.is_ascii_hexdigit()) {
            self.add("commit", "expected 7 to 64 hexadecimal digits");
        }
        Some(commit)
    }

    /// Accepts only web addresses, because a page makes them clickable.
    fn check_link(&mut self, field: &str, link: Option<String>) -> Option<String> {
        let link = self.check_text(field, link, MAX_LINK_LENGTH)?;
        let url = Url::parse(&link)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https"));

        match url {
            Some(url) if url.username().is_empty() && url.password().is_none() => Some(url.into()),
            Some(_) => {
                self.add(
                    field,
                    "expected an address without a user name and a password",
                );
                None
            }
            None => {
                self.add(
                    field,
                    "expected an address that begins with `https://` or `http://`",
                );
                None
            }
        }
    }

    fn check_time(&mut self, at: Option<Timestamp>, now: Timestamp) -> Timestamp {
        let at = at.unwrap_or(now);
        if at.duration_since(now) > MAX_CLOCK_DIFFERENCE {
            self.add(
                "at",
                format!("{at} is in the future; the server's time is {now}"),
            );
        } else if at.as_second() < EARLIEST_SECOND {
            self.add("at", format!("{at} is too early; check the clock"));
        }
        at.min(now)
    }
}
