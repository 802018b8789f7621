//! Writes the files of a result into a folder or a bucket.

use std::{io, path::Path};

use buckets::BucketSaver;
use cli_base::{CommandResult, failure::Failure, report, shell::quote_path};
use client::RunOutput;
use futures::TryStreamExt as _;
use pieces::{
    FileSink, Phase, RawText, RunStatus, SaveReport, Saver, format::format_count, results,
    sources::BucketAddress,
};
use task_model::RunName;
use tokio::task::spawn_blocking;
use tokio_util::io::{StreamReader, SyncIoBridge};

use super::{Run, open_local_runs};
use crate::{
    bucket::{open_bucket, parse_address},
    options::SaveOptions,
};

/// Maximum number of outdated files that a message names.
const MAX_NAMED_FILES: usize = 10;

impl SaveOptions {
    /// Refuses options that do not go together.
    pub fn check(&self) -> CommandResult {
        if self.prune_saved && self.save.as_deref().is_some_and(BucketAddress::is_meant) {
            return Err(Failure::usage(
                "--prune-saved needs a folder on this computer; Marea deletes nothing in a bucket",
            ));
        }
        Ok(())
    }
}

/// Returns true if the run `name` has saved files in a folder before.
pub(super) fn has_saved(name: &str, folder: &Path) -> bool {
    open_local_runs().is_ok_and(|runs| {
        folder
            .canonicalize()
            .is_ok_and(|folder| runs.holds_outputs(name, &folder))
    })
}

/// Names the files of earlier results that the folder still has, or had until now.
fn report_outdated(outdated: &[RawText], place: &Path, is_complete: bool, is_pruned: bool) {
    let names = outdated
        .iter()
        .take(MAX_NAMED_FILES)
        .map(|path| RawText::from(&*place.join(path.as_path())).to_string())
        .collect::<Vec<_>>()
        .join(", ");
    let names = if outdated.len() > MAX_NAMED_FILES {
        names + ", …"
    } else {
        names
    };
    let files = format_count(outdated.len() as u64, "file");

    match (outdated, is_complete, is_pruned) {
        ([], ..) => {}
        (_, _, true) => report!("removed {files} of earlier results: {names}"),
        (_, true, _) => {
            report!(
                "warning: it also holds {files} of earlier results: {names}; --prune-saved removes them"
            )
        }
        (_, false, _) => {
            report!(
                "warning: it also holds {files} of earlier results, which stay until the run is complete: {names}"
            )
        }
    }
}

impl Run {
    /// Writes the files of the result. `set` are the variables of `--set`, which may name the store of a bucket.
    pub async fn save(
        &self,
        status: &RunStatus,
        place: &Path,
        options: &SaveOptions,
        set: &[(String, String)],
    ) -> CommandResult {
        let overwrites = options.overwrite;
        let is_complete = status.phase == Phase::Done;
        let prunes = options.prune_saved && is_complete;

        if !status.has_files() && status.phase.has_ended() && !has_saved(&status.name, place) {
            report!(
                "warning: the result has no files, so nothing was saved; commands write them to {{out}}"
            );
            return Ok(());
        }

        let report = match parse_address("--save", place)? {
            Some(address) => {
                let saver = BucketSaver::new(
                    open_bucket(&address, set)?,
                    &RunName::translate(&status.name),
                    overwrites,
                );
                self.copy_files(saver, BucketSaver::finish).await?
            }
            None => {
                let saver = match open_local_runs() {
                    Ok(runs) => runs.open_saver(&status.name, place, overwrites)?,
                    Err(_) => Saver::open(place, overwrites)?,
                };
                self.copy_files(
                    saver,
                    if prunes {
                        Saver::finish_and_prune
                    } else {
                        |saver| Ok(saver.finish())
                    },
                )
                .await?
            }
        };

        report!(
            "saved {} in {}",
            format_count(report.saved, "file"),
            place.display()
        );
        report_outdated(&report.outdated, place, is_complete, prunes);

        if report.refused == 0 {
            return Ok(());
        }

        let reasons: String = report
            .refusals
            .iter()
            .map(|reason| format!("\n  {reason}"))
            .collect();
        let again = format!(
            "{{marea}} result {}{} --save {} --overwrite",
            status.name,
            self.option(),
            quote_path(place)
        );

        Err(Failure::failed(format!(
            "{} not saved:{reasons}",
            format_count(report.refused, "file")
        ))
        .hint(format_args!(
            "choose another folder, or replace existing files: {again}"
        )))
    }

    async fn copy_files<S: FileSink + Send + 'static>(
        &self,
        mut sink: S,
        finish: fn(S) -> pieces::Result<SaveReport>,
    ) -> Result<SaveReport, Failure> {
        let copying = match self {
            Self::Local(run) => {
                let data = run.open_data()?;
                spawn_blocking(move || {
                    results::save_files(&data, &mut sink).and_then(|()| finish(sink))
                })
            }
            Self::Remote(client, id) => {
                let parts = client
                    .get_run_output(id, RunOutput::Archive)
                    .await?
                    .into_stream();
                let archive = SyncIoBridge::new(StreamReader::new(
                    parts.map_ok(bytes::Bytes::from).map_err(io::Error::other),
                ));
                spawn_blocking(move || {
                    results::save_archive(archive, &mut sink).and_then(|()| finish(sink))
                })
            }
        };

        Ok(copying.await.map_err(Failure::failed)??)
    }
}
