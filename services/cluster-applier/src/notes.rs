//! Notes of a command, which all of its steps share. The message of a pending step may lack what other steps have
//! learned, because messages may be delivered twice and a watch may trigger steps early.

use blobs::Error;
use serde::de::DeserializeOwned;
use task_records::Records;
use uuid::Uuid;

use crate::{
    step_action::{Revert, StepAction},
    task_step::TaskStep,
};

/// Name of the note with the id of the command's current series of steps. In stored data, a series is called `row`.
const SERIES: &str = "row";
/// Name of the note with the revision that the command reverts to, and why.
const REVERT: &str = "revert";

/// Notes of a command.
pub(crate) struct Notes {
    /// Id of the current series of steps. A message that is delivered twice starts another series, and the older one
    /// ends.
    pub series: Option<Uuid>,
    /// Revert that a step of the command has started.
    pub revert: Option<StepAction>,
}

impl Notes {
    /// Reads the notes of a step's command. Sends no requests for a step without a series, whose command usually has no
    /// notes yet.
    pub(crate) async fn read(records: &Records, step: &TaskStep) -> Result<Self, Error> {
        if step.series.is_none() {
            return Ok(Self {
                series: None,
                revert: None,
            });
        }
        let (series, revert) =
            tokio::try_join!(read_note(records, step, SERIES), read_revert(records, step))?;
        Ok(Self { series, revert })
    }
}

/// Returns the revert that a step of the command has started.
pub(crate) async fn read_revert(
    records: &Records,
    step: &TaskStep,
) -> Result<Option<StepAction>, Error> {
    read_note(records, step, REVERT).await
}

async fn read_note<T: DeserializeOwned>(
    records: &Records,
    step: &TaskStep,
    name: &str,
) -> Result<Option<T>, Error> {
    records.read_note(&step.key, step.revision, name).await
}

/// Records the series of a step as the current one. Other series of the command end by themselves.
pub(crate) async fn note_series(records: &Records, step: &TaskStep) -> Result<(), Error> {
    records
        .put_note(&step.key, step.revision, SERIES, &step.series)
        .await
}

/// Records the revert of a step, so that every later step of the command continues it.
pub(crate) async fn note_revert(
    records: &Records,
    step: &TaskStep,
    revert: Revert,
) -> Result<(), Error> {
    records
        .put_note(
            &step.key,
            step.revision,
            REVERT,
            &StepAction::Revert(revert),
        )
        .await
}
