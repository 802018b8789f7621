//! Chooses the rows to cast of a file that has changed since its last cast.

use std::path::Path;

use cli_base::{CommandResult, failure::Failure, report, ui::format_count};
use client::Contest;
use document::amounts::choose_form;

use super::{
    content::digest_content,
    journal::{Journal, RowMatch},
    records::Records,
    unreadable, values,
};
use crate::options::RowSelection;

/// The rows of a changed file, compared with those of earlier casts.
#[derive(Debug, Default)]
struct Comparison {
    ballots: usize,
    accepted_before: usize,
    without_id: usize,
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

/// Prints how many accepted ballots have no row in the file now. Correcting or removing a row does not delete its
/// ballot.
pub fn report_removed_rows(path: &Path, journal: &Journal) -> CommandResult {
    let removed = journal.count_unmatched_rows()?;
    if removed > 0 {
        let file = path.display();
        report!(
            "note: ballots accepted earlier that have no row in {file} now, and still count: {removed}"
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
    let mut found = Comparison::default();
    let mut earlier = journal.load_earlier_rows()?;
    while let Some(record) = records.next().map_err(|e| unreadable(path, &e))? {
        let Some(ballot) = record.ballot else {
            continue;
        };
        found.ballots += 1;
        let Ok(ballot) = ballot.and_then(|ballot| values::convert(contest, ballot)) else {
            continue;
        };
        found.without_id += usize::from(ballot.get("id").is_none_or(serde_json::Value::is_null));
        let row = journal.match_row(&mut earlier, digest_content(&ballot))?;
        found.accepted_before += usize::from(matches!(row, RowMatch::Accepted(_)));
    }
    Ok(found)
}
