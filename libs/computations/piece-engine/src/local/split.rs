//! Runs `--split` on this computer.

use std::{io::BufReader, path::Path};

use pieces::{
    BundleWriter, Error, FileCursor, Folders, IoContext as _, MAX_PIECES, PieceId, PieceList,
    Result, Source, local::RunFolder,
};
use sha2::{Digest as _, Sha256};

use super::{LocalRun, memory::Memory};
use crate::{CommandWatch, Job, ListLimit, sources::list_lines};

impl LocalRun {
    /// Runs the command of `--split`, and lists what it prints. Returns `None` if the run was stopped.
    pub fn split(&self, folder: &RunFolder) -> Result<Option<PieceList>> {
        let (Source::Split(_, separator), Some(template)) =
            (&self.description.source, self.description.check_split()?)
        else {
            return Err(Error::invalid("the run has no command for --split", ""));
        };
        self.executor.check_program(&template)?;

        let file = tempfile::NamedTempFile::new().during("create a temporary file")?;
        let mut bundle = BundleWriter::create(file.path(), 0)?;
        let job = Job {
            list_limit: Some(ListLimit {
                pieces: MAX_PIECES,
                separator: *separator,
            }),
            ..Job::once(
                &template,
                Folders {
                    out: Path::new(""),
                    results: Path::new(""),
                },
            )
        };

        self.policy.set_obstacles(
            Memory::read(folder, &folder.read_description()?.unwrap_or_default())?.obstacles,
        );
        let mut watch = CommandWatch::without_collecting(&self.policy);
        let Some(record) =
            self.executor
                .run_watched(job, &mut watch, self.identify_split(), &mut bundle)?
        else {
            self.executor.kill_orphans();
            return Ok(None);
        };

        if !record.is_success() {
            let lines: String = record
                .last_lines
                .iter()
                .map(|line| format!("\n    {line}"))
                .collect();
            return Err(Error::invalid(
                format!(
                    "the command of --split has failed: {}{lines}",
                    record.ending
                ),
                "",
            ));
        }

        let printed = std::io::Read::take(
            FileCursor {
                file: bundle.file(),
                offset: 0,
            },
            record.stdout.bytes,
        );
        let mut list = list_lines(
            BufReader::new(printed),
            *separator,
            "the output of --split",
            MAX_PIECES,
        )?;
        list.notes.extend(record.describe_split_errors());
        Ok(Some(list))
    }

    /// Returns the id under which an obstacle to observing that command is remembered.
    pub(super) fn identify_split(&self) -> PieceId {
        PieceId::from_hash(Sha256::new_with_prefix(
            self.description
                .options
                .split
                .as_deref()
                .unwrap_or_default(),
        ))
    }
}
