//! Sends the ballots of a file in large requests, and stores their outcome.

use std::{path::PathBuf, time::Duration};

use cli_base::{CommandResult, failure::Failure, report};
use client::{Client, Contest};
use contests::file_casts::AcceptedRows;
use serde_json::Value;

use super::{
    Fields, Summary,
    changed::report_removed_rows,
    journal::{BallotOrigin, EarlierRows, Journal, RowMatch, SentBallot, ballot_id},
    problems::ProblemPrinter,
    progress::Progress,
    read_ahead::{PreparedRow, RowReader},
    records::Records,
    refused::RefusedRows,
    request::{MAX_BALLOT_BYTES, Request, RequestResult, cast_first},
    text::TextFile,
    unreadable,
    values::ValueTypes,
};

/// Ballots of the first request. Each request without a refused ballot doubles the number.
const BALLOTS_PER_REQUEST: usize = 1_000;
/// Maximum number of ballots per request: enough to make the round trip negligible.
const MAX_REQUEST_BALLOTS: usize = 8_000;
/// Ballots per request if many are refused: the server names only the first 100 problems of each request.
const BALLOTS_AFTER_REFUSALS: usize = 100;
/// Time limit for asking the server whether it already has the first ballot.
const REPEAT_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// Cast under way.
pub struct BallotSender {
    client: Client,
    contest_name: String,
    /// Contest; `None` if the token may not read it. The server then refuses the ballots, too.
    contest: Option<Contest>,
    file: PathBuf,
    journal: Journal,
    /// Beginning of the ids that this cast generates.
    id_prefix: String,
    progress: Progress,
    /// Collects refused rows, if the user named a file for them.
    refused: Option<RefusedRows>,
    /// Rows of earlier casts, if the journal's cast is limited to new ones.
    earlier: Option<EarlierRows>,
    /// Number of rows that match an accepted one.
    matched_rows: u64,
    /// Number of ballots accepted before the cast was interrupted.
    resumed_accepted: u64,
    /// Number of records processed before the cast was interrupted.
    resumed_at: u64,
    problems: ProblemPrinter,
    /// Number of ballots in the next request.
    size: usize,
}

impl BallotSender {
    /// Prepares to cast the file, starting where the journal says.
    pub fn new(
        client: Client,
        contest_name: &str,
        contest: Option<Contest>,
        file: &TextFile,
        records: &Records,
        journal: Journal,
        refused: Option<RefusedRows>,
    ) -> Result<Self, Failure> {
        Ok(Self {
            client,
            contest_name: contest_name.to_owned(),
            contest,
            file: file.path().to_owned(),
            id_prefix: journal.id_prefix(),
            progress: Progress::new(file.bytes),
            refused,
            earlier: if journal.cast.only_new {
                Some(journal.load_earlier_rows()?)
            } else {
                None
            },
            matched_rows: 0,
            resumed_accepted: journal.cast.accepted,
            resumed_at: journal.cast.next,
            problems: ProblemPrinter::new(file.path(), records.is_array()),
            size: BALLOTS_PER_REQUEST,
            journal,
        })
    }

    /// Casts all remaining ballots.
    pub async fn cast_all(&mut self, records: Records) -> CommandResult {
        let cast = self.cast_records(records).await;
        self.progress.clear();
        cast
    }

    /// Returns how many rows of the file the server has accepted, in this cast or earlier ones.
    pub fn count_accepted(&self, has_ended: bool) -> Result<AcceptedRows, Failure> {
        Ok(if !self.journal.has_generated_ids()? {
            AcceptedRows::None
        } else if has_ended && self.journal.cast.rejected == 0 {
            AcceptedRows::All
        } else {
            AcceptedRows::Unknown
        })
    }

    /// Completes the journal, and writes the file of refused rows.
    pub fn finish(self) -> Result<Summary, Failure> {
        if self.earlier.is_some() {
            report_removed_rows(&self.file, &self.journal)?;
        }

        let rejected_file = self.refused.map(RefusedRows::finish).transpose()?.flatten();
        // Some rows match because this cast itself got them accepted before it was interrupted.
        let own_rows = if self.earlier.is_some() {
            self.resumed_accepted
        } else {
            0
        };

        let cast = self.journal.finish()?;
        Ok(Summary {
            accepted: cast.accepted,
            rejected: cast.rejected,
            cast_before: self.matched_rows.saturating_sub(own_rows),
            resumed_at: self.resumed_at,
            gave_ids: cast.gave_ids,
            rejected_file,
        })
    }

    /// Sends one request at a time, because the order of a voter's ballots decides which of them count.
    async fn cast_records(&mut self, records: Records) -> CommandResult {
        let types = ValueTypes::of(self.contest.as_ref());
        let mut rows = RowReader::start(records, types, self.refused.is_some());
        let mut request = Request::default();
        let mut skipped = Vec::new();
        let mut to_skip = self.journal.cast.next;

        while let Some(row) = rows.next().await {
            if to_skip > 0 {
                to_skip -= 1;
                self.skip_record(row, &mut skipped, to_skip == 0)?;
                continue;
            }
            self.add_record(&mut request, row)?;
            if request.is_full(self.size) {
                self.send_request(std::mem::take(&mut request)).await?;
                self.progress.show(&self.journal.cast, rows.bytes_read);
            }
        }

        let records = rows.finish().await;
        let records = records.map_err(|e| unreadable(&self.file, &e))?;
        self.send_request(request).await?;

        self.progress.clear();
        records.export.report_skipped();
        Ok(())
    }

    /// Skips a record that was processed before the cast was interrupted.
    fn skip_record(
        &mut self,
        row: PreparedRow,
        skipped: &mut Vec<SentBallot>,
        is_last: bool,
    ) -> CommandResult {
        let PreparedRow { line, ballot, text } = row;
        if self.journal.cast.unlisted > 0 {
            // An older version began the cast, and stored only the number of rows.
            if let Some(Ok(ballot)) = ballot {
                skipped.push(SentBallot {
                    origin: self.journal.origin_at(line),
                    content: ballot.content,
                    own_id: ballot.own_id,
                });
            }

            if is_last || skipped.len() == BALLOTS_PER_REQUEST {
                self.journal.record_sent(skipped)?;
                let accepted: Vec<BallotOrigin> =
                    skipped.drain(..).map(|ballot| ballot.origin).collect();
                self.journal.record_answer(&accepted, &[])?;
            }
        } else if ballot.is_some()
            && let Some(refused) = &mut self.refused
            && !self.journal.was_accepted(line)?
        {
            refused.add(&text)?;
        }
        Ok(())
    }

    fn add_record(&mut self, request: &mut Request, row: PreparedRow) -> CommandResult {
        request.records += 1;
        let PreparedRow { line, ballot, text } = row;
        let mut ballot = match ballot {
            None => return Ok(()),
            Some(Ok(ballot)) => ballot,
            Some(Err(message)) => {
                self.refuse_row(request, line, text, message);
                return Ok(());
            }
        };

        let mut origin = self.journal.origin_at(line);
        let mut id = None;
        if let Some(earlier) = &mut self.earlier {
            match self.journal.match_row(earlier, ballot.content)? {
                RowMatch::Accepted(_) if !self.journal.resends_rows => {
                    self.matched_rows += 1;
                    return Ok(());
                }
                RowMatch::Accepted(first) | RowMatch::Unanswered(first) => {
                    (origin, id) = (first, Some(self.journal.first_id(first)?));
                }
                RowMatch::New => {}
            }
        }

        if ballot.own_id.is_none() {
            self.journal.cast.gave_ids = true;
            ballot.add_id(&id.unwrap_or_else(|| ballot_id(&self.id_prefix, line)));
        }
        let bytes = ballot.json.len();
        if bytes > MAX_BALLOT_BYTES {
            // The server would refuse the whole request.
            let message = format!("a ballot of {bytes} bytes: at most 1 MiB is allowed");
            self.refuse_row(request, line, text, message);
            return Ok(());
        }

        let sent = SentBallot {
            origin,
            content: ballot.content,
            own_id: ballot.own_id,
        };
        request.add(&ballot.json, sent, line, text);
        Ok(())
    }

    /// Adds a row that is refused without being sent.
    fn refuse_row(&mut self, request: &mut Request, line: u64, text: Vec<u8>, message: String) {
        self.journal.cast.rejected += 1;
        request.problems.push((line, message));
        if self.refused.is_some() {
            request.refused_rows.push((line, text));
        }
    }

    /// Sends the ballots of a request, and stores their outcome.
    async fn send_request(&mut self, mut request: Request) -> CommandResult {
        let none_accepted = self.journal.cast.accepted == 0;
        if none_accepted && (self.earlier.is_none() || self.journal.resends_rows) {
            self.report_repeat(&request).await;
        }

        let sent: Vec<SentBallot> = request.ballots.iter().map(|ballot| ballot.sent).collect();
        let added = self.journal.record_sent(&sent)?;
        let mut accepted = Vec::new();
        let mut refused = Vec::new();
        let mut from = 0;

        while from < request.ballots.len() {
            let to = request.ballots.len().min(from + self.size);
            let ballots = request.json(from, to);
            let contest = &self.contest_name;
            let (answer, is_refused) = if none_accepted && from == 0 {
                cast_first(&self.client, contest, ballots).await
            } else {
                (self.client.cast(contest, ballots).await, false)
            };
            if is_refused {
                // If they stayed listed, the user could not correct and cast the file without choosing `--rows`.
                self.journal.forget_ballots(&added)?;
            }

            let outcome = RequestResult::read(answer, to - from, &self.contest_name)?;
            for fault in &outcome.faults {
                let ballot = usize::try_from(fault.position)
                    .ok()
                    .and_then(|at| request.ballots.get(from + at));
                request.problems.push((
                    ballot.map(|ballot| ballot.line).unwrap_or_default(),
                    fault.fault(),
                ));
            }

            for (at, ballot) in request
                .ballots
                .iter_mut()
                .skip(from)
                .take(outcome.known)
                .enumerate()
            {
                if outcome.refused.contains(&at) {
                    refused.push(ballot.sent.origin);
                    request
                        .refused_rows
                        .push((ballot.line, std::mem::take(&mut ballot.text)));
                } else {
                    accepted.push(ballot.sent.origin);
                }
            }

            self.size = match (outcome.known < to - from, outcome.refused.is_empty()) {
                (true, _) => BALLOTS_AFTER_REFUSALS,
                (false, true) => (2 * self.size).clamp(BALLOTS_PER_REQUEST, MAX_REQUEST_BALLOTS),
                (false, false) => self.size,
            };
            // The remaining ballots are sent again with the same ids, so that accepted ones count once.
            from += outcome.known;
        }

        self.report_refusals(request.problems, request.refused_rows)?;
        let cast = &mut self.journal.cast;
        cast.next += request.records;
        cast.accepted += accepted.len() as u64;
        cast.rejected += refused.len() as u64;
        if cast.next >= cast.unlisted {
            cast.unlisted = 0;
        }
        self.journal.record_answer(&accepted, &refused)
    }

    /// Prints problems and collects refused rows, in the order of the file.
    fn report_refusals(
        &mut self,
        mut problems: Vec<(u64, String)>,
        mut rows: Vec<(u64, Vec<u8>)>,
    ) -> CommandResult {
        problems.sort_by_key(|(line, _)| *line);
        if !problems.is_empty() {
            self.progress.clear();
        }
        problems
            .iter()
            .for_each(|(line, message)| self.problems.print_problem(*line, message));
        let Some(refused) = &mut self.refused else {
            return Ok(());
        };
        rows.sort_by_key(|(line, _)| *line);
        rows.iter().try_for_each(|(_, text)| refused.add(text))
    }

    /// Prints a note if the log already has the first ballot. Answers do not show duplicates.
    async fn report_repeat(&self, request: &Request) {
        let Ok(Some(first)) =
            serde_json::from_slice::<Vec<Fields>>(&request.json(0, 1)).map(|mut all| all.pop())
        else {
            return;
        };
        let Some(id) = first.get("id").and_then(Value::as_str) else {
            return;
        };

        let query = [("id", id), ("limit", "1")];
        let asked = tokio::time::timeout(
            REPEAT_CHECK_TIMEOUT,
            self.client.ballots(&self.contest_name, &query),
        )
        .await;

        // The token may allow casting but not reading.
        if let Ok(Ok(page)) = asked
            && !page.ballots.is_empty()
        {
            report!(
                "note: {} was cast before, at least in part; ballots that were counted then do not count again",
                self.file.display()
            );
        }
    }
}
