//! Rows of casts: sent, accepted, and found again in a changed file.

use core::fmt::NumBuffer;
use std::collections::HashMap;

use cli_base::{CommandResult, failure::Failure};
use rusqlite::{Connection, OptionalExtension as _, Row, params};

use super::{Journal, TARGET_CONDITION, prefix, save, to_signed, to_unsigned};

/// Cast and line of a ballot's first submission. They determine its generated id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct BallotOrigin {
    /// Number of the cast.
    pub cast: i64,
    /// Line, from 1.
    pub line: u64,
}

/// Ballot that is being sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SentBallot {
    /// Cast and line of its first submission.
    pub origin: BallotOrigin,
    /// Digest of its fields. Equal ballots have equal digests.
    pub content: i64,
    /// Digest of the id that it has in the file.
    pub own_id: Option<i64>,
}

/// Rows of earlier casts, to be compared with those of a changed file. Accepted ones are in a temporary table of the
/// database, because there may be millions.
pub struct EarlierRows {
    /// Ballots that got no answer, by content. They may have been accepted, and keep their ids.
    unanswered: HashMap<i64, Vec<BallotOrigin>>,
}

/// Result of comparing a row with those of earlier casts.
#[derive(Debug, PartialEq, Eq)]
pub enum RowMatch {
    /// An equal ballot was accepted.
    Accepted(BallotOrigin),
    /// An equal ballot got no answer and may have been accepted.
    Unanswered(BallotOrigin),
    /// No equal ballot was sent, or each of them already matched another row.
    New,
}

impl Journal {
    /// Returns the cast and line of a ballot of the current cast.
    pub fn origin_at(&self, line: u64) -> BallotOrigin {
        BallotOrigin {
            cast: self.cast.id,
            line,
        }
    }

    /// Lists ballots before they are sent, because the answer may be lost. Returns those that were not listed yet.
    pub fn record_sent(&self, ballots: &[SentBallot]) -> Result<Vec<BallotOrigin>, Failure> {
        self.insert_sent(ballots).map_err(|e| self.failure(&e))
    }

    fn insert_sent(&self, ballots: &[SentBallot]) -> rusqlite::Result<Vec<BallotOrigin>> {
        let transaction = self.database.unchecked_transaction()?;
        let mut insert = transaction.prepare_cached(
            "INSERT OR IGNORE INTO ballots (cast_id, line, content, own_id, accepted) VALUES (?1, ?2, ?3, ?4, 0)",
        )?;

        let mut added = Vec::new();
        for SentBallot {
            origin,
            content,
            own_id,
        } in ballots
        {
            if insert.execute(params![
                origin.cast,
                to_signed(origin.line),
                content,
                own_id
            ])? > 0
            {
                added.push(*origin);
            }
        }

        drop(insert);
        transaction.commit()?;
        Ok(added)
    }

    /// Lists the rows of a cast that another journal has recorded as accepted, each with its line and content.
    pub fn adopt_cast(&self, digest: &str, rows: &[(u64, i64)]) -> CommandResult {
        let insert = || -> rusqlite::Result<()> {
            let transaction = self.database.unchecked_transaction()?;
            transaction.execute(
                "INSERT INTO casts (contest, installation, digest, text_digest, only_new, ended) VALUES (?1, ?2, ?3, ?3, 0, 1)",
                params![self.contest, self.installation, digest],
            )?;

            let cast = transaction.last_insert_rowid();
            let mut insert = transaction.prepare_cached(
                "INSERT INTO ballots (cast_id, line, content, accepted) VALUES (?1, ?2, ?3, 1)",
            )?;
            for (line, content) in rows {
                insert.execute(params![cast, to_signed(*line), content])?;
            }
            drop(insert);
            transaction.commit()
        };
        insert().map_err(|e| self.failure(&e))
    }

    /// Removes ballots from the list, because the server certainly did not accept them. Does not store the progress of
    /// the cast.
    pub fn forget_ballots(&self, refused: &[BallotOrigin]) -> CommandResult {
        self.delete_ballots(refused).map_err(|e| self.failure(&e))
    }

    fn delete_ballots(&self, refused: &[BallotOrigin]) -> rusqlite::Result<()> {
        let transaction = self.database.unchecked_transaction()?;
        delete_refused(&transaction, refused)?;
        transaction.commit()
    }

    /// Stores the outcome of the ballots of one request, and the progress of the cast.
    pub fn record_answer(
        &self,
        accepted: &[BallotOrigin],
        refused: &[BallotOrigin],
    ) -> CommandResult {
        self.store_answer(accepted, refused)
            .map_err(|e| self.failure(&e))
    }

    fn store_answer(
        &self,
        accepted: &[BallotOrigin],
        refused: &[BallotOrigin],
    ) -> rusqlite::Result<()> {
        let transaction = self.database.unchecked_transaction()?;
        delete_refused(&transaction, refused)?;

        let mut accept = transaction.prepare_cached(
            "UPDATE ballots SET accepted = 1 WHERE cast_id = ?1 AND line BETWEEN ?2 AND ?3 AND accepted = 0",
        )?;
        match (accepted.first(), accepted.last()) {
            // All rows between them were sent in the same request.
            (Some(first), Some(last)) if !self.cast.only_new => {
                accept.execute(params![
                    first.cast,
                    to_signed(first.line),
                    to_signed(last.line)
                ])?;
            }
            _ => {
                for origin in accepted {
                    accept.execute(params![
                        origin.cast,
                        to_signed(origin.line),
                        to_signed(origin.line)
                    ])?;
                }
            }
        }

        drop(accept);
        save(&transaction, &self.cast)?;
        transaction.commit()
    }

    /// Returns true if a ballot of the current cast was accepted.
    pub fn was_accepted(&self, line: u64) -> Result<bool, Failure> {
        let query = "SELECT EXISTS (SELECT 1 FROM ballots WHERE cast_id = ?1 AND line = ?2 AND accepted = 1)";
        let found = self.database.prepare_cached(query).and_then(|mut s| {
            s.query_row(params![self.cast.id, to_signed(line)], |row| row.get(0))
        });
        found.map_err(|e| self.failure(&e))
    }

    /// Calls `find` with the digests of the id and the content of each accepted ballot that had its own id, until it
    /// returns something.
    pub fn find_accepted_with_id<T>(
        &self,
        find: impl Fn(i64, i64) -> Option<T>,
    ) -> Result<Option<T>, Failure> {
        self.query_accepted_with_id(find)
            .map_err(|e| self.failure(&e))
    }

    fn query_accepted_with_id<T>(
        &self,
        find: impl Fn(i64, i64) -> Option<T>,
    ) -> rusqlite::Result<Option<T>> {
        let query = format!(
            "SELECT own_id, content FROM ballots WHERE own_id IS NOT NULL AND accepted = 1 \
             AND cast_id IN (SELECT id FROM casts WHERE {TARGET_CONDITION})"
        );
        let mut statement = self.database.prepare(&query)?;
        let mut rows = statement.query([&self.contest, &self.installation])?;
        while let Some(row) = rows.next()? {
            if let Some(found) = find(row.get(0)?, row.get(1)?) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Loads the rows of all casts, including those of the current cast before it was interrupted.
    pub fn load_earlier_rows(&self) -> Result<EarlierRows, Failure> {
        self.query_earlier_rows().map_err(|e| self.failure(&e))
    }

    fn query_earlier_rows(&self) -> rusqlite::Result<EarlierRows> {
        let of_target = format!("cast_id IN (SELECT id FROM casts WHERE {TARGET_CONDITION})");
        let target = [&self.contest, &self.installation];
        self.database.execute_batch(
            "DROP TABLE IF EXISTS temp.accepted; CREATE TEMP TABLE accepted (content INTEGER NOT NULL, \
             cast_id INTEGER NOT NULL, line INTEGER NOT NULL, PRIMARY KEY (content, cast_id, line)) WITHOUT ROWID;",
        )?;

        let list = format!(
            "INSERT INTO temp.accepted SELECT content, cast_id, line FROM ballots \
             WHERE accepted = 1 AND {of_target} ORDER BY content, cast_id, line"
        );
        self.database.execute(&list, target)?;

        let query = format!(
            "SELECT cast_id, line, content FROM ballots WHERE accepted = 0 AND {of_target} \
             ORDER BY cast_id DESC, line DESC"
        );
        let mut statement = self.database.prepare(&query)?;
        let mut rows = statement.query(target)?;

        let mut unanswered: HashMap<i64, Vec<_>> = HashMap::new();
        while let Some(row) = rows.next()? {
            unanswered
                .entry(row.get(2)?)
                .or_default()
                .push(read_origin(row)?);
        }
        Ok(EarlierRows { unanswered })
    }

    /// Finds an earlier row with this content. Each earlier row matches only once, because equal rows are separate
    /// ballots.
    pub fn match_row(&self, earlier: &mut EarlierRows, content: i64) -> Result<RowMatch, Failure> {
        let query = "DELETE FROM temp.accepted WHERE (content, cast_id, line) = \
                       (SELECT content, cast_id, line FROM temp.accepted WHERE content = ?1 ORDER BY cast_id, line LIMIT 1) \
                     RETURNING cast_id, line";
        let found = self
            .database
            .prepare_cached(query)
            .and_then(|mut s| s.query_row([content], read_origin).optional());
        if let Some(accepted) = found.map_err(|e| self.failure(&e))? {
            return Ok(RowMatch::Accepted(accepted));
        }
        let unanswered = earlier.unanswered.get_mut(&content).and_then(Vec::pop);
        Ok(unanswered.map_or(RowMatch::New, RowMatch::Unanswered))
    }

    /// Returns the number of accepted ballots that no row has matched since [`Journal::load_earlier_rows`].
    pub fn count_unmatched_rows(&self) -> Result<u64, Failure> {
        let unmatched = self
            .database
            .query_row("SELECT count(*) FROM temp.accepted", [], |row| row.get(0));
        unmatched.map(to_unsigned).map_err(|e| self.failure(&e))
    }

    /// Returns up to `limit` of those ballots, leaving out the ones that had ids of their own. Also leaves out those
    /// of an unfinished cast of all rows that followed another cast, because they repeat its rows.
    pub fn list_unmatched_rows(&self, limit: u32) -> Result<Vec<BallotOrigin>, Failure> {
        let query = "SELECT cast_id, line FROM temp.accepted JOIN ballots USING (cast_id, line) \
                     JOIN casts AS own ON own.id = cast_id \
                     WHERE own_id IS NULL AND (only_new OR ended OR NOT EXISTS (SELECT 1 FROM casts \
                       WHERE (contest, installation) = (own.contest, own.installation) AND id < own.id AND accepted > 0)) \
                     ORDER BY cast_id, line LIMIT ?1";
        let mut statement = self.database.prepare(query).map_err(|e| self.failure(&e))?;
        statement
            .query_map([limit], read_origin)
            .and_then(|rows| rows.collect::<rusqlite::Result<Vec<_>>>())
            .map_err(|e| self.failure(&e))
    }

    /// Returns the number of ballots accepted by casts whose rows are not listed, or `None` if there is no such cast.
    pub fn count_accepted_unlisted(&self) -> Result<Option<u64>, Failure> {
        let query =
            format!("SELECT sum(accepted) FROM casts WHERE {TARGET_CONDITION} AND unlisted > 0");
        let target = [&self.contest, &self.installation];
        let accepted = self
            .database
            .query_row(&query, target, |row| row.get::<_, Option<i64>>(0));
        accepted
            .map(|accepted| accepted.map(to_unsigned))
            .map_err(|e| self.failure(&e))
    }

    /// Returns true if any cast sent a ballot under a generated id. Such a ballot counts again under another id.
    pub fn has_generated_ids(&self) -> Result<bool, Failure> {
        let query = format!(
            "SELECT EXISTS (SELECT 1 FROM casts WHERE {TARGET_CONDITION} AND \
             (unlisted > 0 OR EXISTS (SELECT 1 FROM ballots WHERE cast_id = casts.id AND own_id IS NULL)))"
        );
        let found = self
            .database
            .query_row(&query, [&self.contest, &self.installation], |row| {
                row.get(0)
            });
        found.map_err(|e| self.failure(&e))
    }

    /// Returns the id that was generated for a ballot when it was first sent.
    pub fn first_id(&self, origin: BallotOrigin) -> Result<String, Failure> {
        let query = "SELECT digest FROM casts WHERE id = ?1";
        let digest = self
            .database
            .prepare_cached(query)
            .and_then(|mut s| s.query_row([origin.cast], |row| row.get::<_, String>(0)));
        digest
            .map(|digest| ballot_id(&prefix(&digest), origin.line))
            .map_err(|e| self.failure(&e))
    }
}

/// Deletes refused ballots. One that was accepted earlier stays listed, even if the contest refuses it now.
fn delete_refused(database: &Connection, refused: &[BallotOrigin]) -> rusqlite::Result<()> {
    let mut delete = database
        .prepare_cached("DELETE FROM ballots WHERE cast_id = ?1 AND line = ?2 AND accepted = 0")?;
    for origin in refused {
        delete.execute(params![origin.cast, to_signed(origin.line)])?;
    }
    Ok(())
}

/// Reads the columns `cast_id` and `line`, which must be the first.
fn read_origin(row: &Row<'_>) -> rusqlite::Result<BallotOrigin> {
    Ok(BallotOrigin {
        cast: row.get(0)?,
        line: row.get(1).map(to_unsigned)?,
    })
}

/// Returns the generated id of a ballot.
pub fn ballot_id(prefix: &str, line: u64) -> String {
    [prefix, ".", line.format_into(&mut NumBuffer::new())].concat()
}
