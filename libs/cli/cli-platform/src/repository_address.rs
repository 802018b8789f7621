//! Addresses of repositories.

use std::path::Path;

/// Address or folder of a repository, as for `git clone`. May contain a login.
#[derive(Clone)]
pub struct Address(pub String);

impl Address {
    /// Returns the address without a login, or the whole path of a folder.
    pub fn describe(&self) -> String {
        match self.0.split_once("://") {
            Some((scheme, rest)) => format!("{scheme}://{}", &rest[self.find_login().len()..]),
            None => Path::new(&self.0)
                .canonicalize()
                .map_or(self.0.clone(), |path| path.display().to_string()),
        }
    }

    /// Returns the remedy for an address that no pattern covers.
    pub fn suggest_pattern(&self) -> String {
        format!("if you trust it, add --allow-repo {}", self.describe())
    }

    /// Returns the login in the address, with its `@`.
    pub fn find_login(&self) -> &str {
        let rest = self.0.split_once("://").map_or("", |(_, rest)| rest);
        let authority = rest.split('/').next().unwrap_or_default();
        // A password with a slash looks like a port that is no number.
        let after_host = authority
            .rsplit(['@', ']'])
            .next()
            .unwrap_or_default()
            .split_once(':');
        let login = if after_host.is_some_and(|(_, port)| port.parse::<u16>().is_err()) {
            rest
        } else {
            authority
        };
        login.rfind('@').map_or("", |end| &login[..=end])
    }

    /// Returns the host and the path, which are the same for HTTPS and SSH.
    pub fn identify(&self) -> String {
        let described = Self(self.0.trim_start_matches("file://").to_owned()).describe();
        let (host, path) = match described.split_once("://") {
            Some((_, rest)) => rest.split_once('/').unwrap_or((rest, "")),
            None if described.starts_with('/') => ("", described.as_str()),
            None => described.split_once(':').unwrap_or(("", &described)),
        };

        let host = host
            .rsplit('@')
            .next()
            .unwrap_or_default()
            .split(':')
            .next()
            .unwrap_or_default();
        let path = path
            .trim_matches('/')
            .trim_end_matches(".git")
            .trim_end_matches('/');
        format!("{host}/{path}").to_lowercase()
    }

    /// Returns the address of a submodule, which may be relative to this one.
    pub fn resolve(&self, mut other: &str) -> Self {
        if !other.starts_with("./") && !other.starts_with("../") {
            return Self(other.to_owned());
        }

        let whole = if self.0.contains("://") {
            self.0.clone()
        } else {
            self.describe()
        };
        let mut base = format!("{}/", whole.trim_end_matches('/'));
        loop {
            if let Some(rest) = other.strip_prefix("../") {
                base.pop();
                base.truncate(base.rfind(['/', ':']).map_or(0, |separator| separator + 1));
                other = rest;
            } else if let Some(rest) = other.strip_prefix("./") {
                other = rest;
            } else {
                return Self(base + other);
            }
        }
    }

    /// Returns true for a folder that is neither a clone nor a bare repository.
    pub fn is_plain_folder(&self) -> bool {
        let folder = Path::new(&self.0);
        folder.is_dir()
            && [".git", "HEAD"]
                .iter()
                .all(|name| !folder.join(name).exists())
    }
}
