//! Asks the server whether the rows of a file were cast before, and records the cast there. This covers casts that the
//! journal does not know: those of a copy, on another computer, or before the journal was lost.

use std::{ops::Range, time::Duration};

use cli_base::{failure::Failure, ui::format_count};
use client::{Client, Contest};
use contests::file_casts::{AcceptedRows, FileCast, Overlap, RowDigests, find_overlaps};
use ring::digest::SHA256;

use super::{
    BallotFile,
    file_rows::{FileRows, visit_rows},
    journal::{Journal, PreviousCast, RowMatch, ballot_id, prefix},
};
use crate::{
    options::{CastOptions, RowSelection},
    requests::cast_failure,
};

/// Number of times that a cast is recorded, if other casts keep taking its number.
const RECORD_ATTEMPTS: u32 = 100;

/// Keeps the server's record of one cast.
pub(super) struct CastRecorder<'a> {
    client: &'a Client,
    source: BallotFile<'a>,
    /// Digests of the rows that have no id. The others count once however often they are sent.
    rows: Vec<u64>,
    /// Line of the first of these rows.
    first_line: u64,
    recorded: Option<FileCast>,
    /// True if the server may have accepted ballots under the recorded id before this run.
    had_ballots: bool,
}

impl<'a> CastRecorder<'a> {
    pub(super) fn new(client: &'a Client, source: BallotFile<'a>, rows: FileRows) -> Self {
        Self {
            client,
            source,
            rows: rows.without_id,
            first_line: rows.first_line,
            recorded: None,
            had_ballots: false,
        }
    }

    /// Records that the cast begins or continues, and returns the digest with which its generated ids begin.
    ///
    /// # Errors
    /// Fails if another cast had some of the rows, and the options do not settle which of them count.
    pub(super) async fn record_start(
        &mut self,
        journal: &Journal,
        previous: PreviousCast,
        options: &CastOptions,
    ) -> Result<String, Failure> {
        let is_other_file = options.other_ballots || options.rows == Some(RowSelection::All);
        let file = self.source.file;
        let usual_digest = if previous == PreviousCast::SameText {
            journal.last_digest()
        } else {
            &file.digest
        };
        // The server refuses the ballots of a token that may not read the contest.
        let Some(contest) = self.source.expected.contest else {
            return Ok(usual_digest.to_owned());
        };
        if self.rows.is_empty() {
            return Ok(usual_digest.to_owned());
        }
        let round = contest.gate().round;

        for _ in 0..RECORD_ATTEMPTS {
            let casts = self
                .client
                .list_casts(&contest.name, round)
                .await
                .map_err(cast_failure)?;
            let own = casts
                .iter()
                .rposition(|cast| cast.id == journal.id_prefix());
            let mut number = casts.last().map_or(1, |last| last.number + 1);

            let mut repeat = Repeat::Nothing;
            if !is_other_file {
                // A cast that continues was compared with the earlier ones when it began.
                let first = match (own, previous) {
                    (Some(own), PreviousCast::SameText) => own + 1,
                    _ => 0,
                };
                let known = journal.list_cast_ids()?;
                let mut unknown = casts[first..].to_vec();
                unknown.retain(|cast| !known.contains(&cast.id));
                let own_number = own.map_or(0, |own| casts[own].number);
                repeat = self.find_repeat(&unknown, journal, own_number, previous, options.rows)?;
            }

            let mut digest = usual_digest.to_owned();
            if previous == PreviousCast::SameText {
                number = own.map_or(number, |own| casts[own].number);
            } else if let Repeat::SameIds(earlier) = repeat {
                number = earlier;
            } else if casts.iter().any(|cast| cast.id == prefix(&digest))
                || (previous == PreviousCast::Nothing
                    && self.is_logged(contest, options.rows, is_other_file).await?)
            {
                // Ballots with the ids of the other cast would be dropped as duplicates.
                let numbered = format!("{digest} {number}");
                digest = hex::encode(ring::digest::digest(&SHA256, numbered.as_bytes()));
            }

            let cast = FileCast {
                number,
                id: prefix(&digest),
                accepted: AcceptedRows::Unknown,
                rows: RowDigests::new(&self.rows),
            };
            match self.client.put_cast(&contest.name, round, &cast).await {
                Err(error) if error.has_code("other-cast") => continue,
                answer => answer.map_err(cast_failure)?,
            }
            self.had_ballots = casts
                .iter()
                .any(|stored| stored.number == number && stored.accepted != AcceptedRows::None);
            self.recorded = Some(cast);

            if let Repeat::Rows(earlier, range) = repeat {
                let mut rows = Vec::new();
                visit_rows(self.source, |row| {
                    if row.id.is_none() {
                        rows.push((row.line, row.content));
                    }
                })?;
                journal.adopt_cast(&earlier, rows.get(range).unwrap_or_default())?;
            }
            return Ok(digest);
        }
        Err(
            Failure::failed("too many other files are being cast; nothing was sent")
                .hint("run the same command again"),
        )
    }

    /// Records how the cast has ended. Without this, the server says that it is not known, which is safe.
    pub(super) async fn record_end(self, accepted: AcceptedRows) {
        if let (Some(contest), Some(cast)) = (self.source.expected.contest, self.recorded)
            && accepted != cast.accepted
            && !(accepted == AcceptedRows::None && self.had_ballots)
        {
            let client = self.client.clone().retry_for(Duration::ZERO);
            let ended = FileCast { accepted, ..cast };
            client
                .put_cast(&contest.name, contest.gate().round, &ended)
                .await
                .ok();
        }
    }

    /// Finds the rows that other casts had, or fails if the user has to decide.
    fn find_repeat(
        &self,
        casts: &[FileCast],
        journal: &Journal,
        own_number: u32,
        previous: PreviousCast,
        chosen: Option<RowSelection>,
    ) -> Result<Repeat, Failure> {
        let has_journal = !casts.is_empty() && journal.has_generated_ids()?;
        let overlaps = if has_journal {
            self.compare_new_rows(casts, journal, own_number)?
        } else {
            find_overlaps(&self.rows, casts)
        };
        let Some((latest, overlap)) = overlaps.last() else {
            return Ok(Repeat::Nothing);
        };

        let repeat = match overlap {
            Overlap::Whole(range)
                if previous == PreviousCast::Nothing
                    && overlaps.iter().all(|(_, other)| is_within(other, range)) =>
            {
                if latest.accepted == AcceptedRows::All {
                    Repeat::Rows(latest.id.clone(), range.clone())
                } else if overlaps.len() == 1 && latest.id == prefix(&self.source.file.digest) {
                    Repeat::SameIds(latest.number)
                } else {
                    Repeat::Nothing
                }
            }
            _ => Repeat::Nothing,
        };

        let advice = match &repeat {
            Repeat::Nothing => {
                "take them out of this file, or use the journal (FILE.marea-cast) of that cast"
                    .to_owned()
            }
            _ if chosen == Some(RowSelection::New) => return Ok(repeat),
            Repeat::Rows(_, range) if range.len() == self.rows.len() => {
                "they count already".to_owned()
            }
            Repeat::Rows(_, range) => {
                format!(
                    "add `--rows new` to cast only the rest ({})",
                    format_count(self.rows.len() - range.len(), "row")
                )
            }
            Repeat::SameIds(_) => "add `--rows new` to finish that cast".to_owned(),
        };
        let shared = match overlap {
            Overlap::Whole(_) => "has all rows",
            Overlap::Partial => "has many rows",
            Overlap::Unknown => "cannot be compared, because a voter was forgotten, with the rows",
        };
        let finding = format!(
            "{shared} of a file that was cast before ({})",
            format_count(latest.rows.count, "row")
        );
        Err(self.refuse(&finding, &advice, has_journal))
    }

    /// Returns the casts that may have had rows which the journal does not list. `own_number` is that of its last cast.
    fn compare_new_rows<'c>(
        &self,
        casts: &'c [FileCast],
        journal: &Journal,
        own_number: u32,
    ) -> Result<Vec<(&'c FileCast, Overlap)>, Failure> {
        let mut earlier = journal.load_earlier_rows()?;
        let mut rows = Vec::new();
        for row in &self.rows {
            if journal.match_row(&mut earlier, row.cast_signed())? == RowMatch::New {
                rows.push(*row);
            }
        }

        let mut overlaps = find_overlaps(&rows, casts);
        if !rows.is_empty() {
            // Somebody else may have cast a later version of the whole file.
            let later = casts.partition_point(|cast| cast.number <= own_number);
            overlaps.extend(find_overlaps(&self.rows, &casts[later..]));
        }
        Ok(overlaps)
    }

    /// Returns true if the log has the first ballot of a file with the same bytes, and the user says that this is another one.
    /// The server has no record of old casts.
    async fn is_logged(
        &self,
        contest: &Contest,
        chosen: Option<RowSelection>,
        is_other_file: bool,
    ) -> Result<bool, Failure> {
        let id = ballot_id(&prefix(&self.source.file.digest), self.first_line);
        let client = self.client.clone().retry_for(Duration::ZERO);
        let is_logged = match client.ballots(&contest.name, &[("id", &id)]).await {
            Ok(page) => !page.ballots.is_empty(),
            // The token may allow casting but not reading, and ballots are accepted while the log is down.
            Err(_) => false,
        };

        if is_logged && !is_other_file && chosen.is_none() {
            return Err(self.refuse(
                "was cast before",
                "add `--rows new` to cast the remaining rows",
                false,
            ));
        }
        Ok(is_logged && is_other_file)
    }

    fn refuse(&self, finding: &str, advice: &str, has_journal: bool) -> Failure {
        let file = self.source.file.path().display();
        // `--rows all` would count the journal's rows again.
        let option = if has_journal {
            "--other-ballots"
        } else {
            "--rows all"
        };
        Failure::usage(format!("{file} {finding}; nothing was sent")).hint(format_args!(
            "if these are the same ballots, {advice}. If they are other ballots, add `{option}`"
        ))
    }
}

/// Returns whether `overlap` is a whole earlier file that lies within `range`.
fn is_within(overlap: &Overlap, range: &Range<usize>) -> bool {
    matches!(overlap, Overlap::Whole(other) if range.start <= other.start && other.end <= range.end)
}

/// How a cast avoids counting the rows of another one again.
enum Repeat {
    Nothing,
    /// It skips these rows, which the cast with this id got accepted.
    Rows(String, Range<usize>),
    /// It sends all rows under the ids of the cast with this number.
    SameIds(u32),
}
