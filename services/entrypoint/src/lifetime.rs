//! Gives tasks a lifetime. The module `expiry` deletes them at its end.

use bootstrap::HttpError;
use jiff::Timestamp;
use task_model::Command;
use task_records::{Expiry, Records};

/// Sets the time at which the task of a new command expires, if the command asks for a lifetime.
pub async fn set_lifetime(records: &Records, command: &mut Command) -> Result<(), HttpError> {
    let Some(seconds) = command.options.delete_after_seconds else {
        return Ok(());
    };
    let time = Timestamp::from_second(command.created.as_second() + 1 + i64::from(seconds));
    let time = time.expect("the longest lifetime is a year");
    command.options.delete_at = Some(time);
    Ok(records
        .expiries()
        .add_expiry(&Expiry {
            time,
            task: command.key(),
            revision: command.revision,
        })
        .await?)
}
