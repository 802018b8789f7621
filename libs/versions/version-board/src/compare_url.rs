//! Finds web pages with the commits between two releases.

use std::ops::RangeInclusive;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use url::Url;

use crate::Release;

#[cfg(test)]
mod tests;

/// Characters of versions that have a meaning in addresses.
const RESERVED: &AsciiSet = &CONTROLS.add(b'+').add(b'/').add(b':').add(b'@').add(b'~');

/// End of the address of a GitLab project, whatever its host is called.
const GITLAB_END: &str = "/-";
/// Lengths of commits in tags.
const COMMIT_LENGTHS: RangeInclusive<usize> = 7..=40;

/// Returns the address of the repository that the link to a pipeline or commit belongs to. Knows GitHub and GitLab. For
/// GitLab, the result ends in `/-`, by which `create_compare_url` recognizes it on any host.
pub fn find_repository(link: &str) -> Option<String> {
    let url = Url::parse(link).ok()?;
    let host = url.host_str()?;
    let path = url.path().trim_matches('/');

    // GitLab's projects may be nested; `-` separates them from their pages.
    let (repository, end) = match path.split_once("/-/") {
        Some((project, _)) => (project, GITLAB_END),
        None if host == "github.com" => (
            path.get(
                ..path
                    .match_indices('/')
                    .nth(1)
                    .map_or(path.len(), |(end, _)| end),
            )?,
            "",
        ),
        None => return None,
    };

    let address = url.join(&format!("/{repository}{end}")).ok()?;
    repository.contains('/').then(|| address.into())
}

/// Returns the address of a page with the commits that `to` has and `from` lacks. `None` if a commit or version is
/// unknown.
pub fn create_compare_url(repository: &str, from: &Release, to: &Release) -> Option<String> {
    let from = reference(from)?;
    let to = reference(to)?;
    let repository = repository.trim_end_matches('/');
    let project = repository.strip_suffix(GITLAB_END);
    let repository = project.unwrap_or(repository).trim_end_matches(".git");
    let url = Url::parse(repository).ok()?;
    let host = url.host_str()?;
    Some(match host {
        "bitbucket.org" => format!("{repository}/branches/compare/{to}%0D{from}"),
        _ if project.is_some() || host.split('.').any(|part| part == "gitlab") => {
            format!("{repository}/-/compare/{from}...{to}")
        }
        // GitHub, Gitea and Forgejo.
        _ => format!("{repository}/compare/{from}...{to}"),
    })
}

/// Returns the name of a release in Git. Versions are usually tags.
fn reference(release: &Release) -> Option<String> {
    let name = release
        .commit
        .as_deref()
        .or(release.version.as_deref())
        .or_else(|| find_tag_reference(release.image_ref().tag?))?;
    Some(utf8_percent_encode(name, RESERVED).to_string())
}

/// Returns the commit in the tag of an image, such as `main-9f1c3ab`, or the tag itself if it is a version.
fn find_tag_reference(tag: &str) -> Option<&str> {
    let mut parts = tag
        .split(|c: char| !c.is_ascii_alphanumeric())
        .map(|part| part.strip_prefix('g').unwrap_or(part));
    let commit = parts.rfind(|part| {
        // Digits alone may be a date, and letters alone a word.
        let is_mixed = part.bytes().any(|b| b.is_ascii_digit())
            && part.bytes().any(|b| b.is_ascii_alphabetic());
        COMMIT_LENGTHS.contains(&part.len())
            && is_mixed
            && part.bytes().all(|b| b.is_ascii_hexdigit())
    });
    let is_version = tag
        .trim_start_matches('v')
        .starts_with(|c: char| c.is_ascii_digit())
        && tag.contains('.');
    commit.or(is_version.then_some(tag))
}
