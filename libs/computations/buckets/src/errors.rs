//! Explains the errors of a store in a few words. Their full text may quote a key.

use object_store::Error;

use crate::Bucket;

const KEY_HINT: &str =
    "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and for a cluster pass them with --secret";
const NETWORK_HINT: &str =
    "check AWS_ENDPOINT_URL; pods reach a private address only if the administrator allows it";
const EXPIRY_HINT: &str = "export a new key and session token";
/// Codes by which S3 refuses a key for all requests.
const KEY_CODES: [&str; 5] = [
    "InvalidAccessKeyId",
    "InvalidSecurity",
    "InvalidToken",
    "RequestTimeTooSkewed",
    "SignatureDoesNotMatch",
];

/// What an error means for further requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// The connection has failed.
    Connection,
    /// The store cannot answer at the moment.
    Moment,
    /// No request for this bucket will succeed.
    Bucket,
    /// Other requests may succeed.
    Request,
}

/// An error of a store, for people.
pub(crate) struct Explanation {
    pub reach: Reach,
    pub reason: String,
    /// May be empty.
    pub hint: &'static str,
}

pub(crate) fn explain_error(error: &Error, bucket: &Bucket) -> Explanation {
    let text = error.to_string();
    let between = |from: &str, to: &str| Some(text.split_once(from)?.1.split_once(to)?.0);
    let code = between("<Code>", "</Code>")
        .filter(|code| code.len() < 64 && code.chars().all(|c| c.is_ascii_alphanumeric()))
        .unwrap_or_default();
    let detail = if code.is_empty() {
        String::new()
    } else {
        format!(" ({code})")
    };

    let server = &bucket.server;
    let status = between("status code: ", ":");
    let is_busy = status.is_some_and(|status| {
        matches!(
            &status[..3.min(status.len())],
            "408" | "429" | "500" | "502" | "503" | "504"
        )
    });

    let (reach, reason, hint) = match (error, code) {
        (_, "NoSuchBucket") => (Reach::Bucket, format!("{server} has no such bucket"), ""),
        (_, "ExpiredToken" | "TokenRefreshRequired") => (
            Reach::Bucket,
            format!("the key has expired{detail}"),
            EXPIRY_HINT,
        ),
        _ if KEY_CODES.contains(&code) => (
            Reach::Bucket,
            format!("{server} refuses this key{detail}"),
            "",
        ),
        _ if code == "AuthorizationHeaderMalformed" || text.contains("Received redirect") => (
            Reach::Bucket,
            "the bucket is in another region".to_owned(),
            "set AWS_REGION",
        ),
        (Error::NotFound { .. }, _) => (Reach::Request, "it does not exist".to_owned(), ""),
        _ if matches!(status, Some("403 Forbidden" | "401 Unauthorized")) => {
            if bucket.has_key {
                (
                    Reach::Request,
                    format!("{server} refuses this key{detail}"),
                    "",
                )
            } else {
                (
                    Reach::Request,
                    format!("{server} refuses requests without a key"),
                    KEY_HINT,
                )
            }
        }
        _ if is_busy || matches!(code, "InternalError" | "RequestTimeout" | "SlowDown") => (
            Reach::Moment,
            format!(
                "{server} answers {}{detail}",
                status.unwrap_or("with an error")
            ),
            "",
        ),
        _ if let Some(status) = status => (
            Reach::Request,
            format!("{server} answers {status}{detail}"),
            "",
        ),
        _ => {
            let cause = std::iter::successors(Some(error as &dyn std::error::Error), |error| {
                error.source()
            })
            .last();
            (
                Reach::Connection,
                format!("{server} cannot be reached: {}", cause.unwrap_or(error)),
                NETWORK_HINT,
            )
        }
    };

    Explanation {
        reach,
        reason,
        hint,
    }
}
