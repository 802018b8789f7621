//! Finds the contest of a request that casts ballots, by its path.

use bootstrap::HttpError;
use contests::{ContestKind, Definition};
use percent_encoding::percent_decode_str;

use crate::service::Ingest;

#[cfg(test)]
mod tests;

/// Target of a request that casts ballots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CastTarget {
    /// Name of the contest.
    pub contest: Box<str>,
    /// Kind of ballots that the path asks for, if any.
    pub kind: Option<ContestKind>,
    /// Path after the contest, which existing clients add to the address that they are given. Usually empty.
    further_path: Box<str>,
}

impl Ingest {
    /// Returns the target of a path; `None` if ballots cannot be cast there. Settings name the contests of `/votes` and
    /// `/scores`.
    pub(crate) fn find_cast_target(&self, path: &str) -> Option<CastTarget> {
        CastTarget::parse_path(path, &self.0.votes_contest, &self.0.scores_contest)
    }
}

impl CastTarget {
    /// Parses `/votes[/<contest>[/…]]`, `/scores[/<contest>[/…]]` or `/contests/<contest>/ballots`.
    fn parse_path(path: &str, votes_contest: &str, scores_contest: &str) -> Option<Self> {
        let (kind, contest) = match path.as_bytes().get(1)? {
            b'v' => (
                Some(ContestKind::Votes),
                parse_short_path(path, "/votes", votes_contest)?,
            ),
            b's' => (
                Some(ContestKind::Scores),
                parse_short_path(path, "/scores", scores_contest)?,
            ),
            b'c' => (
                None,
                path.strip_prefix("/contests/")?.strip_suffix("/ballots")?,
            ),
            _ => return None,
        };

        let (contest, further_path) = match contest.split_once('/') {
            Some(_) if kind.is_none() => return None,
            Some(parts) => parts,
            None => (contest, ""),
        };
        (!contest.is_empty()).then(|| Self {
            contest: contest.into(),
            kind,
            further_path: further_path.into(),
        })
    }

    /// Refuses a further path by which the sender may mean something: another route, or a value of the ballot.
    pub(super) fn check_further_path(&self, definition: &Definition) -> Result<(), HttpError> {
        let refuse = |detail: String| Err(HttpError::bad_request("invalid-path", detail));
        for segment in self
            .further_path
            .split('/')
            .filter(|segment| !segment.is_empty())
        {
            let segment = percent_decode_str(segment).decode_utf8_lossy();
            if segment == "." || segment == ".." || segment.contains(['/', '\\']) {
                return refuse(
                    "the path has a dot segment or an encoded slash; end it with the contest"
                        .to_owned(),
                );
            }

            for field in definition.fields.iter().filter(|field| field.draw) {
                if let Some(value) = field.guess_choice(&segment) {
                    let name = &field.name;
                    return refuse(format!(
                        "`{value}` in the path would be ignored, and `{name}` drawn at random; send it as the field \
                         `{name}` of the ballot, and remove it from the path"
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Returns the contest that follows a prefix, or the default one if nothing follows.
fn parse_short_path<'a>(path: &'a str, prefix: &str, default: &'a str) -> Option<&'a str> {
    let rest = path.strip_prefix(prefix)?;
    if rest.is_empty() {
        Some(default)
    } else {
        rest.strip_prefix('/')
    }
}
