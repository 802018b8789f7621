//! Validates names as the API server does (`apimachinery/pkg/util/validation`).
//!
//! Each check returns `None` for a valid name, and otherwise a description of what is expected.

/// Checks an RFC 1123 label: at most 63 lower case letters, digits and inner hyphens.
pub fn check_label(text: &str) -> Option<&'static str> {
    let is_valid = text.len() <= 63 && is_dns_label(text);
    (!is_valid).then_some("expected at most 63 lower case letters, digits and inner hyphens")
}

/// Checks an RFC 1035 label: an RFC 1123 label that begins with a letter.
pub fn check_label_1035(text: &str) -> Option<&'static str> {
    let is_valid =
        check_label(text).is_none() && text.starts_with(|c: char| c.is_ascii_lowercase());
    (!is_valid).then_some(
        "expected at most 63 lower case letters, digits and inner hyphens, beginning with a letter",
    )
}

/// Checks an RFC 1123 subdomain: labels separated by dots, at most 253 bytes.
pub fn check_subdomain(text: &str) -> Option<&'static str> {
    let is_valid = text.len() <= 253 && text.split('.').all(is_dns_label);
    (!is_valid)
        .then_some("expected at most 253 lower case letters, digits, inner hyphens and inner dots")
}

/// Checks a name that only has to be a valid path segment of a URL, such as a Role's.
pub fn check_path_segment(text: &str) -> Option<&'static str> {
    let is_valid = !text.is_empty() && !matches!(text, "." | "..") && !text.contains(['/', '%']);
    (!is_valid).then_some("expected a name other than `.` and `..`, without `/` and `%`")
}

/// Checks the value of a label.
pub fn check_label_value(text: &str) -> Option<&'static str> {
    let is_valid = text.is_empty() || (text.len() <= 63 && is_label_word(text));
    (!is_valid)
        .then_some("expected at most 63 letters, digits, `-`, `_` and `.`, beginning and ending with a letter or digit")
}

/// Checks the key of a label or annotation: a name with an optional domain and `/` in front.
pub fn check_qualified_name(text: &str) -> Option<&'static str> {
    let (domain, name) = text
        .split_once('/')
        .map_or((None, text), |(d, n)| (Some(d), n));
    let is_valid = name.len() <= 63
        && is_label_word(name)
        && domain.is_none_or(|d| check_subdomain(d).is_none());
    (!is_valid).then_some(
        "expected at most 63 letters, digits, `-`, `_` and `.`, optionally after a domain and `/`",
    )
}

/// Checks a key of a ConfigMap or Secret.
pub fn check_data_key(text: &str) -> Option<&'static str> {
    let is_valid = !text.is_empty()
        && text.len() <= 253
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
        && text != "."
        && !text.starts_with("..");
    (!is_valid).then_some(
        "expected at most 253 letters, digits, `-`, `_` and `.`, not beginning with `..`",
    )
}

/// Checks the name of an environment variable, by the relaxed rules since 1.34.
pub fn check_env_var(text: &str) -> Option<&'static str> {
    let is_valid = !text.is_empty() && text.chars().all(|c| (' '..='~').contains(&c) && c != '=');
    (!is_valid).then_some("expected printable ASCII characters other than `=`")
}

/// Checks the name of an HTTP header.
pub fn check_header_name(text: &str) -> Option<&'static str> {
    let is_valid = !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    (!is_valid).then_some("expected letters, digits and `-`")
}

/// Checks a DNS search domain: a subdomain that may also contain `_` and end with a dot.
pub fn check_search_domain(text: &str) -> Option<&'static str> {
    let plain = text.strip_suffix('.').unwrap_or(text).replace('_', "x");
    if text == "." {
        None
    } else {
        check_subdomain(&plain)
    }
}

/// Checks the name of a sysctl.
pub fn check_sysctl_name(text: &str) -> Option<&'static str> {
    let is_valid = text.len() <= 253
        && text
            .split(['.', '/'])
            .all(|p| is_dns_label(&p.replace('_', "-")));
    (!is_valid).then_some("expected lower case letters, digits, `-` and `_`, separated by dots")
}

/// Checks the name of a port (IANA_SVC_NAME).
pub fn check_port_name(text: &str) -> Option<&'static str> {
    let is_valid = text.len() <= 15
        && is_dns_label(text)
        && !text.contains("--")
        && text.contains(|c: char| c.is_ascii_lowercase());
    (!is_valid)
        .then_some("expected at most 15 lower case letters, digits and single inner hyphens, with at least one letter")
}

fn is_dns_label(text: &str) -> bool {
    !text.is_empty()
        && text
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        && !text.starts_with('-')
        && !text.ends_with('-')
}

fn is_label_word(text: &str) -> bool {
    let edge = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    edge(text.chars().next())
        && edge(text.chars().last())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

#[cfg(test)]
mod tests;
