//! Writes the files of the result into the user's bucket.

use anyhow::Result;
use buckets::BucketSaver;
use piece_store::RunState;
use pieces::{Phase, STOPPED, format::format_count, results::save_files, sources::BucketAddress};
use tokio::task::spawn_blocking;

use super::{Coordinator, SAVE_INTERVAL};
use crate::queue::Broker;

impl<B: Broker> Coordinator<'_, B> {
    /// Saves the files if the run asks for that. A run whose files are not all saved fails.
    pub(super) async fn save_files(&mut self, state: RunState) -> Result<()> {
        let run = &self.task.spec.run;
        let status = &mut self.tracker.status;
        if status.file_count == 0 || status.phase == Phase::Interrupted {
            return Ok(());
        }

        let address = run
            .options
            .save
            .as_deref()
            .and_then(|address| address.parse::<BucketAddress>().ok());
        let Some(address) = address else {
            return Ok(());
        };

        let bucket = self.task.open_bucket(&address);
        let data = self.task.store.open_data(Some(state));
        let saver =
            bucket.map(|bucket| BucketSaver::new(bucket, run.name.as_str(), run.options.overwrite));
        let saving = spawn_blocking(move || {
            saver.and_then(|mut saver| save_files(&data, &mut saver).and_then(|()| saver.finish()))
        });

        let await_stop = async {
            while !self
                .task
                .store
                .is_stop_requested(self.task.spec.start)
                .await
                .unwrap_or_default()
            {
                tokio::time::sleep(SAVE_INTERVAL).await;
            }
        };
        let saved = tokio::select! {
            saved = saving => saved?,
            () = await_stop => {
                status.phase = Phase::Interrupted;
                status.error = Some(format!("{STOPPED} while it saved its files"));
                return Ok(());
            }
        };

        let fault = match saved {
            Ok(report) => {
                status.notes.push(format!(
                    "saved {} in {address}",
                    format_count(report.saved, "file")
                ));
                let Some(first) = report.refusals.first() else {
                    return Ok(());
                };
                let files = format_count(report.refused, "file");
                format!("{files} not saved: {first}; choose another folder, or add --overwrite")
            }
            Err(error @ pieces::Error::Invalid { .. }) => error.describe(),
            // The next coordinator tries again.
            Err(error) => return Err(error.into()),
        };

        status.phase = Phase::Failed;
        status.error = Some(
            status
                .error
                .take()
                .map_or_else(|| fault.clone(), |error| format!("{error}; {fault}")),
        );
        Ok(())
    }
}
