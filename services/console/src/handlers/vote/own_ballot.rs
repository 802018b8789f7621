//! The ballot of this browser, kept in a session cookie of the contest's voting page. The cookie makes a form that is
//! shown again cast the same ballot, and identifies the ballot to look up. An id in the URL could be anybody's.

use axum::http::{HeaderMap, HeaderValue};
use contests::ballot::is_ballot_id;
use jiff::{SignedDuration, Timestamp};
use percent_encoding::percent_decode_str;
use uuid::Uuid;

use crate::session;

const COOKIE: &str = "marea_ballot";
/// Time during which the page shows a ballot's id. Later users of the browser must not learn from it how somebody
/// voted.
const RECEIPT_TIME: SignedDuration = SignedDuration::from_mins(1);

/// The ballot that this browser is casting or has cast.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnBallot {
    pub id: String,
    /// `None` if the form was not sent, or its ballot not confirmed.
    pub sent: Option<Acceptance>,
}

/// When and how a ballot was accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acceptance {
    /// True if its form had been sent before.
    pub is_repeat: bool,
    /// Precise to the second.
    pub at: Timestamp,
}

impl OwnBallot {
    pub fn new() -> Self {
        Self {
            id: Uuid::now_v7().to_string(),
            sent: None,
        }
    }

    /// Reads the ballot from the request's cookie.
    pub fn from_headers(headers: &HeaderMap) -> Option<Self> {
        Self::parse(&session::read_cookie(headers, COOKIE)?)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.');
        let id = percent_decode_str(parts.next()?)
            .decode_utf8()
            .ok()
            .filter(|id| is_ballot_id(id))?
            .into_owned();
        let sent = match (parts.next(), parts.next()) {
            (Some(times), Some(seconds)) => Some(Acceptance {
                is_repeat: times != "1",
                at: Timestamp::from_second(seconds.parse().ok()?).ok()?,
            }),
            _ => None,
        };
        Some(Self { id, sent })
    }

    /// Returns the cookie that stores the ballot, valid for this contest's voting page only.
    pub fn cookie(&self, contest: &str, secure: bool) -> HeaderValue {
        // A dot separates the parts.
        let id = self.id.replace('%', "%25").replace('.', "%2E");
        let sent = self.sent.map(|sent| {
            format!(
                ".{}.{}",
                if sent.is_repeat { 2 } else { 1 },
                sent.at.as_second()
            )
        });
        let sent = sent.unwrap_or_default();
        let path = format!("/standings/{contest}/vote");
        session::format_cookie(COOKIE, Some(&format!("{id}{sent}")), &path, None, secure)
    }

    /// Returns the id of a ballot that was sent less than a minute ago.
    pub fn receipt(&self, now: Timestamp) -> Option<&str> {
        self.sent
            .filter(|sent| now.duration_since(sent.at) < RECEIPT_TIME)
            .map(|_| self.id.as_str())
    }
}

#[cfg(test)]
mod tests;
