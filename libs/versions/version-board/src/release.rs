//! Identity of a release: pipelines name it by version, commit or image, clusters only by image.

use serde::{Deserialize, Serialize};

use crate::{
    image::ImageRef,
    tag::{
        self, MIN_COMMIT_DIGITS, is_same_commit, is_same_version, may_be_commit, normalize_version,
    },
    version_number::VersionNumber,
};

#[cfg(test)]
mod tests;

/// Digits of a commit or digest that people see.
const SHOWN_DIGITS: usize = 12;
/// Length of a whole SHA-1.
const SHA1_DIGITS: usize = 40;

/// Names of a deployed release, as far as they are known. An event may name none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// Version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Commit, at least seven hexadecimal digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Image reference.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
}

impl Release {
    /// Creates the release that a container with this image runs.
    pub fn of_image(image: &str) -> Self {
        Self {
            image: Some(image.to_owned()),
            ..Self::default()
        }
    }

    /// Returns true if the release has no names. Two unknown releases may be different ones.
    pub fn is_unknown(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the parts of the image; all are empty without one.
    pub fn image_ref(&self) -> ImageRef<'_> {
        self.image
            .as_deref()
            .map(ImageRef::parse)
            .unwrap_or_default()
    }

    /// Returns the short text that identifies the release for people: version, tag, commit or digest, else `unknown`.
    pub fn label(&self) -> &str {
        let image = self.image_ref();
        let version = self.version.as_deref();
        let version = version.map(|version| {
            if is_whole_commit(version) {
                shorten(version)
            } else {
                version
            }
        });
        let known = version
            .or_else(|| image.fixed_tag())
            .or_else(|| self.commit.as_deref().map(shorten));
        let known = known
            .or_else(|| image.digest.map(shorten_digest))
            .or(image.tag)
            .unwrap_or(image.repository);
        if known.is_empty() { "unknown" } else { known }
    }

    /// Returns the label. If `other` is another release with the same label, adds the commit, tag or digest that
    /// differs.
    pub fn label_beside(&self, other: &Self) -> String {
        let label = self.label();
        if label != other.label() {
            return label.to_owned();
        }
        let image = self.image_ref();
        match (&self.commit, &other.commit, image.digest) {
            (Some(own), Some(others), _) if !is_same_commit(own, others) => {
                format!("{label} (commit {})", shorten(own))
            }
            _ if image.has_other_tag(&other.image_ref()) => {
                format!("{label} (tag {})", image.tag.unwrap_or_default())
            }
            (_, _, Some(digest)) => format!("{label} (digest {})", shorten_digest(digest)),
            _ => label.to_owned(),
        }
    }

    /// Returns the text by which equal releases can be found quickly. Releases with different keys may still be equal,
    /// and builds of one version share a key.
    pub fn key(&self) -> String {
        let image = self.image_ref();
        let version = self
            .version
            .as_deref()
            .or_else(|| image.fixed_tag())
            .map(|version| normalize_version(version).collect());
        version
            .or_else(|| {
                let digits = self.commit.as_deref()?.get(..MIN_COMMIT_DIGITS)?;
                Some(digits.to_ascii_lowercase())
            })
            .unwrap_or_else(|| image.digest.or(image.tag).unwrap_or_default().to_owned())
    }

    /// Returns true if two releases are the same. `None` if they have no comparable field, for example a digest and a
    /// version.
    pub fn compare(&self, other: &Self) -> Option<bool> {
        if let (Some(own), Some(others)) = (&self.version, &other.version) {
            return Some(is_same_version(own, others) && !self.is_rebuild_of(other));
        }
        if let (Some(own), Some(others)) = (&self.commit, &other.commit) {
            return Some(is_same_commit(own, others) && !self.is_rebuild_of(other));
        }

        let own = self.image_ref();
        let others = other.image_ref();
        if let (Some(own), Some(others)) = (own.digest, others.digest) {
            return Some(own == others);
        }
        if let (Some(own_tag), Some(other_tag)) = (own.tag, others.tag) {
            // A tag such as `latest` may have moved in the meantime.
            let is_same = own_tag == other_tag;
            return if is_same && own.fixed_tag().is_none() {
                None
            } else {
                Some(is_same)
            };
        }

        let by_tag = |release: &Self, image: ImageRef<'_>| release.compare_tag(image.fixed_tag()?);
        by_tag(self, others).or_else(|| by_tag(other, own))
    }

    /// Returns true if both are known to be the same, or have the same names. False for unknown releases.
    pub fn is_same(&self, other: &Self) -> bool {
        (self == other && !self.is_unknown()) || self.compare(other) == Some(true)
    }

    /// Returns true if a report of this release changes nothing in an environment that has `earlier`. Stricter than
    /// [`Self::is_same`]: environments may each have their own tag for a release, but a new tag in one is a deployment.
    pub(crate) fn repeats(&self, earlier: &Self) -> bool {
        if !self.is_same(earlier) {
            return false;
        }
        let own = self.image_ref();
        let others = earlier.image_ref();
        !own.has_other_tag(&others) && !own.has_other_digest(&others)
    }

    /// Returns true if `running` is known not to be this reported release.
    pub(crate) fn differs_from(&self, running: &Self) -> bool {
        let own = self.image_ref();
        let others = running.image_ref();
        if own.digest.is_some() && own.digest == others.digest {
            return false;
        }
        // The running image may have its version from the report of an earlier build.
        let is_other_build = own.has_other_tag(&others)
            && others
                .fixed_tag()
                .is_some_and(|tag| self.compare_tag(tag) != Some(true));
        is_other_build || self.compare(running) == Some(false)
    }

    /// Returns true if this release has no image, and its version is in the tag of `running` with an unknown addition.
    pub(crate) fn may_lack_image_of(&self, running: &Self) -> bool {
        let (None, Some(version), Some(tag)) =
            (&self.image, &self.version, running.image_ref().tag)
        else {
            return false;
        };
        let is_number = |c: char| c.is_ascii_digit() || c == '.';
        let parts = tag.split_once(version.as_str());
        parts.is_some_and(|(before, after)| {
            !before.ends_with(is_number) && !after.starts_with(is_number)
        })
    }

    /// Adds version and commit of an equal release if they are missing here.
    pub fn add_missing_names(&mut self, equal: &Self) {
        if self.version.is_none() && equal.version.is_some() {
            // An image that was tagged again, for example from `2.0-rc.1` to `2.0`, has the version of its new tag.
            let is_tagged_again = self.image_ref().has_other_tag(&equal.image_ref())
                && VersionNumber::of_release(self).is_some();
            if !is_tagged_again {
                self.version.clone_from(&equal.version);
            }
        }
        self.commit = self.commit.take().or_else(|| equal.commit.clone());
    }

    /// Adds the image of an equal release, or its tag or digest, if they are missing here. Otherwise, a release without
    /// a digest would stay equal to all later builds.
    pub(crate) fn add_missing_image(&mut self, equal: &Self) {
        let own = self.image_ref();
        let others = equal.image_ref();
        if equal.image.is_some() && own.has_same_name(&others) {
            let repository = if own.repository.is_empty() {
                others.repository
            } else {
                own.repository
            };
            let image = ImageRef {
                repository,
                tag: own.tag.or(others.tag),
                digest: own.digest.or(others.digest),
            };
            self.image = Some(image.to_string());
        }
    }

    /// Returns true if only the digests differ. With different tags, they are builds for different environments.
    fn is_rebuild_of(&self, other: &Self) -> bool {
        let own = self.image_ref();
        let others = other.image_ref();
        own.has_other_digest(&others) && !own.has_other_tag(&others)
    }

    /// Compares version and commit with a tag, which may contain both: `1.4.2-9f1c3ab`.
    fn compare_tag(&self, tag: &str) -> Option<bool> {
        let version = self.version.as_deref();
        // Some pipelines use the commit as the version.
        let commits = version
            .filter(|version| may_be_commit(version))
            .into_iter()
            .chain(self.commit.as_deref());
        let by_commit = commits
            .filter_map(|commit| tag::compare_commit(tag, commit))
            .max();
        let by_version = version
            .filter(|version| !is_whole_commit(version))
            .map(|version| tag::has_version(tag, version));
        // `None` is less than `Some(false)`, which is less than `Some(true)`.
        by_version.max(by_commit)
    }
}

fn is_whole_commit(version: &str) -> bool {
    version.len() == SHA1_DIGITS && version.bytes().all(|b| b.is_ascii_hexdigit())
}

fn shorten(digits: &str) -> &str {
    digits.get(..SHOWN_DIGITS).unwrap_or(digits)
}

/// Shortens a digest, and leaves out its algorithm.
fn shorten_digest(digest: &str) -> &str {
    shorten(digest.rsplit(':').next().unwrap_or(digest))
}
