//! Chooses the rows to cast of a file that has changed since its last cast.

use std::path::Path;

use cli_base::{CommandResult, failure::Failure, report, ui::format_count};
use client::{Client, Contest};
use document::amounts::choose_form;

use super::{
    BallotFile,
    content::{digest_content, own_id},
    journal::{Journal, RowMatch},
    records::Records,
    unreadable,
    values::ValueTypes,
};
use crate::options::RowSelection;

/// Maximum number of missing rows whose ballots are looked up in the log. Each takes one request.
const MAX_MISSING_ROWS: u32 = 100;
/// Maximum number of such rows that a message names.
const MAX_NAMED_ROWS: usize = 5;

/// The rows of a changed file, compared with those of earlier casts.
#[derive(Debug, Default)]
struct Comparison {
    ballots: usize,
    accepted_before: usize,
    without_id: usize,
    /// Rows without an id that were not accepted before.
    new_without_id: usize,
}

/// Decides which rows to cast.
///
/// # Errors
/// Fails if rows could be counted twice and the user has not chosen `--rows`. There is no prompt, because the command
/// may run in a script.
pub fn choose_rows(
    path: &Path,
    records: Records,
    contest: Option<&Contest>,
    journal: &Journal,
    chosen: Option<RowSelection>,
) -> Result<RowSelection, Failure> {
    let file = path.display();
    if chosen != Some(RowSelection::All)
        && let Some(accepted) = journal.count_accepted_unlisted()?
    {
        let message = format!(
            "{file} was cast in part, and the file changed since; which {accepted} of its ballots were accepted is not known"
        );
        return Err(Failure::usage(message).hint(
            "an older version of marea began the cast: put the file back as it was and finish it, or count every row as \
             another ballot with `--rows all`",
        ));
    }

    if let Some(rows) = chosen {
        return Ok(rows);
    }

    let found = compare_rows(path, records, contest, journal)?;
    if found.ballots == 0 {
        // No row could count twice. The caller reports the empty file.
        return Ok(RowSelection::New);
    }
    if found.without_id == 0 && !journal.has_generated_ids()? {
        // Every ballot has an id of its own, and counts once however often it is sent.
        return Ok(RowSelection::All);
    }

    report_removed_rows(path, journal)?;
    let ballots = format_count(found.ballots, "ballot");
    let before = found.accepted_before;
    let were = choose_form(before, "was", "were");
    let message = format!(
        "{file} was cast before, and the file changed since: {before} of its {ballots} {were} accepted then; nothing was sent"
    );
    Err(Failure::usage(message).hint(format_args!(
        "run the same command with `--rows new` to cast only what is new ({}), or with `--rows all` to count every row as \
         another ballot",
        format_count(found.ballots - before, "ballot")
    )))
}

/// Fails if the file has new rows and lacks one that still counts, because a corrected row would count in both versions.
pub(super) async fn refuse_corrected_rows(
    client: &Client,
    source: BallotFile<'_>,
    journal: &Journal,
) -> CommandResult {
    let Some(contest) = source.expected.contest else {
        return Ok(());
    };
    let definition = source.expected.definition();
    if definition.is_some_and(|definition| definition.voters.corrections) {
        return Ok(());
    }

    let path = source.file.path();
    if compare_rows(path, source.open()?, Some(contest), journal)?.new_without_id == 0 {
        return Ok(());
    }

    let missing = journal.list_unmatched_rows(MAX_MISSING_ROWS + 1)?;
    let is_too_many = missing.len() > MAX_MISSING_ROWS as usize;
    let mut counted = Vec::new();
    for origin in missing {
        let id = journal.first_id(origin)?;
        if is_too_many || !is_set_aside(client, &contest.name, &id).await? {
            counted.push((origin.line, id));
        }
    }
    if counted.is_empty() {
        return Ok(());
    }

    let mut commands = String::new();
    for (line, id) in counted.iter().take(MAX_NAMED_ROWS) {
        commands += &format!(
            "\n  {{marea}} contest strike {} --ballot {id}   # was line {line}",
            contest.name
        );
    }
    let rows = if is_too_many {
        format!("more than {MAX_MISSING_ROWS} rows")
    } else {
        format_count(counted.len(), "row")
    };
    let message = format!(
        "{} lacks {rows} of an earlier cast, so a corrected row could count in both versions; nothing was sent",
        path.display()
    );
    Err(Failure::usage(message).hint(format_args!(
        "if the old ballots must stay, put their rows back, or cast the new rows from a file of their own. Otherwise \
         strike them, and run the same command again:{commands}"
    )))
}

/// Returns true if the log shows that a ballot does not count.
async fn is_set_aside(client: &Client, contest: &str, id: &str) -> Result<bool, Failure> {
    match client.ballots(contest, &[("id", id)]).await {
        Ok(page) => {
            let mut verdicts = page.ballots.iter().map(|ballot| ballot.get("verdict"));
            Ok(!page.ballots.is_empty()
                && verdicts.all(|verdict| verdict.is_some_and(|verdict| verdict != "counted")))
        }
        Err(error) if error.is_temporary() => Err(error.into()),
        // The token may allow casting but not reading.
        Err(_) => Ok(false),
    }
}

/// Prints how many accepted ballots have no row in the file now. Correcting or removing a row does not delete its
/// ballot.
pub fn report_removed_rows(path: &Path, journal: &Journal) -> CommandResult {
    let removed = journal.count_unmatched_rows()?;
    if removed > 0 {
        let file = path.display();
        report!(
            "note: ballots accepted earlier that have no row in {file} now, and count unless they are struck: {removed}"
        );
    }
    Ok(())
}

/// Returns true if the file still has a row for every ballot that its earlier casts got accepted.
pub fn keeps_accepted_rows(
    path: &Path,
    records: Records,
    contest: Option<&Contest>,
    journal: &Journal,
) -> Result<bool, Failure> {
    compare_rows(path, records, contest, journal)?;
    Ok(journal.count_unmatched_rows()? == 0)
}

fn compare_rows(
    path: &Path,
    mut records: Records,
    contest: Option<&Contest>,
    journal: &Journal,
) -> Result<Comparison, Failure> {
    let types = ValueTypes::of(contest);
    let mut found = Comparison::default();
    let mut earlier = journal.load_earlier_rows()?;

    while let Some(record) = records.next().map_err(|e| unreadable(path, &e))? {
        let Some(ballot) = record.ballot else {
            continue;
        };
        found.ballots += 1;
        let Ok(ballot) = ballot.and_then(|ballot| types.convert(ballot)) else {
            continue;
        };

        let lacks_id = own_id(&ballot).is_none();
        if lacks_id {
            found.without_id += 1;
        }
        match journal.match_row(&mut earlier, digest_content(&ballot))? {
            RowMatch::Accepted(_) => found.accepted_before += 1,
            _ if lacks_id => found.new_without_id += 1,
            _ => {}
        }
    }
    Ok(found)
}
