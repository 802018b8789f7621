//! Content security policy of the standings that other sites may show in a frame.

use axum::http::HeaderValue;

#[cfg(test)]
mod tests;

/// The text is not an origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidOrigin(pub String);

/// Expected form of an origin.
pub const EXPECTED_ORIGIN: &str =
    "expected an origin such as https://faculty.example, without a path";

/// Returns a policy that lets pages of these origins embed a page without forms. Without origins, no page may.
pub fn build_frame_policy(origins: &[String]) -> Result<HeaderValue, InvalidOrigin> {
    if let Some(invalid) = origins.iter().find(|origin| !is_origin(origin)) {
        return Err(InvalidOrigin(invalid.clone()));
    }
    let ancestors = if origins.is_empty() {
        "'none'".to_owned()
    } else {
        origins.join(" ")
    };
    let policy = format!(
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self' data:; \
         form-action 'none'; base-uri 'none'; frame-ancestors {ancestors}"
    );
    Ok(HeaderValue::from_str(&policy).expect("origins are ASCII"))
}

/// Accepts no spaces, commas, semicolons and wildcards, which would change the policy.
fn is_origin(text: &str) -> bool {
    let Some((scheme, authority)) = text.split_once("://") else {
        return false;
    };
    matches!(scheme, "http" | "https")
        && !authority.is_empty()
        && authority
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b".-:[]".contains(&byte))
}
