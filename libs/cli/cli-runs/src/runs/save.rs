//! Writes the files of a result into a folder or a bucket.

use std::{io, path::Path};

use buckets::BucketSaver;
use cli_base::{CommandResult, failure::Failure, report, shell::quote_path};
use client::RunOutput;
use domain::RunName;
use futures::TryStreamExt as _;
use pieces::{FileSink, RunStatus, SaveReport, Saver, format::format_count, results};
use tokio::task::spawn_blocking;
use tokio_util::io::{StreamReader, SyncIoBridge};

use super::{Run, open_local_runs};
use crate::bucket::{open_bucket, parse_address};

impl Run {
    /// Writes the files of the result. `set` are the variables of `--set`, which may name the store of a bucket.
    pub async fn save(
        &self,
        status: &RunStatus,
        place: &Path,
        overwrites: bool,
        set: &[(String, String)],
    ) -> CommandResult {
        if !status.has_files() && status.phase.has_ended() {
            report!("warning: the result has no files, so nothing was saved; commands write them to {{out}}");
            return Ok(());
        }
        let report = match parse_address("--save", place)? {
            Some(address) => {
                let saver =
                    BucketSaver::new(open_bucket(&address, set)?, &RunName::translate(&status.name), overwrites);
                self.copy_files(saver, BucketSaver::finish).await?
            }
            None => {
                let saver = match open_local_runs() {
                    Ok(runs) => runs.open_saver(&status.name, place, overwrites)?,
                    Err(_) => Saver::open(place, overwrites)?,
                };
                self.copy_files(saver, |saver| Ok(saver.finish())).await?
            }
        };
        report!("saved {} in {}", format_count(report.saved, "file"), place.display());
        if report.outdated > 0 {
            report!("it also holds {} of earlier results", format_count(report.outdated, "file"));
        }
        if report.refused == 0 {
            return Ok(());
        }
        let reasons: String = report.refusals.iter().map(|reason| format!("\n  {reason}")).collect();
        let again =
            format!("{{marea}} result {}{} --save {} --overwrite", status.name, self.option(), quote_path(place));
        Err(Failure::failed(format!("{} not saved:{reasons}", format_count(report.refused, "file")))
            .hint(format_args!("choose another folder, or replace existing files: {again}")))
    }

    async fn copy_files<S: FileSink + Send + 'static>(
        &self,
        mut sink: S,
        finish: fn(S) -> pieces::Result<SaveReport>,
    ) -> Result<SaveReport, Failure> {
        let copying = match self {
            Self::Local(run) => {
                let data = run.open_data()?;
                spawn_blocking(move || results::save_files(&data, &mut sink).and_then(|()| finish(sink)))
            }
            Self::Remote(client, id) => {
                let parts = client.get_run_output(id, RunOutput::Archive).await?.into_stream();
                let archive =
                    SyncIoBridge::new(StreamReader::new(parts.map_ok(bytes::Bytes::from).map_err(io::Error::other)));
                spawn_blocking(move || results::save_archive(archive, &mut sink).and_then(|()| finish(sink)))
            }
        };
        Ok(copying.await.map_err(Failure::failed)??)
    }
}
