//! One request: its ballots and their outcome.

use std::{collections::BTreeSet, time::Duration};

use cli_base::failure::Failure;
use client::{CastAnswer, Client, Error, Rejected};
use document::amounts::format_count;

use super::journal::SentBallot;
use crate::requests::cast_failure;

/// Maximum bytes of a ballot, which keeps a request below the server's limit of 4 MiB.
pub const MAX_BALLOT_BYTES: usize = 1 << 20;
/// Size at which a request takes no further ballot, in bytes. Many proxies allow 1 MiB.
const FULL_REQUEST_BYTES: usize = 512 << 10;

/// Ballots that are sent together.
#[derive(Default)]
pub struct Request {
    /// Ballots as JSON, separated by commas.
    body: Vec<u8>,
    /// Ballots in order.
    pub ballots: Vec<Pending>,
    /// Number of records that this request covers, including those that are not sent.
    pub records: u64,
    /// Problems of rows that are not sent, each with its line.
    pub problems: Vec<(u64, String)>,
    /// Original text and line of such rows, if refused rows are collected.
    pub refused_rows: Vec<(u64, Vec<u8>)>,
}

/// Ballot that is about to be sent.
pub struct Pending {
    /// Entry for the journal.
    pub sent: SentBallot,
    /// Line in the file.
    pub line: u64,
    /// Original text, if refused rows are collected.
    pub text: Vec<u8>,
    /// Position of the ballot's JSON in the body.
    start: usize,
}

impl Request {
    /// Adds a ballot.
    pub fn add(&mut self, json: &[u8], sent: SentBallot, line: u64, text: Vec<u8>) {
        if !self.ballots.is_empty() {
            self.body.push(b',');
        }
        self.ballots.push(Pending {
            sent,
            line,
            text,
            start: self.body.len(),
        });
        self.body.extend_from_slice(json);
    }

    /// Returns true if the request should be sent, given the maximum number of ballots. The number of records is
    /// limited as well, so that progress is stored even while no row has to be sent.
    pub fn is_full(&self, ballots: usize) -> bool {
        self.ballots.len() >= ballots
            || self.body.len() >= FULL_REQUEST_BYTES
            || self.records >= 10 * ballots as u64
    }

    /// Returns a range of the ballots as a JSON array.
    pub fn json(&self, from: usize, to: usize) -> Vec<u8> {
        let start = self
            .ballots
            .get(from)
            .map_or(self.body.len(), |ballot| ballot.start);
        let end = self
            .ballots
            .get(to)
            .map_or(self.body.len(), |next| next.start - 1);
        [b"[", self.body.get(start..end).unwrap_or_default(), b"]"].concat()
    }
}

/// Outcome of one request.
pub struct RequestResult {
    /// Problems of refused ballots, with their positions.
    pub faults: Vec<Rejected>,
    /// Positions of refused ballots.
    pub refused: BTreeSet<usize>,
    /// Number of ballots, counted from the first, whose outcome is known. The server names only the first problems.
    pub known: usize,
}

impl RequestResult {
    /// Reads the answer to a request of this many ballots.
    ///
    /// # Errors
    /// Fails if the whole request was refused or got no answer.
    pub fn read(
        answer: Result<CastAnswer, Error>,
        sent: usize,
        contest: &str,
    ) -> Result<Self, Failure> {
        let (accepted, faults) = match answer {
            Ok(answer) => (answer.accepted, answer.rejected),
            Err(Error::Refused(refusal)) if refusal.body.status == 422 => (0, refusal.rejected),
            Err(error) => return Err(request_failure(error, contest)),
        };

        if accepted == 0 {
            return Ok(Self {
                faults,
                refused: (0..sent).collect(),
                known: sent,
            });
        }

        let refused: BTreeSet<usize> = faults
            .iter()
            .filter_map(|fault| usize::try_from(fault.position).ok())
            .collect();
        let count = sent.saturating_sub(usize::try_from(accepted).unwrap_or(sent));
        let known = match refused.last() {
            _ if refused.len() >= count => sent,
            Some(last) => last + 1,
            None => {
                return Err(Failure::failed(format!(
                    "the server refused {} and did not say which",
                    format_count(count, "ballot")
                )));
            }
        };

        Ok(Self {
            faults,
            refused,
            known,
        })
    }
}

/// Sends the first ballots of a cast. Also returns true if the server certainly accepted none of them.
///
/// Only a refusal of the first attempt proves that: after a retry, the attempt before may have been accepted. So the
/// first attempt is made without the client's retries.
pub async fn cast_first(
    client: &Client,
    contest: &str,
    ballots: Vec<u8>,
) -> (Result<CastAnswer, Error>, bool) {
    match client
        .clone()
        .retry_for(Duration::ZERO)
        .cast(contest, ballots.clone())
        .await
    {
        Err(error) if error.is_temporary() => (client.cast(contest, ballots).await, false),
        answer => {
            let is_refused = matches!(answer, Err(Error::Refused(_)));
            (answer, is_refused)
        }
    }
}

fn request_failure(error: Error, contest: &str) -> Failure {
    let status = error.status();
    let is_temporary = error.is_temporary();
    let is_full = error.has_code("round-full");
    let failure = cast_failure(error);
    match status {
        Some(409) if !is_full => failure.hint(format_args!(
            "open it (`{{marea}} contest open {contest}`), then run the same command again: it continues where it stopped"
        )),
        _ if is_temporary => failure.hint("run the same command again: it continues where it stopped"),
        _ => failure,
    }
}
