//! Journal of a file's casts, stored next to the file: the progress of the last cast, and every accepted row.
//!
//! It is an SQLite database, so that a cast of millions of rows needs little memory, and a crash leaves the journal
//! consistent.

mod database;
mod import;
mod rows;

use std::path::PathBuf;

use cli_base::{CommandResult, failure::Failure, report};
use contests::file_casts::CAST_ID_DIGITS;
use document::amounts::format_phrase;
use rusqlite::{Connection, OptionalExtension as _, Row, params};

use self::database::{journal_failure, open_database};
use super::text::TextFile;
use crate::options::RowSelection;

pub use rows::{BallotOrigin, EarlierRows, RowMatch, SentBallot, ballot_id};

/// Maximum number of contests and installations whose casts are remembered.
const MAX_TARGETS: u32 = 10;
/// Selects the casts for one contest on one installation. An unknown installation matches every other.
const TARGET_CONDITION: &str =
    "contest = ?1 AND (installation = ?2 OR installation = '' OR ?2 = '')";

/// Open journal.
pub struct Journal {
    database: Connection,
    path: PathBuf,
    contest: String,
    installation: String,
    /// Current cast, or the last one until the current one begins.
    pub cast: Cast,
    /// True if rows that earlier casts got accepted are sent again, each under the id of its first submission.
    pub resends_rows: bool,
}

/// Cast of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cast {
    id: i64,
    /// Beginning of generated ids: [`TextFile::digest`] when the cast began, unless another cast has that. They keep it
    /// if the file is only saved in another way.
    digest: String,
    text_digest: String,
    installation: String,
    /// True if the cast skips rows that an earlier one got accepted.
    pub only_new: bool,
    /// True if ids were generated for ballots.
    pub gave_ids: bool,
    /// Number of processed records.
    pub next: u64,
    /// Number of accepted ballots.
    pub accepted: u64,
    /// Number of refused ballots.
    pub rejected: u64,
    /// Number of records at the beginning of the file whose ballots are not listed, because an older version cast them.
    pub unlisted: u64,
    ended: bool,
}

impl Cast {
    /// Returns true if this cast of the same text can be resumed with the rows that the user chose. Otherwise, a new
    /// cast begins.
    pub fn can_resume(&self, chosen: Option<RowSelection>) -> bool {
        match chosen {
            // A cast that an older version began must be resumed, because only that lists its rows.
            Some(RowSelection::New) => self.only_new || self.unlisted > 0,
            // After a complete cast, even of new rows only, resuming sends all rows again under the same ids.
            Some(RowSelection::All) => !self.only_new || self.ended,
            None => true,
        }
    }
}

/// Last cast of the file for the same contest and installation, compared with this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PreviousCast {
    /// There was no such cast, or the server certainly accepted none of its ballots.
    Nothing,
    /// The file has the same text. Its ballots keep their ids.
    SameText,
    /// The file has another text.
    OtherText,
}

impl Journal {
    /// Opens the journal of a file, or creates it.
    pub fn open(file: &TextFile, contest: &str, installation: &str) -> Result<Self, Failure> {
        let mut path = file.path().as_os_str().to_owned();
        path.push(".marea-cast");
        let path = PathBuf::from(path);
        import::convert(&path)?;
        let database = open_database(&path).map_err(|e| journal_failure(&path, &e))?;

        let contest = contest.to_owned();
        let installation = installation.to_owned();
        let cast = Cast::default();
        let mut journal = Self {
            database,
            path,
            contest,
            installation,
            cast,
            resends_rows: false,
        };

        journal.cast = journal
            .last_cast()
            .map_err(|e| journal_failure(&journal.path, &e))?
            .unwrap_or_default();
        Ok(journal)
    }

    /// Compares the file with the last cast.
    pub fn compare_with_last_cast(&self, file: &TextFile) -> Result<PreviousCast, Failure> {
        let last = &self.cast;
        // A journal of an older version has only the digest of the bytes, which for plain text equals the digest of the
        // text.
        let same_bytes = last.digest == file.digest || last.digest == file.text_digest;
        if last.text_digest == file.text_digest || (last.text_digest.is_empty() && same_bytes) {
            return Ok(PreviousCast::SameText);
        }

        let query = format!(
            "SELECT EXISTS (SELECT 1 FROM casts WHERE {TARGET_CONDITION} AND \
             (unlisted > 0 OR EXISTS (SELECT 1 FROM ballots WHERE cast_id = casts.id)))"
        );
        let cast_before =
            self.database
                .query_row(&query, params![self.contest, self.installation], |row| {
                    row.get(0)
                });
        Ok(if cast_before.map_err(|e| self.failure(&e))? {
            PreviousCast::OtherText
        } else {
            PreviousCast::Nothing
        })
    }

    /// Returns the number of the file's ballots if this installation has already accepted all of them.
    pub fn count_cast_before(&self, file: &TextFile) -> Result<Option<u64>, Failure> {
        let Cast {
            installation,
            accepted,
            rejected,
            only_new,
            ended,
            ..
        } = &self.cast;
        let is_known = !self.installation.is_empty() && *installation == self.installation;
        let is_complete = is_known && *ended && !only_new && *accepted > 0 && *rejected == 0;
        let is_repeated =
            is_complete && self.compare_with_last_cast(file)? == PreviousCast::SameText;
        Ok(is_repeated.then_some(*accepted))
    }

    /// Begins a cast of the file. Rows of earlier casts stay listed until it is complete, because the user may choose
    /// [`RowSelection::New`] after a failure.
    pub fn begin(&mut self, file: &TextFile, digest: &str, rows: RowSelection) -> CommandResult {
        let result = self.try_begin(file, digest, rows);
        result.map_err(|e| self.failure(&e))
    }

    fn try_begin(
        &mut self,
        file: &TextFile,
        digest: &str,
        rows: RowSelection,
    ) -> rusqlite::Result<()> {
        let transaction = self.database.transaction()?;
        transaction.execute(
            "INSERT INTO casts (contest, installation, digest, text_digest, only_new) VALUES (?1, ?2, ?3, ?4, ?5)",
            params![self.contest, self.installation, digest, file.text_digest, rows == RowSelection::New],
        )?;

        transaction.execute(
            "DELETE FROM casts WHERE (contest, installation) NOT IN
               (SELECT contest, installation FROM casts GROUP BY contest, installation ORDER BY max(id) DESC LIMIT ?1)",
            [MAX_TARGETS],
        )?;
        transaction.execute(
            "DELETE FROM ballots WHERE cast_id NOT IN (SELECT id FROM casts)",
            [],
        )?;

        transaction.commit()?;
        self.cast = self.last_cast()?.unwrap_or_default();
        Ok(())
    }

    /// Resumes the last cast of the same text. Starts again from the first row, with the same ids, in these cases: that
    /// cast was complete or limited to new rows, its installation is unknown, or the caller needs the `refused` rows
    /// and the journal does not list them.
    pub fn resume(
        &mut self,
        file: &TextFile,
        chosen: Option<RowSelection>,
        refused: bool,
    ) -> CommandResult {
        let is_known = !self.installation.is_empty() && !self.cast.installation.is_empty();
        let accepted = self.cast.accepted;
        if !is_known && !self.cast.ended && accepted > 0 {
            let ballots = format_phrase(
                accepted,
                "ballot of this file was",
                "ballots of this file were",
            );
            report!(
                "note: starting from the first row: {ballots} cast before, but the token may not \
                 read which server has them; each counts once"
            );
        }

        let is_incomplete = refused && self.cast.unlisted > 0 && self.cast.rejected > 0;
        let starts_over = self.cast.ended || !is_known || is_incomplete;
        if starts_over {
            self.cast.accepted = 0;
        }
        if starts_over || self.cast.only_new {
            (self.cast.next, self.cast.rejected) = (0, 0);
        }

        self.resends_rows = self.cast.only_new && chosen == Some(RowSelection::All);
        // If rows are only sent again, the cast stays complete: after an interruption, `--rows all` sends them once
        // more instead of counting them as new ballots.
        self.cast.ended = self.resends_rows;
        self.cast.text_digest.clone_from(&file.text_digest);
        if !self.installation.is_empty() {
            self.cast.installation.clone_from(&self.installation);
        }

        let named = self.database.execute(
            "UPDATE casts SET installation = ?2, text_digest = ?3 WHERE id = ?1",
            params![self.cast.id, self.cast.installation, file.text_digest],
        );
        named.map_err(|e| self.failure(&e))?;
        self.save()
    }

    /// Returns the number of ballots that another installation accepted from an interrupted cast of the same text.
    pub fn count_accepted_elsewhere(&self, file: &TextFile) -> Result<u64, Failure> {
        let found = self.database.query_row(
            "SELECT accepted FROM casts WHERE contest = ?1 AND installation NOT IN (?2, '') AND ended = 0
               AND (text_digest = ?3 OR (text_digest = '' AND digest IN (?3, ?4))) ORDER BY id DESC LIMIT 1",
            params![self.contest, self.installation, file.text_digest, file.digest],
            |row| row.get(0).map(to_unsigned),
        );
        found
            .optional()
            .map(Option::unwrap_or_default)
            .map_err(|e| self.failure(&e))
    }

    /// Returns the digest with which the generated ids of the last cast begin; empty if there was none.
    pub fn last_digest(&self) -> &str {
        &self.cast.digest
    }

    /// Returns the ids of the casts of which it lists ballots.
    pub fn list_cast_ids(&self) -> Result<Vec<String>, Failure> {
        self.query_cast_ids().map_err(|e| self.failure(&e))
    }

    fn query_cast_ids(&self) -> rusqlite::Result<Vec<String>> {
        let query = format!(
            "SELECT digest FROM casts WHERE {TARGET_CONDITION} AND EXISTS (SELECT 1 FROM ballots WHERE cast_id = casts.id)"
        );
        let mut statement = self.database.prepare(&query)?;
        let digests = statement.query_map([&self.contest, &self.installation], |row| {
            row.get::<_, String>(0)
        })?;
        digests.map(|digest| Ok(prefix(&digest?))).collect()
    }

    /// Returns the prefix of every generated id.
    pub fn id_prefix(&self) -> String {
        prefix(&self.cast.digest)
    }

    /// Marks the cast as complete. If it counted every row as a new ballot, forgets earlier casts. Deletes the journal
    /// if it lists no ballot.
    pub fn finish(mut self) -> Result<Cast, Failure> {
        self.cast.ended = true;
        self.save()?;

        if !self.cast.only_new && self.cast.accepted > 0 {
            self.forget_earlier_casts().map_err(|e| self.failure(&e))?;
        }

        let is_empty =
            self.database
                .query_row("SELECT NOT EXISTS (SELECT 1 FROM ballots)", [], |row| {
                    row.get(0)
                });
        let is_empty = is_empty.map_err(|e| self.failure(&e))?;

        let Self {
            database,
            path,
            cast,
            ..
        } = self;
        drop(database);
        if is_empty {
            std::fs::remove_file(&path)
                .map_err(|e| Failure::failed(format!("cannot remove {}: {e}", path.display())))?;
        }
        Ok(cast)
    }

    fn forget_earlier_casts(&self) -> rusqlite::Result<()> {
        let transaction = self.database.unchecked_transaction()?;
        let forgotten = transaction.execute(
            &format!("DELETE FROM casts WHERE {TARGET_CONDITION} AND id <> ?3"),
            params![self.contest, self.cast.installation, self.cast.id],
        )?;
        if forgotten > 0 {
            transaction.execute(
                "DELETE FROM ballots WHERE cast_id NOT IN (SELECT id FROM casts)",
                [],
            )?;
        }
        transaction.commit()
    }

    fn save(&self) -> CommandResult {
        save(&self.database, &self.cast).map_err(|e| self.failure(&e))
    }

    fn last_cast(&self) -> rusqlite::Result<Option<Cast>> {
        let query =
            format!("SELECT * FROM casts WHERE {TARGET_CONDITION} ORDER BY id DESC LIMIT 1");
        self.database
            .query_row(&query, [&self.contest, &self.installation], read_cast)
            .optional()
    }

    fn failure(&self, error: &rusqlite::Error) -> Failure {
        journal_failure(&self.path, error)
    }
}

/// Converts a number for SQLite, which has only signed integers.
fn to_signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn to_unsigned(number: i64) -> u64 {
    u64::try_from(number).unwrap_or_default()
}

/// Returns the beginning of the generated ids of a cast, which is also its id on the server.
pub fn prefix(digest: &str) -> String {
    digest.chars().take(CAST_ID_DIGITS).collect()
}

fn save(database: &Connection, cast: &Cast) -> rusqlite::Result<()> {
    let mut update = database.prepare_cached(
        "UPDATE casts SET next = ?2, accepted = ?3, rejected = ?4, ended = ?5, gave_ids = ?6, unlisted = ?7 WHERE id = ?1",
    )?;
    let Cast {
        id,
        next,
        accepted,
        rejected,
        ended,
        gave_ids,
        unlisted,
        ..
    } = cast;

    let [next, accepted, rejected, unlisted] =
        [*next, *accepted, *rejected, *unlisted].map(to_signed);
    update
        .execute(params![
            id, next, accepted, rejected, ended, gave_ids, unlisted
        ])
        .map(drop)
}

fn read_cast(row: &Row<'_>) -> rusqlite::Result<Cast> {
    let count = |column: &str| row.get(column).map(to_unsigned);
    Ok(Cast {
        id: row.get("id")?,
        digest: row.get("digest")?,
        text_digest: row.get("text_digest")?,
        installation: row.get("installation")?,
        only_new: row.get("only_new")?,
        gave_ids: row.get("gave_ids")?,
        next: count("next")?,
        accepted: count("accepted")?,
        rejected: count("rejected")?,
        unlisted: count("unlisted")?,
        ended: row.get("ended")?,
    })
}
