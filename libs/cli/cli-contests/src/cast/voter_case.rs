//! Refuses a file with voters whose names differ only in letter case, if the contest gives each of them ballots of their own.

use std::collections::HashMap;

use cli_base::{CommandResult, failure::Failure, ui::format_count};
use contests::spelling::normalized;
use serde_json::Value;

use super::{
    columns::ExpectedColumns, content::digest_id, records::Records, text::TextFile, unreadable,
};
use crate::options::FileFormat;

/// Maximum number of voters that are remembered, which takes about 50 MB.
const MAX_REMEMBERED_VOTERS: usize = 1_000_000;

/// Fails if the file has such voters. The message names lines instead of voters, who may be hidden.
pub fn check_letter_case(
    file: &TextFile,
    format: FileFormat,
    expected: &ExpectedColumns<'_>,
) -> CommandResult {
    let Some(definition) = expected.definition() else {
        return Ok(());
    };
    if (definition.voters.max_ballots.is_none() && !definition.voters.corrections)
        || definition.voters.ignores_case
        || definition.needs_proof()
    {
        return Ok(());
    }

    let mut records = Records::open(file, format, expected)?;
    // First spelling and its line, by the name in lower case.
    let mut voters: HashMap<i64, (i64, u64)> = HashMap::new();
    let mut first_pair = None;
    let mut ballots = 0;

    while let Some(record) = records.next().map_err(|e| unreadable(file.path(), &e))? {
        let Some(Ok(ballot)) = &record.ballot else {
            continue;
        };
        let Some(voter) = ballot.get("voter").and_then(Value::as_str) else {
            continue;
        };

        let voter = normalized(voter.trim());
        let key = digest_id(&voter.to_lowercase());
        let spelling = digest_id(&voter);
        match voters.get(&key).copied() {
            Some((first, line)) if first != spelling => {
                first_pair.get_or_insert((line, record.line));
                ballots += 1;
            }
            None if voters.len() < MAX_REMEMBERED_VOTERS => {
                voters.insert(key, (spelling, record.line));
            }
            _ => {}
        }
    }

    if let Some((first, second)) = first_pair {
        let unit = if records.is_array() {
            "ballots"
        } else {
            "lines"
        };
        let message = format!(
            "{}: voters that differ only in letter case would count as different people ({}, first in {unit} {first} \
             and {second}); nothing was sent",
            file.path().display(),
            format_count(ballots, "ballot"),
        );
        return Err(Failure::usage(message).hint(
            "spell each voter in one way, or give the contest `voters: {ignore_case: true}` before its first ballot; \
             if they are different people, give them different names",
        ));
    }
    Ok(())
}
