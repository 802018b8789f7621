//! Splits the reference of a container image.

use std::fmt;

use crate::tag::is_same_version;

#[cfg(test)]
mod tests;

/// Parts of an image reference such as `registry:5000/shop/checkout:1.4.2@sha256:0b31…`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ImageRef<'a> {
    /// Registry and path, without tag and digest.
    pub repository: &'a str,
    /// Tag.
    pub tag: Option<&'a str>,
    /// Digest with its algorithm.
    pub digest: Option<&'a str>,
}

impl<'a> ImageRef<'a> {
    /// Splits a reference. Accepts any text.
    pub fn parse(text: &'a str) -> Self {
        let (named, digest) = text
            .split_once('@')
            .map_or((text, None), |(named, digest)| (named, Some(digest)));
        // A colon before the last slash belongs to the registry's port.
        match named.rsplit_once(':') {
            Some((repository, tag)) if !tag.contains('/') => Self {
                repository,
                tag: Some(tag),
                digest,
            },
            _ => Self {
                repository: named,
                tag: None,
                digest,
            },
        }
    }

    /// Returns the last part of the repository.
    pub fn name(&self) -> &'a str {
        self.repository.rsplit('/').next().unwrap_or_default()
    }

    /// Returns the tag if it contains a digit. Other tags, such as `latest` and `main`, are assumed to point to a newer
    /// image later.
    pub fn fixed_tag(&self) -> Option<&'a str> {
        self.tag
            .filter(|tag| tag.contains(|c: char| c.is_ascii_digit()))
    }

    /// Returns true if both are the same image with different tags.
    pub(crate) fn has_other_tag(&self, other: &ImageRef<'_>) -> bool {
        self.tag
            .zip(other.tag)
            .is_some_and(|(own, others)| !is_same_version(own, others))
            && self.has_same_name(other)
    }

    /// Returns true if both are the same image with different digests.
    pub(crate) fn has_other_digest(&self, other: &ImageRef<'_>) -> bool {
        self.digest
            .zip(other.digest)
            .is_some_and(|(own, others)| own != others)
            && self.has_same_name(other)
    }

    /// Ignores the registry, because each environment may have its own. An event may name only a digest.
    pub(crate) fn has_same_name(&self, other: &ImageRef<'_>) -> bool {
        self.repository.is_empty() || other.repository.is_empty() || self.name() == other.name()
    }
}

impl fmt::Display for ImageRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.repository)?;
        self.tag.map_or(Ok(()), |tag| write!(f, ":{tag}"))?;
        self.digest.map_or(Ok(()), |digest| write!(f, "@{digest}"))
    }
}
