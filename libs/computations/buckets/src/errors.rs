//! Explains the errors of a store in a few words. Their full text may quote a key.

use object_store::Error;

use crate::Bucket;

const KEY_HINT: &str = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and for a cluster pass them with --secret";
pub(crate) const NETWORK_HINT: &str =
    "check AWS_ENDPOINT_URL; pods reach a private address only if the administrator allows it";

/// Returns the reason and a hint, which may be empty.
pub(crate) fn explain_error(error: &Error, bucket: &Bucket) -> (String, &'static str) {
    let text = error.to_string();
    let between = |from: &str, to: &str| Some(text.split_once(from)?.1.split_once(to)?.0);
    let is_code = |code: &&str| code.len() < 64 && code.chars().all(|c| c.is_ascii_alphanumeric());
    let code = between("<Code>", "</Code>").filter(is_code).unwrap_or_default();
    let detail = if code.is_empty() { String::new() } else { format!(" ({code})") };
    let server = &bucket.server;
    match (error, code) {
        (_, "NoSuchBucket") => (format!("{server} has no such bucket"), ""),
        (_, "AuthorizationHeaderMalformed") => wrong_region(),
        _ if text.contains("redirect") => wrong_region(),
        (Error::NotFound { .. }, _) => ("it does not exist".to_owned(), ""),
        _ if text.contains("403 Forbidden") || text.contains("401 Unauthorized") => match bucket.has_key {
            true => (format!("{server} refuses this key{detail}"), ""),
            false => (format!("{server} refuses requests without a key"), KEY_HINT),
        },
        (Error::InvalidPath { source }, _) => {
            (format!("a key cannot be the name of a file: {source}"), "name a folder without such keys")
        }
        _ => match between("status code: ", ":") {
            Some(status) => (format!("{server} answers {status}{detail}"), ""),
            None => {
                let cause = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source()).last();
                (format!("{server} cannot be reached: {}", cause.unwrap_or(error)), NETWORK_HINT)
            }
        },
    }
}

fn wrong_region() -> (String, &'static str) {
    ("the bucket is in another region".to_owned(), "set AWS_REGION")
}
