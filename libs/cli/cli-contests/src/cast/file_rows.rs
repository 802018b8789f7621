//! Digests the rows of a file before any is sent, and refuses ballots that their ids would make duplicates.

use cli_base::{CommandResult, failure::Failure, ui::escape_controls};

use super::{
    BallotFile,
    content::{digest_content, own_id},
    journal::Journal,
    notation::needs_decimal_mark,
    problems::describe_position,
    unreadable,
    values::ValueTypes,
};

/// A valid ballot of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowDigest {
    /// Digest of its own id.
    pub id: Option<i64>,
    pub line: u64,
    /// Digest of its fields.
    pub content: i64,
}

/// Digests of all valid ballots of a file.
#[derive(Default)]
pub(super) struct FileRows {
    /// Contents of the ballots without an id, in the order of the file.
    pub without_id: Vec<u64>,
    /// Line of the first of them.
    pub first_line: u64,
    /// The other ballots, by id.
    with_id: Vec<RowDigest>,
    is_array: bool,
}

/// Calls `visit` for each valid ballot. Returns true if the file is a JSON array. Fails at a number that has two
/// meanings, because the option that settles it concerns the whole file.
pub(super) fn visit_rows(
    source: BallotFile<'_>,
    mut visit: impl FnMut(RowDigest),
) -> Result<bool, Failure> {
    let types = ValueTypes::of(source.expected.contest);
    let mut records = source.open()?;

    while let Some(record) = records
        .next()
        .map_err(|e| unreadable(source.file.path(), &e))?
    {
        let Some(ballot) = record.ballot else {
            continue;
        };

        match ballot.and_then(|ballot| types.convert(ballot)) {
            Ok(ballot) => visit(RowDigest {
                id: own_id(&ballot),
                line: record.line,
                content: digest_content(&ballot),
            }),
            Err(problem)
                if source.expected.decimal_mark.is_none() && needs_decimal_mark(&problem) =>
            {
                let place = describe_position(source.file.path(), records.is_array(), record.line);
                return Err(Failure::usage(escape_controls(&format!(
                    "{place}: {problem}; nothing was sent"
                ))));
            }
            Err(_) => {}
        }
    }

    Ok(records.is_array())
}

impl FileRows {
    /// Reads the file.
    pub(super) fn read(source: BallotFile<'_>) -> Result<Self, Failure> {
        let mut rows = Self::default();
        rows.is_array = visit_rows(source, |row| {
            if row.id.is_some() {
                rows.with_id.push(row);
                return;
            }
            if rows.without_id.is_empty() {
                rows.first_line = row.line;
            }
            rows.without_id.push(row.content.cast_unsigned());
        })?;
        rows.with_id.sort_unstable();
        Ok(rows)
    }

    /// Fails if different ballots of the file have the same id.
    pub(super) fn refuse_shared_ids(&self, source: BallotFile<'_>) -> CommandResult {
        let mut pairs = self.with_id.array_windows();
        let Some([first, second]) =
            pairs.find(|[one, other]| one.id == other.id && one.content != other.content)
        else {
            return Ok(());
        };

        let [first, second] = [first, second]
            .map(|row| describe_position(source.file.path(), self.is_array, row.line));
        let message = format!(
            "{second}: this ballot has the id of another one ({first}), so only one would count; nothing was sent"
        );
        Err(Failure::usage(message)
            .hint("give each ballot its own id, or count all rows with --ignore-column id"))
    }

    /// Fails if a row has changed since it was accepted under its own id.
    pub(super) fn refuse_changed_ids(
        &self,
        source: BallotFile<'_>,
        journal: &Journal,
    ) -> CommandResult {
        if self.with_id.is_empty() {
            return Ok(());
        }
        let changed = journal.find_accepted_with_id(|id, content| {
            let position = self
                .with_id
                .binary_search_by_key(&Some(id), |row| row.id)
                .ok()?;
            let row = self.with_id[position];
            (row.content != content).then_some(row.line)
        })?;
        let Some(line) = changed else {
            return Ok(());
        };

        let place = describe_position(source.file.path(), self.is_array, line);
        let message = format!(
            "{place}: this id was accepted with other values, so the change would not count; nothing was sent"
        );
        Err(Failure::usage(message).hint(
            "to correct the ballot, strike it with `{marea} contest strike CONTEST --ballot ID`, and give the row a new id. \
             To keep its first version, add `--rows all`",
        ))
    }
}
