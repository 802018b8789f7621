//! Decides which other repositories a commit may name. Pure.

use globset::Glob;

/// The parts of an address or a pattern that decide where a request goes.
struct Place<'a> {
    /// Empty if the text names none.
    scheme: &'a str,
    /// With its port. Empty for a folder of this computer.
    host: String,
    path: &'a str,
}

impl<'a> Place<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
        let (authority, path) = match rest.split_once('/').unwrap_or((rest, "")) {
            // The short form of SSH is `git@host:path`.
            (start, _) if scheme.is_empty() && start.contains('@') => rest.split_once(':')?,
            parts => parts,
        };
        let host = authority.rsplit('@').next()?.to_lowercase();
        let path = path.trim_matches('/').trim_end_matches(".git");

        // Programs differ in how they read these, so that another place might be meant.
        let is_ambiguous = rest.contains(['\\', '%', '#', ' '])
            || authority.contains('?')
            || path.split('/').any(|part| part == "..");
        let is_known = ["", "file", "git", "http", "https", "oci", "ssh"].contains(&scheme)
            && !text.contains("::")
            && !text.starts_with(['-', '.']);
        (is_known && !is_ambiguous && (scheme != "file" || host.is_empty())).then_some(Self {
            scheme,
            host,
            path,
        })
    }

    fn covers(&self, address: &Place<'_>) -> bool {
        let matches = |pattern: &str, text| {
            Glob::new(pattern).is_ok_and(|glob| glob.compile_matcher().is_match(text))
        };
        // A login for HTTPS must not be sent in the clear.
        let is_weaker = ["http", "git"].contains(&address.scheme)
            && ![address.scheme, ""].contains(&self.scheme);

        !is_weaker
            && self.host.is_empty() == address.host.is_empty()
            && matches(&self.host, address.host.as_str())
            && (self.path.is_empty()
                || matches(self.path, address.path)
                || matches(&format!("{}/*", self.path), address.path))
    }
}

/// Returns true if one of the patterns of `--allow-repo` covers an address.
pub fn is_allowed(patterns: &[String], address: &str) -> bool {
    // The only way to allow an address that has no certain meaning.
    if !address.is_empty() && patterns.iter().any(|pattern| pattern == address) {
        return true;
    }

    // Git takes a text without a scheme or a user for a folder.
    let start = address.split('/').next().unwrap_or_default();
    let is_ssh = start
        .split_once(':')
        .is_some_and(|(host, _)| host.contains('@'));
    let is_relative = !start.is_empty() && !is_ssh && !address.contains("://");
    // Git takes the text in brackets for the host, whatever follows.
    if is_relative || address.contains(['[', ']']) {
        return false;
    }

    let Some(address) = Place::parse(address) else {
        return false;
    };
    patterns
        .iter()
        .filter(|pattern| !pattern.is_empty())
        .filter_map(|pattern| Place::parse(pattern))
        .any(|pattern| pattern.covers(&address))
}
