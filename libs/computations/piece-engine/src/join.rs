//! Runs the command of `--join`.

use std::{io::Write, path::Path};

use pieces::{
    BundleWriter, Ending, Folders, PieceId, RawText, Record, Result, Saver, Template,
    remove_folder,
    results::{RunData, save_files, write_output},
};

use crate::{CommandWatch, Executor, Job};

/// Runs the command of `--join` with the outputs of the pieces. Its folders are created below `scratch`. Returns `None`
/// if the executor was stopped.
pub fn run_join(
    executor: &Executor,
    template: &Template,
    data: &dyn RunData,
    scratch: &Path,
    watch: &mut CommandWatch,
    bundle: &mut BundleWriter,
) -> Result<Option<Record>> {
    let out = scratch.join("joined");
    let results = scratch.join("results");

    if template.uses_results() {
        remove_folder(&results);
        let mut saver = Saver::open(&results, false)?;
        save_files(data, &mut saver)?;
        if let Some(refusal) = saver.finish().refusals.first() {
            remove_folder(&results);
            let reason = refusal.replacen(&RawText::from(&*results).to_string(), "{results}", 1);
            let reason = format!(
                "it would miss a file: {}; give each piece its own names",
                reason.split(';').next().unwrap_or_default()
            );
            return Ok(Some(Record {
                ending: Ending::Other(reason),
                stdout: bundle.end(),
                ..Record::default()
            }));
        }
    }

    let job = Job {
        input: Some(&|pipe: &mut dyn Write| write_output(data, pipe)),
        ..Job::once(
            template,
            Folders {
                out: &out,
                results: &results,
            },
        )
    };

    let record = executor.run_watched(job, watch, PieceId::JOIN, bundle);
    remove_folder(&results);
    record
}
