//! Values that must not be printed or logged.

use std::fmt;

use serde::{Deserialize, Serialize, Serializer};

#[cfg(test)]
mod tests;

/// Password, token, or URL that may contain one. `Debug`, `Display` and serde hide the secret part.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    /// Returns the secret itself, to send it to a server. Must never be logged.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Returns the hosts of one or more valid URLs, separated by commas, without users, passwords and paths.
    pub fn hosts(&self) -> String {
        let urls = split_urls(&self.0);
        let hosts = urls.iter().filter_map(|url| {
            let (_, rest) = url.split_once("://")?;
            // In a valid URL, user and password contain these characters only escaped.
            let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
            Some(
                authority
                    .rsplit_once('@')
                    .map_or(authority, |(_, host)| host),
            )
        });
        hosts.collect::<Vec<_>>().join(", ")
    }

    /// Returns the entries of a list that is separated by commas, as during a rotation. The first is the one to use.
    pub fn list_entries(&self) -> impl Iterator<Item = &str> {
        self.0
            .split(',')
            .map(str::trim)
            .filter(|entry| !entry.is_empty())
    }

    /// Returns true if the value is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl From<String> for Secret {
    fn from(value: String) -> Self {
        Self(value)
    }
}

impl From<&str> for Secret {
    fn from(value: &str) -> Self {
        Self(value.to_owned())
    }
}

/// Prints `scheme://user:***@host/path` for each URL in a comma-separated list, and `***` for anything else.
impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return Ok(());
        }
        let urls: Vec<String> = split_urls(&self.0)
            .iter()
            .map(|url| mask_url(url))
            .collect();
        f.write_str(&urls.join(","))
    }
}

/// Splits a list of URLs at its commas. A comma within a URL, for example in the password, does not separate: no scheme
/// follows it.
fn split_urls(list: &str) -> Vec<String> {
    let mut urls = Vec::<String>::new();
    for part in list.split(',') {
        match urls.last_mut() {
            Some(url) if !part.contains("://") => {
                url.push(',');
                url.push_str(part);
            }
            _ => urls.push(part.to_owned()),
        }
    }
    urls
}

fn mask_url(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return "***".to_owned();
    };
    // A query may contain secrets.
    let rest = rest.split_once('?').map_or(rest, |(path, _)| path);
    match rest.rsplit_once('@') {
        Some((user, host)) => format!(
            "{scheme}://{}:***@{host}",
            user.split(':').next().unwrap_or_default()
        ),
        None => format!("{scheme}://{rest}"),
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
