//! Reads NDJSON streams: any number of ballots, one per line, in bounded memory.

mod incomplete_line;

use std::{sync::Arc, time::Duration};

use axum::{
    body::{Bytes, HttpBody},
    response::Response,
};
use bootstrap::{
    HttpError, TOKEN_CHECK_INTERVAL,
    http::{CURL_HINT, discard_rest},
};
use contests::{
    BallotFault,
    api::MAX_ARRAY_BALLOTS,
    ballot::{BallotError, JsonError},
};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use tokio::time::Instant;

use self::incomplete_line::{EndedLine, IncompleteLine, MAX_LINE_BYTES, too_large};
use super::{
    admitted_request::AdmittedRequest,
    body,
    body_encoding::{StreamEncoding, encoding_error, encoding_refusal},
    response,
};
use crate::{
    ballot_collector::BallotCollector, group_commit::IncompleteUpload, refusal::Refusal,
    service::Ingest, voters::Peer,
};

/// Byte-order mark of UTF-8.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// Maximum time that a stream waits for free memory before it ends.
const FREE_MEMORY_TIMEOUT: Duration = Duration::from_secs(1);
/// Number by which the refused ballots of a stream may outnumber its valid ones: as many as an array can have. Without a
/// limit, a stream of tiny invalid lines would cost far more than reading it.
const MAX_EXCESS_REJECTIONS: u64 = MAX_ARRAY_BALLOTS as u64;

/// A stream that is being read.
struct BallotStream<'a> {
    ingest: &'a Ingest,
    collector: BallotCollector,
    request: AdmittedRequest,
    /// The header `Authorization`, if the request has it.
    credentials: HeaderMap,
    /// Time of the last check of the credentials.
    admitted_at: Instant,
    encoding: StreamEncoding,
    line: IncompleteLine,
    /// Position of the next line, from 0.
    position: u32,
    /// Number of ballots that fit the contest's fields.
    valid_ballots: u64,
}

/// Reads a stream to its end, then responds.
pub(super) async fn cast_lines<B>(
    ingest: &Ingest,
    request: AdmittedRequest,
    token: Option<HeaderValue>,
    mut body: B,
) -> Result<Response, Refusal>
where
    B: HttpBody<Data = Bytes> + Unpin + Send + 'static,
{
    let mut stream = BallotStream::new(ingest, request, token);
    let read = stream.read_to_end(&mut body).await;
    let collector = stream.collector;
    if read.is_err() {
        // Many clients read the response only after sending everything.
        discard_rest(body);
    }

    let result = collector.wait_for_results().await;
    match read {
        Ok(()) if result.ids.is_none() && result.rejections == 0 => {
            Err(HttpError::bad_request("empty-body", "expected one ballot per line").into())
        }
        Ok(()) => response::respond_with_result(result),
        Err(Refusal::Other(error)) => Err(response::create_stream_refusal(error, result)),
        Err(_) if result.accepted + result.unknown == 0 => Err(Refusal::NotAccepted),
        Err(_) => Err(response::create_stream_refusal(overload_error(), result)),
    }
}

fn overload_error() -> HttpError {
    let detail = "no ballots can be accepted now, for example because the broker does not confirm; send the rest again";
    HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "stream-ended", detail)
}

fn too_many_rejections(lines: u32) -> Refusal {
    let detail = format!(
        "the stream ends after line {lines}, because its invalid ballots outnumber the valid ones by more than \
         {MAX_EXCESS_REJECTIONS}; correct the problems in `errors`"
    );
    HttpError::unprocessable("invalid-ballot", detail).into()
}

/// Waits for free memory. Returns `false` if it takes too long or confirms are overdue.
async fn wait_for_memory(ingest: &Ingest) -> bool {
    let backpressure = &ingest.0.commit.backpressure;
    let deadline = Instant::now() + FREE_MEMORY_TIMEOUT;
    while !backpressure.accepts_requests() {
        if backpressure.overdue_batches() > 0 || Instant::now() > deadline {
            return false;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    true
}

impl<'a> BallotStream<'a> {
    fn new(ingest: &'a Ingest, request: AdmittedRequest, token: Option<HeaderValue>) -> Self {
        let collector =
            BallotCollector::new(ingest, request.contest.clone(), request.sender.clone());
        let line = IncompleteLine::new(IncompleteUpload::new(&ingest.0.commit.backpressure));
        let credentials = token
            .map(|token| (header::AUTHORIZATION, token))
            .into_iter()
            .collect();
        let encoding = StreamEncoding::default();
        let admitted_at = Instant::now();

        Self {
            ingest,
            collector,
            request,
            credentials,
            admitted_at,
            encoding,
            line,
            position: 0,
            valid_ballots: 0,
        }
    }

    /// Casts the ballots until the stream ends. An error ends it early.
    async fn read_to_end<B>(&mut self, body: &mut B) -> Result<(), Refusal>
    where
        B: HttpBody<Data = Bytes> + Unpin,
    {
        loop {
            let next = body::read_piece_in_time(body).await;

            // Ballots that arrive after the contest closed do not count.
            if matches!(next, Ok(Some(_))) || self.line.has_begun() {
                self.follow_contest().await?;
            }
            self.follow_credentials().await?;

            let Ok(Some(data)) = next else {
                let rest = self.encoding.decode_rest()?;
                self.cast_complete_lines(&rest)?;
                self.end_line()?;
                return next.map(drop);
            };

            let data = self.encoding.decode_piece(data)?;
            let rejections = self.collector.count_rejections();
            self.cast_complete_lines(&data)?;
            self.collector.flush_segments().await;
            if self.collector.count_rejections() > rejections {
                // Only valid ballots make a stream wait for the broker, which lets other requests run.
                tokio::task::yield_now().await;
            }

            if self.collector.has_failed() || !wait_for_memory(self.ingest).await {
                return Err(Refusal::NotAccepted);
            }
        }
    }

    /// Checks the credentials again if the last check is too long ago.
    async fn follow_credentials(&mut self) -> Result<(), Refusal> {
        if self.credentials.is_empty() || self.admitted_at.elapsed() <= TOKEN_CHECK_INTERVAL {
            return Ok(());
        }

        let contest = &self.request.contest.definition.name;
        let admitted = self
            .ingest
            .admit_caller(contest, None, &self.credentials, Peer::default())
            .await?;
        if admitted.sender.tenant != self.request.sender.tenant {
            return Err(HttpError::conflict(
                "token-changed",
                "the token now belongs to another tenant",
            )
            .into());
        }

        self.admitted_at = Instant::now();
        Ok(())
    }

    /// Continues with the contest's current revision, if it accepts ballots.
    async fn follow_contest(&mut self) -> Result<(), Refusal> {
        let current = self
            .ingest
            .load_open_contest(&self.request.contest.definition.name, None)
            .await?;
        if Arc::ptr_eq(&current, &self.request.contest) {
            return Ok(());
        }

        if current.definition.tokens && self.request.sender.tenant.is_empty() {
            let detail = format!(
                "the contest `{}` now requires a token",
                current.definition.name
            );
            return Err(HttpError::conflict("contest-changed", detail).into());
        }

        self.collector.change_contest(current.clone());
        self.request.contest = current;
        Ok(())
    }

    /// Casts every line that ends in `data`, and keeps the rest.
    fn cast_complete_lines(&mut self, mut data: &[u8]) -> Result<(), Refusal> {
        while let Some(end) = memchr::memchr(b'\n', data) {
            let (line, rest) = data.split_at(end);
            data = &rest[1..];
            if self.line.has_begun() {
                self.line.add_part(line)?;
                self.end_line()?;
            } else {
                self.cast_line(line)?;
            }

            if self.collector.count_rejections() > self.valid_ballots + MAX_EXCESS_REJECTIONS {
                return Err(too_many_rejections(self.position));
            }
            if self.position == u32::MAX {
                return Err(too_large(
                    "expected at most 4,294,967,295 lines per request; send the rest in another"
                        .to_owned(),
                ));
            }
        }

        if data.is_empty() {
            Ok(())
        } else {
            self.line.add_part(data)
        }
    }

    /// Casts the line that arrived in parts, if there is one.
    fn end_line(&mut self) -> Result<(), Refusal> {
        match self.line.take_line() {
            EndedLine::NotStarted => Ok(()),
            EndedLine::Complete(line) => self.cast_line(&line),
            EndedLine::TooLong => {
                self.reject_line(
                    "line_too_long",
                    format!("expected at most {MAX_LINE_BYTES} bytes per line"),
                );
                Ok(())
            }
        }
    }

    /// Adds a line's ballot, or its problems.
    ///
    /// # Errors
    /// If the line is not UTF-8. This ends the stream. Otherwise, of a stream in Latin-1, only the ballots without
    /// accents would count, and the standings would be wrong.
    fn cast_line(&mut self, line: &[u8]) -> Result<(), Refusal> {
        // Concatenated files have a byte-order mark at the start of each.
        let line = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line);
        if line.iter().all(u8::is_ascii_whitespace) {
            self.position = self.position.saturating_add(1);
            return Ok(());
        }

        let AdmittedRequest { contest, voter, .. } = &self.request;
        let contest = contest.clone();
        let detail = self.collector.choose_detail();
        let faults = match contest
            .definition
            .parse_in_detail(line, voter.as_deref(), detail)
        {
            Ok(ballot) => {
                self.valid_ballots += 1;
                self.collector.add_ballot(self.position, ballot);
                self.position = self.position.saturating_add(1);
                return Ok(());
            }
            Err(BallotError::Invalid(faults)) => faults,
            Err(BallotError::Json(JsonError {
                column, message, ..
            })) => {
                let mut message = format!("{message} (column {column})");
                if self.position == 0 && line.windows(2).any(|pair| pair == b"}{") {
                    message = format!("{message}; {CURL_HINT}");
                }
                vec![line_fault("invalid_json", message)]
            }
        };

        if let Some(error) = encoding_error(line) {
            self.reject_line("invalid_json", error.to_string());
            // `position` counts from 0 and was already incremented, so it equals the line number.
            return Err(encoding_refusal(
                &error,
                &format!("line {}, column {}", self.position, error.column),
            ));
        }

        self.collector.reject_ballot(self.position, faults);
        self.position = self.position.saturating_add(1);
        Ok(())
    }

    fn reject_line(&mut self, code: &'static str, message: String) {
        self.collector
            .reject_ballot(self.position, vec![line_fault(code, message)]);
        self.position = self.position.saturating_add(1);
    }
}

/// Returns a problem of a whole line.
fn line_fault(code: &'static str, message: String) -> BallotFault {
    BallotFault {
        field: String::new(),
        code,
        message,
    }
}
