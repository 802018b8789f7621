//! Guards against ids that only number the rows of one export. Every form numbers its answers from 1 in a column `ID`,
//! so the ballots of a second form would be dropped as duplicates. A column that is spelled `id` is always meant.

use std::time::{Duration, Instant};

use cli_base::{CommandResult, connect::RETRY_TIME, failure::Failure, ui::escape_controls};
use client::Client;

use super::{columns::ExpectedColumns, records::Records, text::TextFile, unreadable};
use crate::options::FileFormat;

/// Highest id that is taken for the number of a row.
const MAX_ROW_NUMBER: u32 = 1_000_000;
/// Number of ids that are looked up in the log, besides the highest. Each takes one request.
const MAX_SAMPLED_IDS: usize = 32;
/// Time limit for the ballots of a cast to appear in the log.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two searches in the log.
const LOG_PAUSE: Duration = Duration::from_millis(50);

/// Column of ids that are all small numbers.
pub struct RowNumbers {
    column: String,
    /// Ids from the lowest to the highest, evenly spread.
    sample: Vec<u32>,
    /// True if the log of the contest does not show ids.
    is_secret: bool,
}

impl RowNumbers {
    /// Returns the column if the file has one. `id_column` is the heading of its ids.
    pub fn find(
        file: &TextFile,
        format: FileFormat,
        expected: &ExpectedColumns<'_>,
        id_column: Option<&str>,
    ) -> Result<Option<Self>, Failure> {
        let Some(column) = id_column.filter(|name| *name != "id").map(str::to_owned) else {
            return Ok(None);
        };

        let mut records = Records::open(file, format, expected)?;
        let mut numbers = Vec::new();
        while let Some(record) = records.next().map_err(|e| unreadable(file.path(), &e))? {
            let Some(Ok(ballot)) = &record.ballot else {
                continue;
            };
            let Some(id) = ballot.get("id").and_then(|id| id.as_str()) else {
                continue;
            };
            match id.parse::<u32>() {
                Ok(number) if number <= MAX_ROW_NUMBER => numbers.push(number),
                _ => return Ok(None),
            }
        }
        numbers.sort_unstable();
        let step = numbers.len().div_ceil(MAX_SAMPLED_IDS).max(1);
        let mut sample: Vec<u32> = numbers
            .iter()
            .step_by(step)
            .chain(numbers.last())
            .copied()
            .collect();
        sample.dedup();
        let is_secret = expected
            .definition()
            .is_some_and(|definition| definition.is_secret());
        Ok((!sample.is_empty()).then_some(Self {
            column,
            sample,
            is_secret,
        }))
    }

    /// Fails if the contest has ballots with these ids, or if that cannot be checked.
    pub async fn refuse_used_ids(
        &self,
        client: &Client,
        contest: &str,
        file: &TextFile,
    ) -> CommandResult {
        let finding = match self.is_in_log(client, contest).await? {
            Some(false) => return Ok(()),
            Some(true) => format!("already belong to other ballots of {contest}"),
            None => format!(
                "only number its rows, and may already belong to other ballots of {contest}"
            ),
        };

        let column = &self.column;
        let file = file.path().display();
        let message =
            format!("the ids in the column `{column}` of {file} {finding}; nothing was sent");
        Err(Failure::usage(escape_controls(&message)).hint(format_args!(
            "if these are the answers of another form, count all of them: --ignore-column {column}. If rows with the same id \
             are the same ballot, count each once: --keep-ids"
        )))
    }

    /// Waits until the log shows the ids, so that a cast that follows at once finds them there.
    pub async fn wait_for_log(&self, client: &Client, contest: &str) {
        let deadline = Instant::now() + LOG_TIMEOUT;
        while matches!(self.is_in_log(client, contest).await, Ok(Some(false)))
            && Instant::now() < deadline
        {
            tokio::time::sleep(LOG_PAUSE).await;
        }
    }

    /// Returns true if the log has one of the ids, and `None` if the caller may not search it for ids.
    async fn is_in_log(&self, client: &Client, contest: &str) -> Result<Option<bool>, Failure> {
        if self.is_secret {
            return Ok(None);
        }
        let client = client.clone().retry_for(RETRY_TIME);
        for id in self.sample.iter().map(u32::to_string) {
            match client
                .ballots(contest, &[("id", id.as_str()), ("limit", "1")])
                .await
            {
                Ok(page) if page.ballots.is_empty() => {}
                Ok(_) => return Ok(Some(true)),
                Err(error) if error.is_temporary() => return Err(error.into()),
                Err(_) => return Ok(None),
            }
        }
        Ok(Some(false))
    }
}
