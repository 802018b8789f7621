//! The cookie in which a browser remembers that it has voted, so that `ingest` can say so without asking a store.

use std::fmt::Display;

use crate::Identity;

/// Name of the cookie.
pub const VOTED_COOKIE: &str = "marea_voted";
/// Digits of a voter's tag, and of each mark.
const DIGITS: usize = 8;
/// Maximum number of marks: one per possible choice. They fit into the 4 KB of a cookie.
const MAX_MARKS: usize = 256;

/// Ballots that one voter has sent from a browser in one round. It only decides what the page shows.
#[derive(Debug, Clone)]
pub struct SentBallots {
    /// Number of the round, with the edition of the contest.
    round: String,
    voter: Identity,
    /// One per ballot: a digest of its id, or of the choice that it rates.
    marks: Vec<String>,
}

impl SentBallots {
    /// Reads the cookie. The result is empty if that belongs to another round or voter.
    pub fn read(cookie: &str, round: impl Display, voter: Identity) -> Self {
        let mut sent = Self {
            round: round.to_string(),
            voter,
            marks: vec![],
        };
        let marks = cookie
            .strip_prefix(&sent.to_cookie())
            .unwrap_or_default()
            .split('.');
        sent.marks = marks
            .filter(|mark| {
                mark.len() == DIGITS && mark.bytes().all(|byte| byte.is_ascii_hexdigit())
            })
            .take(MAX_MARKS)
            .map(str::to_owned)
            .collect();
        sent
    }

    /// Returns true if the cookie says that anybody has voted from this browser in this round.
    pub fn is_from_round(cookie: &str, round: impl Display) -> bool {
        cookie
            .split_once('.')
            .is_some_and(|(number, _)| number == round.to_string())
    }

    /// Returns true if the voter has sent nothing.
    pub fn is_empty(&self) -> bool {
        self.marks.is_empty()
    }

    /// Returns true if the voter has sent the ballot with this id, or has rated this choice.
    pub fn contains(&self, subject: &str) -> bool {
        self.marks.contains(&self.mark(subject))
    }

    /// Notes the id of a ballot, or the choice that it rates.
    pub fn add(&mut self, subject: &str) {
        if !self.contains(subject) && self.marks.len() < MAX_MARKS {
            self.marks.push(self.mark(subject));
        }
    }

    /// Returns the value of the cookie.
    pub fn to_cookie(&self) -> String {
        format!("{}.{}.{}", self.round, self.mark(""), self.marks.join("."))
    }

    fn mark(&self, subject: &str) -> String {
        self.voter.derive(&format!("sent {subject}"))[..DIGITS].to_owned()
    }
}
