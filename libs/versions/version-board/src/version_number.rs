//! Orders versions by their numbers.

use std::cmp::Ordering;

use crate::{
    Release,
    tag::{PRE_RELEASES, SEPARATORS, may_be_commit},
};

#[cfg(test)]
mod tests;

/// Words before the numbers of pull requests, which are deployed in any order.
const PULL_REQUESTS: [&str; 2] = ["pr", "mr"];

/// Numbers of a version such as `1.4.2`, `release-1.5-rc.2` or `build-41`.
#[derive(Debug)]
pub struct VersionNumber<'a> {
    /// Text before a single number, because `main-7` and `test-9` are counted separately. `None` for several numbers.
    series: Option<&'a str>,
    /// Numbers without zeros at the end.
    numbers: Vec<u64>,
    /// Rank of a pre-release or the final one, and further numbers. `None` for other endings, such as a commit.
    ending: Option<(usize, Vec<u64>)>,
}

impl<'a> VersionNumber<'a> {
    /// Reads the version of a release, else the tag of its image. `None` if it has no numbers that give an order.
    pub fn of_release(release: &'a Release) -> Option<Self> {
        Self::parse(
            release
                .version
                .as_deref()
                .or_else(|| release.image_ref().tag)?,
        )
    }

    fn parse(text: &'a str) -> Option<Self> {
        let (start, rest) = text.split_at(text.find(|c: char| c.is_ascii_digit())?);
        let (digits, ending) = rest.split_at(
            rest.find(|c: char| !c.is_ascii_digit() && c != '.')
                .unwrap_or(rest.len()),
        );
        let mut numbers = digits
            .split_terminator('.')
            .map(parse_number)
            .collect::<Option<Vec<_>>>()?;

        let start = start.strip_suffix(['v', 'V']).unwrap_or(start);
        let series = (numbers.len() == 1).then(|| start.trim_end_matches(SEPARATORS));
        if let Some(series) = series {
            // Digits that touch a letter may be part of a commit.
            let stands_alone = (start.is_empty() || start.ends_with(SEPARATORS))
                && (ending.is_empty() || ending.starts_with(SEPARATORS));
            if !stands_alone
                || PULL_REQUESTS
                    .iter()
                    .any(|word| word.eq_ignore_ascii_case(series))
            {
                return None;
            }
        }

        while numbers.last() == Some(&0) {
            numbers.pop();
        }
        Some(Self {
            series,
            numbers,
            ending: parse_ending(ending),
        })
    }

    /// Returns which of two versions is newer. `None` if their numbers do not say.
    pub fn order(&self, other: &Self) -> Option<Ordering> {
        let order =
            self.numbers
                .cmp(&other.numbers)
                .then_with(|| match (&self.ending, &other.ending) {
                    (Some(own), Some(others)) => own.cmp(others),
                    _ => Ordering::Equal,
                });
        (self.series == other.series && order.is_ne()).then_some(order)
    }
}

fn parse_ending(ending: &str) -> Option<(usize, Vec<u64>)> {
    let ending = ending.trim_start_matches(SEPARATORS);
    let (word, rest) = ending.split_at(
        ending
            .find(|c: char| !c.is_ascii_alphabetic())
            .unwrap_or(ending.len()),
    );
    let rank = match word {
        "" => PRE_RELEASES.len(),
        word => PRE_RELEASES
            .iter()
            .position(|known| known.eq_ignore_ascii_case(word))?,
    };
    let numbers = rest
        .split(SEPARATORS)
        .filter(|part| !part.is_empty())
        .map(parse_number);
    Some((rank, numbers.collect::<Option<Vec<_>>>()?))
}

/// Parses a number, unless it may be a commit that happens to have no letter. Dates are as long, and begin with `20`.
fn parse_number(digits: &str) -> Option<u64> {
    if may_be_commit(digits) && !digits.starts_with("20") {
        None
    } else {
        digits.parse().ok()
    }
}
